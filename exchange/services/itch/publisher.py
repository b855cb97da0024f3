"""The sockets and the event loop of one line."""

from __future__ import annotations

import asyncio
import hashlib
import socket
from collections.abc import Callable
from contextlib import aclosing
from typing import cast

import msgspec
from prometheus_client import Counter, Gauge

from exchange.errors import ClientFault, OperatorFault
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.venue.editions import default_of
from exchange.protocols import soupbintcp as soup
from exchange.services.itch.config import OLD_SESSION, Config, SessionContent
from exchange.services.itch.fec import GROUP, ParityCodec
from exchange.services.itch.feed import ItchFeed
from exchange.services.itch.full_feed import FullFeed
from exchange.services.itch.message_log import SCHEMA, MessageLog
from exchange.services.itch.recovery import RecoveryLimiter, Retransmitter, SoupServer
from exchange.services.itch.relay import RelayedFeed, RelayedPage, RelayTarget
from exchange.services.itch.suspending_feed import SuspendingFeed
from exchange.services.runtime import Context, Position
from exchange.services.runtime.folding.local_cache import LocalCache, open_rewound_cache
from exchange.services.runtime.folding.starting import follow, is_pruned, saved_at_stop
from exchange.services.runtime.state.rewinding import Rewind

HEARTBEAT_S = 1.0
LINGER_S, PROMPT_LINGER_S = 0.1, 0.002
"""How far the message log trails the relay: usually, and while parity or a replay waits for it."""

PROBLEMS_SHOWN = 5
REPLAY_PORT, SNAPSHOT_PORT = 26400, 26401


class _SessionCheckpoint(msgspec.Struct, omit_defaults=True):
    """The checkpoint of an ITCH session: its name, symbols and image of the market.

    Attributes:
        history: the first event after the newest fork; 0 = there was none.
        content: None if release 0.2.0 began it.
    """

    session: str
    symbols: list[str]
    image: MarketImage
    history: int = 0
    content: SessionContent | None = None

    def present_content(self) -> SessionContent:
        return self.content or SessionContent(tuple(self.symbols))

    def feed(self) -> ItchFeed:
        kind = FullFeed if self.present_content().messages == "full" else ItchFeed
        return (kind if self.content else SuspendingFeed)(self.image, self.present_content())


async def publish(ctx: Context[Config]) -> None:
    """Run the line until cancelled."""
    cache, found, rewind = await open_rewound_cache(ctx, "feed.sqlite", SCHEMA, _SessionCheckpoint)
    saved = await _session(ctx, cache, found, rewind)
    feed = saved.feed()
    messages = MessageLog(cache.db, saved.session, ctx.config.retained_messages)
    if messages.next_sequence == 1:
        messages.append(feed.snapshot())
    line, market = _LineSender(ctx, feed, messages), feed.market
    live_from, is_live = (await ctx.client.status()).last_seq, False

    def state(image: MarketImage | None = None) -> _SessionCheckpoint:
        messages.flush()
        return msgspec.structs.replace(saved, image=image or market.image())

    pages = follow(ctx, market, cache, state, prefer=ctx.config.source, live=line.reader)
    async with aclosing(pages):
        async for page in pages:
            relayed, packets = line.reader.record(page.batches)
            with saved_at_stop(ctx, market, cache, state):
                if is_live:
                    await line.send(packets, relayed)
                elif is_live := market.seq >= live_from:  # the backlog is only for recovery
                    await line.open()


async def _session(
    ctx: Context[Config], cache: LocalCache, saved: _SessionCheckpoint | None, rewind: Rewind | None
) -> _SessionCheckpoint:
    """Lines that start at the same event with the same content arrive at the same session."""
    content = ctx.config.content()
    history = max((fork.first_seq for fork in ctx.home.forks), default=0)
    same = (
        saved if saved and (saved.present_content(), saved.history) == (content, history) else None
    )
    if same and not rewind and not await is_pruned(ctx, same.image):
        return same
    image = saved.image if saved and not rewind and saved.history < history else MarketImage()
    if await is_pruned(ctx, image):
        image = await asyncio.to_thread(MarketImage.of, (await ctx.snapshot())[0])
    elif history:
        image = await _image_at_fork(ctx, image, history)
    is_replayed = rewind and rewind.requests  # the same messages again, as on the other line
    replaced = same.session if same and not is_replayed else ""
    identity = msgspec.json.encode([ctx.cluster_id, image.seq, content, replaced])
    cache.clear()
    session = hashlib.sha256(identity).hexdigest()[:10].upper()
    if saved and saved.history != history:
        await ctx.notice(f"the log has forked: session {session} replaces {saved.session}")
    await ctx.withdraw_notice(OLD_SESSION)
    return _SessionCheckpoint(session, list(content.symbols), image, history, content)


async def _image_at_fork(ctx: Context[Config], image: MarketImage, first_seq: int) -> MarketImage:
    """The market after the first entry of a history. Its session repeats no earlier trade."""
    market = PublicMarket(image, with_accounts=False)
    async with aclosing(ctx.events(Position(image.seq, image.ts_ns))) as pages:
        while market.seq < first_seq:
            batches = (await anext(pages)).batches
            market.apply([one for one in batches if one.head.first_seq <= first_seq])
    return market.image()


class _LineSender:
    """The multicast sockets of one ITCH line, which send its packets and their parity."""

    def __init__(self, ctx: Context[Config], feed: ItchFeed, messages: MessageLog) -> None:
        self._ctx, self._feed, self._messages = ctx, feed, messages
        self._fec = ParityCodec() if ctx.config.fec else None
        self._noticed: set[int] = set()
        self._replay: SoupServer | None = None
        self.reader = RelayedFeed(feed, messages, self._linger_s, ctx.fail)

    def _linger_s(self) -> float:
        is_awaited = self._fec or (self._replay and self._replay.has_clients)
        return PROMPT_LINGER_S if is_awaited else LINGER_S

    async def open(self) -> None:
        ctx, config = self._ctx, self._ctx.config
        sources = RecoveryLimiter(config.allowed_sources, config.requests_per_s)
        catch_up = self.reader.catch_up
        self._replay = replay = SoupServer(self._messages, sources, None, catch_up=catch_up)
        snapshots = SoupServer(self._messages, sources, self._feed.snapshot, catch_up=catch_up)
        first = await self._serve("itch-replay", replay, config.replay_listen, REPLAY_PORT)
        second = await self._serve(
            "itch-snapshot", snapshots, config.snapshot_listen, SNAPSHOT_PORT
        )
        self._data = config.group, config.port or first
        self._parity = config.group, config.fec_port or second
        local = config.interface, config.retransmit_port or first
        requests = Counter(
            "lockstep_itch_requests", "Retransmission requests.", ("outcome",), registry=ctx.metrics
        )
        protocol = Retransmitter(
            self._messages,
            sources,
            lambda how: requests.labels(how).inc(),
            after_catch_up=self._after_catch_up,
        )
        try:
            loop = asyncio.get_running_loop()
            listener, _ = await loop.create_datagram_endpoint(lambda: protocol, local_addr=local)
        except OSError as error:
            raise OperatorFault(
                f"cannot use UDP {local[0]}:{local[1]}; change itch.interface or "
                f"itch.retransmit_port: {error}"
            ) from error
        ctx.cleanup.callback(listener.abort)
        self._socket = out = ctx.cleanup.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(local[0]))
        out.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, config.ttl)
        out.bind((config.interface, 0))
        ctx.publish("itch", "{}:{}".format(*self._data))
        ctx.publish("itch-retransmit", "{}:{}".format(*local))
        if self._fec:
            ctx.publish("itch-fec", "{}:{}".format(*self._parity))
        self.reader.start(RelayTarget(out, self._data, keeps_packets=bool(self._fec)))
        ctx.spawn(self._beat())
        ctx.ready()

    def _after_catch_up(self, answer: Callable[[], None]) -> None:
        async def later() -> None:
            await self.reader.catch_up()
            answer()

        self._ctx.spawn(later())

    async def _serve(self, name: str, server: SoupServer, address: str, usual_port: int) -> int:
        ctx = self._ctx

        def connected(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                ctx.auth.admit(cast("asyncio.Transport", writer.transport))
            except ClientFault as fault:
                writer.write(soup.packet(soup.DEBUG, fault.message.encode()))
                writer.close()
            else:
                ctx.spawn(server.serve(reader, writer))

        listener = ctx.listen(address, usual_port)
        ctx.publish(name, ctx.address_of(listener))
        port: int = listener.getsockname()[1]
        ctx.cleanup.callback(
            (await asyncio.start_server(connected, sock=listener, ssl=ctx.tls())).close
        )
        return port

    async def send(self, packets: list[bytes], relayed: RelayedPage) -> None:
        if relayed.batch_count:
            self._report_send(self._data, relayed.error)
        for at in range(0, len(relayed.packets), GROUP):
            self._send_parity(list(relayed.packets[at : at + GROUP]))
        for at in range(0, len(packets), GROUP):
            if at:
                await asyncio.sleep(0)
            self._multicast(group := packets[at : at + GROUP], self._data)
            self._send_parity(group)
        self.reader.resume()

    def _send_parity(self, group: list[bytes]) -> None:
        if self._fec:
            self._multicast(self._fec.parity(group), self._parity)

    def _multicast(self, packets: list[bytes], to: tuple[str, int]) -> None:
        try:
            for packet in packets:
                self._socket.sendto(packet, to)
        except OSError as error:
            self._report_send(to, error)
        else:
            self._report_send(to, None)

    def _report_send(self, to: tuple[str, int], error: OSError | None) -> None:
        self._ctx.alarm("multicast", f"cannot send to {to[0]}: {error}" if error else "")

    async def _beat(self) -> None:
        ctx, messages = self._ctx, self._messages
        gauge = Gauge("lockstep_itch_sequence", "Next sequence number.", registry=ctx.metrics)
        omissions = Counter(
            "lockstep_itch_omissions", "Entries with an unfit order or trade.", registry=ctx.metrics
        )
        relayed = Gauge(
            "lockstep_itch_event_link", "1 while an event link feeds it.", registry=ctx.metrics
        )
        relayed.set_function(lambda: self.reader.is_linked)
        while True:
            next_sequence = self.reader.next_sequence
            if ctx.connected:
                self._multicast([messages.header(next_sequence)], self._data)
            gauge.set(next_sequence)
            omissions.inc(self._feed.omitted.total())
            await self._report()
            await asyncio.sleep(HEARTBEAT_S)

    async def _report(self) -> None:
        """Any member can enter an unfit order, so that is a notice and not an alarm."""
        ctx, feed = self._ctx, self._feed
        text = "; ".join((problems := feed.problems())[:PROBLEMS_SHOWN])
        if problems:
            text = f"{len(problems)} not on the feed (itch.exclude accepts that): {text}"
        is_expected = ctx.config.symbols or not default_of(
            ctx.directory.edition, "itch_skips_unfit"
        )
        ctx.alarm("format", text if is_expected else "")
        notices = [OLD_SESSION] if isinstance(feed, SuspendingFeed) else []
        notices += [text] if text and not is_expected else []
        notices += (
            f"{feed.listed[number].symbol} had an order or trade that ITCH cannot hold; "
            "it was left out"
            for number in sorted(feed.omitted.keys() & feed.listed.keys() - self._noticed)
        )
        self._noticed.update(feed.omitted)
        feed.omitted.clear()
        for notice in notices:
            if notice not in ctx.notices.current():
                await ctx.notice(notice)
