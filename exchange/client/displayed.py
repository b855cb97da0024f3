"""A view of an API message with its prices and quantities in displayed units."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import Any, NamedTuple

from google.protobuf.descriptor import FieldDescriptor

from exchange.client.decimals import Number, decimal_of, price_units, quantity_units, scaled
from exchange.model.enums import TrailUnit
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale
from exchange.model.orders.term_table import ALL_TERMS, TermUnit
from exchange.model.units import NOTIONAL_MAX

QUANTITY, PRICE, STEP, NOTIONAL = "quantity", "price", "step", "notional"

_INTEGERS = {
    QUANTITY: ("qty", "qty_ahead", "lot_size", "bid_size", "offer_size", "max_position"),
    PRICE: ("price", "px", "open", "high", "low", "close", "vwap"),
    STEP: ("tick_size", "dividend"),
}
"""The unit of an int64 field, by the end of its name."""

_UNITS = {
    TermUnit.QUANTITY: QUANTITY,
    TermUnit.PRICE: PRICE,
    TermUnit.TRAIL: STEP,
    TermUnit.OFFSET: STEP,
}
_TERMS = {term.name: _UNITS.get(term.unit, "") for term in ALL_TERMS}

_WIDE_QUANTITIES = {
    "Candle": ("volume", "buy_volume"),
    "CrossingSession": ("volume",),
    "GetTradingStateResponse": ("indicative_volume", "imbalance_qty"),
    "GetVolumeCurveResponse": ("volumes",),
    "LedgerAmount": ("amount",),
    "TradingStatus": ("indicative_volume", "imbalance_qty"),
    "UncrossNotice": ("volume", "imbalance_qty"),
}
"""Strings that count smallest units. All other quantities in strings are displayed already."""

_NOTIONALS = {
    ("Candle", "notional"): "volume",
    ("Candle", "buy_notional"): "buy_volume",
    ("ExecutionReport", "cum_notional"): "cum_qty",
    ("Instrument", "max_order_notional"): "",
    ("Order", "cum_notional"): "cum_qty",
}
"""Sums of price times quantity, each with the field that holds its quantity."""

_PASSED_ON = frozenset({"DESCRIPTOR", "ClearField", "HasField", "WhichOneof"})


class Units(NamedTuple):
    """The quantity decimals and price scale with which an instrument's integers are displayed."""

    qty_decimals: int = 0
    scale: PriceScale = DEFAULT_SCALE


Known = Mapping[str, Units | Exception]
"""By symbol: its units, or why they could not be looked up."""


def units_of(known: Known, symbol: str) -> Units:
    """The units of a symbol. Raises LookupError if they could not be looked up."""
    found = known.get(symbol)
    if isinstance(found, Units):
        return found
    raise LookupError(
        f"the call succeeded, but the units of {symbol!r} are unknown; `.raw` has API units"
    ) from found


def displayed_number(value: Any, what: str) -> Any:
    """Make an int count displayed units, as a str does. Raises TypeError for a float."""
    if isinstance(value, float):
        raise TypeError(
            f"{what} {value!r} is a float, which cannot hold most decimal numbers exactly; give a "
            f"str ({str(value)!r}), a Decimal or an int"
        )
    return str(int(value)) if isinstance(value, int) and not isinstance(value, bool) else value


@functools.cache
def unit_of(field: Any) -> str:
    """What a field counts in API units; "" if it needs no conversion."""
    owner, name = field.containing_type.name, field.name
    if owner == "AccountLimits":  # they span instruments, and have `_display` fields
        return ""
    if owner in {"OrderTerms", "ChangedTerms"}:
        return _TERMS[name]
    if field.type in {FieldDescriptor.TYPE_INT64, FieldDescriptor.TYPE_SINT64}:
        return next((unit for unit, ends in _INTEGERS.items() if name.endswith(ends)), "")
    if (owner, name) in _NOTIONALS:
        return NOTIONAL
    return QUANTITY if name in _WIDE_QUANTITIES.get(owner, ()) else ""


@functools.cache
def has_units(kind: Any) -> bool:
    """Whether a type of message has a field in API units, at any depth."""
    kinds = [kind] if kind else []
    for one in kinds:
        kinds.extend({x.message_type for x in one.fields if x.message_type}.difference(kinds))
    return any(unit_of(field) for one in kinds for field in one.fields)


def _stated_units(message: Any) -> Units | None:
    if message.DESCRIPTOR.name == "Instrument":
        return Units(message.qty_decimals, PriceScale.of(message))
    terms = getattr(message, "display", None)
    if terms is None:
        return None
    return Units(terms.qty_decimals, PriceScale(terms.price_decimals, terms.price_offset))


def symbols_in(message: Any, symbol: str) -> Iterator[str]:
    """The symbols whose units a view of the message needs. Its parts inherit `symbol`."""
    if not has_units(message.DESCRIPTOR) or _stated_units(message):
        return
    yield (symbol := getattr(message, "symbol", "") or symbol)
    for field, value in message.ListFields():
        if has_units(field.message_type):
            for part in value if field.is_repeated else (value,):
                yield from symbols_in(part, symbol)


class Displayed:
    """A view of an API message whose prices and quantities are Decimals in displayed units.

    It has the message's fields, which can be assigned too. A price that is not set is None.

    Attributes:
        raw: the message itself, in API units.
    """

    raw: Any

    def __init__(
        self,
        raw: Any,
        known: Known,
        symbol: str = "",
        stated: Units | None = None,
        former_decimals: int | None = None,
    ) -> None:
        if hasattr(raw, "former_terms") and raw.HasField("former_terms"):
            former_decimals = raw.former_terms.qty_decimals
        symbol, stated = getattr(raw, "symbol", "") or symbol, _stated_units(raw) or stated
        vars(self).update(raw=raw, _context=(known, symbol, stated, former_decimals))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        value = getattr(self.raw, name)
        if name in _PASSED_ON:
            return value
        field = self._field(name)
        if not (self._unit(field) or has_units(field.message_type)):
            return value
        if field.is_repeated:
            return [self._shown(field, one) for one in value]
        return self._shown(field, value)

    def __setattr__(self, name: str, value: Any) -> None:
        if unit := self._unit(self._field(name)):
            units = 0 if value is None else self._counted(unit, displayed_number(value, name))
            value = type(getattr(self.raw, name))(units)
        setattr(self.raw, name, value)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Displayed) and bool(self.raw == other.raw)

    __hash__ = None  # type: ignore[assignment]

    def __dir__(self) -> list[str]:
        return ["raw", *_PASSED_ON, *self.raw.DESCRIPTOR.fields_by_name]

    def __repr__(self) -> str:
        fields = (f"{one.name}={getattr(self, one.name)!r}" for one, _ in self.raw.ListFields())
        try:
            return f"{self.raw.DESCRIPTOR.name}({', '.join(fields)})"
        except LookupError:
            return f"{self.raw.DESCRIPTOR.name}(in API units: {self.raw})"

    def _field(self, name: str) -> Any:
        kind = self.raw.DESCRIPTOR
        if name not in kind.fields_by_name:
            raise AttributeError(f"{kind.name} has no field {name!r}; `.raw` is the message")
        return kind.fields_by_name[name]

    def _unit(self, field: Any) -> str:
        if field.name == "trail" and getattr(self.raw, "trail_unit", 0) == TrailUnit.BASIS_POINTS:
            return ""
        return unit_of(field)

    def _units(self) -> Units:
        known, symbol, stated, former = self._context
        units: Units = stated or units_of(known, symbol)
        return units if stated or former is None else Units(former, units.scale)

    def _shown(self, field: Any, value: Any) -> Any:
        if field.message_type:
            return Displayed(value, *self._context)
        if field.name == "amount" and not self.raw.symbol:  # the ledger's money
            return Decimal(value or 0)
        unit, count = unit_of(field), int(value or 0)
        if not count:
            return None if unit == PRICE else Decimal(0)
        decimals, scale = self._units()
        if unit == NOTIONAL:
            qty = getattr(self.raw, _NOTIONALS[field.containing_type.name, field.name], 0)
            return decimal_of(count - scale.offset * int(qty or 0), decimals + scale.decimals)
        if unit == QUANTITY:
            return decimal_of(count, decimals)
        return (scale if unit == PRICE else scale.steps).decimal(count)

    def _counted(self, unit: str, value: Number) -> int:
        decimals, scale = self._units()
        if unit == NOTIONAL:
            return scaled(value, decimals + scale.decimals, unit, NOTIONAL_MAX)
        if unit == QUANTITY:
            return quantity_units(value, decimals)
        return price_units(value, scale if unit == PRICE else scale.steps)


def restated(shown: Any, document: Any) -> Any:
    """The JSON form of a raw message, with the numbers of its view `shown`."""
    if isinstance(shown, Displayed):
        return {name: restated(getattr(shown, name), one) for name, one in document.items()}
    if isinstance(shown, list):
        return list(map(restated, shown, document, strict=False))
    if shown is None:
        return None
    return f"{shown:f}" if isinstance(shown, Decimal) else document
