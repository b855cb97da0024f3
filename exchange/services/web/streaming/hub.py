"""All WebSocket clients and topics, and the limits on them."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Hashable, Iterable
from contextlib import asynccontextmanager
from itertools import islice

import msgspec
from aiohttp import WSCloseCode, web

from exchange.cancellation import cancel_until_done
from exchange.client import AsyncClient
from exchange.services.runtime import Context, Principal
from exchange.services.runtime.ipc.shared_memory import UsageCounts
from exchange.services.runtime.peers.market_link import market_link_of
from exchange.services.web.config import Config
from exchange.services.web.market.monitor import ClusterMonitor, is_any_live
from exchange.services.web.problems import RETRIED, Problem, problem_of
from exchange.services.web.streaming.peer import WebSocketPeer, frame
from exchange.services.web.streaming.topic import BARE, Envelope, Topic, TopicSource

HEARTBEAT_S = 2.0
OWNED_TOPICS_MAX = 64
TOPICS_PER_CONNECTION = 100
"""A node allows 256 streams on one connection."""


class WebSocketHub:
    """All WebSocket connections and topics of the web service, with their limits.

    It starts a topic for its first subscriber and stops it after its last.
    """

    def __init__(
        self, ctx: Context[Config], monitors: list[ClusterMonitor], counts: UsageCounts
    ) -> None:
        self._ctx, self._counts = ctx, counts
        self._monitors = monitors
        self._peers: dict[WebSocketPeer, dict[str, Topic]] = {}
        self._watches: dict[WebSocketPeer, dict[Principal, Callable[[], None]]] = {}
        self._topics: dict[tuple[str, Hashable], Topic] = {}
        self._tasks: dict[Topic, asyncio.Task[None]] = {}
        self._clients: dict[bool, list[AsyncClient]] = {True: [], False: []}
        self._market_link = market_link_of(ctx) if ctx.config.primary_topics else None
        self._has_peers = asyncio.Event()
        ctx.spawn(self._beat())
        ctx.cleanup.callback(self._forget_all)

    @asynccontextmanager
    async def connection(
        self, request: web.Request, *, is_native: bool
    ) -> AsyncIterator[WebSocketPeer]:
        """Accept a WebSocket, and drop its subscriptions when it ends."""
        peer = await WebSocketPeer.accept(request, is_native=is_native)
        self._peers[peer] = {}
        self._has_peers.set()
        try:
            yield peer
        finally:
            for topic in self._peers.pop(peer).values():
                self._release(topic, peer)
            for stop in self._watches.pop(peer, {}).values():
                stop()
            peer.close(WSCloseCode.OK, "")

    @asynccontextmanager
    async def running(self, sources: Iterable[TopicSource]) -> AsyncIterator[None]:
        """Keep topics running from their initial state on, for a subscriber that is yet to come."""
        topics = []
        try:
            for source in islice(sources, self._ctx.config.subscriptions):
                topics.append(self.find(source.name, source.scope) or self._start(source))
                topics[-1].users += 1
            for topic in topics:
                await topic.started.wait()
            yield
        finally:
            for topic in topics:
                self._release(topic)

    def bind(self, peer: WebSocketPeer, principal: Principal) -> None:
        """Close the connection when the principal's credential is revoked or expires."""
        watches = self._watches.setdefault(peer, {})
        if principal not in watches:
            watches[principal] = self._ctx.auth.watch(
                principal, lambda fault: self.disconnect(peer, problem_of(fault))
            )

    def unbind(self, peer: WebSocketPeer, principal: Principal) -> None:
        """Undo `bind`."""
        if stop := self._watches.get(peer, {}).pop(principal, None):
            stop()

    async def subscribe(
        self,
        peer: WebSocketPeer,
        source: TopicSource,
        envelope: Envelope = BARE,
        reply: object = None,
    ) -> None:
        """Wait for the topic's initial state, then send `reply`, a snapshot and the updates."""
        subscribed, limit = self._peers[peer], self._ctx.config.subscriptions
        if source.name not in subscribed and len(subscribed) >= limit:
            detail = f"a connection has at most {limit} subscriptions; unsubscribe from one"
            raise Problem(429, "TOO_MANY_SUBSCRIPTIONS", detail)
        topic = self.find(source.name, source.scope) or self._start(source)
        topic.users += 1
        try:
            await topic.started.wait()
            if topic.problem and self._tasks[topic].done():
                raise topic.problem
        except BaseException:
            self._release(topic, peer)
            raise
        self.unsubscribe(peer, source.name)
        subscribed[source.name] = topic
        if reply is not None:
            peer.send(reply)
        topic.join(peer, envelope)

    def unsubscribe(self, peer: WebSocketPeer, name: str) -> None:
        """End a subscription, if it exists."""
        if topic := self._peers[peer].pop(name, None):
            self._release(topic, peer)

    def find(self, name: str, scope: Hashable = None) -> Topic | None:
        """A running topic."""
        return self._topics.get((name, scope))

    def named_like(self, prefix: str, scope: Hashable) -> list[Topic]:
        """The running topics of a scope whose names begin alike."""
        topics = self._topics.items()
        return [topic for (name, own), topic in topics if own == scope and name.startswith(prefix)]

    def keeps_up(self, peer: WebSocketPeer) -> bool:
        """Close a client whose unsent data is over the limit; return whether it is still open."""
        limit = self._ctx.config.send_buffer_bytes
        if peer.is_open and peer.unsent() > limit:
            detail = f"more than {limit} bytes were waiting to be read; reconnect and resume"
            self.disconnect(peer, Problem(429, "SLOW_READER", detail))
        return peer.is_open

    def disconnect(self, peer: WebSocketPeer, problem: Problem) -> None:
        """Close a connection, giving the cause and where its gapless topics resume."""
        if peer.is_native:
            topics = self._peers[peer].items()
            resume = {
                name: str(topic.next_seq) for name, topic in topics if not topic.source.conflate
            }
            peer.send({"type": "closing", **problem.fields(), "resume": resume})
        may_retry = problem.status in RETRIED
        peer.close(
            WSCloseCode.TRY_AGAIN_LATER if may_retry else WSCloseCode.POLICY_VIOLATION, problem.code
        )

    def disconnect_all(self) -> None:
        """Close every connection because the service stops."""
        for peer in self._peers:
            self.disconnect(peer, Problem(503, "STOPPING", "the web service is stopping"))

    def _start(self, source: TopicSource) -> Topic:
        if not self._counts.acquire("topics", self._ctx.config.topics):
            detail = f"this server is at its limit of {self._ctx.config.topics} topics"
            raise Problem(429, "TOO_MANY_TOPICS", detail)
        if source.owner and not self._counts.acquire(f"topics of {source.owner}", OWNED_TOPICS_MAX):
            self._counts.release("topics")
            detail = f"a caller has at most {OWNED_TOPICS_MAX} private or resumed subscriptions"
            raise Problem(429, "TOO_MANY_TOPICS", detail)
        followers = source.scope is None and not self._acquire_primary()
        topic = Topic(source, self._client(followers=followers), self.keeps_up)
        self._topics[source.name, source.scope] = topic
        self._tasks[topic] = self._ctx.spawn(self._run(topic))
        return topic

    def _acquire_primary(self) -> bool:
        """Followers apply the log on a tick, so their updates come tens of milliseconds later."""
        is_led = all(shard.has_primary for shard in self._ctx.shards)
        return is_led and self._counts.acquire("primary topics", self._ctx.config.primary_topics)

    def _release_primary(self, topic: Topic) -> None:
        reads_followers = topic.client in self._clients[True]
        if topic.source.scope is None and not reads_followers:
            self._counts.release("primary topics")

    def _choose_again(self, topic: Topic) -> None:
        """A public topic that has lost its source goes on from a follower while no node leads."""
        if self.find(topic.source.name) is topic:
            self._release_primary(topic)
            topic.client = self._client(followers=not self._acquire_primary())

    def _client(self, *, followers: bool) -> AsyncClient:
        load = Counter(topic.client for topic in self._topics.values())
        clients = self._clients[followers]
        if all(load[client] >= TOPICS_PER_CONNECTION for client in clients):
            clients.append(self._ctx.connect(followers=followers))
            clients[-1].market_link = self._market_link
            self._ctx.cleanup.push_async_callback(clients[-1].close)
        return min(clients, key=load.__getitem__)

    async def _run(self, topic: Topic) -> None:
        problem = await topic.run(self._choose_again)
        self._forget(topic)
        for peer in topic.peers():
            self.disconnect(peer, problem)

    def _release(self, topic: Topic, peer: WebSocketPeer | None = None) -> None:
        if peer:
            topic.leave(peer)
        topic.users -= 1
        if not topic.users:
            self._forget(topic)
            cancel_until_done(self._tasks.pop(topic))

    def _forget(self, topic: Topic) -> None:
        key = (topic.source.name, topic.source.scope)
        if self._topics.get(key) is topic:
            del self._topics[key]
            self._counts.release("topics")
            self._release_primary(topic)
            if topic.source.owner:
                self._counts.release(f"topics of {topic.source.owner}")

    def _forget_all(self) -> None:
        for topic in list(self._topics.values()):
            self._forget(topic)

    async def _beat(self) -> None:
        while await self._has_peers.wait():
            is_live = await is_any_live(self._monitors)
            beat = frame(msgspec.json.encode({"type": "heartbeat", "live": is_live}))
            for peer in self._peers:
                if peer.is_native and not peer.unsent():
                    peer.write(beat)
            for topic in self._topics.values():
                topic.catch_up()
            if not self._peers:
                self._has_peers.clear()
            await asyncio.sleep(HEARTBEAT_S)
