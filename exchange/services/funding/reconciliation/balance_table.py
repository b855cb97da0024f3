"""Reads a custodian's closing balances from a spreadsheet."""

from __future__ import annotations

from typing import Any

from exchange.api.v1.funding_service_pb2 import StatedBalance
from exchange.errors import ClientFault
from exchange.files.tables import read_table, refuse
from exchange.schedule import dates
from exchange.schedule.moments import field_date

IGNORED = ("remarks", "note", "notes", "comment", "description", "iban", "opening balance")
ALIASES = {
    **dict.fromkeys(("currency", "ccy", "coin", "token"), "asset"),
    **dict.fromkeys(("closing balance", "ending balance"), "balance"),
    **dict.fromkeys(("as of", "statement date", "balance date"), "date"),
}


def read_statement(path: str, date_order: str | None = None, **reading: Any) -> list[StatedBalance]:
    """Read a table of balances. Raises OperatorFault, which names the unreadable rows.

    `reading` has the options of `read_table`.
    """
    reading["ignored"] = (*IGNORED, *reading.get("ignored", ()))
    table = read_table(
        path,
        ("asset", "balance", "custodian", "date"),
        required=("asset", "balance"),
        numbers=("balance",),
        aliases=ALIASES,
        **reading,
    )
    days = [row.cells["date"] for row in table.rows if "date" in row.cells]
    order = dates.date_order(days, date_order or "")
    balances = []
    for row in table.rows:
        cells: dict[str, Any] = row.cells
        balance = StatedBalance(row=row.number, **cells)
        balances.append(balance)
        if balance.date:
            try:
                balance.date = field_date(balance.date, "date", order).isoformat()
            except ClientFault as error:
                table.errors.append(f"row {row.number}, column {error.message}")
        elif days:
            table.errors.append(f"row {row.number}, column date: is empty")
    if not balances and not table.errors:
        table.errors.append("has no rows below its header")
    refuse(path, table.errors)
    return balances
