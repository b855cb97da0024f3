"""Value the members' accounts for a balance sheet, and close the general ledger's day."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import chain
from typing import NamedTuple

import msgspec

from exchange.ledger.claims import PerpetualPoolClaim
from exchange.model.money.risk import AccountType
from exchange.model.versions.stored_format import decode_stored
from exchange.services.clearing.accounting.pools import forget_sound_pools, margin_pools
from exchange.services.clearing.books import chart_of_accounts, insured_losses
from exchange.services.clearing.books.general_ledger import VALUATION, Amounts
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.books.tables import CLOSINGS


class ClosingBalances(NamedTuple):
    """The general ledger's balances and earnings at one moment, such as a day's close."""

    balances: Amounts
    earned: Amounts


class StoredClosing(msgspec.Struct):
    """The general ledger's closing balances as stored: rows of account, asset and credit."""

    balances: list[tuple[str, str, int]]
    earned: list[tuple[str, str, int]]


def valuation(books: ClearingBooks, pools: Iterable[PerpetualPoolClaim] | None = None) -> Amounts:
    """The entry that brings the accounts of members, and their debts, to the present value.

    As in the proof of liabilities, no account's debt reduces what is owed to the others.
    """
    general, entry = books.general, Amounts()
    worth = Counter(general.unpaid)
    for table in (books.settled, books.pending):
        worth.update({k: x for k, x in table.items() if k[0] > 0 and not k[1].startswith("#")})
    for pool in margin_pools(books) if pools is None else pools:
        worth[pool.account_id, pool.currency] += pool.claim
        entry[chart_of_accounts.BAD_DEBT, pool.currency] += pool.gain - pool.claim
        entry[chart_of_accounts.VARIATION, pool.currency] -= pool.gain
    entry.update(
        {(chart_of_accounts.VARIATION, asset): gain for asset, gain in general.unrealised.items()}
    )
    failed = unsecured(books) if min(worth.values(), default=0) < 0 else ()
    for (account, asset), amount in worth.items():
        name = general.name_of(account)
        if name == chart_of_accounts.CUSTOMERS:
            entry[name, asset] -= general.unpaid.get((account, asset), 0)
            if amount < 0:
                name = chart_of_accounts.BAD_DEBT if account in failed else chart_of_accounts.LOANS
        entry[name, asset] += amount
    entry.subtract(
        {key: x for key, x in general.balances.items() if chart_of_accounts.is_valued(key[0])}
    )
    for (_, asset), amount in list(entry.items()):
        entry[chart_of_accounts.UNEXPLAINED, asset] -= (
            amount  # stays 0 unless a booking bypassed the ledger
        )
    return entry


def unsecured(books: ClearingBooks) -> set[int]:
    """The accounts whose debts the venue never agreed to, or has seen fail."""
    types = books.market.account_types
    on_margin = {account for account, kind in types.items() if kind == AccountType.MARGIN}
    holders = {
        account
        for account, unit in chain(books.settled, books.pending)
        if account in on_margin
        if (amount := books.total(account, unit)) > 0 or (amount and unit.startswith("#"))
    }
    found = set(books.general.reversed)
    found.update(*(books.market.accounts_of[member] for member in books.defaulted))
    found.update(account for account, kind in types.items() if kind == AccountType.CASH)
    return found | (on_margin - holders)


def now(books: ClearingBooks, pools: Iterable[PerpetualPoolClaim] | None = None) -> ClosingBalances:
    """What the day would close with. It changes nothing."""
    found = ClosingBalances(Counter(books.general.balances), Counter(books.general.earned))
    found.balances.update(entry := valuation(books, pools))
    found.earned.update(
        {
            k: x
            for k, x in entry.items()
            if chart_of_accounts.section(k[0]) == chart_of_accounts.EQUITY
        }
    )
    return found


def revalue(books: ClearingBooks, kind: str, rest: str) -> None:
    """Book the valuation. `rest` takes what does not balance."""
    for (name, asset), amount in valuation(books).items():
        if name != chart_of_accounts.UNEXPLAINED:
            books.general.post(kind, asset, amount, debit=rest, credit=name)
        if name == chart_of_accounts.VARIATION:
            books.general.unrealised.add(asset, -amount)


def end_day(books: ClearingBooks) -> None:
    """Store the day's totals and its closing balances."""
    general = books.general
    if general.head.is_open:
        revalue(books, VALUATION, chart_of_accounts.UNEXPLAINED)
        parts = (sorted((*k, x) for k, x in y.items()) for y in (general.balances, general.earned))
        books.history.add(CLOSINGS, books.head.date, json_text(StoredClosing(*parts)))
    general.end_day()
    forget_sound_pools(books)
    insured_losses.end_day(books)
    if general.reversed:
        held = books.totals(list(general.reversed)).items()
        owing = {key for (key, unit), x in held if x < 0 and not unit.startswith("#")}
        general.reversed.drop(*general.reversed.keys() - owing)


def at_end_of(books: ClearingBooks, day: str) -> ClosingBalances | None:
    """A stored closing."""
    row = books.history.db.execute(CLOSINGS.select().where(CLOSINGS.c.date == day)).first()
    if row is None:
        return None
    stored = decode_stored(f"a row of {CLOSINGS.name}", row.body, StoredClosing)
    return ClosingBalances(
        *(Counter({x[:2]: x[2] for x in y}) for y in (stored.balances, stored.earned))
    )
