"""What a strict session refuses of a Replace or Modify, because the engine cannot change it."""

from __future__ import annotations

from typing import NamedTuple

from exchange.gateway.ouch import messages as m
from exchange.model.enums import OrderFlag, TimeInForce
from exchange.model.event import OrderState
from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S

Shape = tuple[int, int]
"""The display flags and time in force of a resting order."""

_DISPLAY_FLAGS = int(OrderFlag.HIDDEN | OrderFlag.POST_ONLY)


class Refusal(NamedTuple):
    """A reject code, and the explanation for the debug packet."""

    code: str
    text: str


def shape_of(flags: int, time_in_force: int) -> Shape:
    """The part of an order that a Replace must repeat."""
    return flags & _DISPLAY_FLAGS, time_in_force


def repeats(replace: bytes, shapes: set[Shape]) -> bool:
    """Whether a Replace suits any order with one of these shapes, so that none need be read."""
    *_, seconds, display, min_qty = m.REPLACE.unpack(replace)
    is_plain = seconds >= m.MARKET_HOURS and not min_qty
    return is_plain and shapes == {(m.DISPLAYS.get(display), TimeInForce.DAY)}


def refusal_of(
    message: bytes, order: OrderState, listed: Instrument | None, now_ns: int
) -> Refusal | None:
    """Why a request cannot be carried out in full."""
    if message[:1] == b"U":
        return _of_replace(message, order, now_ns)
    _, *side, shares = (m.MODIFY if message[:1] == b"M" else m.CANCEL).unpack(message)
    if side and shares and side != [m.side_code(order)]:
        return Refusal("", "a modify cannot change the side; cancel and enter a new order")
    if side and shares > order.order_qty:
        return Refusal("", "only a replace can add shares")
    if 0 < shares < order.order_qty and not is_valid_size(shares, order, listed):
        return Refusal("", f"{shares} shares are not whole lots, or are below the smallest order")
    return None


def is_valid_size(shares: int, order: OrderState, listed: Instrument | None) -> bool:
    """Checked first, since a reduction that the engine rejects uses up the id of the next one."""
    return not listed or not (
        shares % listed.lot_size or order.cum_qty < shares < listed.min_order_qty
    )


def _of_replace(message: bytes, order: OrderState, now_ns: int) -> Refusal | None:
    *_, seconds, display, min_qty = m.REPLACE.unpack(message)
    if order.time_in_force == TimeInForce.GTD:  # the answer has the remaining time
        ends_ns = now_ns + seconds * NS_PER_S
        keeps_time = seconds < m.MARKET_HOURS and ends_ns >= order.expire_ts_ns - NS_PER_S
    else:
        is_cross = order.time_in_force in m.CROSSES.values()
        keeps_time = seconds >= m.MARKET_HOURS or (is_cross and seconds == m.IMMEDIATE)
    for code, field, is_kept in (
        ("D", "display", m.DISPLAYS.get(display) == order.flags & _DISPLAY_FLAGS),
        ("R", "time in force", keeps_time),
        ("N", "minimum quantity", not min_qty),
    ):
        if not is_kept:
            text = f"a replace cannot change the {field}; cancel and enter a new order"
            return Refusal(code, text)
    return None
