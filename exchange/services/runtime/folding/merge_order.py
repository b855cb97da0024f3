"""Where a merge of shards has placed the events that it read late, so that a rebuild repeats it."""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from operator import itemgetter
from typing import Any

from exchange.services.runtime.context import Context
from exchange.services.runtime.shard import Shard

_ROOM_NS = 1000
"""Before a limit, for the merge times that late shards get."""


class MergeOrder:
    """Records where late events were placed in a merge of shards, so that a rebuild agrees.

    Keeps a record `SHARD.SEQ` per outage: the earliest merge time of the events from SEQ on.

    The record is written before anything is passed on without that shard, with the negative of
    its limit. It gets its time when the shard's next events arrive.

    Attributes:
        passed_ns: the latest merge time that has been passed on.
        left_out: by shard, the SEQ of a record that has no time yet.
        limits: for those shards, the time that the merge does not reach without them; 0 = none.
        awaited: the shard at whose limit the newest page ends, if later batches wait for it.
    """

    def __init__(self, ctx: Context[Any], namespace: str, passed_ns: int) -> None:
        self._ctx, self._namespace, self.passed_ns = ctx, namespace, passed_ns
        self._delays: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
        self.left_out: dict[int, int] = {}
        self.limits: dict[int, int] = {}
        self.awaited: Shard | None = None
        for key, _ in ctx.records.items(namespace):
            shard, _, seq = key.partition(".")
            earliest_ns = ctx.records.decoded(namespace, key, int)
            if not (shard.isdecimal() and seq.isdecimal()) or earliest_ns is None:
                continue
            if earliest_ns > 0:
                insort(self._delays[int(shard)], (int(seq), earliest_ns))
            else:
                self.left_out[int(shard)] = int(seq)
                self.limits[int(shard)] = -earliest_ns

    def time_of(self, shard: int, seq: int, ts_ns: int) -> int:
        """The merge time of an event with this log time."""
        delays = self._delays[shard]
        count = bisect_right(delays, seq, key=itemgetter(0))
        return max(ts_ns, delays[count - 1][1]) if count else ts_ns

    async def leave_out(self, shard: int, seq: int, limit_ns: int) -> None:
        """Record that the merge goes on without a shard's events from `seq` on, up to a limit."""
        if self.limits.get(shard) != limit_ns:
            seq = self.left_out.get(shard, seq)
            await self._ctx.put_record(self._namespace, f"{shard}.{seq}", b"%d" % -limit_ns)
            self.left_out[shard] = seq
            self.limits[shard] = limit_ns

    def last_without(self, shard: int, at_most_ns: int) -> int:
        """The latest time that can be passed on while a shard is left out."""
        limit_ns = self.limits.get(shard)
        return min(at_most_ns, limit_ns - _ROOM_NS) if limit_ns else at_most_ns

    async def delay(self, shard: int, seq: int) -> None:
        """Place a shard's events from `seq` on after all that has been passed on."""
        await self._place(shard, self.left_out.get(shard, seq), self.passed_ns)

    async def delay_left_out(self) -> None:
        """For a rebuild, which cannot know how far the former merge went without these shards."""
        if self.left_out:
            await self._ctx.sync()
            newest_ns = max(shard.directory_position.ts_ns for shard in self._ctx.shards)
            for shard, seq in list(self.left_out.items()):
                await self._place(shard, seq, self.last_without(shard, newest_ns))

    async def _place(self, shard: int, seq: int, after_ns: int) -> None:
        taken = {ns for delays in self._delays.values() for _, ns in delays}
        earliest_ns = after_ns + 1
        while earliest_ns in taken:  # paging would decide a tie between two late shards
            earliest_ns += 1
        await self._ctx.put_record(self._namespace, f"{shard}.{seq}", b"%d" % earliest_ns)
        insort(self._delays[shard], (seq, earliest_ns))
        self.left_out.pop(shard, None)
        self.limits.pop(shard, None)
