"""Exact conversion between decimal text and model integers. Nothing is rounded."""

from __future__ import annotations

import re

from exchange.model.price_scale import PriceScale
from exchange.scenario.faults import StatementFault

_NUMBER = re.compile(r"(-?)([0-9]{1,40})(?:\.([0-9]{1,40}))?")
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
    """The number in units of 10**-decimals.

    Raises:
        StatementFault: it is not a number, or is finer than the unit.
    """
    match = _NUMBER.fullmatch(text)
    if match is None:
        raise StatementFault(f"{text!r} is not a number; expected one like 100 or 10.25")
    sign, whole, fraction = match[1], match[2], (match[3] or "").rstrip("0")
    if len(fraction) > decimals:
        raise StatementFault(f"{text} is finer than {decimals} decimals, the finest step there is")
    value = int(whole + fraction.ljust(decimals, "0"))
    return -value if sign else value


def to_text(value: int, decimals: int, shown: int = 0) -> str:
    """`value` units of 10**-decimals, with at least `shown` decimals and no further zeros."""
    digits = str(abs(value)).rjust(decimals + 1, "0")
    cut = len(digits) - decimals
    fraction = digits[cut:].rstrip("0").ljust(shown, "0")
    sign = "-" if value < 0 else ""
    return f"{sign}{digits[:cut]}.{fraction}" if fraction else f"{sign}{digits[:cut]}"


def decimals_of(text: str) -> int:
    """How many decimals a number needs: 2 for 0.050, 0 for 1.0."""
    match = _NUMBER.fullmatch(text)
    if match is None:
        raise StatementFault(f"{text!r} is not a number; expected one like 1 or 0.01")
    return len((match[3] or "").rstrip("0"))


def normal(text: str) -> str:
    """A number in its shortest form, any other word as it is: 10.00 and 10 are the same number."""
    match = _NUMBER.fullmatch(text)
    if match is None:
        return text
    whole, fraction = match[2].lstrip("0") or "0", (match[3] or "").rstrip("0")
    number = f"{whole}.{fraction}" if fraction else whole
    return number if number == "0" else match[1] + number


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
