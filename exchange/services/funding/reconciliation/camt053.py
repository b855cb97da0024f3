"""Reads ISO 20022 camt.053 bank statements: closing balances and booked entries."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from decimal import Decimal
from itertools import pairwise
from typing import NamedTuple
from xml.etree import ElementTree as ET

from exchange.api.v1.funding_service_pb2 import StatedBalance, StatedTransaction
from exchange.services.funding.reconciliation.statement_lines import quoted_id, short_reference

_AMOUNT = re.compile(r"\+?(\d{1,18}\.?\d{0,5}|\.\d{1,5})", re.ASCII)
_SIGNS = {"CRDT": 1, "DBIT": -1}


class _CamtStatement(NamedTuple):
    """One `Stmt` element of a camt.053 file: a bank account's balances and transactions."""

    currency: str
    account: str
    date: str
    opening: Decimal
    closing: Decimal
    transactions: list[StatedTransaction]


def read_camt053(text: str) -> list[StatedBalance]:
    """One balance per currency, over all accounts and days. Raises ValueError."""
    root = _parse_xml(text)
    entry_numbers = {entry: number for number, entry in enumerate(root.iter("Ntry"), 1)}
    by_currency = defaultdict[str, list[_CamtStatement]](list)
    for number, element in enumerate(root.iterfind(".//BkToCstmrStmt/Stmt"), 1):
        try:
            statement = _read_statement(element, entry_numbers)
        except ValueError as error:
            raise ValueError(f"statement {number}: {error}") from error
        by_currency[statement.currency].append(statement)
    if not by_currency:
        raise ValueError("has no BkToCstmrStmt/Stmt; export camt.053, not camt.052 or camt.054")
    return [_combine(statements) for statements in by_currency.values()]


def _parse_xml(text: str) -> ET.Element:
    if "<!DOCTYPE" in text:
        raise ValueError("a DOCTYPE and entities are not allowed; remove them")
    try:
        root = ET.fromstring(text.lstrip())  # noqa: S314 - it has no entities
    except ET.ParseError as error:
        raise ValueError(f"is not complete XML ({error}); download it again") from error
    for element in root.iter():
        # The namespace is dropped, because each version of camt.053 has its own.
        _, _, local_name = element.tag.rpartition("}")
        element.tag = local_name
    return root


def _combine(statements: list[_CamtStatement]) -> StatedBalance:
    """Join the consecutive days of each account, and add up the accounts of one currency."""
    statements = sorted(statements, key=lambda statement: (statement.account, statement.date))
    for first, second in pairwise(statements):
        if first.account == second.account and first.closing != second.opening:
            raise ValueError(
                f"account {first.account} closes {first.date} at {first.closing}, but opens "
                f"{second.date} at {second.opening}; a statement is missing or repeated"
            )
    newest_by_account = {statement.account: statement for statement in statements}
    last_statements = list(newest_by_account.values())
    earliest = min(last_statements, key=lambda statement: statement.date)
    latest = max(last_statements, key=lambda statement: statement.date)
    if earliest.date != latest.date:
        raise ValueError(
            f"accounts {earliest.account} and {latest.account} close on different days, "
            f"{earliest.date} and {latest.date}; export all accounts up to the same day"
        )
    closing = sum(statement.closing for statement in last_statements)
    return StatedBalance(
        asset=statements[0].currency,
        balance=f"{closing:f}",
        date=latest.date,
        itemized=True,
        transactions=[line for statement in statements for line in statement.transactions],
    )


def _read_statement(element: ET.Element, entry_numbers: dict[ET.Element, int]) -> _CamtStatement:
    balances = {_text(balance, "Tp/CdOrPrtry/Cd"): balance for balance in element.iterfind("Bal")}
    closing_element = balances.get("CLBD")
    if closing_element is None or not _date(closing_element, "Dt"):
        raise ValueError("has no dated closing booked balance (CLBD); export it in one piece")
    currency = _currency(closing_element)
    closing = _signed_amount(closing_element, currency)
    transactions = []
    for entry in element.iterfind("Ntry"):
        try:
            transactions += list(_booked_transactions(entry, currency, entry_numbers[entry]))
        except ValueError as error:
            raise ValueError(f"entry {entry_numbers[entry]}: {error}") from error
    net_change = sum(Decimal(transaction.amount) for transaction in transactions)
    opening_element = balances.get("OPBD", balances.get("PRCD"))
    if opening_element is None:
        opening = closing - net_change
    else:
        opening = _signed_amount(opening_element, currency)
    if opening + net_change != closing:
        raise ValueError(
            f"the opening balance {opening} and entries of {net_change} do not give the closing "
            f"balance {closing}; export all its entries"
        )
    account = _text(element, "Acct/Id/IBAN", "Acct/Id/Othr/Id")
    date = _date(closing_element, "Dt")
    return _CamtStatement(currency, account, date, opening, closing, transactions)


def _booked_transactions(entry: ET.Element, currency: str, row: int) -> Iterator[StatedTransaction]:
    """The transactions of one `Ntry`, if the bank has booked it.

    A reversal needs no special case: its indicator has the direction in which it was booked.
    """
    status = _text(entry, "Sts", "Sts/Cd")
    if not status:
        raise ValueError("has no status code (Sts)")
    if status != "BOOK":
        return
    for element, amount in _split_batch(entry, currency):
        end_to_end_ids = " ".join(child.text or "" for child in element.iter("EndToEndId"))
        yield StatedTransaction(
            row=row,
            amount=f"{amount:f}",
            date=_date(entry, "BookgDt"),
            payment_id=quoted_id(end_to_end_ids) or quoted_id(" ".join(element.itertext())),
            reference=short_reference(_text(element, ".//AcctSvcrRef")),
        )


def _split_batch(entry: ET.Element, currency: str) -> Iterator[tuple[ET.Element, Decimal]]:
    """Split a batch entry by its details. A remainder, such as a charge, is a part of its own."""
    remainder = _signed_amount(entry, currency)
    details = entry.findall("NtryDtls/TxDtls")
    if len(details) <= 1:
        yield entry, remainder
        return
    amount_paths = ("Amt", "AmtDtls/TxAmt/Amt", "AmtDtls/InstdAmt/Amt")
    for detail in details:
        paths_in_currency = (path for path in amount_paths if _currency(detail, path) == currency)
        if amount_path := next(paths_in_currency, ""):
            amount = _signed_amount(detail, currency, amount_path, _text(entry, "CdtDbtInd"))
            remainder -= amount
            yield detail, amount
    if remainder:
        yield ET.Element("TxDtls"), remainder


def _signed_amount(
    element: ET.Element, currency: str, path: str = "Amt", default_side: str = ""
) -> Decimal:
    """An element's amount, which is negative for a debit."""
    amount = _text(element, path)
    side = _text(element, "CdtDbtInd") or default_side
    if not _AMOUNT.fullmatch(amount):
        raise ValueError(f"Amt {amount[:40]!r} is not a number such as 1250.50")
    if side not in _SIGNS:
        raise ValueError(f"CdtDbtInd {side[:40]!r} is neither CRDT nor DBIT")
    amount_currency = _currency(element, path)
    if amount_currency != currency:
        raise ValueError(
            f"{amount} is in {amount_currency!r}, but the closing balance is in {currency!r}"
        )
    return Decimal(amount) * _SIGNS[side]


def _currency(element: ET.Element, path: str = "Amt") -> str:
    amount = element.find(path)
    return "" if amount is None else amount.get("Ccy", "")


def _date(element: ET.Element, path: str) -> str:
    return _text(element, f"{path}/Dt", f"{path}/DtTm")[:10]


def _text(element: ET.Element, *paths: str) -> str:
    """The text at the first of the paths that has any, or ""."""
    texts = (element.findtext(path, "").strip() for path in paths)
    return next(filter(None, texts), "")
