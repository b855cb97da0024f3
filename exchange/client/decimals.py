"""Convert between decimal numbers and the API's integers.

An `int` is taken as it is: units of 1e-9 of the quote currency, or smallest units of quantity. A
`str` or `Decimal` is a decimal number of the quote currency, or of what the instrument's
`qty_decimals` shows. A float is refused: 0.1 is not one tenth in binary, and an order that is off
by a rounding is a wrong order (RULEBOOK R1.1).
"""

from __future__ import annotations

from decimal import Decimal

from exchange.api.v1.common_pb2 import Instrument, Order
from exchange.api.v1.ledger_service_pb2 import LedgerAmount
from exchange.api.v1.market_data_service_pb2 import Trade
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.model.notation.decimals import (
    INT64_MAX,
    decimal_of,
    decimal_places,
    parse_decimal,
    parse_units,
)
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale
from exchange.model.units import PRICE_DECIMALS

__all__ = [
    "INT64_MAX",
    "Number",
    "amount_text",
    "check_number",
    "decimal_of",
    "decimal_places",
    "decimal_price",
    "max_order_value",
    "price_units",
    "qty_decimals_at",
    "quantity_units",
    "scaled",
]

Number = int | str | Decimal
"""A price or a quantity; see the module docstring."""


def price_units(price: Number, scale: PriceScale = DEFAULT_SCALE) -> int:
    """Convert a price to integer units of `scale`, by default 1e-9.

    Raises:
        TypeError: it is a float, bool or something else.
        ValueError: it is not a number, has more than 9 decimals or does not fit int64.
    """
    if isinstance(price, str | Decimal) and not scale.is_default:
        return scale.units(price)
    return scaled(price, PRICE_DECIMALS, "price")


def quantity_units(quantity: Number, qty_decimals: int) -> int:
    """A quantity in smallest units of an instrument that shows `qty_decimals` decimals.

    Raises:
        TypeError, ValueError: as `price_units`.
    """
    return scaled(quantity, qty_decimals, "quantity")


def decimal_price(units: int) -> Decimal:
    """Convert a price in units of 1e-9 to a Decimal without trailing zeros."""
    return decimal_of(units, PRICE_DECIMALS)


def qty_decimals_at(row: ExecutionReport | Trade | LedgerAmount | Order, present: int) -> int:
    """Return the quantity decimals in force when `row` was recorded; by default `present`."""
    return row.former_terms.qty_decimals if row.HasField("former_terms") else present


def max_order_value(instrument: Instrument) -> Decimal:
    """An instrument's `max_order_notional` in its currency; 0 = no limit."""
    decimals = PriceScale.of(instrument).decimals + instrument.qty_decimals
    return decimal_of(int(instrument.max_order_notional or 0), decimals)


def amount_text(amount: Number) -> str:
    """An amount of money as the API takes it. Unlike a price, an int is whole currency units."""
    check_number(amount, "amount")
    return f"{parse_decimal(amount, 'amount'):f}" if isinstance(amount, Decimal) else str(amount)


def check_number(value: object, what: str) -> None:
    """Raise TypeError unless `value` is an int, str or Decimal."""
    if isinstance(value, float):
        raise TypeError(
            f"{what} {value!r} is a float, which cannot hold most decimal numbers exactly; give a "
            f"str ({str(value)!r}), a Decimal, or an int of the smallest units"
        )
    if isinstance(value, bool) or not isinstance(value, int | str | Decimal):
        raise TypeError(f"{what} must be an int, a str or a Decimal, not {type(value).__name__}")


def scaled(value: Number, decimals: int, what: str, most: int = INT64_MAX) -> int:
    """A number in units of 10**-decimals; `what` names it in errors. Raises as `price_units`."""
    check_number(value, what)
    if not isinstance(value, int):
        return parse_units(value, decimals, what, most)
    if abs(value) > most:
        raise ValueError(f"{what} {value} is out of range: at most {most}")
    return value
