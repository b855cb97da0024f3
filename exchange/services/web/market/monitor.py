"""The cluster's state and recent load, sampled only while a client is watching."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Iterable

from exchange.client import AsyncClient, ClientError
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import GetStatusResponse
from exchange.feeds.readers.lag import lag_events
from exchange.services.runtime import Context, Shard
from exchange.services.web.config import Config
from exchange.services.web.decoding import View

FRESH_S = 0.9
ASK_S = 1.5
HISTORY_MS = 300_000
LATENCIES_KEPT = 10_000


class Sample(View):
    """A sample of the cluster's load and latency since the previous one.

    Order latency covers this web process's own orders.
    """

    time_ms: int
    events_per_second: float
    entries_per_second: float
    round_trip_ms: float
    order_p50_ms: float | None
    order_p99_ms: float | None
    shard: str


class ClusterMonitor:
    """Polls a shard's nodes for their status and load, for the console.

    It asks at most once per FRESH_S, however many want it.
    """

    def __init__(self, ctx: Context[Config], shard: Shard) -> None:
        self._shard = shard.name
        self._directory = shard.directory
        self.samples: deque[Sample] = deque()
        self.order_seconds: deque[float] = deque(maxlen=LATENCIES_KEPT)
        self._nodes = [shard.connect(endpoints=[endpoint]) for endpoint in shard.client.endpoints]
        for node in self._nodes:
            node.timeout_s = ASK_S
            ctx.cleanup.push_async_callback(node.close)
        self._view = ClusterView([], {})
        self._fresh_until = 0.0
        self._asking = asyncio.Lock()
        self._previous: tuple[float, GetStatusResponse] | None = None

    async def view(self) -> ClusterView:
        """What the nodes say now."""
        async with self._asking:
            if time.monotonic() >= self._fresh_until:
                errors: dict[str, ClientError] = {}
                answers = await asyncio.gather(*(self._ask(node, errors) for node in self._nodes))
                self._view = ClusterView(
                    [answer for answer in answers if answer is not None], errors
                )
                self._fresh_until = time.monotonic() + FRESH_S
        return self._view

    async def is_live(self) -> bool:
        """Whether a node takes orders."""
        return bool((await self.view()).leading)

    async def _ask(
        self, node: AsyncClient, errors: dict[str, ClientError]
    ) -> GetStatusResponse | None:
        started = time.monotonic()
        try:
            answer = await node.status()
        except ClientError as error:
            errors[node.endpoints[0]] = error
            return None
        if answer.nodes[0].may_serve:
            self._record(answer, started)
        return answer

    def _record(self, answer: GetStatusResponse, started: float) -> None:
        now, time_ms = time.monotonic(), int(time.time() * 1000)
        latencies = sorted(self.order_seconds)
        self.order_seconds.clear()
        if self._previous:
            then, before = self._previous
            events = lag_events(self._directory.records, before.last_seq, answer.last_seq)
            entries = answer.header.log_index - before.header.log_index
            rates = (
                round(events / (now - then), 1),
                round(max(entries, 0) / (now - then), 1),
            )
            p50, p99 = (
                _ms(latencies[int(len(latencies) * share)]) if latencies else None
                for share in (0.5, 0.99)
            )
            self.samples.append(Sample(time_ms, *rates, _ms(now - started), p50, p99, self._shard))
            while self.samples[0].time_ms < time_ms - HISTORY_MS:
                self.samples.popleft()
        self._previous = now, answer


async def is_any_live(monitors: Iterable[ClusterMonitor]) -> bool:
    """Whether any shard takes orders."""
    return any(await asyncio.gather(*(each.is_live() for each in monitors)))


def _ms(seconds: float) -> float:
    return round(seconds * 1000, 2)
