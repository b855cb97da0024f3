"""Where a merge of shards has placed the events that it read late, so that a rebuild repeats it."""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from operator import itemgetter
from typing import Any

from exchange.services.runtime.context import Context


class MergeOrder:
    """Keeps a record `SHARD.SEQ` per outage: the earliest merge time of the events from SEQ on.

    Attributes:
        passed_ns: the latest merge time that has been passed on.
    """

    def __init__(self, ctx: Context[Any], namespace: str, passed_ns: int) -> None:
        self._ctx, self._namespace, self.passed_ns = ctx, namespace, passed_ns
        self._delays: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
        for key, _ in ctx.records.items(namespace):
            shard, _, seq = key.partition(".")
            earliest_ns = ctx.records.decoded(namespace, key, int)
            if earliest_ns and shard.isdecimal() and seq.isdecimal():
                insort(self._delays[int(shard)], (int(seq), earliest_ns))

    def time_of(self, shard: int, seq: int, ts_ns: int) -> int:
        """The merge time of an event with this log time."""
        delays = self._delays[shard]
        count = bisect_right(delays, seq, key=itemgetter(0))
        return max(ts_ns, delays[count - 1][1]) if count else ts_ns

    async def delay(self, shard: int, seq: int) -> None:
        """Place a shard's events from `seq` on after all that has been passed on."""
        taken = {ns for delays in self._delays.values() for _, ns in delays}
        earliest_ns = self.passed_ns + 1
        while earliest_ns in taken:  # paging would decide a tie between two late shards
            earliest_ns += 1
        await self._ctx.put_record(self._namespace, f"{shard}.{seq}", b"%d" % earliest_ns)
        insort(self._delays[shard], (seq, earliest_ns))
