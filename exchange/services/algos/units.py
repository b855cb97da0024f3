"""Displayed numbers to and from an instrument's integer units."""

from __future__ import annotations

from decimal import Decimal

from exchange.errors import invalid
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text, field_units, parse_decimal
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_DECIMALS

CASH = PriceScale(CASH_DECIMALS)
BP = 10_000
PPM = 1_000_000
SIDE_NAMES = {1: "buy", -1: "sell"}
"""By sign, which is how this package holds a side."""


def qty_text(instrument: Instrument, qty: int) -> str:
    """A quantity as displayed."""
    return decimal_text(qty, instrument.qty_decimals)


def qty_units(instrument: Instrument, qty: str | Decimal | int) -> int:
    """A venue's quantity, rounded down."""
    return int(parse_decimal(qty).scaleb(instrument.qty_decimals))


def value_units(instrument: Instrument, price: str | Decimal, qty: int = 1) -> int:
    """A venue's price in units, times a quantity."""
    return round(
        (parse_decimal(price).scaleb(instrument.price_decimals) + instrument.price_offset) * qty
    )


def cash_units(amount: str) -> int:
    """A reported amount of money; empty is 0."""
    return int(parse_decimal(amount or 0).scaleb(CASH_DECIMALS))


def fee_of(instrument: Instrument, qty: int, value: int, ppm: int) -> int:
    """The fee on fills whose prices times quantities sum to `value`, in cash units."""
    return abs(value - qty * instrument.price_offset) * instrument.cash_scale * ppm // PPM


def on_tick(instrument: Instrument, price: int, sign: int) -> int:
    """Round a buy down and a sell up."""
    tick = instrument.tick_at(price)
    return sign * (sign * price // tick) * tick


def smallest_order(instrument: Instrument, price: int) -> int:
    """The least quantity that the instrument accepts at a price."""
    by_value = -(-instrument.min_order_notional // max(instrument.traded_value(price, 1), 1))
    return (
        -(-max(instrument.min_order_qty, by_value, 1) // instrument.lot_size) * instrument.lot_size
    )


def largest_order(instrument: Instrument, price: int) -> int:
    """The greatest quantity that the instrument accepts at a price."""
    most = instrument.max_order_qty
    if instrument.max_order_notional and price:
        most = min(most, instrument.max_order_notional // (price * instrument.contract_multiplier))
    return most - most % instrument.lot_size


def parse_qty(instrument: Instrument, field: str, text: str) -> int:
    """A user's quantity in whole lots. Raises ClientFault."""
    qty = field_units(text, instrument.qty_decimals, field)
    least = max(instrument.min_order_qty, instrument.lot_size)
    if qty < least or qty % instrument.lot_size:
        lot, minimum = qty_text(instrument, instrument.lot_size), qty_text(instrument, least)
        raise invalid(field, f"{text} must be a multiple of {lot} and at least {minimum}")
    return qty
