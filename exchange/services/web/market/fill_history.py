"""Read a member's fills newest first, from an execution stream that only runs forward."""

from __future__ import annotations

from collections.abc import Callable

from exchange.client import AsyncClient
from exchange.client.messages import ExecutionReport

FIRST_WINDOW = 4096
GROWTH = 4
WINDOW_REPORTS_MAX = 20_000
REPORTS_MAX = 100_000


class FillHistory:
    """Walks back in windows of sequence numbers, which grow while the member's reports are sparse.

    Attributes:
        end: the newest sequence number not yet read; 0 when all have been.
    """

    def __init__(self, client: AsyncClient, member: str, first: int, end: int) -> None:
        self._client = client
        self._member = member
        self._first = max(first, 1)
        self._window = FIRST_WINDOW
        self._scanned = 0
        self.end = end if end >= self._first else 0

    @property
    def can_continue(self) -> bool:
        """Whether older events exist and one request may still read them."""
        return bool(self.end) and self._scanned < REPORTS_MAX

    async def older(self) -> list[ExecutionReport]:
        """The reports of the next window, newest first; possibly none."""
        start = max(self.end - self._window + 1, self._first)
        reports: list[ExecutionReport] = []
        async with self._client.executions(start, member=self._member) as stream:
            while stream.next_seq <= self.end:
                batch = await stream.next_batch()
                self._scanned += len(batch)
                reports += (
                    row
                    for row in batch
                    if isinstance(row, ExecutionReport) and row.exec_id <= self.end
                )
                if len(reports) > WINDOW_REPORTS_MAX:
                    self._window = FIRST_WINDOW
                    return []
        if len(reports) * GROWTH < WINDOW_REPORTS_MAX:
            self._window *= GROWTH
        self.end = start - 1 if start > self._first else 0
        return reports[::-1]

    async def page(
        self, wanted: Callable[[ExecutionReport], bool], limit: int
    ) -> list[ExecutionReport]:
        """Up to `limit` fills, busts and corrections; both sides of a self-trade stay together."""
        found: list[ExecutionReport] = []
        while self.can_continue:
            for report in await self.older():
                if report.trade_id and wanted(report):
                    if len(found) >= limit and report.exec_id != found[-1].exec_id:
                        self.end = report.exec_id
                        return found
                    found.append(report)
        return found
