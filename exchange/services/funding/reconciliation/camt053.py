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


class _Statement(NamedTuple):
    """One `Stmt`."""

    currency: str
    account: str
    date: str
    opening: Decimal
    closing: Decimal
    transactions: list[StatedTransaction]


def read_camt053(text: str) -> list[StatedBalance]:
    """One balance per currency, over all accounts and days. Raises ValueError."""
    root = _parse(text)
    numbers = {entry: number for number, entry in enumerate(root.iter("Ntry"), 1)}
    by_currency = defaultdict[str, list[_Statement]](list)
    for number, element in enumerate(root.iterfind(".//BkToCstmrStmt/Stmt"), 1):
        try:
            one = _statement(element, numbers)
        except ValueError as error:
            raise ValueError(f"statement {number}: {error}") from error
        by_currency[one.currency].append(one)
    if not by_currency:
        raise ValueError("has no BkToCstmrStmt/Stmt; export camt.053, not camt.052 or camt.054")
    return [_total(statements) for statements in by_currency.values()]


def _parse(text: str) -> ET.Element:
    if "<!DOCTYPE" in text:
        raise ValueError("a DOCTYPE and entities are not allowed; remove them")
    try:
        root = ET.fromstring(text.lstrip())  # noqa: S314 - it has no entities
    except ET.ParseError as error:
        raise ValueError(f"is not complete XML ({error}); download it again") from error
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]  # each version has its own namespace
    return root


def _total(statements: list[_Statement]) -> StatedBalance:
    statements = sorted(statements, key=lambda one: (one.account, one.date))
    for first, second in pairwise(statements):
        if first.account == second.account and first.closing != second.opening:
            raise ValueError(
                f"account {first.account} closes {first.date} at {first.closing}, but opens "
                f"{second.date} at {second.opening}; a statement is missing or repeated"
            )
    days = {one.account: one.date for one in statements}
    early, late = min(days, key=days.__getitem__), max(days, key=days.__getitem__)
    if early != late:
        raise ValueError(
            f"accounts {early} and {late} close on different days, {days[early]} and "
            f"{days[late]}; export all accounts up to the same day"
        )
    closing = {one.account: one.closing for one in statements}
    return StatedBalance(
        asset=statements[0].currency,
        balance=f"{sum(closing.values()):f}",
        date=days[late],
        itemized=True,
        transactions=[line for one in statements for line in one.transactions],
    )


def _statement(element: ET.Element, numbers: dict[ET.Element, int]) -> _Statement:
    balances = {_text(one, "Tp/CdOrPrtry/Cd"): one for one in element.iterfind("Bal")}
    last = balances.get("CLBD")
    if last is None or not _date(last, "Dt"):
        raise ValueError("has no dated closing booked balance (CLBD); export it in one piece")
    currency = _currency(last)
    closing, transactions = _signed(last, currency), []
    for entry in element.iterfind("Ntry"):
        try:
            transactions += list(_transactions(entry, currency, numbers[entry]))
        except ValueError as error:
            raise ValueError(f"entry {numbers[entry]}: {error}") from error
    moved = sum(Decimal(one.amount) for one in transactions)
    first = balances.get("OPBD", balances.get("PRCD"))
    opening = closing - moved if first is None else _signed(first, currency)
    if opening + moved != closing:
        raise ValueError(
            f"the opening balance {opening} and entries of {moved} do not give the closing "
            f"balance {closing}; export all its entries"
        )
    account = _text(element, "Acct/Id/IBAN", "Acct/Id/Othr/Id")
    return _Statement(currency, account, _date(last, "Dt"), opening, closing, transactions)


def _transactions(entry: ET.Element, currency: str, row: int) -> Iterator[StatedTransaction]:
    """The indicator of a reversal already has the direction in which it was booked."""
    if not (status := _text(entry, "Sts", "Sts/Cd")):
        raise ValueError("has no status code (Sts)")
    if status != "BOOK":
        return
    for element, amount in _parts(entry, currency):
        key = quoted_id(" ".join(x.text or "" for x in element.iter("EndToEndId")))
        yield StatedTransaction(
            row=row,
            amount=f"{amount:f}",
            date=_date(entry, "BookgDt"),
            payment_id=key or quoted_id(" ".join(element.itertext())),
            reference=short_reference(_text(element, ".//AcctSvcrRef")),
        )


def _parts(entry: ET.Element, currency: str) -> Iterator[tuple[ET.Element, Decimal]]:
    """Split a batch by its details. What they leave, such as a charge, is a part of its own."""
    rest, details = _signed(entry, currency), entry.findall("NtryDtls/TxDtls")
    if len(details) <= 1:
        yield entry, rest
        return
    for one in details:
        paths = ("Amt", "AmtDtls/TxAmt/Amt", "AmtDtls/InstdAmt/Amt")
        if path := next((x for x in paths if _currency(one, x) == currency), ""):
            amount = _signed(one, currency, path, _text(entry, "CdtDbtInd"))
            rest -= amount
            yield one, amount
    if rest:
        yield ET.Element("TxDtls"), rest


def _signed(element: ET.Element, currency: str, path: str = "Amt", side: str = "") -> Decimal:
    amount, side = _text(element, path), _text(element, "CdtDbtInd") or side
    if not _AMOUNT.fullmatch(amount):
        raise ValueError(f"Amt {amount[:40]!r} is not a number such as 1250.50")
    if side not in _SIGNS:
        raise ValueError(f"CdtDbtInd {side[:40]!r} is neither CRDT nor DBIT")
    if (found := _currency(element, path)) != currency:
        raise ValueError(f"{amount} is in {found!r}, but the closing balance is in {currency!r}")
    return Decimal(amount) * _SIGNS[side]


def _currency(element: ET.Element, path: str = "Amt") -> str:
    amount = element.find(path)
    return "" if amount is None else amount.get("Ccy", "")


def _date(element: ET.Element, path: str) -> str:
    return _text(element, f"{path}/Dt", f"{path}/DtTm")[:10]


def _text(element: ET.Element, *paths: str) -> str:
    """The first that is not empty."""
    texts = (element.findtext(path, "").strip() for path in paths)
    return next(filter(None, texts), "")
