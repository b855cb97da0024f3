"""`exchange test-venue`: a venue that a bot's tests control, for any language."""

from __future__ import annotations

import json
from pathlib import Path

import click

from cli.framework.params import EDITION, RULES
from cli.framework.strategies import Refusal


@click.command("test-venue")
@click.argument(
    "setup", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path)
)
@click.option("--until-input-ends", is_flag=True, help="Also stop when standard input is closed.")
@click.option(
    "--edition",
    type=EDITION,
    help="Selects defaults and rules: else that of SETUP, or the defaults of 0.4 on version 12.",
)
@click.option("--rules", type=RULES, help="Run this rules version instead of the edition's.")
@click.option("--json-errors", is_flag=True, help="Print a bad setup's error as JSON on stdout.")
def venue_command(
    setup: Path | None,
    until_input_ends: bool,
    edition: str | None,
    *,
    json_errors: bool = False,
    rules: int | None = None,
) -> None:
    """Run a throwaway venue on free ports, and print its addresses and keys as a line of JSON.

    SETUP is a TOML or JSON file with markets, traders, funds, replay, start, edition and so on.
    Tests set the book, inject faults and reset by POST requests to the printed control URL.

    \b
    Examples:
      exchange test-venue --edition 0.6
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
        if rules:
            given["rules"] = rules
        run(given, until_input_ends=until_input_ends)
    except (ValueError, OperatorFault) as error:
        if json_errors:
            click.echo(json.dumps({"error": str(error)}))
            raise SystemExit(Refusal.exit_code) from error
        raise Refusal(printable(str(error))) from error
