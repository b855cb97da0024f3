"""The shares that an option delivers besides its underlying, and their value (R14.5)."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks


def extras(books: ClearingBooks, option: Instrument) -> list[tuple[Instrument, int]]:
    """Each further share, with its base units per base unit of the option."""
    found = books.market.extras.get(option.instrument_id, {})
    return [(books.market.instruments[key], qty) for key, qty in sorted(found.items())]


def set_extras(books: ClearingBooks, option: Instrument, wanted: Mapping[int, int]) -> None:
    """Change them here, and queue that for the engine."""
    key = option.instrument_id
    if wanted == books.market.extras.get(key, {}):
        return
    if wanted:
        books.market.extras.put(key, dict(wanted))
    else:
        books.market.extras.drop(key)
    reason = f"deliverable of {option.symbol}"
    books.command("set_extras", reason, instrument=key, extras=sorted(wanted.items()))


def per_contract(option: Instrument, share: Instrument, qty: int) -> Fraction:
    """Such a quantity as a contract multiplier counts it."""
    return Fraction(
        qty * share.contract_multiplier * 10**option.qty_decimals, 10**share.qty_decimals
    )


def extras_price(books: ClearingBooks, option: Instrument) -> Fraction:
    """What they add to the underlying's displayed price, at their valuation prices."""
    value = sum(qty * valuation_price.unit_value(books, x) for x, qty in extras(books, option))
    return Fraction(value * 10**option.qty_decimals, option.contract_multiplier * ONE)
