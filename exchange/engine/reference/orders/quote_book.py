"""Open quotes, and the counters of market-maker protection (R3.8)."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.timers import later
from exchange.model.enums import Side
from exchange.model.orders.quote_protection import QuoteProtection


class QuoteGuard(msgspec.Struct, gc=False):
    """An account's market-maker protection, and what its quotes executed in this window."""

    protection: QuoteProtection
    window_end_ns: int = 0
    frozen_until_ns: int = 0
    trades: int = 0
    qty: int = 0
    net_qty: int = 0


class QuoteBook:
    """Market makers' open quotes by (account, instrument, side), and their protections."""

    def __init__(self) -> None:
        self.open: dict[tuple[int, int, int], Order] = {}
        self.guards: dict[int, QuoteGuard] = {}
        self.tripped: set[int] = set()

    def count(self, quote: Order, qty: int, now_ns: int) -> None:
        """Count an execution. The first one after a window starts the next window."""
        guard = self.guards.get(quote.account_id)
        if guard is None:
            return
        limits = guard.protection
        if now_ns >= guard.window_end_ns:
            guard.window_end_ns = later(now_ns, limits.window_ns)
            guard.trades = guard.qty = guard.net_qty = 0
        guard.trades += 1
        guard.qty += qty
        guard.net_qty += qty if quote.side == Side.BUY else -qty
        if (
            0 < limits.max_trades <= guard.trades
            or 0 < limits.max_qty <= guard.qty
            or 0 < limits.max_net_qty <= abs(guard.net_qty)
        ):
            self.tripped.add(quote.account_id)

    def is_frozen(self, account_id: int, now_ns: int) -> bool:
        """Whether the account's new quotes are refused."""
        return account_id in self.guards and now_ns < self.guards[account_id].frozen_until_ns
