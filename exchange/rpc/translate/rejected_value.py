"""Add the offending value to the rejection of an admin command; the engine names only the field."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import msgspec

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import FIXED_FEE_DECIMALS
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.rpc.translate.admin_outcome import API_FIELDS
from exchange.rpc.translate.money import cash_text

_MODEL_FIELDS = {api: model for model, api in API_FIELDS.items() if api != "symbol"}
_COUNTS = ("_bp", "_ppm", "_rate", "_burst", "tier", "_decimals", "_multiplier")


def with_value(refused: ClientFault, command: msgspec.Struct, directory: Directory) -> ClientFault:
    """The rejection with the value in displayed units, or unchanged if it names no such field."""
    row, _, field = refused.field.rpartition(".")
    name = _MODEL_FIELDS.get(field, field)
    if refused.reason in {"INVALID_SYMBOL", "INVALID_NAME"}:
        name = refused.message.rpartition("(")[2].removesuffix(")")
    records = (
        _rows(row, command, directory) if row else (*msgspec.structs.astuple(command), command)
    )
    for record in records:
        if name in getattr(record, "__struct_fields__", ()):
            listed = directory.instrument(getattr(record, "instrument_id", 0))
            if listed is None and isinstance(record, Instrument):
                listed = record
            value = getattr(record, name)
            if name == "spread_group_id":
                value = directory.symbol(value)
            if shown := _shown(name, value, listed):
                message = f"{refused.message}; got {shown}"
                return ClientFault(refused.reason, message, field=refused.field)
    return refused


def _rows(row: str, command: msgspec.Struct, directory: Directory) -> tuple[Any, ...]:
    """The command's row that `terms[ABC]` names, if it has one."""
    table, _, symbol = row.removesuffix("]").partition("[")
    rows = getattr(command, table) if table in {"terms", "marks"} else ()
    return tuple(one for one in rows if directory.symbol(one.instrument_id) == symbol)


def _shown(name: str, value: Any, listed: Instrument | None) -> str:
    if isinstance(value, str):
        return repr(value)
    if name.endswith(_COUNTS):
        return str(value)
    if name.endswith(("_amount", "max_loss", "max_notional")):
        return cash_text(value)
    if name.endswith(("_per_unit", "per_order")):
        return decimal_text(value, FIXED_FEE_DECIMALS)
    if name.endswith("_ts_ns"):
        return datetime.fromtimestamp(value // NS_PER_S, UTC).isoformat()
    if name.endswith("_ns"):
        return f"{PriceScale(9).text(value)}s"
    if listed is None:
        return ""
    scale = PriceScale.of(listed)
    match name:
        case "tick_size":
            return scale.steps.text(value)
        case "reference_price" | "price" | "mark_price" | "index_price":
            return scale.text(value)
        case "price_offset":
            return f"a minimum price of {scale.text(listed.tick_size)}"
        case "tick_table":
            bands = (f"{scale.text(b.from_price)}:{scale.steps.text(b.tick_size)}" for b in value)
            return ",".join(bands)
        case "option":
            return f"strike {scale.text(value.strike_price)}"
        case "bond":
            return (
                f"face value {value.face_value} and a coupon of "
                f"{PriceScale(4).text(value.coupon_ppm)} % in {value.coupons_per_year} coupons"
            )
    if name.endswith(("qty", "lot_size")):
        displayed = f" ({decimal_text(value, listed.qty_decimals)} displayed)"
        return f"{value:,}{displayed if listed.qty_decimals else ''}"
    return ""
