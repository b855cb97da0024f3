"""Options of the commands that read a spreadsheet."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click


def column_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """--sheet, and the options that skip, rename and fill columns."""
    for option in (
        click.option(
            "--default",
            "defaults",
            multiple=True,
            metavar="COLUMN=VALUE",
            help="For empty cells or a missing column; may be repeated.",
        ),
        click.option(
            "--column",
            "mapped",
            multiple=True,
            metavar="HEADER=COLUMN",
            help="Read a header as that column; may be repeated.",
        ),
        click.option(
            "--ignore-column",
            "ignored",
            multiple=True,
            metavar="NAME",
            help="Skip it; may be repeated.",
        ),
        click.option("--sheet", metavar="NAME", help="Worksheet, if several have a header."),
    ):
        command = option(command)
    return command
