"""What ITCH 5.0 and OUCH 4.2 can hold."""

from __future__ import annotations

from typing import Any

from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import PRICE_DECIMALS

PRICE_UNIT = 100_000
FIELD_MAX = 0xFFFF_FFFF
LOCATE_MAX = 0xFFFF
SYMBOL_BYTES = 8
ORDER_VALUE_MIN = 1_000_000
"""In the quote currency. If ITCH cannot hold an order of this value, its book would mislead."""


def price_refusal(instrument: Any) -> str:
    """Why its prices cannot be written with four decimals; "" if they can."""
    if not PriceScale.of(instrument).is_default:
        return "it has a price scale of its own"
    if any(row.tick_size % PRICE_UNIT for row in (instrument, *instrument.tick_table)):
        return "its tick size has more than four decimals"
    return ""


def refusal(number: int, instrument: Any) -> str:
    """Why ITCH cannot carry an instrument, of the model or of the API; "" if it can."""
    if why := _identity_refusal(number, instrument):
        return why
    if instrument.reference_price > FIELD_MAX * PRICE_UNIT:
        return "its reference price is above 429496.7295"
    decimals = instrument.qty_decimals
    value = FIELD_MAX * instrument.reference_price // 10 ** (decimals + PRICE_DECIMALS)
    if decimals and instrument.max_order_qty > FIELD_MAX and value < ORDER_VALUE_MIN:
        most = decimal_text(FIELD_MAX, decimals)
        return f"a message holds a quantity of only {most}; lower its largest order to that"
    return ""


def limits_refusal(number: int, instrument: Any) -> str:
    """As `refusal` in a session of release 0.2.0, where the instrument's limits must fit too."""
    if why := _identity_refusal(number, instrument):
        return why
    if instrument.max_order_qty > FIELD_MAX:
        return (
            f"its largest order of {instrument.max_order_qty} smallest units is above {FIELD_MAX}"
        )
    if (
        instrument.reference_price * (10_000 + instrument.static_band_bp) // 10_000
        > FIELD_MAX * PRICE_UNIT
    ):
        return "its reference price or band is above 429496.7295"
    return ""


def _identity_refusal(number: int, instrument: Any) -> str:
    if len(instrument.symbol) > SYMBOL_BYTES:
        return f"its symbol has more than {SYMBOL_BYTES} characters"
    if number > LOCATE_MAX:
        return f"its id {number} is above {LOCATE_MAX}"
    return price_refusal(instrument)
