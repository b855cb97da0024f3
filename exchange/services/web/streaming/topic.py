"""One upstream stream, encoded once and fanned out to its subscribers."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Callable, Hashable, Iterable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, NamedTuple

import msgspec

from exchange.client import AsyncClient
from exchange.services.web.problems import RETRIED, Problem, problem_of
from exchange.services.web.streaming.peer import WebSocketPeer, frame

CONFLATE_BYTES = 64 << 10
RETRY_S = 1.0
REST_SHARE = 0.1
DRAIN_POLL_S = 0.05

Envelope = tuple[bytes, bytes]
"""Text before and after each message, for protocols that wrap them."""

BARE: Envelope = (b"", b"")


class TopicUpdate(NamedTuple):
    """One update that a WebSocket topic's producer yields.

    The first one holds the initial state and no new events.

    Attributes:
        data: the change, for current subscribers.
        seq: the event sequence number that it reaches; 0 if the source has none.
        snapshot: the whole state, for new subscribers; None if that is `data`.
        reset: send the snapshot to everyone instead of `data`.
    """

    data: Any
    seq: int = 0
    snapshot: Any = None
    reset: bool = False


@dataclass(frozen=True)
class TopicSource:
    """The definition of a WebSocket topic: how to produce and render its updates.

    Sources with equal `name` and `scope` share one topic.

    Attributes:
        produce: started again after an outage, when `Topic.last` shows where it was.
        render: the messages of an update, given the one before it, or None for a snapshot.
        conflate: a slow reader skips updates and then gets a snapshot; otherwise it is closed.
        scope: None for public data, else what sets the topic apart, such as the principal.
        owner: whose quota a topic with a scope counts against.
        replay: it has one reader, who sets the pace.
    """

    name: str
    produce: Callable[[Topic], AsyncGenerator[TopicUpdate]]
    render: Callable[[TopicUpdate, TopicUpdate | None], Iterable[object]]
    conflate: bool
    scope: Hashable = None
    owner: str = ""
    replay: bool = False


class Topic:
    """A running WebSocket topic: one upstream stream, fanned out to its subscribers.

    Attributes:
        client: for upstream streams, with the service's rights.
        last: the newest update.
        started: set once there is an initial state or a `problem`.
        problem: why the data is not current.
        moves: of its symbol between shards, when its sequence numbers last restarted.
        users: subscribers, including those waiting for the start.
    """

    def __init__(
        self, source: TopicSource, client: AsyncClient, keeps_up: Callable[[WebSocketPeer], bool]
    ) -> None:
        self.source = source
        self.client = client
        self.last: TopicUpdate | None = None
        self.started = asyncio.Event()
        self.problem: Problem | None = None
        self.users = 0
        self.moves = 0
        self._keeps_up = keeps_up
        self._joined = asyncio.Event()
        self._audiences: dict[Envelope, set[WebSocketPeer]] = {}
        self._lagging: dict[WebSocketPeer, Envelope] = {}
        self._snapshots: dict[Envelope, bytes] = {}

    @property
    def next_seq(self) -> int:
        """Where the stream continues; 0 before it has started."""
        return self.last.seq + 1 if self.last else 0

    def peers(self) -> list[WebSocketPeer]:
        """All subscribers."""
        return [*self._lagging, *(peer for peers in self._audiences.values() for peer in peers)]

    def join(self, peer: WebSocketPeer, envelope: Envelope) -> None:
        """Send a snapshot, and updates from then on."""
        self.leave(peer)
        self._audiences.setdefault(envelope, set()).add(peer)
        if self.last and envelope not in self._snapshots:
            self._snapshots[envelope] = self._frames(self.last, None, envelope)
        peer.write(self._snapshots[envelope])
        self._report_stale([peer])
        self._joined.set()

    def leave(self, peer: WebSocketPeer) -> None:
        """Stop sending to a subscriber."""
        self._lagging.pop(peer, None)
        for envelope, peers in list(self._audiences.items()):
            peers.discard(peer)
            if not peers:
                del self._audiences[envelope]

    def catch_up(self) -> None:
        """Readmit conflated readers whose buffers have drained."""
        for peer, envelope in list(self._lagging.items()):
            if not peer.unsent():
                self.join(peer, envelope)

    async def run(self, before_retry: Callable[[Topic], None] = lambda _: None) -> Problem:
        """Follow the source through outages; return the error that cannot be retried."""
        while True:
            try:
                await self._follow()
                problem = Problem(503, "STREAM_ENDED", "the upstream stream ended")
            except Exception as error:  # outermost: one topic fails, and its readers learn why
                problem = problem_of(error)
            self.problem = problem
            self.started.set()
            if self.last is None or problem.status not in RETRIED:
                return problem
            self._report_stale(self.peers())
            await asyncio.sleep(RETRY_S)
            before_retry(self)

    async def _follow(self) -> None:
        async with aclosing(self.source.produce(self)) as updates:
            async for update in updates:
                is_reset = update.reset or (self.problem is not None and self.source.conflate)
                started = time.monotonic()
                self._publish(update, None if is_reset else self.last)
                self.last, self.problem = update, None
                self._snapshots.clear()
                self.catch_up()
                self.started.set()
                # A large fan-out blocks the loop, so leave time for orders and new connections.
                await asyncio.sleep((time.monotonic() - started) * REST_SHARE)
                await self._joined.wait()
                while self.source.replay and any(peer.unsent() for peer in self.peers()):  # noqa: ASYNC110 - transports have no drain event
                    await asyncio.sleep(DRAIN_POLL_S)

    def _publish(self, update: TopicUpdate, before: TopicUpdate | None) -> None:
        for envelope, peers in self._audiences.items():
            frames = self._frames(update, before, envelope)
            for peer in peers:
                if peer.unsent() <= CONFLATE_BYTES:
                    peer.write(frames)
                elif self.source.conflate:
                    self._lagging[peer] = envelope
                elif self._keeps_up(peer):
                    peer.write(frames)
            peers.difference_update(self._lagging)

    def _frames(self, update: TopicUpdate, before: TopicUpdate | None, envelope: Envelope) -> bytes:
        head, tail = envelope
        messages = self.source.render(update, before)
        return b"".join(frame(head + msgspec.json.encode(message) + tail) for message in messages)

    def _report_stale(self, peers: list[WebSocketPeer]) -> None:
        for peer in peers:
            if self.problem and peer.is_native and self._keeps_up(peer):
                peer.send({"type": "stale", "topic": self.source.name, **self.problem.fields()})
