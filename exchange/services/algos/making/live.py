"""Keep one member's quotes on a live exchange."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any

from exchange.api.v1 import common_pb2 as api
from exchange.cancellation import TaskGroup
from exchange.client import AsyncClient, ClientError, new_id
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import OrderFlag
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.protocols.gateway_link.commands import PlainCancel, PlainCommand, PlainOrder
from exchange.protocols.gateway_link.reports import PlainResult
from exchange.rpc.translate.admin import instrument_of
from exchange.services.algos.making.quoter import Quoter
from exchange.services.algos.units import SIDE_NAMES, cash_units

RETRY_S = 1.0
_LIMIT_FOR_DAY = api.ORD_TYPE_LIMIT, api.TIME_IN_FORCE_DAY


@dataclass
class OpenQuote:
    """A market maker's resting bid or ask, until the execution stream shows that it has ended."""

    symbol: str
    sign: int
    price: int
    qty: int
    is_canceled: bool = False


def plain_instrument(listed: api.Instrument) -> Instrument:
    """An instrument of the API, other than an option, as a `Quoter` takes it."""
    return instrument_of(listed, Directory())


class LiveMaker:
    """Keeps one member's market-making quotes on a live exchange.

    It sends all changed quotes in one message, on a session that takes them with it when it ends.

    `on_problem` gets the current problem after each round, or "". Fills count from the event
    `start_seq`; 0 is the present.
    """

    def __init__(
        self,
        client: AsyncClient,
        quoters: Iterable[Quoter],
        on_problem: Callable[[str], None],
        start_seq: int = 0,
    ) -> None:
        self._client, self._on_problem = client, on_problem
        self.quoters = {each.instrument.symbol: each for each in quoters}
        self.open: dict[str, OpenQuote] = {}
        self._seq = start_seq

    async def run(self, refresh: Callable[[], Awaitable[None]], step_s: float) -> None:
        """Quote until cancelled. `refresh` feeds the quoters; if it hangs, they go stale."""
        while True:
            try:
                account = (await self._client.portfolios())[0].account
                async with (
                    aclosing(self._client.execution_pages(self._seq)) as pages,
                    self._client.order_session(
                        cancel_on_disconnect=True, reconnect=False
                    ) as session,
                    TaskGroup() as tasks,
                ):
                    self._take(await anext(pages), account)
                    self.open.clear()
                    tasks.create_task(self._follow(pages, account))
                    refreshing = tasks.create_task(_call(refresh))
                    while True:
                        await asyncio.wait([refreshing], timeout=step_s)
                        if commands := self._changes():
                            self._check(commands, await session.send(self._as_sent(commands)))
                        await asyncio.sleep(step_s)
                        if refreshing.done():
                            refreshing = tasks.create_task(_call(refresh))
            except* ClientError as errors:
                self._on_problem(str(errors.exceptions[0]))
            await asyncio.sleep(RETRY_S)

    def _as_sent(self, commands: list[PlainCommand]) -> list[Any]:
        """A session that routes to shards reads messages."""
        return [one.message() for one in commands] if self._client.is_routed else commands

    def _changes(self) -> list[PlainCommand]:
        cancels: list[PlainCommand] = []
        entries: list[PlainCommand] = []
        for symbol, quoter in self.quoters.items():
            wanted = quoter.quotes(time.time_ns())
            room = {sign: quoter.limit - sign * quoter.inventory for sign in SIDE_NAMES}
            for key, old in self.open.items():
                if old.symbol != symbol:
                    continue
                room[old.sign] -= old.qty  # it may have traded without our knowing yet
                if not old.is_canceled and wanted.get(old.sign) == (old.price, old.qty):
                    del wanted[old.sign]
                elif not old.is_canceled:
                    old.is_canceled = True
                    cancels.append(PlainCancel(new_id(), key))
            for sign, (price, qty) in wanted.items():
                if qty <= room[sign]:
                    terms = api.SIDE_BUY if sign > 0 else api.SIDE_SELL, *_LIMIT_FOR_DAY, qty, price
                    flags = OrderFlag.QUOTE.value | PriceScale.of(quoter.instrument).order_flags
                    order = PlainOrder(new_id(), symbol, *terms, flags=flags)
                    self.open[order.cl_ord_id] = OpenQuote(symbol, sign, price, qty)
                    entries.append(order)
        return cancels + entries

    def _check(self, commands: list[PlainCommand], results: list[Any]) -> None:
        problem = ""
        for command, result in zip(commands, results, strict=True):
            if isinstance(result, PlainResult):
                continue
            if result.HasField("fault") or result.reports[0].exec_type == api.EXEC_TYPE_REJECTED:
                problem = result.fault.message or result.reports[0].text
                self.open.pop(command.cl_ord_id, None)
                if old := self.open.get(getattr(command, "orig_cl_ord_id", "")):
                    old.is_canceled = False
        self._on_problem(problem)

    async def _follow(self, pages: AsyncIterator[Any], account: str) -> None:
        async for page in pages:
            self._take(page, account)

    def _take(self, page: Any, account: str) -> None:
        self._seq = page.seq + 1
        for report in page.reports:
            quoter = self.quoters.get(report.symbol)
            if (
                not quoter
                or report.account != account
                or report.exec_type == api.EXEC_TYPE_CANCEL_REJECTED
            ):
                continue
            if report.exec_type == api.EXEC_TYPE_TRADE:
                qty = report.last_qty if report.side == api.SIDE_BUY else -report.last_qty
                quoter.fill(qty, report.last_px, cash_units(report.commission))
            if (key := report.orig_cl_ord_id or report.cl_ord_id) in self.open:
                self.open[key].qty = report.leaves_qty
                if not report.leaves_qty:
                    del self.open[key]


async def _call(work: Callable[[], Awaitable[None]]) -> None:
    await work()
