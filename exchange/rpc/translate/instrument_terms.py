"""The instrument fields of rules version 9, between API and model."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from exchange.api.v1 import common_pb2
from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import Allocation, DayCount, ExerciseStyle, OptionType, ShortSaleRule
from exchange.model.market.deliverable import extras_in
from exchange.model.market.instrument import (
    NO_BOND,
    NO_OPTION,
    TICK_BANDS_MAX,
    BondTerms,
    Instrument,
    OptionTerms,
    TickBand,
)
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.store.namespaces import DELIVERABLES
from exchange.model.units import CASH_DECIMALS, NS_PER_S
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.rpc.translate.named import named_instrument


def instrument_terms(message: common_pb2.Instrument, directory: Directory) -> dict[str, Any]:
    """Keyword arguments for the model's `Instrument`."""
    if len(message.tick_table) > TICK_BANDS_MAX:
        raise invalid("tick_table", f"{len(message.tick_table)} rows, at most {TICK_BANDS_MAX}")
    return {
        "base_asset": check.name(message.base_asset, "base_asset"),
        "haircut_bp": message.haircut_bp,
        "price_decimals": check.at_most(
            PriceScale.of(message).decimals, CASH_DECIMALS, "price_decimals"
        ),
        "price_offset": message.price_offset,
        "min_order_notional": cash_bound(message.min_order_notional, "min_order_notional"),
        "allocation": check.optional_enum_number(message.allocation, Allocation, "allocation"),
        "short_sale_rule": check.optional_enum_number(
            message.short_sale_rule, ShortSaleRule, "short_sale_rule"
        ),
        "isin": check.name(message.isin, "isin"),
        "expiry_ts_ns": _time_ns(message, "expiry_time"),
        "option": _option(message.option, directory) if message.HasField("option") else NO_OPTION,
        "bond": _bond(message.bond) if message.HasField("bond") else NO_BOND,
        "tick_table": tuple(TickBand(row.from_price, row.tick_size) for row in message.tick_table),
    }


def describe_terms(row: Instrument, directory: Directory) -> dict[str, Any]:
    """Keyword arguments for the API's `Instrument`."""
    option, bond = row.option, row.bond
    return {
        "base_asset": row.base_asset,
        "haircut_bp": row.haircut_bp,
        "price_decimals": row.price_decimals if row.is_scaled else None,
        "price_offset": row.price_offset,
        "min_order_notional": cash_text(row.min_order_notional) if row.min_order_notional else "",
        "allocation": row.allocation,
        "short_sale_rule": row.short_sale_rule,
        "isin": row.isin,
        "expiry_time": _time(row.expiry_ts_ns),
        "option": None
        if option == NO_OPTION
        else common_pb2.OptionTerms(
            underlying=directory.symbol(option.underlying_id),
            strike_price=option.strike_price,
            option_type=api_enum(option.option_type),
            style=api_enum(option.style),
            also_delivers=further_shares(row, directory),
        ),
        "bond": None
        if bond == NO_BOND
        else common_pb2.BondTerms(
            face_value=bond.face_value,
            coupon_ppm=bond.coupon_ppm,
            coupons_per_year=bond.coupons_per_year,
            day_count=api_enum(bond.day_count),
            issue_time=_time(bond.issue_ts_ns),
        ),
        "tick_table": [msgspec.structs.asdict(band) for band in row.tick_table],
    }


def further_shares(option: Instrument, directory: Directory) -> Iterator[common_pb2.DeliveredShare]:
    """What a contract delivers besides its underlying (R14.5), by its shard's directory."""
    record = directory.records.get(DELIVERABLES, str(option.instrument_id))
    for number, qty in extras_in(record.value if record else b"").items():
        if share := directory.instrument(number):
            shown = decimal_text(qty * 10**option.qty_decimals, share.qty_decimals)
            yield common_pb2.DeliveredShare(symbol=share.symbol, qty=shown)


def _option(message: common_pb2.OptionTerms, directory: Directory) -> OptionTerms:
    return OptionTerms(
        named_instrument(directory, message.underlying, "option.underlying").instrument_id,
        message.strike_price,
        check.enum_number(message.option_type, OptionType, "option.option_type"),
        check.enum_number(message.style or ExerciseStyle.EUROPEAN, ExerciseStyle, "option.style"),
    )


def _bond(message: common_pb2.BondTerms) -> BondTerms:
    day_count = check.enum_number(message.day_count or DayCount.ACT_ACT, DayCount, "bond.day_count")
    return BondTerms(
        message.face_value,
        message.coupon_ppm,
        message.coupons_per_year,
        day_count,
        _time_ns(message, "issue_time"),
    )


def _time_ns(message: Any, field: str) -> int:
    return check.timestamp_ns(getattr(message, field), field) if message.HasField(field) else 0


def _time(ts_ns: int) -> dict[str, int] | None:
    return {"seconds": ts_ns // NS_PER_S, "nanos": ts_ns % NS_PER_S} if ts_ns else None
