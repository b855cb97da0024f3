"""Build orders, instruments and limits from keyword arguments in displayed units."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import IntEnum
from typing import Any

from exchange.model import enums
from exchange.model.command import NewOrder
from exchange.model.enums import OrdType, TrailUnit
from exchange.model.market.field_ranges import REQUIREMENTS
from exchange.model.market.instrument import (
    INSTRUMENT_FIELDS,
    Instrument,
    OptionTerms,
    TickBand,
    default_max_qty,
)
from exchange.model.money.risk import DISPLAY_DECIMALS, AccountFlag, AccountLimits, AccountType
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.term_table import NAMED_TERMS, TERMS, Term, TermUnit
from exchange.model.orders.terms import ChangedTerms, OrderTerms
from exchange.model.units import QTY_DECIMALS_MAX
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.sim import arguments as a
from exchange.sim.directory import Listing, UnitConverters

Convert = Callable[[str, Any, UnitConverters], Any]


def _price(name: str, value: Any, units: UnitConverters) -> int:
    return a.positive(name, units.scale, value)


def _step(name: str, value: Any, units: UnitConverters) -> int:
    return a.scaled(name, value, units.scale.decimals)


def _qty(name: str, value: Any, units: UnitConverters) -> int:
    return a.unsigned(name, value, decimals=units.qty_decimals)


def _word(kind: type[IntEnum]) -> Convert:
    return lambda name, value, _: a.word(name, kind, value)


def _unsigned(bits: int) -> Convert:
    return lambda name, value, _: a.unsigned(name, value, bits)


def _term(term: Term) -> Convert:
    by_unit: dict[TermUnit, Convert] = {
        TermUnit.PRICE: _price,
        TermUnit.OFFSET: _step,
        TermUnit.TRAIL: _step,
        TermUnit.QUANTITY: _qty,
        TermUnit.CASH: lambda name, value, _: a.money(name, value),
        TermUnit.COUNT: _unsigned(32),
        TermUnit.CHOICE: _word(term.choices),
        TermUnit.ID: lambda name, value, _: a.client_id(name, value),
    }

    def convert(name: str, value: Any, units: UnitConverters) -> Any:
        found = by_unit[term.unit](name, value, units)
        if term.maximum and found > term.maximum:
            maximum = term.shown(term.maximum, units.scale, units.qty_decimals)
            raise ValueError(f"{name}: {value} is above {maximum}")
        return found

    return convert


_CHANGEABLE = {t.sim: _term(t) for t in NAMED_TERMS if t.replace} | {"trail_bp": _unsigned(32)}
_TERMS = {
    **_CHANGEABLE,
    **{term.sim: _term(term) for term in NAMED_TERMS},
    "stp": _word(enums.StpMode),
    "order_type": _word(OrdType),
    "expire_ns": _unsigned(63),
}
_REPLACE = {
    **_CHANGEABLE,
    "order_type": _word(OrdType),
    "tif": lambda _, value, __: a.TIFS(value),
    "expire_ns": _unsigned(63),
}
_MODEL_NAMES = {term.sim: term.name for term in TERMS}
_INSTRUMENT: dict[str, Convert] = {
    "reference_price": _price,
    "min_order_qty": _qty,
    "max_order_qty": _qty,
    "asset_class": _word(enums.AssetClass),
    "stp_default": _word(enums.StpMode),
    "allocation": _word(enums.Allocation),
    "short_sale_rule": _word(enums.ShortSaleRule),
    "expiry_ts_ns": _unsigned(63),
    "min_order_notional": lambda name, value, _: a.money(name, value),
    "max_order_notional": lambda name, value, units: a.unsigned(
        name, value, 127, units.scale.decimals + units.qty_decimals
    ),
    "tick_table": lambda name, rows, units: tuple(
        TickBand(_price(name, start, units), _step(name, tick, units))
        for start, tick in dict(rows).items()
    ),
    **dict.fromkeys(("static_band_bp", "contract_multiplier", "haircut_bp"), _unsigned(32)),
    **dict.fromkeys(("currency", "mic", "base_asset", "isin"), lambda _, v, __: str(v).upper()),
    **dict.fromkeys(("option", "bond"), lambda _, value, __: value),
}


def _converted(
    given: Mapping[str, Any], table: dict[str, Convert], units: UnitConverters
) -> dict[str, Any]:
    a.check_names("argument", given, table)
    if given.get("trail") and given.get("trail_bp"):
        raise ValueError("trail_bp: give either trail or trail_bp")
    return {name: table[name](name, v, units) for name, v in given.items() if v is not None}


def new_order(
    listing: Listing, basics: tuple[Any, ...], given: Mapping[str, Any]
) -> tuple[NewOrder, OrderTerms]:
    """An order without its owner; `basics` is side, qty, price, tif, flags and cl_ord_id."""
    side, qty, price, tif, flags, cl_ord_id = basics
    units = listing.units
    terms = _converted(given, _TERMS, units)
    if trail_bp := terms.pop("trail_bp", 0):
        terms |= {"trail": trail_bp, "trail_unit": TrailUnit.BASIS_POINTS}
    elif terms.get("trail"):
        terms["trail_unit"] = TrailUnit.PRICE
    time_in_force, expire_ns = a.TIFS(tif), terms.pop("expire_ns", 0)
    if expire_ns and time_in_force == enums.TimeInForce.DAY:
        time_in_force = enums.TimeInForce.GTD
    order = NewOrder(
        member_id=0,
        account_id=0,
        instrument_id=listing.instrument_id,
        side=a.SIDES(side),
        ord_type=terms.pop("order_type", 0) or _implied_type(terms, has_price=price is not None),
        time_in_force=time_in_force,
        stp=terms.pop("stp", 0),
        flags=a.ALL_FLAGS(flags or 0) | units.order_flags,
        order_qty=0 if not qty and terms.get("cash_qty") else units.qty(qty),
        price=0 if price is None else units.price(price),
        expire_ts_ns=expire_ns,
        cl_ord_id="" if cl_ord_id is None else a.client_id("cl_ord_id", cl_ord_id),
    )
    return order, OrderTerms(**{_MODEL_NAMES[name]: value for name, value in terms.items()})


def _implied_type(terms: Mapping[str, Any], *, has_price: bool) -> OrdType:
    if "peg" in terms:
        return OrdType.PEGGED
    if terms.get("trail"):
        return OrdType.TRAILING_STOP_LIMIT if has_price else OrdType.TRAILING_STOP
    if "stop_price" in terms:
        return OrdType.STOP_LIMIT if has_price else OrdType.STOP
    return OrdType.LIMIT if has_price else OrdType.MARKET


def changed_terms(
    units: UnitConverters, given: Mapping[str, Any], current: OrderTerms
) -> ChangedTerms:
    """The terms that a replace changes."""
    terms = _converted(given, _REPLACE, units)
    terms["ord_type"], terms["expire_ts_ns"] = terms.pop("order_type", 0), terms.pop("expire_ns", 0)
    terms["time_in_force"] = terms.pop("tif", enums.TimeInForce.GTD if terms["expire_ts_ns"] else 0)
    other = "trail" if current.trail_unit == TrailUnit.BASIS_POINTS else "trail_bp"
    if other in terms:
        raise ValueError(f"{other}: a replace cannot switch between trail and trail_bp")
    if "trail_bp" in terms:
        terms["trail"] = terms.pop("trail_bp")
    offsets = (t.name for t in NAMED_TERMS if t.unit is TermUnit.OFFSET and t.name in terms)
    terms |= {f"{name}_given": 1 for name in offsets}
    return ChangedTerms(**terms, price_scaled=int(bool(units.order_flags)))


def scales(tick: a.Number, lot: a.Number, fields: dict[str, Any]) -> tuple[PriceScale, int]:
    """Price scale and quantity decimals of a new instrument; takes its own keys out of `fields`."""
    reference, lowest = fields.get("reference_price"), fields.pop("min_price", None)
    scale = PriceScale.fitting(
        a.number("tick", tick),
        None if reference is None else a.number("reference_price", reference),
        None if lowest is None else a.number("min_price", lowest),
        fields.pop("price_decimals", None),
    )
    needed = decimal_places(a.number("lot", lot))
    decimals = fields.pop("qty_decimals", min(needed, QTY_DECIMALS_MAX))
    return scale, a.unsigned("qty_decimals", decimals, 4)


def option_terms(underlying_id: int, units: UnitConverters, fields: dict[str, Any]) -> OptionTerms:
    """The terms of a new option; takes their keys out of `fields`."""
    for name in ("strike", "option_type"):
        if name not in fields:
            raise ValueError(f"{name}: an option with an underlying needs it")
    return OptionTerms(
        underlying_id,
        _price("strike", fields.pop("strike"), units),
        a.word("option_type", enums.OptionType, fields.pop("option_type")),
        a.word("style", enums.ExerciseStyle, fields.pop("style", "american")),
    )


def instrument(
    symbol: str, tick: a.Number, lot: a.Number, units: UnitConverters, given: Mapping[str, Any]
) -> Instrument:
    """A valid instrument."""
    lot_size = a.positive("lot", PriceScale(units.qty_decimals), lot)
    fields: dict[str, Any] = dict.fromkeys(
        INSTRUMENT_FIELDS[: INSTRUMENT_FIELDS.index("status")], 0
    )
    converted = _converted(given, _INSTRUMENT, units)
    fields |= {
        "symbol": str(symbol).upper(),
        "asset_class": enums.AssetClass.EQUITY,
        "currency": "USD",
        "mic": "XSIM",
        "tick_size": a.positive("tick", units.scale.steps, tick),
        "lot_size": lot_size,
        "qty_decimals": units.qty_decimals,
        "min_order_qty": lot_size,
        "max_order_qty": default_max_qty(
            is_crypto=converted.get("asset_class") == enums.AssetClass.CRYPTO,
            qty_decimals=units.qty_decimals,
            rules_version=NEWEST_RULES,
        ),
        "contract_multiplier": 1,
        "stp_default": enums.StpMode.CANCEL_INCOMING,
        "price_decimals": units.scale.decimals,
        "price_offset": units.scale.offset,
    }
    made = Instrument(**fields | converted)
    if field := made.fault(NEWEST_RULES):
        value = given.get(field, getattr(made, field))
        raise ValueError(f"{field}: {value!r:.80} {REQUIREMENTS.get(field, 'is out of range')}")
    return made


def account_limits(given: Mapping[str, Any]) -> AccountLimits:
    """Limits without their account."""
    a.check_names("limit", given, AccountLimits.__struct_fields__[1:])
    displayed = {
        "max_position": AccountFlag.DISPLAY_POSITION,
        "max_order_qty": AccountFlag.DISPLAY_ORDER_QTY,
    }
    fields = {"flags": 0}
    for name, value in given.items():
        if name == "flags":
            fields[name] |= a.flag_bits(AccountFlag, value)
        elif name == "account_type":
            fields[name] = a.word(name, AccountType, value)
        elif name in displayed:
            fields[name] = a.unsigned(name, value, decimals=DISPLAY_DECIMALS)
            fields["flags"] |= displayed[name]
        elif name in {"credit_limit", "max_order_notional"}:
            fields[name] = a.money(name, value)
        else:
            fields[name] = a.unsigned(name, value, 32 if name.endswith("_bp") else 63)
    return AccountLimits(0, **fields)
