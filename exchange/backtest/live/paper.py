"""Fill the books of a running venue from recordings or from its consolidated feed."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from itertools import count, repeat
from typing import Any

from exchange.api.v1.common_pb2 import Instrument
from exchange.backtest import messages as m
from exchange.backtest.mirror import MAKER, TAKER, Mirror
from exchange.backtest.readers.recording import Recording, merged
from exchange.backtest.readers.source import Levels, level_changes
from exchange.client import AsyncClient, cancel_order, instrument, new_id, new_order, replace_order
from exchange.client.messages import AccountLimits
from exchange.model.enums import ExecType, OrderFlag, Phase
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.sim.results import REASONS

BATCH = 500
GAP_MAX_S = 5.0
"""A longer silence in a recording, such as a night, is shortened to this."""
FOLLOWED_LEVELS = 50
REASON = "as in the replayed market"
_QTY_MAX = 10**15

log = logging.getLogger("lockstep.paper")


class QueuedOrders:
    """The `mirror.Venue` of one instrument of a running venue. Handles are client order ids.

    A halt or resumption is queued as a pair of the symbol and whether it is open.
    """

    def __init__(self, listed: Instrument, queue: list[Any]) -> None:
        self._symbol, self._queue, self._scale = listed.symbol, queue, PriceScale.of(listed)
        self._unit: int = 10 ** (m.DECIMALS - listed.qty_decimals)
        prefix = new_id()[:13]
        self._ids = (f"{prefix}.{number}" for number in count())

    def place(self, side: int, price: int, qty: int, flags: str | None = None) -> str:
        """Queue a resting order."""
        return self._new(side, price, qty, tif="gtc", flags=OrderFlag.HIDDEN if flags else 0)

    def resize(self, handle: str, total: int) -> str:
        """Queue a replace."""
        name, qty = next(self._ids), total // self._unit
        self._queue.append(replace_order(handle, qty=qty, cl_ord_id=name, scale=self._scale))
        return name

    def cancel(self, handle: str) -> None:
        """Queue a cancel."""
        self._queue.append(cancel_order(handle, cl_ord_id=next(self._ids)))

    def take(self, side: int, price: int, qty: int) -> None:
        """Queue an aggressor. It has the same member, so that one session keeps the order."""
        self._new(m.BID + m.ASK - side, price, qty, tif="ioc", account=TAKER, stp_mode="allow")

    def report(self, side: int, price: int, qty: int) -> None:
        """A running venue publishes only the trades that it makes."""

    def set_open(self, *, is_open: bool) -> None:
        """Queue a halt or resumption."""
        self._queue.append((self._symbol, is_open))

    def _new(self, side: int, price: int, qty: int, **terms: Any) -> str:
        name, amounts = next(self._ids), (qty // self._unit, m.displayed(price))
        order = new_order(self._symbol, side, *amounts, cl_ord_id=name, scale=self._scale, **terms)
        self._queue.append(order)
        return name


async def list_contracts(operator: AsyncClient, prices: Mapping[m.Contract, Decimal]) -> None:
    """List the instruments that the venue lacks. Raises ValueError if one has coarser terms."""
    listed = {one.symbol: m.Contract.of(one) for one in await operator.list_instruments()}
    for one, reference in prices.items():
        if found := listed.get(one.symbol):
            if one.tick % found.tick or one.lot % found.lot:
                raise ValueError(
                    f"{one.symbol} is listed with tick {found.tick:f} and lot {found.lot:f}, but "
                    f"the data needs {one.tick:f} and {one.lot:f}; use a new data directory"
                )
            continue
        new = instrument(
            one.symbol,
            "crypto" if one.base_asset else "equity",
            currency=one.currency,
            mic="XSIM",
            tick_size=one.tick,
            lot_size=one.lot,
            qty_decimals=decimal_places(one.lot),
            max_order_qty=_QTY_MAX,
            reference_price=reference // one.tick * one.tick,
            contract_multiplier=one.multiplier,
            base_asset="" if one.inverse else one.base_asset,
        )
        await operator.create_instrument(new)


class PaperMarket:
    """Sends a mirrored market as the member `MAKER`, whose accounts have no limits."""

    def __init__(self, operator: AsyncClient, member: AsyncClient) -> None:
        self._operator, self._member = operator, member
        self._queue: list[Any] = []
        self._mirrors: dict[str, Mirror] = {}
        self._contracts: dict[str, m.Contract] = {}
        self._warned: set[str] = set()

    async def open(self, symbols: Sequence[str]) -> None:
        """Open listed instruments, and remove the orders of an earlier run."""
        operator = self._operator
        if MAKER not in {one.name for one in await operator.list_members()}:
            await operator.create_member(MAKER)
        if TAKER not in {one.account for one in await operator.portfolios(MAKER)}:
            await operator.create_account(MAKER, TAKER)
        for own in await operator.portfolios(MAKER):
            if own.limits.account_type:  # the venue makes every new account a cash account
                await operator.set_account_limits(MAKER, own.account, AccountLimits())
        for symbol in symbols:
            listed = await operator.get_instrument(symbol)
            contract = self._contracts[symbol] = m.Contract.of(listed)
            self._mirrors[symbol] = Mirror(QueuedOrders(listed, self._queue), contract)
            await self._member.mass_cancel(symbol=symbol)
            await self._set_open(symbol, is_open=True)

    async def replay(self, recordings: Sequence[Recording], speed: float = 1.0) -> None:
        """Send recordings at a multiple of their pace. The last book stays."""
        now = asyncio.get_running_loop().time
        streams = [zip(x, repeat(self._mirrors[x.contract.symbol])) for x in recordings]
        async with self._member.order_session() as session:
            last_ns, due = 0, now()
            for number, (message, mirror) in enumerate(merged(streams, lambda pair: pair[0][0])):
                if last_ns and any(one.is_open for one in self._mirrors.values()):
                    due += min((message[0] - last_ns) / NS_PER_S, GAP_MAX_S) / speed
                if (message[0] != last_ns and due > now()) or not number % BATCH:
                    await self._flush(session.send)
                    await asyncio.sleep(due - now())
                last_ns = message[0]
                mirror.apply(message)
            await self._flush(session.send)

    async def follow(self) -> None:
        """Mirror the consolidated book and tape of the opened instruments, until canceled."""
        books: dict[str, Levels] = {}
        feed = self._operator.watch_consolidated(*self._mirrors, depth=FOLLOWED_LEVELS)
        async with self._member.order_session() as session, feed as updates:
            async for update in updates:
                for trade in update.trades:
                    side = {"sell": m.BID, "buy": m.ASK}.get(trade.aggressor)
                    if side and trade.kind == "trade":
                        for price, qty in self._on_grid(trade.symbol, side, [trade]):
                            self._mirrors[trade.symbol].apply((0, m.TRADE, 0, side, price, qty, 0))
                for book in update.books:
                    before, books[book.symbol] = books.get(book.symbol, {}), self._levels(book)
                    for message in level_changes(before, books[book.symbol], 0, 0):
                        self._mirrors[book.symbol].apply(message)
                await self._flush(session.send)

    def _levels(self, book: Any) -> Levels:
        """Where the sources cross each other, the levels that cross are left out."""
        bids = dict(self._on_grid(book.symbol, m.BID, book.bids))
        asks = dict(self._on_grid(book.symbol, m.ASK, book.asks))
        while bids and asks and max(bids) >= min(asks):
            del bids[max(bids)], asks[min(asks)]
        sides = (m.BID, bids), (m.ASK, asks)
        return {(side, price): qty for side, levels in sides for price, qty in levels.items()}

    def _on_grid(self, symbol: str, side: int, rows: Sequence[Any]) -> Iterator[tuple[int, int]]:
        """Prices rounded away from the spread to the tick, and their sums down to the lot."""
        contract, sums = self._contracts[symbol], dict[int, int]()
        tick, lot = int(contract.tick * m.ONE), int(contract.lot * m.ONE)
        for row in rows:
            price = int(Decimal(row.price) * m.ONE)
            price += -(price % tick) if side == m.BID else -price % tick
            sums[price] = sums.get(price, 0) + int(Decimal(row.qty) * m.ONE)
        return ((price, qty - qty % lot) for price, qty in sums.items() if price > 0 and qty >= lot)

    async def _flush(self, send: Callable[[list[Any]], Any]) -> None:
        queue = self._queue
        while queue:
            if isinstance(queue[0], tuple):
                symbol, is_open = queue.pop(0)
                await self._set_open(symbol, is_open=is_open)
                continue
            size = next((n for n, x in enumerate(queue[:BATCH]) if isinstance(x, tuple)), BATCH)
            for result in await send(queue[:size]):
                rejected = (x for x in result.reports if x.exec_type == ExecType.REJECTED)
                reason = (
                    result.fault.reason or REASONS[next((x.reject_reason for x in rejected), 0)]
                )
                if reason and reason not in self._warned:
                    self._warned.add(reason)
                    log.warning("the venue rejects replayed orders with %s", reason)
            del queue[:size]

    async def _set_open(self, symbol: str, *, is_open: bool) -> None:
        phase = int((await self._operator.get_instrument(symbol)).phase)
        if is_open and phase == Phase.CLOSED:
            await self._operator.open_session(symbol)
        elif is_open and phase == Phase.HALTED:
            await self._operator.resume(REASON, symbol=symbol, direct=True)
        elif not is_open and phase == Phase.CONTINUOUS:
            await self._operator.halt(REASON, symbol=symbol)
