"""Past orders, fills and trades, from the orders service."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Annotated, Any

import msgspec

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.common_pb2 import EXEC_TYPE_TRADE_CANCEL
from exchange.api.v1.market_data_service_pb2 import ListTradesRequest
from exchange.client.messages import ExecutionReport, Trade
from exchange.model.notation.decimals import INT64_MAX
from exchange.services.runtime import Permission
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.peers.order_history import OrderHistory
from exchange.services.web.binance import shapes
from exchange.services.web.binance.endpoints import BinanceCall, Json, end_ns, endpoint, start_ns
from exchange.services.web.binance.order_shapes import fill_fields
from exchange.services.web.binance.orders import record_fields
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import Period, PublicPeriod, Window
from exchange.services.web.decoding import Id
from exchange.services.web.trading.account import account_of

PAGE_MAX = 1000
TRADE_NAMES = {
    "id": "a",
    "price": "p",
    "qty": "q",
    "quoteQty": "Y",
    "time": "T",
    "isBuyerMaker": "m",
    "isBestMatch": "M",
}


class Trades(PublicPeriod, frozen=True):
    """Parameters of Binance's request for public trades, by time or id."""

    from_id: Annotated[int, msgspec.Meta(ge=0)] | None = None


class MyTrades(Period, frozen=True):
    """Parameters of Binance's request for the caller's own fills, by time, id or order."""

    from_id: Annotated[int, msgspec.Meta(ge=0)] | None = None
    order_id: Id | None = None


class Orders(Period, frozen=True):
    """Parameters of Binance's request for past spot orders, by time or from an id on."""

    order_id: int | None = None


def _from_id(given: int | None) -> int | None:
    return None if given is None else min(max(given, 0), INT64_MAX)


def bound(request: Any, period: Window, *, has_id: bool) -> bool:
    """Make a request ask for the first rows from a start, or else the newest; False if empty."""
    start, end = period.start_time, period.end_time
    if start is not None:
        request.start_time.CopyFrom(timestamp(start_ns(start)))
    if end is not None:
        request.end_time.CopyFrom(timestamp(end_ns(end)))
    request.oldest_first, request.page_size = has_id or start is not None, period.limit
    return start is None or end is None or start_ns(start) < end_ns(end)


async def _select(
    history: OrderHistory, request: Any, field: str, period: Period, *, has_id: bool
) -> list[Any]:
    """The rows of a period, oldest first."""
    rows = await history.rows(request, field) if bound(request, period, has_id=has_id) else []
    return rows if request.oldest_first else rows[::-1]


@endpoint("GET allOrders", "allOrders", Permission.ACCOUNT_READ)
async def all_orders(call: BinanceCall, params: Orders) -> list[Json]:
    """Open and finished orders."""
    pair, has_id = await call.pairs.get(params.symbol), params.order_id is not None
    request = pb.ListOrderHistoryRequest(
        member=call.member(),
        account=account_of(call),
        symbol=pair.symbol,
        from_order_id=_from_id(params.order_id),
        accepted_only=True,
    )
    rows = await _select(call.history, request, "records", params, has_id=has_id)
    return [record_fields(pair, row) for row in rows]


@endpoint("GET myTrades", "myTrades", Permission.ACCOUNT_READ)
async def my_trades(call: BinanceCall, params: MyTrades) -> list[Json]:
    """Fills as they stand: corrected ones amended, busted ones left out."""
    return [fill_fields(*one) for one in await fills(call, params)]


async def fills(call: BinanceCall, params: MyTrades) -> list[tuple[Pair, ExecutionReport]]:
    """The reports of `my_trades`, each with the units of its time."""
    pair = await call.pairs.get(params.symbol)
    request = pb.ListFillsRequest(
        member=call.member(),
        symbol=pair.symbol,
        account=account_of(call),
        order_id=params.order_id,
        from_trade_id=_from_id(params.from_id),
        net=True,
    )
    rows = await _select(call.history, request, "fills", params, has_id=params.from_id is not None)
    return [(pair.stored(x.report.symbol, x.display), x.report) for x in rows]


@endpoint("GET /fapi/v1/aggTrades")
@endpoint("GET aggTrades", "trades.aggregate")
async def aggregate_trades(call: BinanceCall, params: Trades) -> list[Json]:
    """Trades that stand, joined by taker and price. An aggregate has its first trade's id."""
    return await _trades(call, params, joins=True)


@endpoint("GET /fapi/v1/trades")
@endpoint("GET /fapi/v1/historicalTrades")
@endpoint("GET trades", "trades.recent")
@endpoint("GET historicalTrades", "trades.historical")
async def trades(call: BinanceCall, params: Trades) -> list[Json]:
    """Trades that stand."""
    rows = await _trades(call, params, joins=False)
    return [{name: row[letter] for name, letter in TRADE_NAMES.items()} for row in rows]


async def _trades(call: BinanceCall, params: Trades, *, joins: bool) -> list[Json]:
    pair, first_id = await call.pairs.get(params.symbol), _from_id(params.from_id)
    params = msgspec.structs.replace(params, limit=params.row_count(call))
    # The trade before the first one shows whether that is in the middle of an aggregate.
    before = first_id - 1 if joins and first_id else None
    request = pb.ListTradeHistoryRequest(
        symbol=pair.symbol, from_trade_id=first_id if before is None else before, net=True
    )
    if not bound(request, params, has_id=first_id is not None):
        return []
    request.page_size = min(params.limit + 2 * joins, PAGE_MAX)
    groups: list[tuple[Pair, list[Trade]]] = []
    async with aclosing(_read_trades(call, pair, request)) as rows:
        async for then, row in rows:
            if not shapes.is_public(pair, row):
                request.page_size = PAGE_MAX
                continue
            if joins and groups and shapes.is_same_aggregate(groups[-1][1][-1], row):
                groups[-1][1].append(row)
                request.page_size = PAGE_MAX
                continue
            if groups and groups[0][1][0].trade_id == before:
                groups.clear()
            if len(groups) == params.limit:
                break
            groups.append((then, [row]))
    step = 1 if request.oldest_first else -1
    whole = [one for one in groups[::step] if one[1][0].trade_id != before]
    return [shapes.trade_fields(then, group[::step]) for then, group in whole]


async def _read_trades(
    call: BinanceCall, pair: Pair, request: pb.ListTradeHistoryRequest
) -> AsyncGenerator[tuple[Pair, Trade]]:
    """A venue without the orders service has the newest trades on its nodes."""
    history = OrderHistory(call.ctx, call.ctx.client)
    if request.oldest_first or request.HasField("end_time") or await history.exists():
        async for page in history.pages(request):
            for row in page.trades:
                yield pair.stored(row.trade.symbol, row.display), row.trade
        return
    newest = ListTradesRequest(symbol=pair.symbol, page_size=request.page_size)
    async for page in call.ctx.reader.pages(newest):
        for row in page.trades:
            if row.exec_type != EXEC_TYPE_TRADE_CANCEL:
                yield pair, row
