"""Convert between displayed prices and an instrument's integer price units (R1.6).

units = displayed * 10**decimals + offset. Units are always positive and 0 means "no price", so an
instrument that trades at or below zero has an offset.
"""

from __future__ import annotations

from decimal import Decimal  # det-ok: converts typed prices; no engine does
from typing import Any, NamedTuple

from exchange.model.enums import OrderFlag
from exchange.model.notation.decimals import (
    decimal_places,
    decimal_text,
    parse_decimal,
    parse_units,
)
from exchange.model.units import CASH_DECIMALS, PRICE_DECIMALS, PRICE_MAX

PRICE_SCALES_KEY = "lockstep-price-scales"
"""gRPC metadata by which a client states that it knows about price scales."""


class PriceScale(NamedTuple):
    """The decimals and offset that map an instrument's displayed prices to integer units."""

    decimals: int = PRICE_DECIMALS
    offset: int = 0

    @classmethod
    def of(cls, instrument: Any) -> PriceScale:
        """The scale of an instrument of the model or of the API; the default for None."""
        if instrument is None:
            return cls()
        is_given = not hasattr(instrument, "HasField") or instrument.HasField("price_decimals")
        return cls(
            instrument.price_decimals if is_given else PRICE_DECIMALS, instrument.price_offset
        )

    @classmethod
    def fitting(
        cls,
        tick: str | Decimal,
        reference: str | Decimal | None = None,
        min_price: str | Decimal | None = None,
        decimals: int | None = None,
    ) -> PriceScale:
        """The scale for a new instrument: the default unless its prices need another.

        Where `reference` is too high for the default, the scale leaves it room to rise 1,000-fold.
        """
        if decimals is None:
            needed = decimal_places(parse_decimal(tick, "price"))
            decimals = min(max(needed, PRICE_DECIMALS), CASH_DECIMALS)
            high = parse_decimal(reference or "0", "price")
            if high.scaleb(decimals) > PRICE_MAX:
                decimals = max(needed, 14 - high.adjusted())
        if not 0 <= decimals <= CASH_DECIMALS:
            raise ValueError(f"price_decimals {decimals} must be 0 to {CASH_DECIMALS}")
        steps = cls(decimals)
        if min_price is None:
            return steps
        step, lowest = steps.units(tick), steps.units(min_price)
        if step < 1 or lowest > 0 or lowest % step:
            raise ValueError(
                f"min_price {min_price} must be 0 or a negative multiple of the tick {tick}"
            )
        return cls(decimals, step - lowest)

    @property
    def is_default(self) -> bool:
        """Whether prices are plain units of 1e-9."""
        return self == DEFAULT_SCALE

    @property
    def steps(self) -> PriceScale:
        """The scale of price differences: ticks, trails, peg offsets and spreads."""
        return PriceScale(self.decimals)

    @property
    def order_flags(self) -> int:
        """The flags by which an order states that it was priced in this scale."""
        return 0 if self.is_default else OrderFlag.PRICE_SCALED.value

    def units(self, price: str | Decimal) -> int:
        """A displayed price in units. Raises ValueError rather than round."""
        units = parse_units(price, self.decimals, "price", None) + self.offset
        if self.offset and units < 1:
            raise ValueError(f"price {price} is out of range: it must be above {self.text(0)}")
        if abs(units) >> 63:
            raise ValueError(f"price {price} is out of range: at most {self.text(PRICE_MAX)}")
        return units

    def text(self, units: int) -> str:
        """Units as a displayed price without exponent or trailing zeros. Test for 0 first."""
        return decimal_text(units - self.offset, self.decimals)

    def decimal(self, units: int) -> Decimal:
        """Convert price units to the displayed price, as a Decimal."""
        return Decimal(self.text(units))


DEFAULT_SCALE = PriceScale()


def tick_rows(text: str) -> list[tuple[str, str]]:
    """The displayed (from price, tick) pairs of "1.00:0.01,100:0.05"; none for "none"."""
    if text.strip().lower() in {"", "none"}:
        return []
    rows = [row.partition(":") for row in text.replace(";", ",").split(",")]
    if not all(colon for _, colon, _ in rows):
        raise ValueError(f"tick table {text!r} must be FROM:TICK pairs, as in 1.00:0.01,100:0.05")
    return [(start.strip(), tick.strip()) for start, _, tick in rows]


def shown_price(listed: Any, price: int) -> str:
    """A price as the instrument displays it; "" for none."""
    return PriceScale.of(listed).text(price) if price else ""
