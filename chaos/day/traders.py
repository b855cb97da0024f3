"""What every trader does, and the gRPC and REST traders.

A trader repeats a request under the same id until it is answered, and records each fill as its
protocol reports it. Orders come from the seed; timing does not.
"""

from __future__ import annotations

import asyncio
import random
from abc import ABC, abstractmethod
from collections import Counter
from contextlib import suppress
from decimal import Decimal
from http import HTTPStatus
from typing import Any, NamedTuple

import aiohttp

from chaos.day.comparison import BUST, BUY, CORRECTION, SELL, TRADE, Row, Source
from chaos.day.venue import Venue
from chaos.faults.fault import Broken
from exchange.api.v1.access_service_pb2 import CreateApiKeyResponse
from exchange.client import decimal_price
from exchange.client.messages import ExecutionReport
from exchange.model.enums import ExecType, Side

MID = Decimal(100)
SPREAD_TICKS = 4
ORDERS_PER_S = 3.0
"""Of one trader in one symbol."""

IOC_SHARE, CANCEL_SHARE = 0.15, 0.15
RETRY_S = 0.1


class Order(NamedTuple):
    """A limit order, for the day or immediate-or-cancel."""

    cl_ord_id: str
    symbol: str
    side: str
    qty: int
    price: Decimal
    is_ioc: bool = False


class Trader(ABC):
    """One member on one protocol.

    Attributes:
        fills: as reported, with busts and corrections.
        accepted: client order ids of the orders that were acknowledged.
        prefix: what the gateway puts before such an id.
        answers, acceptances: how many orders were answered and accepted, by symbol.
    """

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        self.member = member
        self.fills: list[Row] = []
        self.accepted: set[str] = set()
        self.answers: Counter[str] = Counter()
        self.acceptances: Counter[str] = Counter()
        self.prefix = ""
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

    async def sources(self) -> list[Source]:
        """What this trader knows of its trades."""
        return [Source(f"{self.member} fills", self.fills, [self.member])]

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
            await self.submit(order)
            self.answers[symbol] += 1
            self.acceptances[symbol] += order.cl_ord_id in self.accepted
            if orders and chance.random() < CANCEL_SHARE:
                await self.cancel(orders[-1])
            orders.append(order)
            await asyncio.sleep(chance.expovariate(ORDERS_PER_S))


class GrpcTrader(Trader):
    """Single commands, and the execution stream, on a client that routes."""

    KINDS = {ExecType.TRADE: TRADE, ExecType.TRADE_CANCEL: BUST, ExecType.TRADE_CORRECT: CORRECTION}  # noqa: RUF012

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        super().__init__(venue, key, member)
        self._client = venue.home.client(member=member, routed=True)

    async def listen(self) -> None:
        """As `Trader`."""
        async with self._client, self._client.executions(1) as reports:
            async for one in reports:
                if isinstance(one, ExecutionReport) and one.trade_id:
                    kind, side = self.KINDS[ExecType(one.exec_type)], Side(one.side).name.lower()
                    terms = Decimal(one.last_qty), decimal_price(one.last_px)
                    self.fills.append(
                        Row(kind, one.symbol, one.trade_id, *terms, side, one.account)
                    )

    async def submit(self, order: Order) -> None:
        """As `Trader`."""
        outcome = await self._client.submit_order(
            *order[1:5], cl_ord_id=order.cl_ord_id, tif="ioc" if order.is_ioc else "day"
        )
        if not outcome.is_rejected:
            self.accepted.add(order.cl_ord_id)

    async def cancel(self, order: Order) -> None:
        """As `Trader`."""
        await self._client.cancel_order(order.cl_ord_id)


class RestTrader(Trader):
    """Orders over REST. Fills come live over the WebSocket, and again from `GET /trades`."""

    KINDS = {"EXECUTED": TRADE, "BUSTED": BUST, "CORRECTED": CORRECTION}  # noqa: RUF012

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        super().__init__(venue, key, member)
        headers = {"Authorization": f"Bearer {key.key}:{key.secret}"}
        self._http = aiohttp.ClientSession(f"http://{venue.web}", headers=headers)
        self._order_ids: dict[str, str] = {}

    async def listen(self) -> None:
        """As `Trader`."""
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
                        if message["type"] == "error":
                            break
                        if message["type"] == "update":
                            fills = filter(None, (row.get("fill") for row in message["data"]))
                            self.fills += map(self._row, fills)
                            request["fromSeq"] = str(int(message["seq"]) + 1)
            await asyncio.sleep(RETRY_S)

    async def submit(self, order: Order) -> None:
        """As `Trader`."""
        body = {
            "clientOrderId": order.cl_ord_id,
            "symbol": order.symbol,
            "side": order.side,
            "quantity": str(order.qty),
            "price": str(order.price),
            "timeInForce": "IOC" if order.is_ioc else "DAY",
        }
        answer = await self._ask("POST", "/orders", HTTPStatus.UNPROCESSABLE_ENTITY, json=body)
        if answer:
            self.accepted.add(order.cl_ord_id)
            self._order_ids[order.cl_ord_id] = answer["orderId"]

    async def cancel(self, order: Order) -> None:
        """As `Trader`."""
        if order_id := self._order_ids.get(order.cl_ord_id):
            await self._ask("DELETE", f"/orders/{order_id}", HTTPStatus.CONFLICT)

    async def sources(self) -> list[Source]:
        """As `Trader`."""
        rows: list[Row] = []
        query = {"limit": "100"}
        while True:
            page = await self._ask("GET", "/trades", None, params=query)
            rows += map(self._row, page["trades"])
            if not page["nextPageToken"]:
                listed = Source(f"{self.member} trade list", rows[::-1], [self.member])
                return [*await super().sources(), listed]
            query["pageToken"] = page["nextPageToken"]

    def _row(self, fill: dict[str, str]) -> Row:
        terms = int(fill["tradeId"]), Decimal(fill["quantity"]), Decimal(fill["price"])
        kind, side = self.KINDS[fill["status"]], fill["side"].lower()
        return Row(kind, fill["symbol"], *terms, side, fill["account"])

    async def _ask(self, method: str, path: str, refusal: int | None, **options: Any) -> Any:
        """The answer, or None for the status `refusal`. Repeats while the outcome is unknown."""
        while True:
            with suppress(aiohttp.ClientError, OSError):
                async with self._http.request(method, f"/api/v1{path}", **options) as response:
                    answer = await response.json()
                    if response.ok or response.status == refusal:
                        return answer if response.ok else None
                    if response.status != HTTPStatus.SERVICE_UNAVAILABLE:
                        raise Broken(f"{method} {path} {options} got {response.status}: {answer}")
            await asyncio.sleep(RETRY_S)
