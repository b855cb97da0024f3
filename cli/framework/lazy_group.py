"""The root command group: lazy imports, and the input rules that every command shares.

Empty arguments are refused. Commands, options and choices match in any case and with `_` for `-`.
"""

from __future__ import annotations

import errno
import gc
import importlib
import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import click

from cli.framework import exit_codes
from exchange.errors import OperatorFault
from exchange.files.safe_text import printable

WRITE_ERRORS = {errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.EPIPE}
YOUNG_OBJECTS_MAX = 50_000
TYPED = "lazy_group.typed"
MAY_BE_EMPTY = frozenset({"--operators"})
"""Options for which an empty value is an empty list."""


class LazyCommand(NamedTuple):
    """A CLI command that is imported on first use: its module, attribute and help summary."""

    module: str
    attribute: str
    summary: str


class LazyGroup(click.Group):
    """A click group with a table of commands to import on use.

    `sections` divides the table under headings for the help. `guesses` names a module whose
    `GUESSES` are suggested for an unknown command.
    """

    def __init__(
        self,
        *args: Any,
        table: Mapping[str, LazyCommand],
        sections: Mapping[str, Mapping[str, LazyCommand]] | None = None,
        guesses: str = "",
        **kwargs: Any,
    ) -> None:
        super().__init__(*args, **kwargs)
        self._table = table
        self._guesses = guesses
        self._sections = sections or {"Commands": table}
        self.context_settings["token_normalize_func"] = lambda word: word.lower().replace("_", "-")

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the program. Frequent garbage collection would take a sixth of its start."""
        gc.set_threshold(YOUNG_OBJECTS_MAX)
        return super().main(*args, **kwargs)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Refuse empty arguments: an unset shell variable must never mean "all"."""
        for before, word in zip([ctx.info_name, *args], args, strict=False):
            name, value = word.split("=", 1) if word[:2] == "--" and "=" in word else (before, word)
            if not value.strip() and name not in MAY_BE_EMPTY and not ctx.resilient_parsing:
                ctx.fail(f"the argument after {name!r} is empty; is a shell variable unset?")
        ctx.meta[TYPED] = tuple(args)
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """`help X` is `X --help`."""
        if args == ["help"]:
            self.parse_args(ctx, ["--help"])
        elif args[0] == "help":
            args = [*args[1:], "--help"]
        return super().resolve_command(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(self._table)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import the command of that name; None if there is none."""
        row = self._table.get(cmd_name)
        if row is None:
            return None
        command = getattr(importlib.import_module(row.module), row.attribute)
        if not isinstance(command, click.Command):
            raise TypeError(f"{row.module}:{row.attribute} is not a command")
        return command

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command; Ctrl-C, also at a prompt, ends it with INTERRUPTED.

        Where an answer cannot be written the status is NOT_WRITTEN, whatever the command did; where
        nobody wants one (`>&-`) it is the command's own.
        """
        if sys.stdout is None:
            sys.stdout = Path(os.devnull).open("w", encoding="utf-8")  # noqa: SIM115 - to the end
        try:
            return super().invoke(ctx)
        except (click.NoSuchCommand, click.NoSuchOption) as error:
            from cli.framework.command_search import with_suggestions

            guesses = importlib.import_module(self._guesses).GUESSES if self._guesses else {}
            raise with_suggestions(error, ctx, ctx.meta[TYPED], guesses) from None
        except KeyboardInterrupt, click.Abort:
            click.echo(err=True)
            sys.exit(exit_codes.INTERRUPTED)
        except OperatorFault as error:
            for line in str(error).split("\n"):
                click.echo(f"{ctx.info_name}: {printable(line)}", err=True)
            sys.exit(exit_codes.USAGE)
        except OSError as error:
            if error.filename is not None:  # of a path that was given, with what the system says
                click.echo(f"{ctx.info_name}: {error.filename}: {error.strerror}", err=True)
                sys.exit(exit_codes.REFUSED)
            if error.errno not in WRITE_ERRORS:
                raise
            _drop_output()
            if error.errno != errno.EPIPE:  # `| head` has read what it wanted
                click.echo(
                    f"{ctx.info_name}: the output cannot be written: {error.strerror}; "
                    "the command may have taken effect",
                    err=True,
                )
            sys.exit(exit_codes.NOT_WRITTEN)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands in the help, without importing them."""
        width = max(map(len, self._table), default=0)
        for heading, commands in self._sections.items():
            rows = [(name.ljust(width), command.summary) for name, command in commands.items()]
            with formatter.section(heading):
                formatter.write_dl(rows)


def _drop_output() -> None:
    """Discard what is buffered for stdout, or the interpreter would fail on it at exit."""
    try:
        sys.stdout.flush()
    except OSError:
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, sys.stdout.fileno())
        os.close(nowhere)
