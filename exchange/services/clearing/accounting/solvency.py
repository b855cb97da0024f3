"""Whether the venue has what it owes: by its books, and by what custodians were found to hold."""

from __future__ import annotations

from collections import Counter

import msgspec

from exchange.feeds.refdata.records import Records
from exchange.model.money.payments import AssetTerms
from exchange.model.store.namespaces import ASSETS, SHORTFALLS
from exchange.model.venue.findings import some_of
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart
from exchange.services.clearing.books.ledger import Books


class _Shortfall(msgspec.Struct):
    amount: int = 0


def real_assets(records: Records) -> set[str]:
    """Those that are open for payments, other than with play money."""
    found = {
        key: records.decoded_or(ASSETS, key, AssetTerms, None) for key, _ in records.items(ASSETS)
    }
    return {key for key, terms in found.items() if terms is None or terms.custodian != "sandbox"}


def shortfall(records: Records, asset: str) -> int:
    """What its last reconciliations found missing at custodians. Raises UnreadableRecord."""
    largest = Counter[str]()  # a statement and the custodian itself may show the same
    for key, _ in records.items(SHORTFALLS):
        unit, _, custodian = key.rpartition("/")[0].partition("/")
        if unit == asset and chart.CUSTODY + custodian != chart.UNASSIGNED:
            one = records.decoded(SHORTFALLS, key, _Shortfall) or _Shortfall()
            largest[custodian] = max(largest[custodian], one.amount)
    return largest.total()


def insolvency(assets: set[str], books: Books) -> str:
    """The alarm for negative equity in one of some assets, or ""."""
    equity = Counter[str]()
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
