"""Stream executions or trades from a sequence number, without conflation.

History comes first, then live events and heartbeats. A slow reader gets SLOW_READER with a resume
point.
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass, field

from exchange.api.v1.market_data_service_pb2 import SubscribeTradesResponse
from exchange.api.v1.order_service_pb2 import SubscribeExecutionsResponse
from exchange.feeds.market.trades import TradeSubscription
from exchange.feeds.members.executions import ExecutionSubscription
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.excerpt import Excerpt, together
from exchange.rpc.call import Call
from exchange.rpc.heartbeats import heartbeat_period_s
from exchange.rpc.market_data.live_reader import Idle, next_or_idle
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header

SHARED_MAX = 64
"""Encoded updates kept for the other readers of a public stream."""


@dataclass(frozen=True, slots=True)
class ExcerptStream:
    """Serves streams of executions or trades from a sequence number: history, then live.

    Attributes:
        response: the class of their messages.
        encode: gives an excerpt as a serialized part of one.
        events_max: of one message.
        is_public: readers share encoded messages and a bounded share of the time.
    """

    core: Core
    response: type[SubscribeExecutionsResponse | SubscribeTradesResponse]
    encode: Callable[[Excerpt, Directory], bytes]
    events_max: int
    heartbeat_s: float
    is_public: bool = False
    _encoded: dict[tuple[int, int], list[bytes]] = field(default_factory=dict)

    async def tell(
        self,
        subscribe: Callable[[int], ExecutionSubscription | TradeSubscription],
        start_seq: int,
        call: Call,
    ) -> AsyncIterator[bytes]:
        """Serialized messages from `start_seq` on, 0 = from now. Raises HistoryGone, SlowReader."""
        core = self.core
        subscribed_at = core.last_seq
        subscription = subscribe(start_seq)
        try:
            told = start_seq - 1 if start_seq else subscribed_at
            yield self._up_to(told)
            said_at = time.monotonic()
            async for page in subscription.history():
                if page:
                    async for messages in core.feeds.read_scheduler.pages(self._messages(page)):
                        for message in messages:
                            yield message
                    said_at = time.monotonic()
                elif time.monotonic() - said_at > heartbeat_period_s(self.heartbeat_s):
                    yield self._up_to(subscription.published_seq, heartbeat=True)
                    said_at = time.monotonic()
            if told < subscribed_at:
                yield self._up_to(subscribed_at)
            while True:
                got = await next_or_idle(subscription.live, lambda: core.last_seq, self.heartbeat_s)
                if isinstance(got, Idle):
                    yield self._up_to(got.seq, heartbeat=True)
                    continue
                if not got:
                    raise call.end_of_stream()
                if self.is_public:
                    messages = self._shared(got)
                    for message in messages:
                        yield message
                    await core.feeds.cadence.sent(len(messages))
                else:
                    for message in self._messages(got):
                        yield message
        finally:
            subscription.close()

    def _shared(self, excerpts: list[Excerpt]) -> list[bytes]:
        key = excerpts[0].first_seq, excerpts[-1].last_seq
        if key not in self._encoded:
            if len(self._encoded) == SHARED_MAX:
                del self._encoded[next(iter(self._encoded))]
            self._encoded[key] = list(self._messages(excerpts))
        return self._encoded[key]

    # One at a time, so that other calls get their turn while thousands of events are written.
    def _messages(self, excerpts: list[Excerpt]) -> Iterator[bytes]:
        for group in together(excerpts, self.events_max):
            parts = [self.encode(excerpt, self.core.directory) for excerpt in group]
            yield b"".join([self._up_to(group[-1].last_seq), *parts])

    def _up_to(self, seq: int, *, heartbeat: bool = False) -> bytes:
        header = response_header(self.core)
        return self.response(header=header, seq=seq, heartbeat=heartbeat).SerializeToString()
