"""`exchange test-venue`: a venue that a bot's tests control, for any language."""

from __future__ import annotations

from pathlib import Path

import click

from cli.framework.params import EDITION
from cli.framework.strategies import Refusal


@click.command("test-venue")
@click.argument(
    "setup", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path)
)
@click.option("--until-input-ends", is_flag=True, help="Also stop when standard input is closed.")
@click.option("--edition", type=EDITION, help="Selects defaults: else that of SETUP, or 0.4.")
def venue_command(setup: Path | None, until_input_ends: bool, edition: str | None) -> None:
    """Run a throwaway venue on free ports, and print its addresses and keys as a line of JSON.

    SETUP is a TOML or JSON file with markets, traders, funds, replay, symbols, fees and edition.
    Tests set the book, inject faults and reset by POST requests to the printed control URL.

    \b
    Examples:
      exchange test-venue --edition 0.5
      exchange test-venue setup.toml --until-input-ends
    """
    from exchange.errors import OperatorFault
    from exchange.files import documents
    from exchange.files.safe_text import printable
    from exchange.testing.process import run

    try:
        given = documents.load(setup, dict) if setup else {}
        if edition:
            given["edition"] = edition
        run(given, until_input_ends=until_input_ends)
    except (ValueError, OperatorFault) as error:
        raise Refusal(printable(str(error))) from error
