"""An instrument's tick, lot and size limits, worded for the text of a rejection.

The engine writes the figures that depend on its state, such as funds, price bands and an account's
limits, into the event. These come from reference data, so the codecs append them, and the Python
client does where the server has not.

A figure is in displayed units. Its integer in the gRPC API follows in brackets, which
`without_wire_units` removes for users who never see those integers.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import NamedTuple

from exchange.model.market.instrument import Instrument, TickBand
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.reject import TEXT
from exchange.model.reject import RejectReason as R
from exchange.model.units import CASH_DECIMALS

SYMBOL = "{symbol}"
"""Stands for the symbol, so that instruments with equal limits share their texts."""

# Released clients take ": " to mean that the figures are complete. After "; " they still look up
# the account's limit, which the engine gives only from rules version 13.
_TEMPLATES: dict[int, str] = {
    R.PRICE_NOT_A_TICK_MULTIPLE: ": {any_tick}",
    R.INVALID_STOP_PRICE: ": the tick is {any_tick}",
    R.INVALID_TRAIL: ": the tick is {tick}",
    R.INVALID_PEG: ": the tick is {tick}",
    R.QUANTITY_NOT_A_LOT_MULTIPLE: ": {lot}",
    R.INVALID_DISPLAY_QTY: ": the lot is {lot}",
    R.INVALID_MIN_QTY: ": the lot is {lot}",
    R.CASH_QTY_NOT_FILLABLE: ": the lot is {lot}",
    R.BELOW_MIN_ORDER_QTY: ": {min_qty}",
    R.BELOW_MIN_ORDER_NOTIONAL: ": {min_value}",
    R.INVALID_QUANTITY: "; the instrument's maximum is {max_qty}",
    R.ABOVE_MAX_ORDER_QTY: "; the instrument's maximum is {max_qty}",
    R.ABOVE_MAX_ORDER_NOTIONAL: "; the instrument's maximum is {max_value}",
}
_ENGINE_LIMITS = frozenset(
    {
        R.REDUCE_ONLY_WOULD_INCREASE,
        R.BELOW_MIN_BLOCK_QTY,
        R.ORDER_RATE_EXCEEDED,
        R.POSITION_LIMIT_EXCEEDED,
        R.MARKET_IMPACT_TOO_LARGE,
        R.CONCENTRATION_EXCEEDED,
        R.DAY_TRADE_LIMIT_REACHED,
        R.LIMIT_REACHED,
    }
)
_WIRE_UNITS = re.compile(r" \(on the wire[^)]*\)")


class OrderLimits(NamedTuple):
    """The fields of an `Instrument` that bound an order, and those that give their units."""

    tick_size: int
    tick_table: tuple[TickBand, ...]
    lot_size: int
    min_order_qty: int
    max_order_qty: int
    min_order_notional: int
    max_order_notional: int
    scale: PriceScale
    qty_decimals: int
    currency: str
    base_asset: str
    is_bond: bool

    @classmethod
    def of(cls, instrument: Instrument) -> OrderLimits:
        return cls(
            instrument.tick_size,
            instrument.tick_table,
            instrument.lot_size,
            instrument.min_order_qty,
            instrument.max_order_qty,
            instrument.min_order_notional,
            instrument.max_order_notional,
            PriceScale(instrument.price_decimals, instrument.price_offset),
            instrument.qty_decimals,
            instrument.currency,
            instrument.base_asset,
            bool(instrument.bond.face_value),
        )


class LimitText(NamedTuple):
    """What follows a reason's sentence, for orders from a price up. Price 0 is an unknown one."""

    reason: int
    from_price: int
    text: str


@lru_cache(maxsize=256)
def limit_texts(limits: OrderLimits) -> tuple[LimitText, ...]:
    """All texts of an instrument. Those of one reason are in the order of their prices."""
    tick = _tick(limits, limits.tick_size)
    max_value = decimal_text(limits.max_order_notional, limits.scale.decimals + limits.qty_decimals)
    figures = {
        "tick": tick,
        "any_tick": _tick_table(limits) if limits.tick_table else tick,
        "lot": _quantity(limits, limits.lot_size),
        "min_qty": _quantity(limits, limits.min_order_qty),
        "max_qty": _quantity(limits, limits.max_order_qty),
        "min_value": f"{decimal_text(limits.min_order_notional, CASH_DECIMALS)} {limits.currency}",
        "max_value": f"{max_value} {limits.currency}" if limits.max_order_notional else "not set",
    }
    rows = [LimitText(reason, 0, text.format_map(figures)) for reason, text in _TEMPLATES.items()]
    if limits.tick_table:
        for band in (TickBand(1, limits.tick_size), *limits.tick_table):
            text = f": {_tick(limits, band.tick_size)} at this price"
            rows.append(LimitText(R.PRICE_NOT_A_TICK_MULTIPLE, band.from_price, text))
    return tuple(rows)


def limit_text(limits: OrderLimits, symbol: str, reason: int, price: int) -> str:
    """What follows the sentence of a rejection; "" for a reason that has no limit here."""
    for row in reversed(limit_texts(limits)):
        if row.reason == reason and row.from_price <= max(price, 0):
            return row.text.replace(SYMBOL, symbol)
    return ""


def without_wire_units(text: str) -> str:
    """The text of a rejection with displayed units only."""
    return _WIRE_UNITS.sub("", text)


def without_limit(text: str, reason: int) -> str:
    """The text of a rejection without the limit that `limit_text` or the engine has added."""
    return TEXT[R(reason)] if reason in _TEMPLATES or reason in _ENGINE_LIMITS else text


def _price_unit(limits: OrderLimits) -> str:
    return "% of face value" if limits.is_bond else limits.currency


def _tick(limits: OrderLimits, tick_size: int) -> str:
    return _amount(tick_size, limits.scale.decimals, _price_unit(limits))


def _tick_table(limits: OrderLimits) -> str:
    scale = limits.scale
    unit = _price_unit(limits)
    bands = ", ".join(
        f"{scale.steps.text(band.tick_size)} from {scale.text(band.from_price)}"
        for band in limits.tick_table
    )
    wire = f" (on the wire in units of 1e-{scale.decimals})" if scale.decimals else ""
    return f"{scale.steps.text(limits.tick_size)} {unit}, {bands}{wire}"


def _quantity(limits: OrderLimits, qty: int) -> str:
    return _amount(qty, limits.qty_decimals, limits.base_asset or SYMBOL)


def _amount(units: int, decimals: int, unit: str) -> str:
    wire = f" (on the wire {units}, in units of 1e-{decimals})" if decimals else ""
    return f"{decimal_text(units, decimals)} {unit}{wire}"
