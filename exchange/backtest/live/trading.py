"""Run a strategy against a running venue, through the Python client."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterable, Callable, Sequence
from contextlib import AsyncExitStack
from decimal import Decimal
from typing import Any

from exchange.api.v1.common_pb2 import LIQUIDITY_MAKER, Instrument
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.backtest.messages import Contract
from exchange.backtest.strategy import Fill, OwnOrder, PublicTrade, Session, Strategy
from exchange.client import (
    AsyncClient,
    Command,
    Terms,
    cancel_order,
    new_id,
    new_order,
    replace_order,
)
from exchange.client.orders.session import OrderSession
from exchange.errors import OperatorFault
from exchange.model.enums import ExecType, OrdStatus, Phase, Side, TrailUnit
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.term_table import NAMED_TERMS, TermUnit
from exchange.model.orders.terms import OrderTerms
from exchange.model.units import NS_PER_S
from exchange.sim import Book, Level, commands
from exchange.sim import arguments as a
from exchange.sim.directory import Listing, units_of
from exchange.sim.results import REASONS, SIDE_NAMES

STOP_S = 30.0
BAR_DELAY_S = 0.05
"""A bar waits so long for its last trades. A later one counts in the next bar."""
UNSENT_MAX = 100_000
_STATUSES: dict[int, str] = {
    ExecType.NEW: "open",
    ExecType.CANCELED: "canceled",
    ExecType.EXPIRED: "canceled",
    ExecType.REJECTED: "rejected",
}


class LiveSession(Session):
    """A strategy's trading session on a running venue, through the Python client.

    Client order ids are a prefix of the run and the order's number, and then an amendment's.
    """

    def __init__(self, strategy: Strategy, instruments: Sequence[Instrument], account: str) -> None:
        super().__init__(strategy, {one.symbol: Contract.of(one) for one in instruments})
        self._units = {x.symbol: units_of(PriceScale.of(x), x.qty_decimals) for x in instruments}
        self._account, self._prefix = account, new_id()[:18] + "."
        self._unsent: list[tuple[OwnOrder, Command]] = []
        self._has_unsent, self._reported = asyncio.Event(), asyncio.Event()
        self.sent = self.fills = self._amended = 0
        self._changes: dict[str, dict[str, Any]] = {}  # of unanswered amendments, by their id
        self._due: asyncio.Queue[Callable[[], None]] = asyncio.Queue()

    def now_ns(self) -> int:
        """The wall clock."""
        return time.time_ns()

    def send(self, order: OwnOrder) -> None:
        """Queue an order."""
        if len(self._unsent) >= UNSENT_MAX:
            raise ValueError(f"{UNSENT_MAX} orders wait for the venue; send fewer")
        self._size(order)
        units = self._units[order.symbol]
        terms = order.terms | {k: f"{self._prefix}{v.number}" for k, v in order.links.items()}
        basics = order.side, order.qty, order.price, order.tif, terms.pop("flags", 0), None
        plain, _ = commands.new_order(Listing(0, order.symbol, units), basics, terms)
        command = new_order(
            order.symbol,
            order.side,
            plain.order_qty,
            order.price,
            cl_ord_id=f"{self._prefix}{order.number}",
            tif=plain.time_in_force,
            flags=plain.flags,
            stp_mode=plain.stp or None,
            expire_ns=plain.expire_ts_ns,
            ord_type=plain.ord_type,
            terms=_terms(terms).order_terms(units.qty_decimals, units.scale) if terms else None,
            account=self._account,
            post_only=order.post_only,
            scale=units.scale,
        )
        self.sent += 1
        self._queue(order, command)

    def _size(self, order: OwnOrder) -> None:
        """An order for a share is sized at its limit or the midpoint, without the fee."""
        if not order.share:
            order.qty = order.qty or order.terms.get("parent", order).qty
            return
        contract, price = self.contracts[order.symbol], order.price or self.price(order.symbol)
        if not price:
            raise ValueError(f"share: {order.symbol} has no book yet; give a price or a qty")
        lots = order.share * self.equity() // contract.value(contract.lot, price)
        if lots < 1:
            raise ValueError(f"share: {order.share} of {self.equity():f} buys less than one lot")
        order.qty = lots * contract.lot

    def cancel(self, order: OwnOrder) -> None:
        """Queue a cancel."""
        self._queue(order, cancel_order(f"{self._prefix}{order.number}", account=self._account))

    def replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        """Queue an amendment."""
        units, terms = self._units[order.symbol], dict(changes)
        qty, price = terms.pop("qty", None), terms.pop("price", 0)
        unit = TrailUnit.BASIS_POINTS if "trail_bp" in order.terms else TrailUnit.PRICE
        checked = commands.changed_terms(units, terms, OrderTerms(trail_unit=unit))
        self._amended += 1
        command = replace_order(
            f"{self._prefix}{order.number}",
            qty=0 if qty is None else units.qty(qty),
            price=price,
            cl_ord_id=f"{self._prefix}{order.number}.{self._amended:x}",
            terms=_terms(terms).changed_terms(units.qty_decimals, units.scale) if terms else None,
            scale=units.scale,
            account=self._account,
            ord_type=checked.ord_type or None,
            tif=checked.time_in_force or None,
            expire_ns=checked.expire_ts_ns,
        )
        self._changes[command.cl_ord_id] = changes
        self._queue(order, command)

    def after_trades(self, symbol: str, ts_ns: int, call: Callable[[], None]) -> None:
        """Make the call a little after that time."""
        delay_s = (ts_ns - self.now_ns()) / NS_PER_S + BAR_DELAY_S
        asyncio.get_running_loop().call_later(delay_s, self._due.put_nowait, call)

    async def call_due(self) -> None:
        """Make those calls in a task, so that an exception ends the run."""
        while True:
            (await self._due.get())()

    async def send_queued(self, session: OrderSession) -> None:
        """Send commands in their order. The session repeats them through a failover."""
        while await self._has_unsent.wait():
            self._has_unsent.clear()
            batch, self._unsent = self._unsent, []
            results = await session.send([command for _, command in batch])
            for (order, command), result in zip(batch, results, strict=True):
                if not result.HasField("fault"):
                    continue
                if self._changes.pop(command.cl_ord_id, None) is not None:
                    self.deliver_change(order, {}, result.fault.reason)
                elif command.cl_ord_id.startswith(self._prefix):
                    self.deliver_status(order, "rejected", result.fault.reason)
                    self._reported.set()
                elif order.number in self.orders:  # a cancel that was over the rate limit
                    asyncio.get_running_loop().call_later(0.1, self.cancel, order)

    async def follow_reports(self, reports: AsyncIterable[Any]) -> None:
        """Deliver the reports of the run's orders."""
        async for report in reports:
            if isinstance(report, ExecutionReport):
                names = report.cl_ord_id, report.orig_cl_ord_id
                if name := next((one for one in names if one.startswith(self._prefix)), None):
                    self._on_report(int(name.removeprefix(self._prefix).partition(".")[0]), report)
                    self._reported.set()

    async def follow_book(self, symbol: str, books: AsyncIterable[Any]) -> None:
        """Deliver an instrument's books."""
        units, depth = self._units[symbol], self.strategy.depth or None
        prices, qtys = units.shown_price, units.shown_qty
        async for book in books:
            is_open = book.phase == Phase.CONTINUOUS
            sides = (book.bids(depth), book.asks(depth)) if is_open else ((), ())
            levels = (
                [Level(prices[x.price], qtys[x.qty], x.order_count) for x in s] for s in sides
            )
            self.deliver_book(symbol, Book(*levels))

    async def follow_trades(self, symbol: str, trades: AsyncIterable[Any]) -> None:
        """Deliver an instrument's trades, without busts and corrections."""
        units = self._units[symbol]
        async for x in trades:
            if x.exec_type not in {ExecType.TRADE_CANCEL, ExecType.TRADE_CORRECT}:
                amounts = Decimal(units.shown_qty[x.qty]), units.shown_price[x.price]
                ts_ns = x.transact_time.ToNanoseconds()
                self.deliver_trade(PublicTrade(ts_ns, symbol, *amounts, SIDE_NAMES[x.aggressor]))

    async def tick(self) -> None:
        """Call the timer."""
        while True:
            await asyncio.sleep(self.interval_ns / NS_PER_S)
            if self.is_stopped:
                return
            self.strategy.on_timer()

    async def orders_ended(self) -> None:
        """Wait until no order of the run is open."""
        while self.orders:
            self._reported.clear()
            await self._reported.wait()

    async def withdraw(self, client: AsyncClient) -> None:
        """Cancel the open orders without the streams, after a failure."""
        names = [f"{self._prefix}{number}" for number in self.orders]
        await asyncio.gather(*(client.cancel_order(one, account=self._account) for one in names))

    def _queue(self, order: OwnOrder, command: Command) -> None:
        self._unsent.append((order, command))
        self._has_unsent.set()

    def _change_of_cost(self, report: ExecutionReport) -> Decimal:
        """What a bust or correction adds to the cost of a fill, without fees."""
        units, contract = self._units[report.symbol], self.contracts[report.symbol]

        def value(qty: int, price: int) -> Decimal:
            return contract.value(Decimal(units.shown_qty[qty]), units.shown_price[price])

        change = value(report.last_qty, report.last_px)
        if int(report.exec_type) == ExecType.TRADE_CANCEL:
            change = -change
        else:
            change -= value(report.former_last_qty, report.former_last_px)
        return change if int(report.side) == Side.BUY else -change

    async def read_cash(self, client: AsyncClient) -> None:
        """Start with the account's free cash in the currency of the first instrument."""
        currency = next(iter(self.contracts.values())).currency
        portfolio = (await client.portfolios(account=self._account))[0]
        rows = (row for row in portfolio.balances if row.currency == currency)
        self.cash = sum((Decimal(row.cash) - Decimal(row.reserved) for row in rows), Decimal(0))

    def _on_report(self, number: int, report: ExecutionReport) -> None:
        kind, order = int(report.exec_type), self.orders.get(number)
        if kind in {ExecType.TRADE_CANCEL, ExecType.TRADE_CORRECT}:
            is_bust = kind == ExecType.TRADE_CANCEL
            change = -report.last_qty if is_bust else report.last_qty - report.former_last_qty
            change *= 1 if int(report.side) == Side.BUY else -1
            self.positions[report.symbol] += self._units[report.symbol].shown_qty[change]
            self.cash -= self._change_of_cost(report)
        changes = self._changes.pop(report.cl_ord_id, None)
        if order is None:
            return
        if changes is not None:
            self.deliver_change(order, changes, REASONS.get(report.reject_reason, ""))
        units = self._units[order.symbol]
        if kind == ExecType.TRADE:
            self.fills += 1
            fill = Fill(
                report.transact_time.ToNanoseconds(),
                number,
                order.symbol,
                order.side,
                Decimal(units.shown_qty[report.last_qty]),
                units.shown_price[report.last_px],
                Decimal(report.commission or 0),
                report.liquidity == LIQUIDITY_MAKER,
            )
            self.deliver_fill(order, fill)
            if int(report.ord_status) == OrdStatus.FILLED:  # its quantity may be the venue's
                self.deliver_status(order, "filled")
        elif kind == ExecType.RESTATED:
            order.price = units.shown_price[report.price]
            order.filled = Decimal(units.shown_qty[report.cum_qty])
            order.qty = order.filled + units.shown_qty[report.leaves_qty]
        elif kind in _STATUSES:
            self.deliver_status(order, _STATUSES[kind], REASONS.get(report.reject_reason, ""))


def _terms(given: dict[str, Any]) -> Terms:
    """The client's form of the keywords of `Market.submit`."""
    found: dict[str, Any] = {"trail": f"{given['trail_bp']}bp"} if "trail_bp" in given else {}
    for term in (one for one in NAMED_TERMS if one.sim in given):
        value = given[term.sim]
        if term.unit not in {TermUnit.CHOICE, TermUnit.ID}:
            value = a.number(term.sim, value)
        found[term.option] = int(value) if term.unit is TermUnit.COUNT else value
    return Terms(**found)


async def trade(
    client: AsyncClient,
    strategy: Strategy,
    symbols: Sequence[str],
    stop: asyncio.Event,
    *,
    account: str = "",
) -> LiveSession:
    """Trade as the client's member until `stop` is set or the strategy raises; then cancel."""
    live = LiveSession(strategy, [await client.get_instrument(one) for one in symbols], account)
    try:
        await _run(client, live, stop)
    except ExceptionGroup as group:
        raise group.exceptions[0] from None
    finally:
        await live.withdraw(client)
    return live


async def _run(client: AsyncClient, live: LiveSession, stop: asyncio.Event) -> None:
    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context
        reports, session = await enter(client.executions()), await enter(client.order_session())
        books = {x: await enter(client.watch_book(x)) for x in live.contracts}
        taped = live.contracts if live.wants("on_trade") or live.wants("on_bar") else ()
        tapes = {x: await enter(client.trades(x, follow_moves=True)) for x in taped}
        await live.read_cash(client)
        live.strategy.on_start()
        work = [
            live.send_queued(session),
            live.follow_reports(reports),
            live.tick(),
            live.call_due(),
        ]
        work += [live.follow_book(*pair) for pair in books.items()]
        work += [live.follow_trades(*pair) for pair in tapes.items()]
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(one) for one in work]
            await stop.wait()
            live.stop()
            try:
                await asyncio.wait_for(live.orders_ended(), STOP_S)
            except TimeoutError:
                left = f"the end of {len(live.orders)} orders was not confirmed"
                raise OperatorFault(f"{left}; check them with `exctl order list`") from None
            for task in tasks:
                task.cancel()
