"""Exact amounts. Cash counts 1e-18 of a currency, quantities count base units.

A *unit* names what a balance is held in: a currency or coin, or `#ID` for an instrument.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS

ONE: int = 10**CASH_DECIMALS
BP = Fraction(1, 10_000)


def unit_of(instrument: Instrument) -> str:
    """What the instrument's trades deliver."""
    return instrument.base_asset or f"#{instrument.instrument_id}"


def unit_size(instrument: Instrument) -> int:
    """The amount of `unit_of` in one base unit."""
    return instrument.base_scale if instrument.base_asset else 1


def value_at(instrument: Instrument, price: int) -> int:
    """The cash value of one base unit at a price."""
    return value_of(instrument, 1, price)


def value_of(instrument: Instrument, qty: int, notional: int) -> int:
    """The cash value of some trades, from their net quantity and sum of price times quantity."""
    return (notional - instrument.price_offset * qty) * instrument.cash_scale


def text(amount: int, decimals: int = CASH_DECIMALS) -> str:
    """A plain decimal without trailing zeros."""
    return decimal_text(amount, decimals)


def apportion(total: int, weights: Mapping[int, int]) -> dict[int, int]:
    """Divide `total` pro rata by largest remainder; a tie goes to the lower key."""
    whole = sum(weights.values())
    exact = {key: divmod(total * w, whole) for key, w in sorted(weights.items()) if w}
    shares = {key: share for key, (share, _) in exact.items()}
    for key in sorted(exact, key=lambda key: -exact[key][1])[: total - sum(shares.values())]:
        shares[key] += 1
    return shares
