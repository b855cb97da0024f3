"""Convert between API messages and the values of a venue file.

Keys come from the message descriptors, so a new API field is a new key. A field's name gives its
unit: `*_price` is a price, `*_qty` a quantity, and `*_ns` a duration whose key drops the suffix.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from decimal import Decimal
from functools import cache, lru_cache
from typing import Any, NamedTuple

from google.protobuf.descriptor import FieldDescriptor as Field
from google.protobuf.message import Message

from exchange.client.decimals import decimal_of, scaled
from exchange.files.safe_text import cell_text
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import choose, suggestion
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX, PRICE_DECIMALS
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import parse_bound, parse_length, show_length, show_moment

Values = dict[str, Any]

NUMERIC = frozenset({"whole", "price", "step", "qty", "notional", "amount"})
_NOT_SETTINGS = frozenset(
    {"instrument_id", "phase", "last_px", "last_qty", "member", "account"}
    | {"member_id", "account_id", "accounts", "account_count", "main_account"}
)
_DERIVED = ".MarginTier.maintenance_amount"
_CODES = frozenset(
    {"symbol", "spread_group", "currency", "mic", "base_asset", "isin", "underlying", "lei"}
)
_AMOUNTS = (
    "open_interest_cap",
    "fund_budget",
    *("_notional", "_limit", "_display", "_value", "_price", "_equity", "_amount", "_qty"),
    *("_per_unit", "per_order", "_loss", "notional_cap"),
)
"""Endings of the text fields that hold decimal numbers."""
_TRUTH = {
    **dict.fromkeys(("true", "yes", "y", "1"), True),
    **dict.fromkeys(("false", "no", "n", "0"), False),
}


class FieldError(ValueError):
    """A venue file has values that cannot be used. It carries a reason for each key."""

    def __init__(self, problems: Mapping[str, str]) -> None:
        super().__init__("; ".join(f"{key}: {why}" for key, why in problems.items()))
        self.problems = problems


class Scale(NamedTuple):
    """How an instrument's displayed numbers map to the API's integers."""

    qty_decimals: int = 0
    price_decimals: int = PRICE_DECIMALS
    price_offset: int = 0

    @classmethod
    def of(cls, instrument: Any) -> Scale:
        """The scale of an instrument message."""
        return cls(instrument.qty_decimals, *PriceScale.of(instrument))

    def decimals(self, kind: str) -> int:
        """The decimals of a numeric kind of field."""
        match kind:
            case "price" | "step":
                return self.price_decimals
            case "qty":
                return self.qty_decimals
            case "notional":
                return self.price_decimals + self.qty_decimals
        return CASH_DECIMALS if kind == "amount" else 0


UNSCALED = Scale()


@cache
def keys_of(descriptor: Any) -> dict[str, tuple[Any, str]]:
    """The field and the kind of value behind each key of a message."""
    found = {}
    for field in descriptor.fields:
        if f"{field.name}_display" in descriptor.fields_by_name:
            found[f"{field.name}_raw"] = (field, "whole")
        elif field.name not in _NOT_SETTINGS and not field.full_name.endswith(_DERIVED):
            found[field.name.removesuffix("_ns").removesuffix("_display")] = (field, _kind(field))
    return found


def _kind(field: Any) -> str:
    name: str = field.name
    if field.message_type:
        return "time" if field.message_type.name == "Timestamp" else "table"
    if field.enum_type:
        return "word"
    if field.type == Field.TYPE_BOOL:
        return "truth"
    if field.full_name.endswith(".Instrument.max_order_notional"):
        return "notional"
    if field.type == Field.TYPE_STRING:
        return "amount" if name.endswith(_AMOUNTS) else "text"
    if name in {"tick_size", "price_offset"}:
        return "step"
    if name.endswith(("_qty", "lot_size")):
        return "qty"
    if name.endswith("_price"):
        return "price"
    return "duration" if name.endswith("_ns") else "whole"


@cache
def words_of(enum: Any) -> dict[str, int]:
    """The numbers of an enum by the words that a file has for them."""
    prefix = enum.values_by_number[0].name.removesuffix("UNSPECIFIED")
    words = {one.name.removeprefix(prefix).lower(): one.number for one in enum.values if one.number}
    return words | {"none": words.get("none", 0)}


def fill(
    message: Message,
    values: Mapping[str, Any],
    scale: Scale = UNSCALED,
    *,
    others: Collection[str] = (),
) -> None:
    """Set the given keys of a message. Raises FieldError with every key that is wrong.

    `others` are the entry's keys that the caller handles, for the hint on an unknown one.
    """
    keys, problems = keys_of(message.DESCRIPTOR), {}
    for key, value in values.items():
        try:
            if key not in keys:
                known = dict.fromkeys([*others, *keys])
                hint = suggestion(key, known) or f"; the keys are {', '.join(known)}"
                raise ValueError(f"unknown key{hint}")
            _set(message, *keys[key], value, scale)
        except (ValueError, TimeFault) as error:
            problems[key] = str(error)
    if problems:
        raise FieldError(problems)


def _set(message: Message, field: Any, kind: str, value: Any, scale: Scale) -> None:
    if field.is_repeated != isinstance(value, list):
        raise ValueError("must be a list" if field.is_repeated else "must not be a list")
    target = getattr(message, field.name)
    if field.is_repeated:
        del target[:]
    for item in value if field.is_repeated else [value]:
        if (kind == "table") != isinstance(item, dict):
            raise ValueError("must be a table" if kind == "table" else "must not be a table")
        if kind == "table":
            fill(target.add() if field.is_repeated else target, item, scale)
        elif kind == "time":
            target.FromNanoseconds(parse_bound(absolute(cell_text(item)), now_ns=0))
        elif field.is_repeated:
            target.append(_parsed(field, kind, str(item).strip(), scale))
        else:
            setattr(message, field.name, _parsed(field, kind, str(item).strip(), scale))


def absolute(time: str) -> str:
    """The time, unless it is relative and would differ on each run. Raises ValueError."""
    if time.strip().lower().startswith(("+", "now")):
        raise ValueError(f"{time!r} is relative; write a date and time")
    return time


def units(value: object, decimals: int) -> int:
    """A number of the file in units of 10**-decimals. Raises ValueError."""
    return scaled(str(value), decimals, "value", NOTIONAL_MAX)


@lru_cache(maxsize=1024)  # the rows of a table repeat most values
def _parsed(field: Any, kind: str, text: str, scale: Scale) -> object:
    match kind:
        case "text":
            return text.upper() if field.name in _CODES else text
        case "truth":
            return _TRUTH[choose(text, _TRUTH)]
        case "word":
            words = words_of(field.enum_type)
            return words.get(text) or words[choose(text, words)]
        case "duration":
            return 0 if text == "0" else parse_length(text)
    number = units(text, scale.decimals(kind))
    if kind == "price":
        number += scale.price_offset
    if number < 0 and not field.name.endswith(("_ppm", "_per_unit")):
        raise ValueError(f"{text} must not be negative")
    if kind == "amount":
        return decimal_text(number, CASH_DECIMALS)
    return str(number) if kind == "notional" else number


def dump(message: Message, scale: Scale = UNSCALED, only: Collection[str] = ()) -> Values:
    """The keys of a message that are set, as a file has them."""
    present, values = {field.name: value for field, value in message.ListFields()}, {}
    for key, (field, kind) in keys_of(message.DESCRIPTOR).items():
        value = present.get(field.name)
        if value is None or (only and key not in only) or (kind in NUMERIC and value == "0"):
            continue
        items = [
            _shown(field, kind, one, scale) for one in (value if field.is_repeated else [value])
        ]
        values[key] = items if field.is_repeated else items[0]
    return values


def differences(old: Message, new: Message, scale: Scale = UNSCALED) -> Values:
    """The keys of `new` that differ from `old`, including those that became zero."""
    before, after = dump(old, scale), dump(new, scale)
    changed = {key: value for key, value in after.items() if before.get(key) != value}
    for key, (field, kind) in keys_of(new.DESCRIPTOR).items():
        if key in before and key not in after:
            zero = getattr(new, field.name)
            changed[key] = [] if field.is_repeated else _shown(field, kind, zero, scale)
    return changed


def _shown(field: Any, kind: str, value: Any, scale: Scale) -> Any:
    match kind:
        case "table":
            return dump(value, scale)
        case "time":
            return show_moment(value.ToNanoseconds())
        case "word":
            return next(
                (word for word, n in words_of(field.enum_type).items() if n == value), "none"
            )
        case "duration":
            return show_length(value)
        case "amount":
            return plain(Decimal(value or 0))
        case "price":
            return plain(decimal_of(value - scale.price_offset, scale.price_decimals))
        case "step" | "qty" | "notional":
            return plain(decimal_of(int(value or 0), scale.decimals(kind)))
    return value


def plain(number: Decimal) -> int | str:
    """A number that every TOML and JSON reader takes exactly: a small integer, or text."""
    return int(number) if number == int(number) and abs(number) < 1 << 53 else f"{number:f}"
