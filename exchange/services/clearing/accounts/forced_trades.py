"""Keeps the mark of a forced order in a cleared trade, above the order's 16 bits of flags."""

from __future__ import annotations

from exchange.model.event import OrderState
from exchange.model.orders.forced import DELEVERAGING, LIQUIDATION

_BITS = {LIQUIDATION: 1 << 29, DELEVERAGING: 1 << 30}


def stored_flags(order: OrderState) -> int:
    """The flags of one side of a `TradeRow`."""
    return order.flags | _BITS.get(order.source, 0)


def stored_cause(flags: int) -> str:
    """LIQUIDATION, DELEVERAGING or ""."""
    return next((cause for cause, bit in _BITS.items() if flags & bit), "")
