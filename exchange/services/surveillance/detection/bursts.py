"""Finds bursts of buying in the trades of one instrument. It needs no owners and no order book."""

from __future__ import annotations

import msgspec

from exchange.model.units import NS_PER_MS, NS_PER_S
from exchange.services.surveillance.thresholds import Thresholds

WINDOW_S = 30
USUAL_MINUTES = 500
"""The usual rates are moving averages over about so many minutes that had a trade."""

OPENING_NS = 300 * NS_PER_S
"""Trading is heavy after an opening, so no burst is reported for this long."""

FULL_HOUR_S = 120
"""Organisers announce a pump for a full hour, so less suffices for this long after one."""

QUIET_ORDERS = 10
"""That holds only below so many orders in a usual minute, since markets also open at full hours."""

EPISODE_NS = 600 * NS_PER_S
"""The least time between two bursts."""


class Burst(msgspec.Struct, frozen=True):
    """A burst of buying, from `start_ns` to the trade at `ts_ns` that met the last threshold.

    Attributes:
        orders, qty: of the aggressive buyers.
        order_ratio, volume_ratio: the same, as multiples of a usual minute's.
        strength: the volume ratio over its threshold.
    """

    start_ns: int
    ts_ns: int
    start_price: float
    rise_bp: float
    orders: int
    qty: float
    order_ratio: float
    volume_ratio: float
    strength: float


class Second(msgspec.Struct, array_like=True, gc=False):
    """The first price and the aggressive buying of one second."""

    number: int
    price: float
    orders: int = 0
    qty: float = 0.0


class BurstDetector(msgspec.Struct):
    """Compares the last WINDOW_S of an instrument's aggressive buying with its usual minute.

    Purchases within one millisecond count as one order, so trades need no order ids.
    Its size is constant, and msgspec can store it. The native extension's watch.hpp does the same
    as `add` for a trade that begins no second and cannot complete a burst.
    """

    window: list[Second] = []
    orders: int = 0
    last_buy_ms: int = -1
    quiet_until_ns: int = 0
    last_minute: int = -1
    past_minutes: float = 0.0
    past_orders: float = 0.0
    past_qty: float = 0.0

    def reopen(self, ts_ns: int) -> None:
        """Note that trading begins again. The first trade counts as an opening too."""
        self.quiet_until_ns = max(self.quiet_until_ns, ts_ns + OPENING_NS)

    def add(
        self, limits: Thresholds, ts_ns: int, price: float, qty: float, *, is_buy: bool
    ) -> Burst | None:
        """Take the next trade in time. `is_buy`: the buyer was the aggressor, so no auction's."""
        window, number = self.window, ts_ns // NS_PER_S
        if not window:
            self.reopen(ts_ns)
        if not window or number > window[-1].number:
            while window and window[0].number <= number - WINDOW_S:
                self._retire(window.pop(0))
            window.append(Second(number, float(price)))
        if not is_buy:
            return None
        window[-1].qty += qty
        if (ms := ts_ns // NS_PER_MS) != self.last_buy_ms:
            self.last_buy_ms = ms
            window[-1].orders += 1
            self.orders += 1
        is_quiet = self.past_orders < QUIET_ORDERS * self.past_minutes
        factor = limits.pump_hour_factor if is_quiet and number % 3600 < FULL_HOUR_S else 1
        if self.orders * factor < limits.pump_orders or ts_ns < self.quiet_until_ns:
            return None
        return self._burst(limits, ts_ns, price, factor)

    def _retire(self, second: Second) -> None:
        """Move a second from the window into the usual rates."""
        if second.number // 60 != self.last_minute:
            kept = 1 - 1 / USUAL_MINUTES
            self.last_minute = second.number // 60
            self.past_minutes = self.past_minutes * kept + 1
            self.past_orders *= kept
            self.past_qty *= kept
        self.orders -= second.orders
        self.past_orders += second.orders
        self.past_qty += second.qty

    def _burst(self, limits: Thresholds, ts_ns: int, price: float, factor: float) -> Burst | None:
        first = self.window[0]
        rise_bp = 10_000 * (price / first.price - 1) if first.price > 0 else -1
        if rise_bp < limits.pump_rise_bp or not self.past_minutes:
            return None
        qty = sum(second.qty for second in self.window)
        order_ratio = self.orders / max(self.past_orders / self.past_minutes, 1)
        volume_ratio = qty * self.past_minutes / self.past_qty if self.past_qty else order_ratio
        if order_ratio * factor < limits.pump_order_ratio:
            return None
        if volume_ratio * factor < limits.pump_volume_ratio:
            return None
        self.quiet_until_ns = ts_ns + EPISODE_NS
        return Burst(
            start_ns=first.number * NS_PER_S,
            ts_ns=ts_ns,
            start_price=first.price,
            rise_bp=rise_bp,
            orders=self.orders,
            qty=qty,
            order_ratio=order_ratio,
            volume_ratio=volume_ratio,
            strength=volume_ratio / max(limits.pump_volume_ratio, 1),
        )
