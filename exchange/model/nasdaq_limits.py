"""What ITCH 5.0 and OUCH 4.2 can hold."""

from __future__ import annotations

from typing import Any

from exchange.model.price_scale import PriceScale

PRICE_UNIT = 100_000
FIELD_MAX = 0xFFFF_FFFF
LOCATE_MAX = 0xFFFF
SYMBOL_BYTES = 8


def price_refusal(instrument: Any) -> str:
    """Why its prices cannot be written with four decimals; "" if they can."""
    if not PriceScale.of(instrument).is_default:
        return "it has a price scale of its own"
    if any(row.tick_size % PRICE_UNIT for row in (instrument, *instrument.tick_table)):
        return "its tick size has more than four decimals"
    return ""


def refusal(number: int, instrument: Any) -> str:
    """Why ITCH cannot hold an instrument, of the model or of the API; "" if it can."""
    if len(instrument.symbol) > SYMBOL_BYTES:
        return f"its symbol has more than {SYMBOL_BYTES} characters"
    if number > LOCATE_MAX:
        return f"its id {number} is above {LOCATE_MAX}"
    if why := price_refusal(instrument):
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
