"""Confirmation of destructive commands. Without a terminal or `--yes`, they exit with 6."""

from __future__ import annotations

import sys

import click

from cli.framework import exit_codes
from cli.framework.output import warn


def confirm(impact: str, word: str, *, yes: bool) -> None:
    """Return if the action may be done; else end the command with NOT_CONFIRMED.

    Args:
        impact: what would happen, one sentence; shown on stderr.
        word: what a person must type: the name of what is affected.
        yes: the leave was given on the command line.
    """
    warn(impact)
    if yes:
        return
    if not sys.stdin.isatty():
        warn("not done: stdin is not a terminal; pass --yes to confirm")
        sys.exit(exit_codes.NOT_CONFIRMED)
    answer = click.prompt(f"type {word!r} to confirm", default="", show_default=False, err=True)
    if answer.strip() != word:
        warn("not done")
        sys.exit(exit_codes.NOT_CONFIRMED)
