"""The mark on the orders that the venue enters to liquidate or deleverage an account."""

from __future__ import annotations

from typing import Protocol

FORCED_SOURCES = LIQUIDATION, DELEVERAGING = "liquidation", "adl"
"""The `source` of such orders. The engine rejects a member's order that has one."""


class Sourced(Protocol):
    """An order or execution report with a `source`, which shows whether it is a liquidation."""

    @property
    def order_id(self) -> int:
        """0 if it was rejected."""

    @property
    def source(self) -> str:
        """Who entered it."""


def forced_cause(order: Sourced) -> str:
    """LIQUIDATION, DELEVERAGING or "". A rejection repeats whatever source the member sent."""
    return order.source if order.source in FORCED_SOURCES and order.order_id else ""
