"""Latency histograms of order entry, by stage and by member, and of the native loop's stalls.

Event loop thread only.
"""

from __future__ import annotations

import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from itertools import accumulate
from operator import add

from exchange.sequencer.sequencer import Draft

STAGES = ("queue", "log", "replicate", "match", "reply", "total")
STALL_CAUSES = (
    "core",
    "disk",
    "follower",
    "engine",
    "query",
    "checkpoint",
    "ring",
    "lock",
    "sockets",
)
"""What can hold up the native loop, in the order of `StallMeter::Cause`."""

STALL_NS = 1_000_000
"""The loop records only waits that are longer."""

_DECADE = (1000, 1250, 1600, 2000, 2500, 3150, 4000, 5000, 6300, 8000)
BOUNDS_NS = (*(step * 10**power for power in range(7) for step in _DECADE), 10**10)
"""Inclusive upper bounds from 1 us to 10 s. One more bucket takes the rest."""


class Histogram:
    """A latency histogram of durations in nanoseconds."""

    __slots__ = ("counts", "max_ns", "min_ns", "sum_ns")

    def __init__(self) -> None:
        self.counts = [0] * (len(BOUNDS_NS) + 1)
        self.sum_ns = self.max_ns = 0
        self.min_ns = 1 << 63

    def add(self, ns: int, count: int) -> None:
        """Record that `count` commands took this long."""
        self.counts[bisect_left(BOUNDS_NS, ns)] += count
        self.sum_ns += ns * count
        if not self.min_ns <= ns <= self.max_ns:
            self.min_ns, self.max_ns = min(self.min_ns, ns), max(self.max_ns, ns)

    def merge(self, counts: list[int], sum_ns: int, min_ns: int, max_ns: int) -> None:
        """Add a histogram of the native loop."""
        self.counts = list(map(add, self.counts, counts, strict=False))
        self.sum_ns += sum_ns
        self.min_ns = min(self.min_ns, min_ns)
        self.max_ns = max(self.max_ns, max_ns)

    def quantile_ns(self, share: float) -> float:
        """A quantile above 0, interpolated within its bucket; 0 if there are no samples."""
        totals = list(accumulate(self.counts))
        if not totals[-1]:
            return 0
        bucket = bisect_left(totals, share * totals[-1])
        low, high = (0, *BOUNDS_NS, self.max_ns)[bucket : bucket + 2]
        low, high = max(low, self.min_ns), min(high, self.max_ns)
        return float(
            high - (high - low) * (totals[bucket] - share * totals[-1]) / self.counts[bucket]
        )


class Latencies:
    """A node's latency histograms since Unix time `since_ns`.

    Attributes:
        stages: of the orders that it has answered as primary.
        members: their stage "queue", by member id.
        stalls: the native loop's waits of over 1 ms in any role, by cause.
    """

    def __init__(self) -> None:
        self.since_ns = time.time_ns()
        self.stages = {name: Histogram() for name in STAGES}
        self.stalls = {cause: Histogram() for cause in STALL_CAUSES}
        self.restart_members()

    def restart_members(self) -> None:
        """Forget the delays of members, which are comparable only under the same settings."""
        self.members_since_ns = time.time_ns()
        self.members: defaultdict[int, Histogram] = defaultdict(Histogram)

    def merge(self, rows: Iterable[tuple[int, list[int], int, int, int]]) -> None:
        """Add the native loop's histograms: of a member, or of a stage counted from the end."""
        for row in rows:
            key = row[0]
            own = self.stages[STAGES[key]] if key < 0 else self.members[key]
            own.merge(*row[1:])

    def merge_stalls(self, rows: Iterable[tuple[int, list[int], int, int, int]]) -> None:
        """Add the native loop's stalls, by their position in STALL_CAUSES."""
        for row in rows:
            self.stalls[STALL_CAUSES[row[0]]].merge(*row[1:])

    def record(self, draft: Draft) -> None:
        """Add the orders, replaces and cancels of an entry that has been answered."""
        queue, log, replicate, match, reply, total = self.stages.values()
        times, commands = draft.times, 0
        for one, _ in draft.submissions:
            if one.is_order_entry:
                count, delay_ns = one.command_count, times.sequenced - one.arrived_ns
                commands += count
                queue.add(delay_ns, count)
                for owner, own_count in zip(*one.parts or ((one.owner,), (count,)), strict=True):
                    self.members[owner].add(delay_ns, own_count)
                total.add(times.answered - one.arrived_ns, count)
        if commands:
            # Another thread may apply an entry before the writer has noted its time.
            written = min(times.written or times.committed, times.committed)
            log.add(written - times.sequenced, commands)
            replicate.add(times.committed - written, commands)
            match.add(times.matched - times.committed, commands)
            reply.add(times.answered - times.matched, commands)
