"""Whether the venue has what it owes: by its books, and by what custodians were found to hold."""

from __future__ import annotations

from collections import Counter

import msgspec

from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import SHORTFALLS
from exchange.model.venue.findings import some_of
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart
from exchange.services.clearing.books.ledger import Books

_NOT_REAL = frozenset({chart.UNASSIGNED, f"{chart.CUSTODY}sandbox"})


class _Shortfall(msgspec.Struct):
    amount: int = 0


def shortfalls(records: Records) -> Counter[str]:
    """What reconciliation has found missing, by asset. Raises UnreadableRecord."""
    largest, found = Counter[str](), Counter[str]()
    for key, _ in records.items(SHORTFALLS):
        if one := records.decoded(SHORTFALLS, key, _Shortfall):
            place = key.rpartition("/")[0]  # a statement and the custodian may show the same
            largest[place] = max(largest[place], one.amount)
    for place, amount in largest.items():
        found[place.partition("/")[0]] += amount
    return found


def insolvency(books: Books) -> str:
    """The alarm for negative equity in an asset that a real custodian holds, or ""."""
    held = (key for key in books.general.balances if key[0].startswith(chart.CUSTODY))
    assets, equity = {asset for name, asset in held if name not in _NOT_REAL}, Counter[str]()
    if assets and books.general.head.is_open:
        for (name, asset), credit in closing.now(books).balances.items():
            if asset in assets and chart.section(name) == chart.EQUITY:
                equity[asset] += credit
    if not (lacking := [f"{text(amount)} {asset}" for asset, amount in (-equity).items()]):
        return ""
    return (
        f"the venue owes {some_of(lacking)} more than it has: see `exctl ledger balance-sheet`, "
        "and deposit that to an account of its own, or pause withdrawals"
    )
