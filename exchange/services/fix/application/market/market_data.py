"""MarketDataRequest: snapshots and increments of the displayed book, trades and day statistics.

Market data is not kept for resending. For a slow reader the exchange conflates price levels.
Statistics and the book by order come from the marketdata service.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.market_data_service_pb2 import PriceLevel, Trade
from exchange.api.v1.market_product_service_pb2 import MarketStatistics
from exchange.cancellation import TaskGroup
from exchange.client import OverloadedError, UnavailableError
from exchange.client.feeds.local_book import Level
from exchange.model.market.instrument import Instrument
from exchange.protocols.fix.codec import Field, FixMessage, timestamp
from exchange.services.fix.application.fields.values import (
    RefusalError,
    decimal,
    price_text,
    scales,
)
from exchange.services.fix.application.instruments.listings import entry_blocks
from exchange.services.fix.application.instruments.perpetuals import (
    ENTRY_TYPES,
    OPEN_INTEREST,
    POLL_S,
    market_entries,
)
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.runtime import Permission
from exchange.services.runtime.peers.market_link import market_link_of

DEPTH_MAX = 1000
BID, OFFER, TRADE = "012"
_DAY_PRICES = {"4": "open", "7": "high", "8": "low", "9": "vwap"}
PREVIOUS_CLOSE, VOLUME = "5B"
STATISTICS = frozenset({*_DAY_PRICES, PREVIOUS_CLOSE, VOLUME})
TYPES = STATISTICS | {BID, OFFER, TRADE, *ENTRY_TYPES}
NEW, CHANGE, DELETE = range(3)
_REJECT_REASONS: dict[int, int] = {
    api.REJECT_REASON_UNKNOWN_SYMBOL: 0,
    api.REJECT_REASON_DUPLICATE_REQUEST_ID: 1,
    api.REJECT_REASON_LIMIT_REACHED: 2,
}
_TRADE_ACTIONS = {
    api.EXEC_TYPE_TRADE: NEW,
    api.EXEC_TYPE_TRADE_CORRECT: CHANGE,
    api.EXEC_TYPE_TRADE_CANCEL: DELETE,
}

Key = tuple[str, int]
"""An entry type, with a level's price, an order's reference, or 0 for a statistic."""
Entries = dict[Key, tuple[int, int, int]]
"""Price, quantity and number of orders."""


class MarketDataHandler(FixRequestHandler):
    """Answers FIX MarketDataRequests with snapshots and incremental refreshes."""

    permissions = dict.fromkeys("V", Permission.PUBLIC)

    async def handle(self, message: FixMessage) -> None:
        """Send snapshots, or start or end a subscription."""
        peer, name = self.peer, message[262]
        if message[263] == "2":
            peer.unsubscribe(message, name)
            return
        known = TYPES - {VOLUME, OPEN_INTEREST} if peer.is_fix42 else TYPES
        types, symbols = set(message.every(269)), message.every(55)
        is_live_by_order = message.get(266) == "N" and message[263] == "1"
        for is_wrong, code, text in (
            (not symbols, 0, "name at least one Symbol (55) in NoRelatedSym (146)"),
            (int(message.get(264, 0)) > DEPTH_MAX, 5, f"MarketDepth (264) is at most {DEPTH_MAX}"),
            (int(message.get(265, 1)) > 1, 6, "MDUpdateType (265) must be 0 or 1"),
            (not types or types - known, 8, f"use MDEntryType (269) {' '.join(sorted(known))}"),
            (is_live_by_order and int(message.get(264, 0)), 5, "by order, send MarketDepth=0"),
            (is_live_by_order and message.get(265) == "0", 6, "by order, send MDUpdateType=1"),
        ):
            if is_wrong:
                peer.send("Y", (262, name), (281, code), (58, text))
                return
        instruments = [
            await (peer.resolve(block) if block else peer.instrument({55: symbol}))
            for symbol, block in zip(
                symbols, entry_blocks(message, 55, peer.policy.ignored), strict=True
            )
        ]
        asked_at = time.monotonic()
        for each in instruments if (special := types.intersection(ENTRY_TYPES)) else ():
            if not await peer.listings.perpetuals.of(each, asked_at):
                text = f"MDEntryType (269) {min(special)} is for perpetuals, not for {each.symbol}"
                peer.send("Y", (262, name), (281, 8), (58, text))
                return
        views = [_InstrumentView(peer, message, each) for each in dict.fromkeys(instruments)]
        if message[263] == "1":
            peer.client.market_link = market_link_of(peer.ctx)
            peer.subscribe(self, message, name, lambda: _follow(views), len(views))
            return
        for view in views:
            await view.snapshot()

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer with a MarketDataRequestReject."""
        code = _REJECT_REASONS.get(error.reason)
        self.peer.send("Y", (262, message[262]), (281, code), (58, error))


async def _follow(views: list[_InstrumentView]) -> None:
    async with TaskGroup() as tasks:
        for view in views:
            tasks.create_task(view.follow(tasks))


class _InstrumentView:
    """The book, trades and statistics of one instrument, as sent for one MarketDataRequest."""

    def __init__(self, peer: FixPeer, request: FixMessage, instrument: Instrument) -> None:
        self._peer = peer
        self._name = request[262]
        self._types = set(request.every(269))
        self._depth = int(request.get(264, 0)) or DEPTH_MAX
        self._is_incremental = int(request.get(265, 1)) == 1
        self._instrument = instrument
        self._symbol = instrument.symbol
        self._is_by_order = request.get(266) == "N"
        self._book: Entries = {}
        self._statistics: Entries = {}
        self._marks: dict[str, list[Field]] = {}

    async def snapshot(self) -> None:
        client = self._peer.client
        if self._is_by_order:
            orders = await client.book_orders(self._symbol, depth=self._depth)
            for kind, side in ((BID, orders.bids), (OFFER, orders.asks)):
                if kind in self._types:
                    self._book |= {(kind, x.reference): (x.price, x.qty, 0) for x in side}
            seq = orders.seq
        else:
            book = await client.order_book(self._symbol, depth=self._depth)
            self._book, seq = self._select(book.bids, book.asks), book.seq
        await self._begin(seq, None)
        await self._peer.pace()

    async def follow(self, tasks: TaskGroup) -> None:
        await (self._follow_orders(tasks) if self._is_by_order else self._follow_levels(tasks))

    async def _begin(self, seq: int, tasks: TaskGroup | None) -> None:
        """Send the snapshot, and with `tasks` follow what is not in the book."""
        if wanted := self._types & STATISTICS:
            (statistics,) = await self._peer.client.statistics(self._symbol)
            self._statistics = _statistics(statistics, wanted)
        if has_marks := not self._types.isdisjoint(ENTRY_TYPES):
            self._marks = await self._read_marks()
        self._send_full(await self._last_trade(seq))
        if tasks and has_marks:
            tasks.create_task(self._follow_marks())
        if tasks and TRADE in self._types:
            tasks.create_task(self._follow_trades(seq + 1))
        if tasks and wanted:
            tasks.create_task(self._follow_statistics(wanted))

    async def _follow_levels(self, tasks: TaskGroup) -> None:
        is_first = True
        async with self._peer.client.watch_book(self._symbol) as books:
            async for book in books:
                old = self._book
                self._book = self._select(book.bids(self._depth), book.asks(self._depth))
                if is_first:
                    is_first = False
                    await self._begin(book.seq, tasks)
                else:
                    self._send_changes(old, self._book)
                await self._peer.connection.writable.wait()

    async def _follow_orders(self, tasks: TaskGroup) -> None:
        """Follow the book by order. The service's new snapshot after a failover is sent as one."""
        is_first, is_loading = True, False
        async with self._peer.client.watch_book_orders(self._symbol) as messages:
            async for message in messages:
                if message.snapshot:
                    self._book, is_loading = {}, True
                changes = []
                for update in message.updates:
                    key = BID if update.side == api.SIDE_BUY else OFFER, update.reference
                    if key[0] not in self._types:
                        continue
                    action = CHANGE if key in self._book else NEW
                    entry = self._book[key] = update.price, update.remaining_qty, 0
                    if not update.remaining_qty:
                        action = DELETE
                        del self._book[key]
                    changes.append(self._change(action, key, entry))
                if not is_loading and changes:
                    self._send("X", changes)
                elif is_loading and not message.continues:
                    await self._begin(message.seq, tasks if is_first else None)
                    is_first = is_loading = False
                await self._peer.connection.writable.wait()

    async def _follow_statistics(self, wanted: set[str]) -> None:
        async with self._peer.client.watch_statistics(self._symbol) as updates:
            async for update in updates:
                old, self._statistics = self._statistics, _statistics(update, wanted)
                self._send_changes(old, self._statistics)
                await self._peer.connection.writable.wait()

    async def _read_marks(self) -> dict[str, list[Field]]:
        found = await self._peer.listings.perpetuals.of(self._instrument, time.monotonic() - POLL_S)
        entries = market_entries(found) if found else {}
        return {kind: entry for kind, entry in entries.items() if kind in self._types}

    async def _follow_marks(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                new = await self._read_marks()
            except UnavailableError, OverloadedError:  # like the streams, outlast a failover
                continue
            old, self._marks = self._marks, new
            changes = [self._head(DELETE, kind) for kind in old if kind not in new]
            changes += [
                self._head(CHANGE if kind in old else NEW, kind) + entry
                for kind, entry in new.items()
                if old.get(kind) != entry
            ]
            if changes and self._is_incremental:
                self._send("X", changes)
            elif changes:
                self._send_full([])
            await self._peer.connection.writable.wait()

    async def _follow_trades(self, start: int) -> None:
        async with self._peer.client.trades(self._symbol, start, follow_moves=True) as trades:
            async for trade in trades:
                action = _TRADE_ACTIONS[trade.exec_type]
                if self._is_incremental or action != NEW:
                    head = self._head(action, TRADE, f"T{trade.trade_id}")
                    self._send("X", [head + self._trade(trade)])
                else:
                    self._send_full([trade])
                await self._peer.connection.writable.wait()

    async def _last_trade(self, seq: int) -> list[Trade]:
        if TRADE not in self._types:
            return []
        trades = await self._peer.client.list_trades(self._symbol, limit=20)
        standing = (trade for trade in trades if trade.exec_type != api.EXEC_TYPE_TRADE_CANCEL)
        return [trade for trade in standing if trade.seq <= seq][:1]

    def _select(self, *sides: Iterable[Level | PriceLevel]) -> Entries:
        return {
            (kind, level.price): (level.price, level.qty, level.order_count)
            for kind, levels in zip((BID, OFFER), sides, strict=True)
            if kind in self._types
            for level in levels
        }

    def _send_full(self, trades: list[Trade]) -> None:
        rows = (self._book | self._statistics).items()
        entries: list[list[Field]] = [[(269, key[0]), *self._entry(key, *row)] for key, row in rows]
        entries += [[(269, kind), *entry] for kind, entry in self._marks.items()]
        entries += [[(269, TRADE), *self._trade(trade)] for trade in trades]
        updated = None if self._peer.is_fix44 else self._peer.timestamp()
        self._send("W", entries, (55, self._symbol), (779, updated))

    def _send_changes(self, old: Entries, new: Entries) -> None:
        if old == new:
            return
        if not self._is_incremental:
            self._send_full([])
            return
        changes = [self._change(DELETE, key, (old[key][0], 0, 0)) for key in old if key not in new]
        changes += [
            self._change(CHANGE if key in old else NEW, key, entry)
            for key, entry in new.items()
            if old.get(key) != entry
        ]
        self._send("X", changes)

    def _change(self, action: int, key: Key, entry: tuple[int, int, int]) -> list[Field]:
        entry_id = f"O{key[1]}" if self._is_by_order and key[0] not in STATISTICS else ""
        return self._head(action, key[0], entry_id) + self._entry(key, *entry)

    def _head(self, action: int, kind: str, entry_id: str = "") -> list[Field]:
        return [(279, action), (269, kind), (278, entry_id), (55, self._symbol)]

    def _entry(self, key: Key, price: int, size: int, orders: int) -> list[Field]:
        amounts = self._amounts(price, size)
        if key[0] in STATISTICS:
            return [amounts[key[0] == VOLUME]]
        return [*amounts, (37, f"O{key[1]}") if self._is_by_order else (346, orders)]

    def _trade(self, trade: Trade) -> list[Field]:
        day, clock = timestamp(trade.transact_time.seconds, trade.transact_time.nanos).split("-")
        return [*self._amounts(trade.price, trade.qty), (272, day), (273, clock)]

    def _amounts(self, price: int, size: int) -> list[Field]:
        now = self._peer.ctx.directory.instrument_by_symbol(self._symbol)
        px, qty = scales(now or self._instrument)
        return [(270, price_text(price, px)), (271, decimal(size, qty))]

    def _send(self, msg_type: str, entries: list[list[Field]], *head: Field) -> None:
        body = (field for entry in entries for field in entry)
        self._peer.send(
            msg_type, (262, self._name), *head, (268, len(entries)), *body, resend=False
        )


def _statistics(statistics: MarketStatistics, wanted: set[str]) -> Entries:
    """The requested statistics as entries. The day's prices exist from its first trade on."""
    day = statistics.day
    prices = {kind: getattr(day, name) for kind, name in _DAY_PRICES.items() if day.trade_count}
    prices[PREVIOUS_CLOSE] = statistics.previous_close
    found = {(kind, 0): (prices[kind], 0, 0) for kind in sorted(wanted) if prices.get(kind)}
    if VOLUME in wanted:
        found[VOLUME, 0] = 0, int(day.volume or 0), 0
    return found
