"""Watch memory and the engine's tables: raise alarms, and stop new orders before memory runs out.

The node needs what it uses plus a reserve: a restart holds a snapshot beside the state, and one
command may cancel every order. A snapshot follower holds a second engine, and gets only what is
left below the alarm level, so that it is never the reason to refuse orders.
"""

from __future__ import annotations

import asyncio
import logging

from exchange.engine.capture import FORK_FROM_ORDERS
from exchange.engine.port import NATIVE
from exchange.engine.retirement_views import Usage, table_limits
from exchange.errors import NotServing, OutcomeUnknown, Overloaded
from exchange.node.market.core import MarketCore
from exchange.node.market.memory_limits import MemoryLimit, memory_limits
from exchange.node.market.snapshot_pace import SnapshotPace

log = logging.getLogger("lockstep.node")

ALARM, REOPEN, FULL = 0.80, 0.88, 0.90
CANCEL_BYTES = 600
"""The events of one canceled order, in all their copies on the way to the event index."""

GROWTH_BYTES_PER_S = 2 << 30
"""The need grows no faster; the watch looks again before it could cross the limit."""
PERIOD_S, PERIOD_S_MIN = 1.0, 0.02

LARGE_BYTES = 2 << 20
"""A smaller snapshot is written in a millisecond or two."""

FOLLOWER_COPIES = 2
"""Of the snapshot, beside the follower's engine, while it hands it over."""


def snapshot_bytes(usage: Usage) -> int:
    """An estimate of the snapshot's size that errs on the large side."""
    rows = usage.orders + usage.full_ids + usage.trades + usage.requests + usage.records
    return 200 * rows + 32 * usage.retired_ids + usage.record_bytes


class CapacityWatch:
    """Watches a node's memory and engine tables, and stops new orders before memory runs out.

    Event loop thread only.

    Attributes:
        needed_bytes, limit_bytes: of the tightest memory limit, at the last check.
        is_state_large: whether the node would fork, or pause for long, to take a snapshot.
        has_room_for_follower: whether a snapshot follower fits within every limit.
    """

    def __init__(self, core: MarketCore, pace: SnapshotPace, configured_bytes: int) -> None:
        self.needed_bytes = self.limit_bytes = 0
        self.is_state_large = False
        self.has_room_for_follower = False
        self._core = core
        self._pace = pace
        self._configured_bytes = configured_bytes
        self._snapshot_bytes = 0
        self._largest_bytes = pace.newest_bytes

    async def run(self) -> None:
        """Check until canceled."""
        try:
            while True:
                if self._core.memory.is_closed:
                    await asyncio.sleep(PERIOD_S)
                    await self._make_room()
                else:
                    room_s = (FULL * self.limit_bytes - self.needed_bytes) / GROWTH_BYTES_PER_S
                    await asyncio.sleep(min(max(room_s, PERIOD_S_MIN), PERIOD_S))
                await self.check()
        except Exception as error:  # outermost: the node must not go on unwatched
            self._core.fail(error)

    async def check(self) -> None:
        """Measure once, and set the alarms and the gate."""
        core = self._core
        usage, rules = await core.query(lambda engine: (engine.usage(), engine.rules_version))
        tables = table_limits(usage, rules)
        crowded = [name for name, used, limit in tables if used >= ALARM * limit]
        text = f"over {ALARM:.0%} of the limit on {', '.join(crowded)}: see `exctl capacity show`"
        core.alarms.set("tables", text if crowded else "")
        try:
            limits = await asyncio.to_thread(memory_limits, self._configured_bytes)
        except OSError as error:  # no file descriptor is free, for example
            log.warning("cannot measure memory: %s", error)
            return
        self._snapshot_bytes = snapshot_bytes(usage)
        self._largest_bytes = max(self._largest_bytes, self._snapshot_bytes)
        copies = 1.25 if core.engine_name == NATIVE else 5
        state_bytes = max(self._snapshot_bytes, self._pace.newest_bytes)
        reserve = int(copies * state_bytes)
        reserve += CANCEL_BYTES * core.statistics.open_orders
        name, used, limit = max(limits, key=lambda one: (one.used + reserve) / one.limit)
        self.needed_bytes, self.limit_bytes = used + reserve, limit
        share = self.needed_bytes / limit
        rows = max(usage.full_ids + usage.retired_ids, usage.records + usage.requests)
        self.is_state_large = rows >= FORK_FROM_ORDERS or state_bytes >= LARGE_BYTES
        self._check_room_for_follower(limits, reserve, state_bytes)
        is_full = share >= (REOPEN if core.memory.is_closed else FULL)
        core.memory.set(closed=is_full, orders=usage.orders)
        text = (
            f"memory need is over {REOPEN if is_full else ALARM:.0%} of {name} "
            f"({limit >> 20} MiB); a primary refuses new orders "
            f"{'now' if is_full else f'at {FULL:.0%}'} (MEMORY_FULL). Raise the limit, cancel "
            "orders or shrink the id window: see `exctl capacity show`"
        )
        core.alarms.set("memory", text if share >= ALARM else "")

    # Its engine is no larger than this process, whose own use the first limit shows.
    def _check_room_for_follower(
        self, limits: list[MemoryLimit], reserve: int, state_bytes: int
    ) -> None:
        follower_bytes = limits[0].used + FOLLOWER_COPIES * state_bytes
        room = min(ALARM * one.limit - one.used - reserve for one in limits)
        self.has_room_for_follower = follower_bytes < room
        if room <= 0 and self._core.snapshots.follower is not None:
            self._core.snapshots.follower.abandon("memory is short")

    async def _make_room(self) -> None:
        try:
            if self._core.leadership.may_trade:
                await self._core.submit(b"", 0)  # ids expire in log time, which needs entries
            if self._snapshot_bytes < ALARM * min(self._pace.newest_bytes, self._largest_bytes):
                self._largest_bytes = 0
                await self._core.create_snapshot()  # a restart would load the larger one
        except (NotServing, Overloaded, OutcomeUnknown) as error:
            log.info("no memory is freed now: %s", error)
