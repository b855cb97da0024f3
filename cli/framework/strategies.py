"""Options and error handling of the commands that run strategies and recordings."""

from __future__ import annotations

import re
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

import click

from cli.framework import exit_codes
from exchange.files.extras import install_hint
from exchange.files.safe_text import printable

settings_option = click.option(
    "--set", "settings", multiple=True, metavar="NAME=VALUE", help="A parameter; repeatable."
)


class Refusal(click.ClickException):
    """A command-line error for a bad strategy, recording or option, shown without the usage."""

    exit_code = exit_codes.USAGE


@contextmanager
def refusing_bad_input(strategy: str = "") -> Iterator[None]:
    """Show bad data or options in one line. An error within the strategy keeps its traceback."""
    if not all(map(find_spec, ("numpy", "pyarrow", "databento_dbn"))):
        raise Refusal(f"strategies and replays need: {install_hint('data')}")
    try:
        yield
    except ValueError as error:
        files = [one.filename for one in traceback.extract_tb(error.__traceback__)]
        files += re.findall(r'File "(.+)", line', str(error.__cause__))  # from a sweep's worker
        if Path(strategy.partition(":")[0]).resolve() in {Path(one).resolve() for one in files}:
            raise
        text = "; ".join([str(error), *getattr(error, "__notes__", ())])
        raise Refusal(printable(text)) from error
