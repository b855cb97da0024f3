"""`exctl clearing`: statements, reconciliation files and ISO 20022 messages."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from cli.commands.clearing.calls import account_option, call, from_option, rows, show, to_option
from cli.framework.exit_codes import REFUSED, UNHEALTHY
from cli.framework.output import warn
from cli.framework.params import NUMBER
from cli.framework.spreadsheet_options import column_options
from cli.framework.times import date_order_option
from cli.framework.verb import App, Verb, member_option, with_app
from exchange.errors import OperatorFault
from storage.durable import write_durably

STATEMENT_S = 60.0


@click.command("statement", cls=Verb)
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@member_option
@account_option
@from_option
@to_option
@click.option("--confirmations", is_flag=True, help="Only the trade confirmations.")
@with_app
def statement(app: App, /, file: Path, **fields: Any) -> None:
    """Write an account statement to a .pdf or .csv file.

    \b
    Examples:
      exctl clearing statement january.pdf --member alice --from 2027-01-01 --to 2027-01-31
    """
    app.connection = replace(app.connection, timeout_s=max(app.connection.timeout_s, STATEMENT_S))
    document = call(app, "GetStatement", format=file.suffix[1:], **fields)
    written = _write(file, document.content)
    for warning in document.warnings:
        warn(f"warning: {warning}")
    app.output.record(written, written)


@click.command("reconcile", cls=Verb)
@click.argument("file", required=False)
@member_option
@account_option
@click.option("--decimal-mark", type=click.Choice([".", ","]), help="Default: detect.")
@column_options
@date_order_option
@click.option("--tolerance", type=NUMBER, help="By how much a cash amount may differ.")
@with_app
def reconcile(
    app: App, /, file: str | None, member: str | None, account: str | None, **reading: Any
) -> None:
    """Compare the books with a member's CSV or xlsx file, or without FILE with the engine.

    The file has columns of `obligations`, `trades` or `balances`. Exits with 5 on a break.

    \b
    Examples:
      exctl clearing reconcile
      exctl clearing reconcile positions.xlsx --member alice
      exctl clearing reconcile trades.csv --member alice --tolerance 0.01 --date-order mdy
    """
    from exchange.client.clearing_calls import Clearing
    from exchange.services.clearing.reconciliation import MemberFile

    tolerance = reading.pop("tolerance") or ""
    if tolerance.startswith("-"):
        raise click.BadParameter(f"{tolerance} must not be negative", param_hint="--tolerance")
    if file:
        theirs = MemberFile(file, **reading)
        for warning in theirs.warnings:
            warn(f"warning: {warning}")
        listed = app.run(lambda client: client.list_instruments(), member=member)
        isins, owner = {one.symbol: one.isin for one in listed}, (member or "", account or "")
        breaks = app.run(
            lambda client: theirs.breaks(Clearing(client).send, owner, isins, tolerance),
            member=member,
        )
    else:
        breaks = call(app, "VerifyClearing").breaks
    if breaks or app.output.form != "table":
        show(app, "breaks", breaks, "item field ours theirs")
    if breaks:
        raise click.exceptions.Exit(UNHEALTHY)
    app.output.note("no breaks")


@click.command("instructions", cls=Verb)
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@with_app
def instructions(app: App, /, folder: Path) -> None:
    """Write each open instruction for the external depository as a sese.023 file.

    Once house:depository has a BIC, those that lack party data are left out, with exit status 1.

    \b
    Examples:
      exctl clearing instructions outbox
    """
    found = rows(app, "ListSettlementInstructions")
    app.output.items(
        "instructions",
        [_write(folder / f"sese.023-{one.id}.xml", one.xml.encode()) for one in found if one.xml],
    )
    for missing in sorted({missing for one in found for missing in one.missing}):
        warn(f"warning: {missing}; use `exctl party set`")
    if left_out := sum(not one.xml for one in found):
        warn(f"{left_out} instructions were not written")
        raise click.exceptions.Exit(REFUSED)


@click.command("confirm", cls=Verb)
@click.argument("files", nargs=-1, required=True)
@with_app
def confirm_files(app: App, /, files: tuple[str, ...]) -> None:
    """Apply sese.024 and sese.025 files, each message on its own. Exits with 1 if any is refused.

    \b
    Examples:
      exctl clearing confirm inbox/*.xml
    """
    from exchange.client import AsyncClient, InvalidRequestError, RefusedError
    from exchange.client.clearing_calls import Clearing
    from exchange.files.text import read_bytes

    async def submit(client: AsyncClient) -> list[dict[str, object]]:
        results: list[dict[str, object]] = []
        for file in files:
            try:
                done = await Clearing(client).call(
                    "SubmitDepositoryMessage", content=read_bytes(file)
                )
                results.append({"file": file, "applied": True, "result": done.summary})
            except (InvalidRequestError, RefusedError, OperatorFault) as error:
                results.append({"file": file, "applied": False, "result": str(error)})
        return results

    results = app.run(submit)
    app.output.items("messages", results)
    if not all(result["applied"] for result in results):
        raise click.exceptions.Exit(REFUSED)


def _write(path: Path, content: bytes) -> dict[str, object]:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_durably(path, content)
    except OSError as error:
        raise OperatorFault(f"cannot write {path}: {error.strerror}") from error
    return {"file": str(path), "bytes": len(content)}
