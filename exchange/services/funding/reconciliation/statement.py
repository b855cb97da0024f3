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
    """All rows, or OperatorFault with the unreadable ones. `reading` is for `read_table`."""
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
    order, stated = dates.date_order(days, date_order or ""), []
    for row in table.rows:
        cells: dict[str, Any] = row.cells
        stated.append(one := StatedBalance(row=row.number, **cells))
        if days and not one.date:
            table.errors.append(f"row {row.number}, column date: is empty")
        try:
            one.date = one.date and field_date(one.date, "date", order).isoformat()
        except ClientFault as error:
            table.errors.append(f"row {row.number}, column {error.message}")
    refuse(path, table.errors or ([] if stated else ["has no rows below its header"]))
    return stated
