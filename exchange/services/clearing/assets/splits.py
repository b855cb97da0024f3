"""Book the positions and cash in lieu of a split ahead of the engine, and square the two later."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import POSITION_MAX
from exchange.model.units import PRICE_MAX
from exchange.services.clearing.amounts import unit_of, value_at
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.lots import note_conversion, note_fraction
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import HouseAccount, Leg, QueuedCommand
from exchange.services.clearing.settlement.netting import transform


def is_in_range(books: ClearingBooks, share: Instrument, ratio: Fraction) -> bool:
    """Whether the share has a price, and the engine will accept the new prices and positions."""
    prices = [books.market.mark(share), *filter(None, [share.reference_price])]
    if not all(share.tick_size <= price / ratio <= PRICE_MAX for price in prices):
        return False
    return all(abs(qty) * ratio <= POSITION_MAX for qty in books.holders(share).values())


def convert_records(books: ClearingBooks, instrument: Instrument, ratio: Fraction) -> None:
    """Convert lots and obligations, before the positions. Earlier trades become final."""
    unit = unit_of(instrument)
    books.splits.put((instrument.instrument_id, books.head.last_trade), 1)
    for account in books.holders(instrument):
        note_conversion(books, account, (unit, unit), ratio)
    transform(books, instrument, instrument, ratio)


def multiply(books: ClearingBooks, option: Instrument, count: int) -> None:
    """Make `count` contracts of each one, and of each that is abandoned."""
    key, reason = option.instrument_id, f"split of {option.symbol}"
    split = books.command("split", reason, instrument=key, ratio=(count, 1))
    convert_records(books, option, Fraction(count))
    held = books.holders(option).items()
    split.legs = [Leg(account, unit_of(option), qty * (count - 1)) for account, qty in held]
    for leg in split.legs:
        books.record("split", reason, leg)
    for pair in [pair for pair in books.abandoned if pair[0] == key]:
        books.abandoned.put(pair, books.abandoned[pair] * count)


def book(books: ClearingBooks, share: Instrument, ratio: Fraction, reason: str) -> list[Leg]:
    """Convert holdings and prices. Returns the legs that the engine's split is to make."""
    unit, currency, tick = unit_of(share), share.currency, share.tick_size
    price = valuation_price.price_of(books, share)
    valuation_price.convert_anchor(books, share, 1 / ratio)
    new_price = max(price / ratio // tick, 1) * tick
    fenced.restate_prices(books, share.instrument_id, new_price, 1 / ratio)
    legs, residue = [], 0
    for account, qty in books.holders(share).items():
        whole = int(qty * ratio)
        if whole != qty:
            legs.append(Leg(account, unit, whole - qty))
            books.record("split", reason, legs[-1])
        if exact := int((qty - whole / ratio) * value_at(share, price)):
            paid = books.rounded(currency, exact)
            legs.append(Leg(account, currency, paid))
            books.record("cash in lieu", reason, legs[-1])
            note_fraction(books, account, unit, paid)
            residue += exact - paid
    if residue:
        books.record("cash in lieu", "rounding", Leg(HouseAccount.ROUNDING, currency, residue))
    return legs


def square(books: ClearingBooks, split: QueuedCommand, moved: Iterable[Leg]) -> None:
    """Queue what the books show beyond what the engine has `moved`, which does not round cash."""
    rest: Counter[tuple[int, str]] = Counter()
    for leg in split.legs:
        rest[leg.account, leg.unit] += leg.amount
    for leg in moved:
        rest[leg.account, leg.unit] -= leg.amount
    legs = [Leg(*balance, amount) for balance, amount in sorted(rest.items()) if amount]
    key = split.arguments["instrument"]
    reason = f"rounding of cash in lieu of {books.market.instruments[key].symbol}"
    with fenced.in_sequence(books, key):
        books.transfer(reason, legs, shard=books.shard_of(key))
