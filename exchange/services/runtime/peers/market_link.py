"""Serve a gateway's streams of trades and books from the primary's event link.

Each stream starts as the node's gRPC stream, which checks the request and gives history or a
snapshot. It moves to the link once it has reached an event from which the link has everything.
Whenever the link cannot continue it without a gap, it is opened on gRPC again at its position.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import aclosing, suppress
from typing import Any, get_args

import grpc

from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.client import ClientError
from exchange.feeds.market.trades import ticks
from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch, having, kinds_in
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_scan import kinds_of
from exchange.model.batches.excerpt import By, Print, excerpts
from exchange.model.enums import InstrumentStatus, Side
from exchange.model.event import Event, InstrumentChanged, LevelChanged, PhaseChanged
from exchange.rpc.heartbeats import HEARTBEAT_S
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.former_terms import with_former_terms
from exchange.rpc.translate.trades import trade_message
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.cluster.live_feed import REDIAL_S, REDIAL_S_MAX, LiveFeed
from exchange.services.runtime.context import Context
from exchange.services.runtime.shard import Shard

SHARE = 0.15
"""Of the event loop's time. Beyond it, updates are published less often and so grow."""

PENDING_MAX = 4096
"""The trades or levels that may wait for one stream. A slower one goes back to gRPC."""

UNUSED_S = 5.0
"""A link stays open this long without a stream."""

_PRINTS = kinds_of(*get_args(Print))
_LEVELS = kinds_of(LevelChanged)
_LISTINGS = kinds_of(InstrumentChanged)
_CONTROLS = kinds_of(InstrumentChanged, PhaseChanged)

Reopen = Callable[[int], Any]
"""Opens the gRPC call from a sequence number on."""


def _level_order(level: tuple[int, int]) -> tuple[bool, int]:
    """As the node lists a message's levels: bids before asks, best first."""
    side, price = level
    return (False, -price) if side == Side.BUY else (True, price)


class _Tap:
    """What a link has had for one stream.

    Attributes:
        after_seq: it has everything after this event; None while there is no link.
        is_ending: nothing follows what waits, because the symbol has moved.
        phase: the event at which the instrument's newest phase was seen, and that phase.
    """

    def __init__(self, symbol: str, *, is_book: bool) -> None:
        self.symbol, self.is_book = symbol, is_book
        self.instrument_id = 0
        self.after_seq: int | None = None
        self.is_ending = self.is_conflated = False
        self.trades: list[pb.Trade] = []
        self.levels: dict[tuple[int, int], tuple[int, int, int]] = {}  # seq, quantity, orders
        self.phase = (0, 0)
        self.changed = asyncio.Event()

    def restart(self, after_seq: int | None) -> None:
        """Drop what waits."""
        self.after_seq, self.trades, self.levels = after_seq, [], {}
        self.is_ending = False
        self.changed.set()

    def take(self, seq: int, directory: Directory) -> Any:
        """The stream's next message after an event; None if nothing waits."""
        if self.is_book:
            return self._book_message(seq)
        trades, self.trades = [trade for trade in self.trades if trade.seq > seq], []
        if not trades:
            return None
        message = pb.SubscribeTradesResponse(seq=trades[-1].seq, trades=trades)
        for trade in message.trades:
            with_former_terms(trade, directory, trade.seq)
        return message

    def _book_message(self, seq: int) -> pb.SubscribeOrderBookResponse | None:
        message = pb.SubscribeOrderBookResponse(
            phase=api_enum(self.phase[1]), conflated=self.is_conflated
        )
        levels, self.levels, self.is_conflated = self.levels, {}, False
        for side, price in sorted(levels, key=_level_order):
            level_seq, qty, order_count = levels[side, price]
            if level_seq > seq:
                message.updates.add(
                    side=api_enum(side), price=price, qty=qty, order_count=order_count
                )
                message.seq = max(message.seq, level_seq)
        return message if message.updates else None

    def heartbeat(self, seq: int) -> Any:
        """The message that only advances the stream's position."""
        if self.is_book:
            phase = api_enum(self.phase[1])
            return pb.SubscribeOrderBookResponse(seq=seq, heartbeat=True, phase=phase)
        return pb.SubscribeTradesResponse(seq=seq, heartbeat=True)


class _ShardLink:
    """Keeps an event link to one shard's primary while streams use it, and feeds their taps.

    Attributes:
        seq: the last event that the taps have; None while there is no link.
    """

    def __init__(self, ctx: Context[Any], shard: Shard) -> None:
        self.shard = shard
        self.seq: int | None = None
        self.cluster_id = ""
        self._spawn = ctx.spawn
        self._taps: set[_Tap] = set()
        self._trade_taps: defaultdict[int, set[_Tap]] = defaultdict(set)
        self._book_taps: defaultdict[int, set[_Tap]] = defaultdict(set)
        self._throttle = PublishThrottle(SHARE)
        self._task: asyncio.Task[None] | None = None
        self._unused_timer: asyncio.TimerHandle | None = None
        ctx.cleanup.callback(self._keep_open)

    def add(self, tap: _Tap) -> None:
        """Feed a tap from now on, or from the start of the next link."""
        self._taps.add(tap)
        self._start(tap)
        self._keep_open()
        if self._task is None:
            self._task = self._spawn(self._run())

    def remove(self, tap: _Tap) -> None:
        """Safe to call twice."""
        if tap in self._taps:
            self._taps.remove(tap)
            self._stop(tap)
            if not self._taps:
                self._unused_timer = asyncio.get_running_loop().call_later(UNUSED_S, self._close)

    def _keep_open(self) -> None:
        if self._unused_timer is not None:
            self._unused_timer.cancel()

    def _close(self) -> None:
        if self._task is not None:
            cancel_until_done(self._task)
        self._task = self.seq = None

    def _by_instrument(self, tap: _Tap) -> defaultdict[int, set[_Tap]]:
        return self._book_taps if tap.is_book else self._trade_taps

    def _start(self, tap: _Tap) -> None:
        directory = self.shard.directory
        # Another instrument may take the symbol later, so it is looked up only once.
        if not tap.instrument_id and (named := directory.instrument_by_symbol(tap.symbol)):
            tap.instrument_id = named.instrument_id
        listed = directory.instrument(tap.instrument_id)
        if self.seq is not None and listed and listed.status != InstrumentStatus.MOVED:
            tap.restart(self.seq)
            self._by_instrument(tap)[tap.instrument_id].add(tap)

    def _stop(self, tap: _Tap) -> None:
        tap.restart(None)
        taps = self._by_instrument(tap)
        taps[tap.instrument_id].discard(tap)
        if not taps[tap.instrument_id]:
            del taps[tap.instrument_id]

    async def _run(self) -> None:
        pause_s = REDIAL_S
        while True:
            try:
                await self._follow()
            except ClientError as error:
                log.info("the event link is interrupted: %s", error.message)
            pause_s = min(2 * pause_s, REDIAL_S_MAX) if self.seq is None else REDIAL_S
            self.seq = None
            for tap in self._taps:
                if not tap.is_ending:
                    self._stop(tap)
            await asyncio.sleep(pause_s if self.shard.has_primary else REDIAL_S)

    async def _follow(self) -> None:
        async with aclosing(self.shard.linked_events(LiveFeed())) as pages:
            async for cluster_id, (batches, position) in pages:
                if self.seq is None or kinds_in(batches) & _LISTINGS.mask:
                    await self.shard.sync()
                began_s = time.thread_time()
                message_count = self._publish(batches, position.seq)
                is_first, self.seq, self.cluster_id = self.seq is None, position.seq, cluster_id
                for tap in self._taps if is_first else ():
                    if not tap.is_ending:
                        self._start(tap)
                self._throttle.charge(0, time.thread_time() - began_s)
                await self._throttle.sent(message_count)

    def _publish(self, batches: Sequence[EventBatch], last_seq: int) -> int:
        """Returns how many streams have a new message."""
        touched = {*self._publish_trades(batches), *self._publish_levels(batches)}
        for tap in touched:
            tap.changed.set()
            if len(tap.trades) + len(tap.levels) > PENDING_MAX:
                tap.restart(last_seq)
        for batch in having(batches, _CONTROLS):
            for seq, _, event in batch.of_kinds(_CONTROLS):
                self._on_control(seq, event)
        return len(touched)

    def _on_control(self, seq: int, event: Event) -> None:
        if isinstance(event, PhaseChanged):
            for tap in self._book_taps.get(event.instrument_id, ()):
                tap.phase = max(tap.phase, (seq, event.phase))
        elif isinstance(event, InstrumentChanged):
            listed = event.instrument
            if listed.status == InstrumentStatus.MOVED:  # only the node's stream says where to
                for taps in (self._trade_taps, self._book_taps):
                    for tap in taps.pop(listed.instrument_id, ()):
                        tap.is_ending = True
                        tap.changed.set()

    def _publish_trades(self, batches: Sequence[EventBatch]) -> Iterable[_Tap]:
        for batch in having(batches, _PRINTS) if self._trade_taps else ():
            for excerpt in excerpts(batch, By.INSTRUMENT, self._trade_taps):
                symbol = self.shard.directory.symbol(excerpt.owner_id)
                trades = [trade_message(symbol, tick) for tick in ticks(excerpt)]
                for tap in self._trade_taps[excerpt.owner_id]:
                    tap.trades += trades
                    yield tap

    def _publish_levels(self, batches: Sequence[EventBatch]) -> Iterable[_Tap]:
        if not (self._book_taps and kinds_in(batches) & _LEVELS.mask):
            return
        changed: defaultdict[int, dict[tuple[int, int], tuple[int, int, int]]] = defaultdict(dict)
        repeated: set[int] = set()
        for instrument_id, side, price, seq, qty, order_count in rows(
            batches, LevelChanged, "instrument_id", "side", "price", "seq", "qty", "order_count"
        ):
            if instrument_id in self._book_taps:
                if (side, price) in changed[instrument_id]:
                    repeated.add(instrument_id)
                changed[instrument_id][side, price] = seq, qty, order_count
        for instrument_id, levels in changed.items():
            for tap in self._book_taps[instrument_id]:
                is_overwritten = not tap.levels.keys().isdisjoint(levels)
                tap.is_conflated |= is_overwritten or instrument_id in repeated
                tap.levels |= levels
                yield tap


class _LinkedCall:
    """Stands in for the gRPC call of a stream, and reads the link in its place where it can."""

    def __init__(self, link: _ShardLink, tap: _Tap, reopen: Reopen, start_seq: int) -> None:
        self._link, self._tap, self._reopen = link, tap, reopen
        self._call: Any = reopen(start_seq)
        self._seq = 0
        link.add(tap)

    def cancel(self) -> None:
        """End the stream."""
        self._link.remove(self._tap)
        if self._call is not None:
            self._call.cancel()

    async def read(self) -> Any:
        """The next message, as a gRPC call gives it."""
        message = await self._read_link() if self._call is None else None
        if message is not None:
            self._seq = message.seq
            return message
        if self._call is None:
            self._call = self._reopen(self._seq + 1)
        message = await self._call.read()
        if message is not grpc.aio.EOF:
            self._seq = message.seq
            if self._tap.is_book:
                self._tap.phase = max(self._tap.phase, (message.seq, message.phase))
            if message.header.cluster_id == self._link.cluster_id and self._is_covered():
                self._call.cancel()
                self._call = None
        return message

    def _is_covered(self) -> bool:
        return self._tap.after_seq is not None and self._tap.after_seq <= self._seq

    async def _read_link(self) -> Any:
        """None if the link does not have all that follows."""
        tap, due_s = self._tap, time.monotonic() + HEARTBEAT_S
        while self._is_covered():
            tap.changed.clear()
            if message := tap.take(self._seq, self._link.shard.directory):
                return message
            if tap.is_ending:
                tap.restart(None)
                break
            if time.monotonic() >= due_s:
                return tap.heartbeat(max(self._seq, self._link.seq or 0))
            with suppress(TimeoutError):
                async with asyncio.timeout(due_s - time.monotonic()):
                    await tap.changed.wait()
        return None


class MarketLink:
    """The `market_link` of a service's clients. Event loop thread only."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._links = {shard: _ShardLink(ctx, shard) for shard in ctx.shards}
        self._shard_of = ctx.shard_of

    def call(self, symbol: str, reopen: Reopen, start_seq: int, *, is_book: bool) -> _LinkedCall:
        """Open the stream of a symbol's book or trades."""
        link = self._links[self._shard_of(symbol)]
        return _LinkedCall(link, _Tap(symbol, is_book=is_book), reopen, start_seq)


_OF_SERVICES: dict[Context[Any], MarketLink] = {}


def market_link_of(ctx: Context[Any]) -> MarketLink:
    """The one that all clients of a running service share."""
    if ctx not in _OF_SERVICES:
        _OF_SERVICES[ctx] = MarketLink(ctx)
        ctx.cleanup.callback(_OF_SERVICES.pop, ctx)
    return _OF_SERVICES[ctx]
