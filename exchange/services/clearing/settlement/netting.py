"""Obligations towards the central counterparty: add to them, settle them, replace them."""

from __future__ import annotations

from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.services.clearing.amounts import unit_of, unit_size
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Obligation
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.books.tables import CLOSED


def novate(
    books: ClearingBooks, instrument: Instrument, day: str, account: int, change: tuple[int, int]
) -> Obligation:
    """Net a quantity and an amount into the member's obligation for a day.

    Parts that reach zero stay, so that one sum has the same effect as its terms one by one.
    """
    key = books.market.accounts[account].member_id, instrument.instrument_id, day
    obligation = books.netting.get(key)
    if obligation is None:
        books.head.last_obligation += 1
        obligation = books.netting[key] = Obligation(books.head.last_obligation, *key)
        obligation.trade_date = min(books.head.date, day)
        books.obligations.put(obligation.id, obligation)
    elif obligation.status == "instructed":
        obligation.status = "provisional"
    _change(books, instrument, obligation, account, change)
    return obligation


def cancel_if_void(books: ClearingBooks, obligation: Obligation) -> None:
    """Close an obligation of which nothing is left."""
    if obligation.parts and not any(map(any, obligation.parts.values())):
        settle(books, obligation, "settled" if obligation.settled_qty else "canceled")


def defer(
    books: ClearingBooks, instrument: Instrument, day: str, account: int, change: tuple[int, int]
) -> Obligation:
    """Turn part of an account's settled balances into an obligation."""
    credit(books, instrument, account, -change[0], -change[1])
    return novate(books, instrument, day, account, change)


def credit(
    books: ClearingBooks, instrument: Instrument, account: int, qty: int, amount: int
) -> None:
    """Add securities and cash to an account's settled balances together."""
    books.settled.add((account, unit_of(instrument)), qty * unit_size(instrument))
    books.settled.add((account, instrument.currency), amount)


def held(books: ClearingBooks, instrument: Instrument, account: int) -> int:
    """The settled quantity that an account can deliver."""
    return max(books.settled.get((account, unit_of(instrument)), 0), 0) // unit_size(instrument)


def open_in(books: ClearingBooks, instrument: Instrument) -> list[Obligation]:
    """The instrument's open obligations, oldest first."""
    found = (o for o in books.obligations.values() if o.instrument == instrument.instrument_id)
    return sorted(found, key=lambda o: (o.date, o.id))


def allocate(
    books: ClearingBooks, obligation: Obligation, qty: int, *, short_first: bool = False
) -> dict[int, int]:
    """Spread part of the net quantity over the accounts on that side.

    A delivery comes first from what the accounts hold, or with `short_first` from what they lack.
    """
    instrument = books.market.instruments[obligation.instrument]
    sign, left = (1 if qty > 0 else -1), abs(qty)
    owed = {a: abs(q) for a, (q, _) in sorted(obligation.parts.items()) if q * sign > 0}
    covered = [(a, q if sign > 0 else min(q, held(books, instrument, a))) for a, q in owed.items()]
    lacking = [(account, owed[account] - q) for account, q in covered]
    shares: dict[int, int] = {}
    for account, most in lacking + covered if short_first else covered + lacking:
        if share := min(most, left):
            shares[account] = shares.get(account, 0) + sign * share
            left -= share
    return shares


def settle(books: ClearingBooks, obligation: Obligation, status: str = "settled") -> None:
    """Settle all that is open."""
    for account, part in sorted(obligation.parts.items()):
        _deliver(books, obligation, account, *part)
    _close(books, obligation, status)


def settle_part(
    books: ClearingBooks,
    obligation: Obligation,
    shares: dict[int, int],
    *,
    amount: int | None = None,
    status: str = "settled",
) -> None:
    """Settle quantities by account, against cash pro rata or a confirmed `amount`."""
    if sum(shares.values()) == obligation.qty:
        settle(books, obligation, status)
        return
    currency = books.market.instruments[obligation.instrument].currency
    cash = {}
    for account, qty in shares.items():
        open_qty, open_amount = obligation.parts[account]
        cash[account] = books.rounded(currency, Fraction(open_amount * qty, open_qty))
    if amount is not None:
        cash[max(cash)] += amount - sum(cash.values())
    for account, qty in shares.items():
        _deliver(books, obligation, account, qty, cash[account])


def transform(books: ClearingBooks, old: Instrument, new: Instrument, ratio: Fraction) -> None:
    """Replace open obligations with ones for `ratio` times the quantity, at the same amounts."""
    replaced = [(one, sorted(one.parts.items())) for one in open_in(books, old)]
    for obligation, _ in replaced:
        settle(books, obligation, "replaced")
    for obligation, parts in replaced:
        for account, (qty, amount) in parts:
            successor = defer(books, new, obligation.date, account, (int(qty * ratio), amount))
            successor.age = max(successor.age, obligation.age)


def _deliver(
    books: ClearingBooks, obligation: Obligation, account: int, qty: int, amount: int
) -> None:
    instrument = books.market.instruments[obligation.instrument]
    credit(books, instrument, account, qty, amount)
    _change(books, instrument, obligation, account, (-qty, -amount))
    if not any(obligation.parts[account]):
        del obligation.parts[account]
    obligation.settled_qty += qty
    obligation.settled_amount += amount


def _change(
    books: ClearingBooks,
    instrument: Instrument,
    obligation: Obligation,
    account: int,
    change: tuple[int, int],
) -> None:
    qty, amount = change
    books.pending[account, unit_of(instrument)] += qty * unit_size(instrument)
    books.pending[account, instrument.currency] += amount
    before = obligation.parts.get(account, (0, 0))
    obligation.parts[account] = before[0] + qty, before[1] + amount
    books.obligations.changed.add(obligation.id)


def _close(books: ClearingBooks, obligation: Obligation, status: str) -> None:
    obligation.status, obligation.reason = status, ""
    books.obligations.drop(obligation.id)
    if not obligation.is_external:
        del books.netting[obligation.key]
    books.history.add(CLOSED, obligation.id, *obligation.key, json_text(obligation))
