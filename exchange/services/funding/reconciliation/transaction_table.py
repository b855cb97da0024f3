"""Reads a custodian's list of transactions from a spreadsheet."""

from __future__ import annotations

from collections import defaultdict
from decimal import Decimal, localcontext
from typing import Any

from exchange.api.v1.funding_service_pb2 import StatedBalance, StatedTransaction
from exchange.errors import ClientFault, OperatorFault, invalid
from exchange.files.tables import Row, read_table, refuse
from exchange.schedule import dates
from exchange.schedule.moments import field_date
from exchange.services.funding.reconciliation.statement_lines import quoted_id, short_reference

AMOUNTS = ("amount", "debit", "credit")
TEXTS = ("payment_id", "reference", "description")
IGNORED = (
    "value date",
    "iban",
    "bic",
    "name",
    "counterparty",
    "remarks",
    "note",
    "notes",
    "comment",
)
ALIASES = {
    **dict.fromkeys(("currency", "ccy", "coin", "token"), "asset"),
    **dict.fromkeys(("booking date", "posting date", "transaction date"), "date"),
    **dict.fromkeys(("paid out", "money out"), "debit"),
    **dict.fromkeys(("paid in", "money in"), "credit"),
    **dict.fromkeys(("details", "memo", "purpose", "remittance information"), "description"),
    **dict.fromkeys(("bank reference", "transaction id"), "reference"),
    "end to end id": "payment_id",
    "running balance": "balance",
}
DIGITS = 80
"""Sums of amounts with 18 decimals need more than the default precision."""


def read_transactions(
    path: str, balance: str | None = None, date_order: str | None = None, **reading: Any
) -> list[StatedBalance]:
    """Read a table of transactions into one balance per asset and custodian. Raises OperatorFault.

    `balance` is the closing balance, if the table has none. `reading` has the options of
    `read_table`.
    """
    reading["ignored"] = (*IGNORED, *reading.get("ignored", ()))
    table = read_table(
        path,
        ("date", "asset", *AMOUNTS, "balance", *TEXTS, "custodian"),
        required=("date", "asset"),
        numbers=(*AMOUNTS, "balance"),
        aliases=ALIASES,
        **reading,
    )
    if set(AMOUNTS).isdisjoint(table.columns):
        raise OperatorFault(f"{path}: needs the column amount, or debit and credit")
    if not table.rows and not table.errors:
        table.errors.append("has no rows below its header")
    refuse(path, table.errors)
    order = dates.date_order([row.cells["date"] for row in table.rows], date_order or "")
    accounts = defaultdict[tuple[str, str], list[Row]](list)
    for row in table.rows:
        try:
            row.cells["date"] = field_date(row.cells["date"], "date", order).isoformat()
            row.cells["amount"] = f"{_signed_amount(row):f}"
        except ClientFault as error:
            table.errors.append(f"row {row.number}, column {error.message}")
        asset = row.cells["asset"].upper()
        custodian = row.cells.get("custodian", "").lower()
        accounts[asset, custodian].append(row)
    for rows in accounts.values():
        table.errors.extend(_mixed_debit_errors(rows))
    if balance and len(accounts) > 1:
        table.errors.append("has several assets or custodians; use a column instead of --balance")
    refuse(path, table.errors)
    return [
        StatedBalance(
            asset=asset,
            custodian=custodian,
            balance=balance or f"{_closing_balance(path, rows):f}",
            date=max(row.cells["date"] for row in rows),
            row=rows[0].number,
            itemized=True,
            transactions=[_transaction(row) for row in rows if Decimal(row.cells["amount"])],
        )
        for (asset, custodian), rows in accounts.items()
    ]


def _signed_amount(row: Row) -> Decimal:
    """A row's amount, negative for a debit. A row with only a balance has 0."""
    if row.cells.keys().isdisjoint((*AMOUNTS, "balance")):
        raise invalid("amount", "is empty")
    amount = Decimal(row.cells.get("amount", 0))
    debit = Decimal(row.cells.get("debit", 0))
    credit = Decimal(row.cells.get("credit", 0))
    filled = [value for value in (amount, debit, credit) if value]
    if len(filled) > 1:
        raise invalid("amount", "fill only one of amount, debit and credit")
    if debit:
        return debit.copy_abs().copy_negate()  # Banks write the column of debits with either sign.
    return amount or credit


def _mixed_debit_errors(rows: list[Row]) -> list[str]:
    """An error for the first debit whose sign differs from the earlier ones, if there is any.

    With both signs, some debits are reversals, and nothing says which.
    """
    debits = [row for row in rows if Decimal(row.cells.get("debit", 0))]
    if not debits:
        return []
    first = debits[0]
    is_first_negative = Decimal(first.cells["debit"]) < 0
    for row in debits:
        is_negative = Decimal(row.cells["debit"]) < 0
        if is_negative != is_first_negative:
            error = (
                f"row {row.number}, column debit: its sign differs from that in row "
                f"{first.number}; enter a reversal as a credit"
            )
            return [error]
    return []


def _transaction(row: Row) -> StatedTransaction:
    quoted_ids = (quoted_id(row.cells.get(name, "")) for name in TEXTS)
    return StatedTransaction(
        row=row.number,
        amount=row.cells["amount"],
        date=row.cells["date"],
        payment_id=next(filter(None, quoted_ids), ""),
        reference=short_reference(row.cells.get("reference", "")),
    )


def _closing_balance(path: str, rows: list[Row]) -> Decimal:
    """The balance after the newest transaction. Raises OperatorFault.

    The list may start with its oldest or its newest row. Both orders are tried, and the dates and
    running balances show which is right.
    """
    advice = "give the closing balance with --balance"
    if not any("balance" in row.cells for row in rows):
        raise OperatorFault(f"{path}: has no balance of {rows[0].cells['asset']}; {advice}")
    candidates = set()
    problems = []
    for ordered in (rows, rows[::-1]):
        if ordered[0].cells["date"] <= ordered[-1].cells["date"]:
            try:
                candidates.add(_last_balance(ordered))
            except ValueError as error:
                problems.append(str(error))
    if not candidates:
        raise OperatorFault(f"{path}: {problems[0]}")
    if len(candidates) > 1:
        raise OperatorFault(
            f"{path}: could close at {min(candidates)} or {max(candidates)}; {advice}"
        )
    return candidates.pop()


def _last_balance(rows: list[Row]) -> Decimal:
    """The balance after the last row. Raises ValueError if a running balance does not add up."""
    running = Decimal(0)
    is_known = False
    for row in rows:
        with localcontext(prec=DIGITS):
            running += Decimal(row.cells["amount"])
        if "balance" in row.cells:
            stated = Decimal(row.cells["balance"])
            if is_known and stated != running:
                raise ValueError(
                    f"row {row.number}, column balance: is {stated}, but the amounts give "
                    f"{running}; look for a missing row or sign, or use --balance"
                )
            running = stated
            is_known = True
    return running
