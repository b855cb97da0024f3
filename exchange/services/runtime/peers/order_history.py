"""Lets the gateways ask the orders service, and do without it where the nodes know enough."""

from __future__ import annotations

import copy
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Any
from weakref import WeakKeyDictionary

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.common_pb2 import ORD_STATUS_CANCELED, Order
from exchange.api.v1.order_history_service_pb2_grpc import OrderHistoryServiceStub
from exchange.api.v1.order_service_pb2 import GetOrderRequest
from exchange.client import AsyncClient, ClientError, NotFoundError, RefusedError, UnavailableError
from exchange.client.calls.service import SERVICE_NOT_RUNNING
from exchange.client.errors import Fault
from exchange.model.enums import OrdStatus
from exchange.model.market.instrument import Instrument
from exchange.model.store.shards import shard_number
from exchange.rpc.catalogue import rpc_of
from exchange.services.runtime.context import Context
from exchange.services.runtime.ipc.directory_lock import directory_id

NAME = "orders"
FRESH_S = 1.0
HOME_ONLY = "only the home shard has the order history; leave out --shard"
NOT_RUNNING = (
    "this needs the orders service, which is not running; start `exchange service run orders`"
)


@dataclass
class _ServiceLocation:
    """A gateway's cache of whether the orders service exists, and where.

    Once seen, the service is expected for good: its absence must not read as "no such order".
    """

    is_expected: bool = False
    endpoints: tuple[str, ...] = ()
    fresh_until: float = 0.0


_FOUND: WeakKeyDictionary[Context[Any], _ServiceLocation] = WeakKeyDictionary()


class OrderHistory:
    """A gateway's client of the orders service, for past orders and fills.

    It shows what the caller of `client` may see. Methods raise ClientError.
    """

    def __init__(self, ctx: Context[Any], client: AsyncClient) -> None:
        self._ctx, self._client = ctx, client
        self._found = _FOUND.setdefault(ctx, _ServiceLocation())

    async def exists(self) -> bool:
        """Whether the venue runs the service, even if it is down just now."""
        found, home = self._found, self._ctx.home
        if time.monotonic() >= found.fresh_until:
            copies = [x for x in await home.if_up(home.reader.services()) or () if x.name == NAME]
            running = [x for x in copies if x.state == "running"]
            # A copy beside another gateway may listen on that host's loopback only.
            here = directory_id(self._ctx.instance)
            own = [x for x in running if directory_id(x.instance) == here]
            serving = (x.endpoints.get("grpc") for x in own or running)
            found.is_expected |= bool(copies) or NAME in self._ctx.neighbors
            if endpoints := tuple(filter(None, serving)):
                found.endpoints, found.fresh_until = endpoints, time.monotonic() + FRESH_S
            elif not home.is_down:
                found.endpoints = ()
        return found.is_expected

    async def call(self, request: Any) -> Any:
        """The response to a request of OrderHistoryService."""
        found = self._found
        if not await self.exists():
            raise UnavailableError(Fault("UNAVAILABLE", SERVICE_NOT_RUNNING, NOT_RUNNING))
        if not found.endpoints:  # this waits a moment, and then says what is wrong
            return await self._client.call(request)
        client = self._client.redirected(found.endpoints, NAME)
        client.probes_services = True
        return await getattr(client.api(OrderHistoryServiceStub), rpc_of(request).name)(request)

    async def pages(self, request: Any) -> AsyncIterator[Any]:
        """All pages of a list. It changes the request's page token."""
        while True:
            page = await self.call(request)
            yield page
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    async def rows(self, request: Any, field: str) -> list[Any]:
        """The first `page_size` rows of a list, however short its pages are."""
        rows: list[Any] = []
        async for page in self.pages(request):
            rows += getattr(page, field)
            if len(rows) >= request.page_size:
                break
        return rows[: request.page_size]

    async def order(self, request: pb.GetOrderRecordRequest) -> pb.OrderRecord:
        """An open order from its node, so that a store that lags delays no cancel; else the record.

        An order from a node has no `display`.
        """
        held = await self.held(request)
        if held and OrdStatus(held.ord_status).is_live:
            return pb.OrderRecord(order=held)
        if held and held.order_id:  # the node has decided which order a client order id means
            request = pb.GetOrderRecordRequest(order_id=held.order_id, member=request.member)
        if await self.exists():
            try:
                record: pb.OrderRecord = (await self.call(request)).record
            except RefusedError as error:
                if not held or error.reason != "BEYOND_RETENTION":
                    raise
            except UnavailableError:
                # To a node, an order that has moved away looks canceled.
                if not held or (self._ctx.is_sharded and held.ord_status == ORD_STATUS_CANCELED):
                    raise
            else:
                return record
        if held:
            return pb.OrderRecord(order=held)
        name = request.order_id or request.cl_ord_id
        raise NotFoundError(
            Fault("NOT_FOUND", "UNKNOWN_ORDER", f"there is no order {name!r} today")
        )

    async def order_in(self, symbol: str, request: pb.GetOrderRecordRequest) -> pb.OrderRecord:
        """As `order`. Of the orders that share a client order id across shards, `symbol`'s wins."""
        ctx = self._ctx
        is_listed = ctx.is_sharded and ctx.directory.instrument_by_symbol(symbol)
        if is_listed and request.cl_ord_id and not ctx.shard_of(symbol).is_down:
            narrowed = copy.copy(request)
            narrowed.symbol = symbol
            with suppress(NotFoundError, UnavailableError):  # the wider search decides
                return await self.order(narrowed)
        return await self.order(request)

    async def held(self, request: pb.GetOrderRecordRequest) -> Order | None:
        """An order from its node; None if that does not have it."""
        if shard_number(request.order_id) not in {shard.number for shard in self._ctx.shards}:
            return None
        try:
            with suppress(NotFoundError):
                same = ("order_id", "cl_ord_id", "member", "account", "id_scope")
                asked = GetOrderRequest(**{name: getattr(request, name) for name in same})
                asked.symbol = "" if request.order_id else request.symbol
                order: Order = (await self._client.call(asked)).order
                if request.symbol in {"", order.symbol} and request.account in {"", order.account}:
                    return order
        except ClientError as error:
            if error.reason != "SEQ_NOT_AVAILABLE" or not await self.exists():
                raise
        return None


def displayed(symbol: str, terms: pb.DisplayTerms) -> Instrument:
    """An instrument that has only what is needed to display a stored row."""
    scales = terms.qty_decimals, terms.price_decimals, terms.price_offset
    return _instrument(symbol, terms.currency, terms.contract_multiplier, scales)


@lru_cache(maxsize=1024)
def _instrument(
    symbol: str, currency: str, multiplier: int, scales: tuple[int, int, int]
) -> Instrument:
    return Instrument(
        instrument_id=0,
        symbol=symbol,
        asset_class=0,
        currency=currency,
        mic="",
        tick_size=1,
        lot_size=1,
        qty_decimals=scales[0],
        min_order_qty=0,
        max_order_qty=0,
        max_order_notional=0,
        reference_price=0,
        static_band_bp=0,
        contract_multiplier=multiplier,
        stp_default=0,
        price_decimals=scales[1],
        price_offset=scales[2],
    )
