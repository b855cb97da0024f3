"""Convert callers' numbers and words to engine units. Every error names its argument."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from datetime import timedelta
from decimal import Decimal
from enum import IntEnum, IntFlag
from inspect import Parameter, signature
from numbers import Integral
from typing import Any

from exchange.model.enums import OrderFlag, Side, TimeInForce
from exchange.model.notation.decimals import (
    parse_decimal,
    parse_units,
)
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import choose, suggestion
from exchange.model.orders.term_table import LOW_FLAGS
from exchange.model.units import CASH_DECIMALS, CL_ORD_ID_MAX, NS_PER_S

Number = int | float | str | Decimal
Duration = int | str | timedelta

MEMO_MAX = 65_536
_DURATION = re.compile(r"\+?\s*([0-9.]+)\s*(ns|us|ms|s|m|min|h|d)")
_SECONDS = {"s": 1, "m": 60, "min": 60, "h": 3_600, "d": 86_400}
_UNIT_NS = {"ns": 1, "us": 10**3, "ms": 10**6} | {k: s * NS_PER_S for k, s in _SECONDS.items()}


class Memo(dict[Any, Any]):
    """A bounded cache of a conversion, as a dictionary that native code can read."""

    def __init__(self, convert: Callable[[Any], Any]) -> None:
        self._convert = convert

    def __missing__(self, value: Any) -> Any:
        if len(self) >= MEMO_MAX:
            self.clear()
        self[value] = converted = self._convert(value)
        return converted

    def __call__(self, value: Any) -> Any:
        """Convert any value, also an unhashable one or a bool, which would pass for 0 or 1."""
        return self[value] if type(value) in {str, int, float} else self._convert(value)


def number(name: str, value: object) -> Decimal:
    """An exact decimal. A float counts with 15 significant digits, so 0.1 + 0.2 is 0.3."""
    return parse_decimal(_text(value), f"{name}:")


def _text(value: object) -> str:
    return f"{value:.15g}" if isinstance(value, float) else str(value)


def scaled(name: str, value: object, decimals: int, bits: int = 63) -> int:
    """A signed number in units of 10**-decimals, never rounded."""
    return parse_units(_text(value), decimals, f"{name}:", (1 << bits) - 1)


def positive(name: str, scale: PriceScale, value: object) -> int:
    """A price or quantity in the units of a scale."""
    units = scaled(name, value, scale.decimals) + scale.offset
    if units < 1 or units >> 63:
        raise ValueError(f"{name}: {value} must be above {scale.text(0)} and within range")
    return units


def unsigned(name: str, value: object, bits: int = 63, decimals: int = 0) -> int:
    """A count, id, time or amount that may be zero."""
    units = scaled(name, value, decimals, bits)
    if units < 0:
        raise ValueError(f"{name}: {value} must not be negative")
    return units


def money(name: str, value: object) -> int:
    """An amount of a currency in cash units."""
    return unsigned(name, value, 127, CASH_DECIMALS)


def word(name: str, kind: type[IntEnum | IntFlag], value: Any) -> int:
    """The number of an enumeration's member, given by name in any spelling or by number."""
    members = {key.lower(): int(member) for key, member in kind.__members__.items()}
    if type(value) is not bool and isinstance(value, Integral) and int(value) in members.values():
        return int(value)
    try:
        return members[choose(str(value), members)]
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None


def flag_bits(kind: type[IntFlag], value: Any) -> int:
    """Flags given as bits, a list of names, or names separated by spaces, commas or bars."""
    names = re.findall(r"[^\s,|]+", value) if isinstance(value, str) else value
    if isinstance(names, int) or not isinstance(names, Iterable):
        return unsigned("flags", value, max(16, sum(kind).bit_length()))
    return sum({word("flags", kind, one) for one in names})


def client_id(name: str, value: object) -> str:
    """A client order id."""
    text = str(value)
    if len(text) > CL_ORD_ID_MAX or not (text.isascii() and text.isprintable()):
        raise ValueError(
            f"{name}: {value!r:.80} must be at most {CL_ORD_ID_MAX} printable ASCII characters"
        )
    return text


def nanoseconds(duration: Duration) -> int:
    """A duration given in nanoseconds, as a timedelta or as text such as `1.5s`."""
    if isinstance(duration, timedelta):
        return unsigned("duration", duration * 1000 // timedelta(microseconds=1))
    if not isinstance(duration, str):
        return unsigned("duration", duration)
    match = _DURATION.fullmatch(duration.strip().lower())
    if match is None:
        raise ValueError(f"duration: {duration!r} must be like '250ms', '1.5s', '5m', '2h' or '1d'")
    return unsigned("duration", number("duration", match[1]) * _UNIT_NS[match[2]])


def check_names(what: str, given: Iterable[str], known: Iterable[str]) -> None:
    """Refuse the first name that is not known."""
    names = list(known)
    for name in given:
        if name not in names:
            hint = suggestion(str(name), names) or f"; there are: {', '.join(names)}"
            raise ValueError(f"{name}: no such {what}{hint}")


def keywords[F: Callable[..., Any]](options: type) -> Callable[[F], F]:
    """Show a TypedDict's keys as parameters in `help` and notebooks, at no cost to a call."""

    def decorate(method: F) -> F:
        shown = signature(method)
        own = list(shown.parameters.values())[:-1]
        more = (Parameter(k, Parameter.KEYWORD_ONLY, default=None) for k in options.__annotations__)
        vars(method)["__signature__"] = shown.replace(parameters=[*own, *more])
        return method

    return decorate


def _low_flags(value: Any) -> int:
    """The native calls and `submit_many` build orders without terms."""
    flags: int = ALL_FLAGS(value)
    if flags > LOW_FLAGS:
        raise ValueError(f"flags: only `submit` takes {OrderFlag(flags & ~LOW_FLAGS).name}")
    return flags


SIDES = Memo(lambda value: word("side", Side, value))
TIFS = Memo(lambda value: word("tif", TimeInForce, value))
ALL_FLAGS = Memo(lambda value: flag_bits(OrderFlag, value))
FLAGS = Memo(_low_flags)
