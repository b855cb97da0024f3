"""Convert a scenario's `field=value` words to the model's `Instrument` and back.

Whether the values make a valid instrument is the engine's to judge. What is not given is as wide as
the model allows: no band, no notional limit, any quantity; USD, MIC XLCK, an equity; STP as the
API's default.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import Any

import msgspec

from exchange.model.command import UNKNOWN_ID
from exchange.model.enums import (
    Allocation,
    AssetClass,
    DayCount,
    ExerciseStyle,
    InstrumentStatus,
    OptionType,
    ShortSaleRule,
    StpMode,
)
from exchange.model.market.instrument import (
    BASIC_FIELDS,
    NO_BOND,
    NO_OPTION,
    BondTerms,
    Instrument,
    OptionTerms,
    TickBand,
    mask_of,
)
from exchange.model.notation.price_scale import PriceScale, tick_rows
from exchange.model.units import CASH_DECIMALS, LARGE_QTY_MAX, QTY_DECIMALS_MAX, QTY_MAX
from exchange.scenario.decimals import decimals_of, nanoseconds, to_integer, to_price
from exchange.scenario.faults import NotSupportedFault, StatementFault
from exchange.scenario.venue import Venue

_SHORT = {
    "tick": "tick_size",
    "lot": "lot_size",
    "ref": "reference_price",
    "static_band": "static_band_bp",
    "base": "base_asset",
    "haircut": "haircut_bp",
    "short_sales": "short_sale_rule",
    "expiry": "expiry_ts_ns",
    "underlying": "underlying_id",
    "strike": "strike_price",
    "coupon": "coupon_ppm",
}
_PRICES = frozenset({"strike_price", "reference_price"})
_NESTED = {
    **dict.fromkeys(OptionTerms.__struct_fields__, "option"),
    **dict.fromkeys(BondTerms.__struct_fields__, "bond"),
}
_NESTED_DEFAULTS = {
    "option": OptionTerms(style=ExerciseStyle.EUROPEAN),
    "bond": BondTerms(day_count=DayCount.ACT_ACT),
}
_QUANTITIES = frozenset({"lot_size", "min_order_qty", "max_order_qty"})
_TEXTS = frozenset({"currency", "mic", "base_asset", "isin", "symbol"})
_NUMBERS: dict[str, type[IntEnum]] = {
    "asset_class": AssetClass,
    "status": InstrumentStatus,
    "stp_default": StpMode,
    "allocation": Allocation,
    "short_sale_rule": ShortSaleRule,
    "option_type": OptionType,
    "style": ExerciseStyle,
    "day_count": DayCount,
}
_NOT_FIELDS = frozenset({"request_id", "dynamic_band", "min_price", "price_decimals"})
_NOT_YET = frozenset({"schedule"})


def new_instrument(symbol: str, keys: Mapping[str, str], venue: Venue | None = None) -> Instrument:
    """The instrument that `instrument SYMBOL field=value ...` describes."""
    given = _given(keys)
    for field, short in (("tick_size", "tick"), ("lot_size", "lot")):
        if field not in given:
            raise StatementFault(f"{short!r} is missing; expected: {short}=...")
    decimals_of(given["tick_size"])
    decimals = to_integer(keys["price_decimals"], 0) if "price_decimals" in keys else None
    try:
        scale = PriceScale.fitting(
            given["tick_size"], given.get("reference_price"), keys.get("min_price"), decimals
        )
    except ValueError as error:
        raise StatementFault(str(error)) from error
    wide = Instrument(
        instrument_id=0,
        symbol=symbol,
        asset_class=AssetClass.EQUITY,
        currency="USD",
        mic="XLCK",
        tick_size=1,
        lot_size=1,
        qty_decimals=_qty_decimals(given),
        min_order_qty=1,
        max_order_qty=LARGE_QTY_MAX
        if given.get("asset_class", "").lower() == "crypto"
        else QTY_MAX,
        price_decimals=scale.decimals,
        price_offset=scale.offset,
        max_order_notional=0,
        reference_price=0,
        static_band_bp=0,
        contract_multiplier=to_integer(given.get("face_value", "100"), 0) // 100,
        stp_default=StpMode.CANCEL_INCOMING,
    )
    return _with(wide, given, venue)


def changed_instrument(
    instrument: Instrument, keys: Mapping[str, str], venue: Venue | None = None
) -> Instrument:
    """The instrument with the named fields changed."""
    return _with(instrument, _given(keys), venue)


def changed_mask(keys: Mapping[str, str]) -> int:
    """The mask of the named fields; of all where none is named."""
    return mask_of(_NESTED.get(field, field) for field in _given(keys)) or BASIC_FIELDS


def number_of(kind: type[IntEnum], text: str, what: str) -> int:
    """The number of an enumeration's word, in upper or lower case."""
    try:
        return kind[text.upper()].value
    except KeyError:
        words = ", ".join(member.name.lower() for member in kind)
        raise StatementFault(f"{text!r} is not a valid {what}; expected one of: {words}") from None


def _given(keys: Mapping[str, str]) -> dict[str, str]:
    """The fields by their full names."""
    given: dict[str, str] = {}
    for key, value in keys.items():
        field = _SHORT.get(key, key)
        if field in _NOT_YET:
            raise NotSupportedFault(f"the instrument field {key!r}")
        if field in given:
            raise StatementFault(f"{field!r} is given twice, once by its short name")
        if field not in _NOT_FIELDS:
            given[field] = value
    return given


def _qty_decimals(given: Mapping[str, str]) -> int:
    """Decimals of a quantity: as given, else as many as lot and quantity limits are written with.

    More than the model has is cut here, so that the number itself is what gets refused.
    """
    if "qty_decimals" in given:
        return to_integer(given["qty_decimals"], 0)
    finest = max(decimals_of(given[field]) for field in _QUANTITIES if field in given)
    return min(finest, QTY_DECIMALS_MAX)


def _with(instrument: Instrument, given: Mapping[str, str], venue: Venue | None) -> Instrument:
    decimals = instrument.qty_decimals
    if "qty_decimals" in given:
        decimals = to_integer(given["qty_decimals"], 0)
    for field, text in given.items():
        value = _value(field, text, decimals, PriceScale.of(instrument), venue)
        if outer := _NESTED.get(field):
            terms = getattr(instrument, outer)
            terms = _NESTED_DEFAULTS[outer] if terms in (NO_OPTION, NO_BOND) else terms
            value = msgspec.structs.replace(terms, **{field: value})
        instrument = msgspec.structs.replace(instrument, **{outer or field: value})
    return instrument


def _tick_table(text: str, scale: PriceScale) -> tuple[TickBand, ...]:
    try:
        rows = tick_rows(text)
    except ValueError as error:
        raise StatementFault(str(error)) from error
    return tuple(
        TickBand(to_price(start, scale), to_price(tick, scale.steps)) for start, tick in rows
    )


def _value(field: str, text: str, qty_decimals: int, scale: PriceScale, venue: Venue | None) -> Any:
    if field in _TEXTS:
        return text
    if field in _NUMBERS:
        return number_of(_NUMBERS[field], text, field)
    if field in _PRICES:
        return to_price(text, scale)
    if field in {"static_band_bp", "haircut_bp"}:
        return basis_points(text)
    if field == "tick_table":
        return _tick_table(text, scale)
    if field == "expiry_ts_ns":
        return nanoseconds(text) + (venue.now_ns if venue else 0)
    if field == "underlying_id":
        underlying = venue.instrument(text) if venue else None
        return underlying.instrument_id if underlying else UNKNOWN_ID
    if field == "coupon_ppm":
        return to_integer(text.removesuffix("%"), 4)
    decimals = dict.fromkeys(_QUANTITIES, qty_decimals) | {
        "tick_size": scale.decimals,
        "max_order_notional": scale.decimals + qty_decimals,
        "min_order_notional": CASH_DECIMALS,
    }
    return to_integer(text, decimals.get(field, 0))


def basis_points(text: str) -> int:
    """20% and 2000bp and 2000 are the same."""
    if text.endswith("%"):
        return to_integer(text[:-1], 2)
    return to_integer(text.removesuffix("bp"), 0)
