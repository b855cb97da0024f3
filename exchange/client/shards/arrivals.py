"""Keep a moved order's reports in order, although each shard is read on its own.

An order leaves one shard before it arrives on another. So the reader of an arrival waits until the
other shards have been read up to the present, or up to a later arrival of their own. A shard that
is down is not waited for.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Iterable

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import SubscribeExecutionsResponse as Page

POLL_S = 0.05


def split_at_arrivals(page: Page) -> list[tuple[int, Page]]:
    """Split a page where moved orders arrive, as (arrival time in ns, part); the first has 0."""
    entries = {
        report.log_index
        for report in page.reports
        if report.cancel_reason == api.CANCEL_REASON_MOVED
        and report.exec_type == api.EXEC_TYPE_RESTATED
    }
    if not entries:
        return [(0, page)]
    starts = [(0, 0)]
    for report in page.reports:
        if report.log_index in entries:
            entries.remove(report.log_index)
            starts.append((report.exec_id, report.transact_time.ToNanoseconds()))
    ends = [first for first, _ in starts[1:]] + [page.seq + 1]
    return [
        (ts_ns, _part(page, range(first, end)))
        for (first, ts_ns), end in zip(starts, ends, strict=True)
    ]


def _part(page: Page, seqs: range) -> Page:
    return Page(
        header=page.header,
        seq=seqs.stop - 1,
        reports=[row for row in page.reports if row.exec_id in seqs],
        mass_cancel_reports=[row for row in page.mass_cancel_reports if row.exec_id in seqs],
    )


class MovedOrderBarrier[Shard: Hashable]:
    """Holds back a moved order's arrival until the member's other shard streams catch up.

    Args:
        position: the last event of a shard that has been handed on.
        present: its newest event; None while it is down.
    """

    def __init__(
        self,
        shards: Iterable[Shard],
        position: Callable[[Shard], int],
        present: Callable[[Shard], Awaitable[int | None]],
    ) -> None:
        self._position, self._present = position, present
        self._held: dict[Shard, list[int]] = {shard: [] for shard in shards}

    async def wait(self, shard: Shard, ts_ns: int) -> None:
        """Wait until the arrival at `ts_ns` may be delivered. Keep reading the other shards."""
        self._held[shard].append(ts_ns)
        try:
            for other, held in self._held.items():
                end = None if other == shard else await self._present(other)
                while end and self._position(other) < end and max(held, default=0) < ts_ns:
                    await asyncio.sleep(POLL_S)
                    end = min(end, await self._present(other) or 0)
        finally:
            self._held[shard].remove(ts_ns)
