"""Optional terms of an instrument, from displayed values to the fields of its message."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from enum import IntEnum
from typing import Any, TypedDict

from exchange.api.v1.common_pb2 import Instrument
from exchange.client.api_number import number
from exchange.client.decimals import Number, amount_text, price_units, scaled
from exchange.model.enums import Allocation, DayCount, ExerciseStyle, OptionType, ShortSaleRule
from exchange.model.notation.price_scale import PriceScale, tick_rows

_PERCENT_DECIMALS = 4
_ENUMS: dict[str, type[IntEnum]] = {
    "allocation": Allocation,
    "short_sale_rule": ShortSaleRule,
    "option_type": OptionType,
    "style": ExerciseStyle,
    "day_count": DayCount,
}
_NESTED = {
    **dict.fromkeys(("underlying", "strike_price", "option_type", "style"), "option"),
    **dict.fromkeys(
        ("face_value", "coupon", "coupons_per_year", "day_count", "issue_time"), "bond"
    ),
}


class InstrumentTerms(TypedDict, total=False):
    """The optional keyword arguments that describe a new instrument.

    docs/venue/instruments.md explains them.

    `tick_table` is (from price, tick) pairs or "1.00:0.01,100:0.05". `coupon` is percent a year.
    A time is an aware datetime or nanoseconds since the Unix epoch.
    """

    base_asset: str
    haircut_bp: int
    min_order_notional: Number
    tick_table: str | Iterable[tuple[Number, Number]]
    allocation: Allocation | str
    short_sale_rule: ShortSaleRule | str
    isin: str
    expiry_time: datetime | int
    underlying: str
    strike_price: Number
    option_type: OptionType | str
    style: ExerciseStyle | str
    face_value: int
    coupon: Number
    coupons_per_year: int
    day_count: DayCount | str
    issue_time: datetime | int


def set_terms(message: Instrument, terms: Mapping[str, Any]) -> list[str]:
    """Set `InstrumentTerms` on a message that has its price scale; returns the update mask."""
    scale = PriceScale.of(message)
    for name, value in terms.items():
        if name not in InstrumentTerms.__annotations__:
            raise TypeError(f"{name!r} is not a term of an instrument")
        target: Any = getattr(message, _NESTED[name]) if name in _NESTED else message
        match name:
            case "tick_table":
                del message.tick_table[:]
                for start, tick in tick_rows(value) if isinstance(value, str) else value:
                    message.tick_table.add(
                        from_price=price_units(start, scale),
                        tick_size=price_units(tick, scale.steps),
                    )
            case "expiry_time" | "issue_time":
                _set_time(getattr(target, name), value)
            case "coupon":
                target.coupon_ppm = scaled(str(value).removesuffix("%"), _PERCENT_DECIMALS, name)
            case "strike_price":
                target.strike_price = price_units(value, scale)
            case "min_order_notional":
                target.min_order_notional = amount_text(value)
            case _:
                setattr(target, name, number(_ENUMS[name], value) if name in _ENUMS else value)
    return sorted({_NESTED.get(name, name) for name in terms})


def _set_time(field: Any, time: datetime | int) -> None:
    if isinstance(time, int):
        field.FromNanoseconds(time)
    elif time.tzinfo is None:
        raise ValueError(f"{time} needs a time zone")
    else:
        field.FromDatetime(time)
