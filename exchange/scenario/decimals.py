"""Exact conversion between decimal text and model integers. Nothing is rounded."""

from __future__ import annotations

import re
from decimal import Decimal

from exchange.model.money.perpetual import RATE_DECIMALS
from exchange.model.notation.decimals import decimal_places, decimal_text, parse_units, trimmed_text
from exchange.model.notation.price_scale import PriceScale
from exchange.scenario.faults import StatementFault

_NUMBER = re.compile(r"-?[0-9]{1,40}(\.[0-9]{1,40})?")
_SPAN = re.compile(r"\+([0-9]{1,18})(ns|us|ms|s|m|h|d)")
_NS = {
    "ns": 1,
    "us": 1_000,
    "ms": 1_000_000,
    "s": 1_000_000_000,
    "m": 60_000_000_000,
    "h": 3_600_000_000_000,
    "d": 86_400_000_000_000,
}


def to_integer(text: str, decimals: int) -> int:
    """The number in units of 10**-decimals. Raises StatementFault."""
    try:
        return parse_units(text, decimals, most=None)
    except ValueError as error:
        raise StatementFault(str(error)) from None


def decimals_of(text: str) -> int:
    """How many decimals a number needs: 2 for 0.050, 0 for 1.0."""
    try:
        return decimal_places(text)
    except ValueError as error:
        raise StatementFault(str(error)) from None


def normal(text: str) -> str:
    """A number in its shortest form, any other word as it is: 10.00 and 10 are the same number."""
    number = text.removesuffix("%")
    if not _NUMBER.fullmatch(number):
        return text
    return trimmed_text(Decimal(number) or Decimal(0)) + text[len(number) :]


def to_rate(text: str) -> int:
    """A percentage in the units of a perpetual's rates."""
    if not text.endswith("%"):
        raise StatementFault(f"expected a percentage like 0.01%, not {text!r}")
    return to_integer(text[:-1], RATE_DECIMALS - 2)


def rate_text(rate: int) -> str:
    """A perpetual's rate as a percentage."""
    return f"{decimal_text(rate, RATE_DECIMALS - 2)}%"


def to_price(text: str, scale: PriceScale) -> int:
    """A displayed price in units; below an offset's range it is -1, for the engine to reject."""
    units = to_integer(text, scale.decimals) + scale.offset
    return -1 if scale.offset and units < 1 else units


def nanoseconds(text: str) -> int:
    """A span such as `+5m` in nanoseconds."""
    match = _SPAN.fullmatch(text)
    if match is None:
        raise StatementFault(f"{text!r} is not a duration; expected one like +5m or +250ms")
    return int(match[1]) * _NS[match[2]]
