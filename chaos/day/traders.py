"""What every trader does, and the gRPC and REST traders.

A trader repeats a request under the same id until it is answered, and records each fill as its
protocol reports it. Orders come from the seed; timing does not.
"""

from __future__ import annotations

import asyncio
import random
import time
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from decimal import Decimal
from http import HTTPStatus
from typing import Any, NamedTuple

import aiohttp

from chaos.day import records
from chaos.day.blotter import Blotter, Fork
from chaos.day.comparison import BUST, BUY, CORRECTION, SELL, TRADE, TradeSide, TradeSource
from chaos.day.venue import Venue
from chaos.day.waiting import RETRY_S
from chaos.faults.fault import ExpectationFailed
from exchange.api.v1.access_service_pb2 import CreateApiKeyResponse
from exchange.api.v1.order_history_service_pb2 import ListLostActivityRequest
from exchange.client import AsyncClient, ClientError, HistoryDivergedError
from exchange.client.messages import ExecutionReport

MID = Decimal(100)
SPREAD_TICKS = 4
ORDERS_PER_S = 3.0
"""Of one trader in one symbol."""

RESTRAINT, RESTRAINT_S_MAX = 5, 1.5
"""It also waits so many times as long as its last answer took, or a slow machine would drown."""

IOC_SHARE, CANCEL_SHARE = 0.15, 0.15


class Order(NamedTuple):
    """A simulated trader's limit order, for the day or immediate-or-cancel."""

    cl_ord_id: str
    symbol: str
    side: str
    qty: int
    price: Decimal
    is_ioc: bool = False


class Lost(NamedTuple):
    """A member's list of lost activity: fills, the ids of orders, and the forks."""

    fills: list[TradeSide]
    orders: list[int]
    forks: list[Fork]


class Trader(ABC):
    """Base class of the trading day's simulated traders: one member on one protocol.

    Attributes:
        prefix: what the gateway puts before a client order id.
        active: clear it to pause `trade`.
        not_found: ids of acknowledged orders that the venue later did not know.
        answers, acceptances: how many orders were answered and accepted, by symbol.
    """

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        self.member = member
        self.blotter = Blotter()
        self.not_found: set[int] = set()
        self.answers: Counter[str] = Counter()
        self.acceptances: Counter[str] = Counter()
        self.prefix = ""
        self.active = asyncio.Event()
        self.active.set()
        self._venue, self._key = venue, key

    @abstractmethod
    async def listen(self) -> None:
        """Stay connected and record fills, until cancelled."""

    @abstractmethod
    async def submit(self, order: Order) -> None:
        """Return once the order is accepted or rejected."""

    @abstractmethod
    async def cancel(self, order: Order) -> None:
        """Ask to cancel an order, which may be gone."""

    async def sources(self) -> list[TradeSource]:
        """What this trader knows of its trades."""
        return [TradeSource(f"{self.member} fills", self.blotter.fills, [self.member])]

    async def lost_activity(self) -> Lost:
        """Over gRPC, unless the protocol has its own list."""
        client = self._venue.home.client(self.member)
        rows, page = await client.lost_activity(), await client.call(ListLostActivityRequest())
        return Lost(
            [records.stored_row(x.fill) for x in rows if x.HasField("fill")],
            [
                x.order.order.order_id
                for x in rows
                if x.order.order.order_id and not x.HasField("restored")
            ],
            [
                Fork(x.last_order_id, x.last_trade_id, x.first_id, x.fork_time.ToNanoseconds())
                for x in page.forks
            ],
        )

    async def reconcile(self) -> None:
        """After a recovery, discard what the protocol itself has not said to be void."""
        for fork in (await self.lost_activity()).forks:
            self.blotter.void_orders(fork)

    async def trade(self, symbol: str, seed: int, closing: asyncio.Event) -> None:
        """Send orders in one symbol until `closing` is set."""
        chance = random.Random(f"{seed} {self.member} {symbol}")
        orders: list[Order] = []
        while not closing.is_set():
            order = Order(
                f"{symbol}-{len(orders)}",
                symbol,
                chance.choice((BUY, SELL)),
                chance.randrange(1, 20),
                MID + Decimal(chance.randint(-SPREAD_TICKS, SPREAD_TICKS)) / 100,
                chance.random() < IOC_SHARE,
            )
            await self.active.wait()
            began = time.monotonic()
            await self.submit(order)
            restraint_s = min(RESTRAINT * (time.monotonic() - began), RESTRAINT_S_MAX)
            self.answers[symbol] += 1
            self.acceptances[symbol] += order.cl_ord_id in self.blotter.orders
            if orders and chance.random() < CANCEL_SHARE:
                await self.cancel(orders[-1])
            orders.append(order)
            await asyncio.sleep(chance.expovariate(ORDERS_PER_S) + restraint_s)


class GrpcTrader(Trader):
    """The simulated trading day's gRPC trader: single commands and the execution stream."""

    _next_seq = 1

    async def listen(self) -> None:
        while True:
            try:
                await self._ask(self._follow)
            except HistoryDivergedError as fork:
                self._rewind(fork)

    async def submit(self, order: Order) -> None:
        tif = "ioc" if order.is_ioc else "day"
        outcome = await self._ask(
            lambda client: client.submit_order(*order[1:5], cl_ord_id=order.cl_ord_id, tif=tif)
        )
        if not outcome.is_rejected:
            self.blotter.orders[order.cl_ord_id] = outcome.order_id

    async def cancel(self, order: Order) -> None:
        await self._ask(lambda client: client.cancel_order(order.cl_ord_id))

    async def _follow(self, client: AsyncClient) -> None:
        async with client.executions(self._next_seq) as stream:
            while True:
                for one in await stream.next_batch():
                    if isinstance(one, ExecutionReport) and one.trade_id:
                        self.blotter.add(records.report_row(one), one.exec_id)
                self._next_seq = stream.next_seq

    def _rewind(self, fork: HistoryDivergedError) -> None:
        self.blotter.void_fills(lambda row, seq: fork.voids(seq, row.trade_id))
        self._next_seq = fork.resume_seq

    async def _ask[T](self, call: Callable[[AsyncClient], Awaitable[T]]) -> T:
        """Call again if a restore has replaced the client meanwhile."""
        while True:
            client = self._venue.home.client(self.member)
            try:
                return await call(client)
            except ClientError, RuntimeError:  # the latter if it is closed between two steps
                if client is self._venue.home.client(self.member):
                    raise


class RestTrader(Trader):
    """The simulated trading day's REST trader.

    Fills come live over the WebSocket, and again from `GET /trades`.
    """

    KINDS = {"EXECUTED": TRADE, "BUSTED": BUST, "CORRECTED": CORRECTION}  # noqa: RUF012

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        super().__init__(venue, key, member)
        headers = {"Authorization": f"Bearer {key.key}:{key.secret}"}
        self._http = aiohttp.ClientSession(f"http://{venue.web}", headers=headers)

    async def listen(self) -> None:
        async with self._http:
            await self._follow()

    async def _follow(self) -> None:
        request: dict[str, Any] = {"op": "subscribe", "channel": "executions", "fromSeq": "1"}
        while True:
            with suppress(aiohttp.ClientError, OSError):  # the gateway is down; resume later
                async with self._http.ws_connect("/api/v1/stream") as socket:
                    await socket.send_json(request)
                    async for frame in socket:
                        if frame.type != aiohttp.WSMsgType.TEXT:
                            break
                        message = frame.json()
                        if message.get("code") == "HISTORY_DIVERGED":
                            self._rewind(int(message["forkSeq"]), int(message["firstSeq"]))
                            request["fromSeq"] = message["fromSeq"]
                        if message["type"] == "error":
                            break
                        if message["type"] == "update":
                            for row in filter(lambda row: row.get("fill"), message["data"]):
                                self.blotter.add(self._row(row["fill"]), int(row["seq"]))
                            request["fromSeq"] = str(int(message["seq"]) + 1)
            await asyncio.sleep(RETRY_S)

    async def submit(self, order: Order) -> None:
        body = {
            "clientOrderId": order.cl_ord_id,
            "symbol": order.symbol,
            "side": order.side,
            "quantity": str(order.qty),
            "price": str(order.price),
            "timeInForce": "IOC" if order.is_ioc else "DAY",
        }
        status, answer = await self._ask(
            "POST", "/orders", HTTPStatus.UNPROCESSABLE_ENTITY, json=body
        )
        if status != HTTPStatus.UNPROCESSABLE_ENTITY:
            self.blotter.orders[order.cl_ord_id] = int(answer["orderId"])

    async def cancel(self, order: Order) -> None:
        if order_id := self.blotter.orders.get(order.cl_ord_id):
            refusals = HTTPStatus.CONFLICT, HTTPStatus.NOT_FOUND
            status, _ = await self._ask("DELETE", f"/orders/{order_id}", *refusals)
            if status == HTTPStatus.NOT_FOUND:
                self.not_found.add(order_id)

    async def sources(self) -> list[TradeSource]:
        rows = [self._row(row) for page in await self._pages("/trades") for row in page["trades"]]
        listed = TradeSource(f"{self.member} trade list", rows[::-1], [self.member])
        return [*await super().sources(), listed]

    async def lost_activity(self) -> Lost:
        pages = await self._pages("/lost-activity")
        rows = [row for page in pages for row in page["lost"]]
        return Lost(
            [self._row(row["fill"]) for row in rows if row["fill"]],
            [int(row["order"]["orderId"]) for row in rows if row["order"] and not row["restored"]],
            [
                Fork(int(row["lastOrderId"]), int(row["lastTradeId"]), int(row["firstId"]))
                for row in pages[0]["forks"]
            ],
        )

    def _rewind(self, fork_seq: int, first_seq: int) -> None:
        self.blotter.void_fills(lambda _, seq: fork_seq < seq < first_seq)

    async def _pages(self, path: str) -> list[Any]:
        pages, query = list[Any](), {"limit": "100"}
        while not pages or query["pageToken"]:
            pages.append((await self._ask("GET", path, params=query))[1])
            query["pageToken"] = pages[-1]["nextPageToken"]
        return pages

    def _row(self, fill: dict[str, str]) -> TradeSide:
        terms = int(fill["tradeId"]), Decimal(fill["quantity"]), Decimal(fill["price"])
        kind, side = self.KINDS[fill["status"]], fill["side"].lower()
        return TradeSide(kind, fill["symbol"], *terms, side, fill["account"])

    async def _ask(self, method: str, path: str, *refusals: int, **options: Any) -> tuple[int, Any]:
        """The status and the answer. Repeats while the outcome is unknown."""
        while True:
            with suppress(aiohttp.ClientError, OSError):
                async with self._http.request(method, f"/api/v1{path}", **options) as response:
                    answer = await response.json()
                    if response.ok or response.status in refusals:
                        return response.status, answer
                    if response.status != HTTPStatus.SERVICE_UNAVAILABLE:
                        raise ExpectationFailed(
                            f"{method} {path} {options} got {response.status}: {answer}"
                        )
            await asyncio.sleep(RETRY_S)
