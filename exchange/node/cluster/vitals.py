"""Measure whether this data node could serve, for the replication protocol's hand-over rule."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path

from exchange.node.market.alarms import DISK
from exchange.node.market.host import MarketHost
from replication.flush_probe import FlushProbe
from replication.protocol.health import REPORT_NS, HealthReadings
from replication.protocol.timing import NS_PER_S

PERIOD_S = REPORT_NS / NS_PER_S

HEARD_S = 1.5
"""Gateways report to every node each second."""

FIRST_CONTACT_S = 30.0
"""Gateways get this long to find a node that has just started."""

DIRECT_ORDER_S = 10.0
"""An order that arrives while no gateway does shows for this long that members reach the node."""


class GatewayContact:
    """Tracks whether the FIX and web gateways can reach this node.

    Time is counted in calls of `look`, so a busy event loop is not taken for their silence.
    """

    def __init__(self, count_orders: Callable[[], int]) -> None:
        self._count_orders = count_orders
        self._heartbeats = 0
        self._orders: int | None = None
        self._silent_s, self._excused_s = HEARD_S, FIRST_CONTACT_S

    def look(self, heartbeats: int, *, is_serving: bool) -> tuple[bool, bool]:
        """Whether gateways are heard, and whether they are missed. Call every PERIOD_S."""
        self._silent_s += PERIOD_S
        self._excused_s -= PERIOD_S
        if heartbeats > self._heartbeats:
            self._silent_s, self._excused_s, self._orders = 0.0, HEARD_S, None
        self._heartbeats = heartbeats
        if not is_serving:  # a primary without a lease refuses heartbeats
            self._excused_s, self._orders = max(self._excused_s, HEARD_S), None
        if self._excused_s <= 0:
            before, self._orders = self._orders, self._count_orders()
            if before not in {None, self._orders}:
                self._excused_s = DIRECT_ORDER_S
        return self._silent_s < HEARD_S, self._excused_s <= 0


async def report_vitals(
    host: MarketHost, log_path: Path, report: Callable[[HealthReadings], None]
) -> None:
    """Measure and report until cancelled."""
    probe = FlushProbe(log_path)
    contact = GatewayContact(lambda: host.core.statistics.accepted)
    probe.start()
    try:
        while True:
            is_serving = host.is_open and host.core.leadership.may_trade
            hears, misses = contact.look(host.gateway_heartbeats, is_serving=is_serving)
            host.alarms.set("flush-probe", probe.problem)
            is_full, has_room = bool(host.alarms.text_of(DISK)), host.has_room and not probe.problem
            report(HealthReadings(*probe.times.summary, is_full, has_room, hears, misses))
            await asyncio.sleep(PERIOD_S)
    finally:
        probe.stop()
