"""Past orders, fills, income and funding rates."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Annotated, Any, Literal

import msgspec

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.api.v1.order_history_service_pb2 import ListOrderHistoryRequest, OrderRecord
from exchange.client import AsyncClient, ClientError
from exchange.client.messages import ExecutionReport, Order
from exchange.errors import invalid
from exchange.model.notation.decimals import INT64_MAX
from exchange.model.notation.spelling import one_of
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.services.runtime import Permission
from exchange.services.web.binance import history
from exchange.services.web.binance.endpoints import BinanceCall, Json, end_ns, endpoint, start_ns
from exchange.services.web.binance.futures.contracts import total
from exchange.services.web.binance.futures.order_views import (
    is_algo,
    is_released,
    order_view,
    stored_algo_view,
)
from exchange.services.web.binance.futures.position_mode import SIDE_NAMES, sides_of_fills
from exchange.services.web.binance.order_shapes import fill_fields, forced_field
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import Window
from exchange.services.web.decoding import Limit, Name
from exchange.services.web.trading.account import account_of

SEARCHED_MAX = 50_000
INCOME_TYPES = {
    perps.INCOME_KIND_TRANSFER: "TRANSFER",
    perps.INCOME_KIND_REALISED_PNL: "REALIZED_PNL",
    perps.INCOME_KIND_FUNDING: "FUNDING_FEE",
    perps.INCOME_KIND_FEE: "COMMISSION",
    perps.INCOME_KIND_LIQUIDATION_FEE: "INSURANCE_CLEAR",
    perps.INCOME_KIND_INSURANCE: "INSURANCE_CLEAR",
    perps.INCOME_KIND_LOSS_SHARE: "INSURANCE_CLEAR",
}
AS_IN_SPOT = (
    *("symbol", "id", "orderId", "price", "qty", "quoteQty"),
    *("commission", "commissionAsset", "time"),
)

Profits = dict[tuple[int, int], str]
"""Realised P&L by trade id and side."""


class FuturesHistoryQuery(Window, frozen=True, kw_only=True):
    """Base parameters of Binance's futures history requests: a period and a symbol, or all."""

    symbol: Name = ""


class Orders(FuturesHistoryQuery, frozen=True):
    """Parameters of the request for past Binance futures orders, by time or from an id on."""

    order_id: Annotated[int, msgspec.Meta(ge=0, le=INT64_MAX)] | None = None


class AlgoOrders(FuturesHistoryQuery, frozen=True):
    """Parameters of the request for past Binance algo orders, by time or from an id on."""

    algo_id: Annotated[int, msgspec.Meta(ge=0, le=INT64_MAX)] | None = None


class ForcedOrders(FuturesHistoryQuery, frozen=True):
    """Parameters of Binance's request for an account's liquidations and deleveragings."""

    auto_close_type: Literal["LIQUIDATION", "ADL"] | None = None


class Income(FuturesHistoryQuery, frozen=True):
    """Parameters of Binance's request for futures income of one type, or of all."""

    income_type: Name = ""
    limit: Limit = 100


async def _orders(
    call: BinanceCall,
    params: FuturesHistoryQuery,
    is_wanted: Callable[[Order], bool],
    **filters: Any,
) -> list[tuple[Pair, OrderRecord]]:
    """The wanted orders of a period, oldest first. The store has no index of their kinds."""
    symbol = await call.pairs.filter(params.symbol)
    request = ListOrderHistoryRequest(
        member=call.member(), account=account_of(call), symbol=symbol, accepted_only=True, **filters
    )
    if not history.bound(request, params, has_id=request.HasField("from_order_id")):
        return []
    await call.ctx.sync()
    found, searched = [], 0
    async for page in call.history.pages(request):
        for record in page.records:
            row = call.ctx.directory.instrument_by_symbol(symbol or record.order.symbol)
            if row and call.pairs.serves(row) and is_wanted(record.order):
                found.append((call.pairs.of(row), record))
        if len(found) >= params.limit:
            break
        request.page_size = history.PAGE_MAX
        if (searched := searched + len(page.records)) > SEARCHED_MAX:
            raise invalid("startTime", f"the period has over {SEARCHED_MAX} orders; shorten it")
    return found[: params.limit][:: 1 if request.oldest_first else -1]


@endpoint("GET /fapi/v1/allOrders", "", Permission.ACCOUNT_READ)
async def all_orders(call: BinanceCall, params: Orders) -> list[Json]:
    """Open and finished orders."""
    rows = await _orders(call, params, is_released, from_order_id=params.order_id)
    return [order_view(pair, row.order, row.cancel_reason) for pair, row in rows]


@endpoint("GET /fapi/v1/allAlgoOrders", "", Permission.ACCOUNT_READ)
async def all_algo_orders(call: BinanceCall, params: AlgoOrders) -> list[Json]:
    """Open and finished algo orders."""
    rows = await _orders(call, params, is_algo, from_order_id=params.algo_id)
    return [stored_algo_view(*one) for one in rows]


@endpoint("GET /fapi/v1/forceOrders", "", Permission.ACCOUNT_READ)
async def forced_orders(call: BinanceCall, params: ForcedOrders) -> list[Json]:
    """The orders with which the venue has reduced the account's positions."""
    sources = {params.auto_close_type.lower()} if params.auto_close_type else {*FORCED_SOURCES}
    rows = await _orders(call, params, lambda row: row.source in sources, executed_only=True)
    return [order_view(pair, row.order, row.cancel_reason) for pair, row in rows]


async def _retained(
    read: Callable[..., Awaitable[list[Any]]], start: int, end: int
) -> tuple[list[Any], int]:
    """The rows of a period that the nodes still have, and the time from which they are complete."""
    while start <= end:
        try:
            return await read(start_ns=start, end_ns=end), start
        except ClientError as error:
            if (oldest := int(error.fault.metadata.get("oldest_ns", 0))) <= start:
                raise
            start = oldest
    return [], start


async def _within(read: Callable[..., Awaitable[list[Any]]], window: Window) -> list[Any]:
    """The first rows from a start, or else the newest."""
    end = TIMESTAMP_MAX_NS if window.end_time is None else end_ns(window.end_time) - 1
    if window.start_time is None:
        return (await _retained(partial(read, newest_first=True, limit=window.limit), 0, end))[0]
    start = start_ns(window.start_time)
    return await read(start_ns=start, end_ns=end, limit=window.limit) if start <= end else []


async def realised(
    call: BinanceCall, client: AsyncClient, fills: list[ExecutionReport], symbol: str
) -> Profits:
    """The P&L of fills in one perpetual. Of a self-trade, the first side has it all."""
    if not (times := [fill.transact_time.ToNanoseconds() for fill in fills]):
        return {}
    read = partial(
        client.perpetual_income,
        account_of(call),
        member=call.member(),
        symbol=symbol,
        kind=perps.INCOME_KIND_REALISED_PNL,
    )
    rows, since = await _retained(read, min(times), max(times))
    amounts: dict[tuple[int, int], list[str]] = {}  # a later bust has the same trade id
    for row in rows:
        amounts.setdefault((row.trade_id, row.time.ToNanoseconds()), []).append(row.amount)
    return {
        (fill.trade_id, fill.side): total(call.style, *amounts.pop((fill.trade_id, ts_ns), []))
        for fill, ts_ns in zip(fills, times, strict=True)
        if ts_ns >= since
    }


@endpoint("GET /fapi/v1/userTrades", "", Permission.ACCOUNT_READ)
async def user_trades(call: BinanceCall, params: history.MyTrades) -> list[Json]:
    """Fills as they stand. The P&L of one that is older than the node's events is null."""
    pair = await call.pairs.get(params.symbol)
    fills = [report for _, report in await history.fills(call, params)]
    profits = await realised(call, call.client, fills, pair.symbol)
    sides = await sides_of_fills(call, fills)
    return [
        _fill(pair, x, sides[x.order_id]) | {"realizedPnl": profits.get((x.trade_id, x.side))}
        for x in fills
    ]


def _fill(pair: Pair, report: ExecutionReport, position_side: int) -> Json:
    spot = fill_fields(pair, report)
    return {name: spot[name] for name in AS_IN_SPOT} | {
        "side": "BUY" if spot["isBuyer"] else "SELL",
        "positionSide": SIDE_NAMES[position_side],
        "buyer": spot["isBuyer"],
        "maker": spot["isMaker"],
        "marginAsset": pair.instrument.currency,
        **forced_field(report),
    }


def _kept(window: Window) -> slice:
    return slice(-window.limit, None) if window.start_time is None else slice(window.limit)


def transaction_id(call: BinanceCall, symbol: str, seq: int) -> int:
    """An event's number, made unique among the shards."""
    return call.ctx.shard_of(symbol).id_base + seq


async def income_rows(
    call: BinanceCall, window: Window, symbol: str, kinds: list[perps.IncomeKind]
) -> list[perps.PerpetualIncome]:
    """The income of some kinds, oldest first."""
    read = partial(call.client.perpetual_income, account_of(call), symbol=symbol)
    rows = [row for kind in kinds for row in await _within(partial(read, kind=kind), window)]
    return sorted(rows, key=lambda row: (row.time.ToNanoseconds(), row.seq))[_kept(window)]


@endpoint("GET /fapi/v1/income", "", Permission.ACCOUNT_READ)
async def income(call: BinanceCall, params: Income) -> list[Json]:
    """Everything that changed the wallet balance."""
    kinds = [perps.INCOME_KIND_UNSPECIFIED]
    if params.income_type:
        wanted = one_of(params.income_type, dict.fromkeys(INCOME_TYPES.values()), "incomeType")
        kinds = [kind for kind, name in INCOME_TYPES.items() if name == wanted]
    if symbol := await call.pairs.filter(params.symbol):  # a transfer belongs to no perpetual
        named = kinds if params.income_type else INCOME_TYPES
        kinds = [kind for kind in named if kind != perps.INCOME_KIND_TRANSFER]
    return [
        {
            "symbol": ""
            if row.kind == perps.INCOME_KIND_TRANSFER
            else (await call.pairs.get(row.symbol)).name,
            "incomeType": INCOME_TYPES[row.kind],
            "income": call.style.amount(row.amount),
            "asset": row.currency,
            "info": perps.IncomeKind.Name(row.kind).removeprefix("INCOME_KIND_"),
            "time": call.style.time(row.time.ToNanoseconds()),
            "tranId": transaction_id(call, row.symbol, row.seq),
            "tradeId": str(row.trade_id or ""),
        }
        for row in await income_rows(call, params, symbol, kinds)
    ]


@endpoint("GET /fapi/v1/fundingRate")
async def funding_rates(call: BinanceCall, params: FuturesHistoryQuery) -> list[Json]:
    """Past funding rates, oldest first."""
    pairs = [await call.pairs.get(params.symbol)] if params.symbol else await call.pairs.listed()
    if len(pairs) * params.limit > SEARCHED_MAX:
        raise invalid("symbol", f"is required with a limit above {SEARCHED_MAX // len(pairs)}")
    rows: list[Json] = [
        {
            "symbol": pair.name,
            "fundingRate": call.style.amount(row.rate),
            "fundingTime": call.style.time(row.funding_time.ToNanoseconds()),
            "markPrice": call.style.amount(row.mark_price),
        }
        for pair in pairs
        for row in await _within(partial(call.ctx.client.funding_rates, pair.symbol), params)
    ]
    return sorted(rows, key=lambda row: row["fundingTime"])[_kept(params)]
