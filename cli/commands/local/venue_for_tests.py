"""`exchange test-venue`: a venue that a bot's tests control, for any language."""

from __future__ import annotations

from pathlib import Path

import click

from cli.framework.strategies import Refusal


@click.command("test-venue")
@click.argument(
    "setup", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path)
)
@click.option("--until-input-ends", is_flag=True, help="Also stop when standard input is closed.")
def venue_command(setup: Path | None, until_input_ends: bool) -> None:
    """Run a throwaway venue on free ports, and print its addresses and keys as a line of JSON.

    SETUP is a TOML or JSON file with markets, traders, funds, replay, symbols and fees. Tests set
    the book, inject faults and reset by POST requests to the printed control URL.

    \b
    Examples:
      exchange test-venue
      exchange test-venue setup.toml --until-input-ends
    """
    from exchange.errors import OperatorFault
    from exchange.files import documents
    from exchange.files.safe_text import printable
    from exchange.testing.process import run

    try:
        run(documents.load(setup, dict) if setup else {}, until_input_ends=until_input_ends)
    except (ValueError, OperatorFault) as error:
        raise Refusal(printable(str(error))) from error
