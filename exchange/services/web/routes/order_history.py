"""Orders, fills and trades of all days and shards, from the orders service."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated, Any

import msgspec
from msgspec import UNSET, UnsetType

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.client.shards.streams import SEQ_BITS
from exchange.services.runtime import Permission
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.peers.order_history import OrderHistory
from exchange.services.web.decoding import Id, Limit, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market import public_views
from exchange.services.web.market.account_views import Fill, Order
from exchange.services.web.market.history_views import market_then, record_view, stored_fill_view
from exchange.services.web.market.units import datetime_ns, stamp_text
from exchange.services.web.problems import Problem

Moment = Annotated[datetime, msgspec.Meta(tz=True)]


class Period(Params, frozen=True, kw_only=True):
    """The period and page of a history request; by default all that is kept, newest first.

    It runs from `start` up to, but without, `end`.
    """

    start: Moment | None = None
    end: Moment | None = None
    oldest_first: bool = False
    limit: Limit = 100
    page_token: str = ""

    async def fields(self, call: Call, symbol: str) -> dict[str, Any]:
        """What the store's list requests have in common."""
        try:
            symbol = await call.markets.filter(symbol)
        except Problem as problem:  # the store also knows former symbols
            if problem.code != "UNKNOWN_SYMBOL":
                raise
        return {
            "symbol": symbol,
            "start_time": self.start and timestamp(datetime_ns(self.start, "start")),
            "end_time": self.end and timestamp(datetime_ns(self.end, "end")),
            "oldest_first": self.oldest_first,
            "page_size": self.limit,
            "page_token": self.page_token,
        }


class OwnPeriod(Period, frozen=True, kw_only=True):
    """The period, owner and symbol of a history request.

    Staff name the member; members leave it out.
    """

    member: Name = ""
    account: Name = ""
    symbol: Name = ""


class HistoryFilter(OwnPeriod, frozen=True, kw_only=True):
    """Which orders to list, by the time of their entry."""

    executed_only: bool = False


class FillFilter(OwnPeriod, frozen=True, kw_only=True):
    """Which fills to list. `net` drops busted fills and applies corrections to the others."""

    order_id: Id | None = None
    net: bool = False


class TradeFilter(Period, frozen=True, kw_only=True):
    """Which trades to list."""

    symbol: Name


class LostFilter(Params, frozen=True):
    """Whose lost orders and fills to list. Staff name the member."""

    member: Name = ""
    account: Name = ""
    limit: Limit = 100
    page_token: str = ""


class OrderHistoryPage(View):
    """A page of past orders, which may be short.

    Orders entered before `completeSince` may have been deleted.
    """

    orders: list[Order]
    next_page_token: str | None
    complete_since: str | None


class FillPage(View):
    """Fills up to event `seq`. A page may be short; the last one has no nextPageToken."""

    trades: list[Fill]
    seq: str
    next_page_token: str | None
    unavailable_shards: list[str] | UnsetType = UNSET
    complete_since: str | None = None


class TradeHistoryPage(View):
    """A page of past trades, which may be short.

    Trades before `completeSince` may have been deleted.
    """

    trades: list[public_views.Trade]
    next_page_token: str | None
    complete_since: str | None


class Lost(View):
    """A fill or order that a restore or DR promotion took back, as it was last reported.

    `restored` is the state that an order went back to.
    """

    fork_time: str | None
    order: Order | None
    restored: Order | None
    fill: Fill | None


class Fork(View):
    """A point at which a restore or DR promotion cut off a shard's log.

    Orders and trades with an id above the last one and below firstId do not exist.
    """

    shard: str | None
    fork_time: str | None
    last_order_id: str
    last_trade_id: str
    first_id: str


class LostPage(View):
    """A page of the orders and fills that a restore took back, newest first.

    The last page has no nextPageToken. `forks` also covers what is not listed.
    """

    lost: list[Lost]
    next_page_token: str | None
    forks: list[Fork]


@route("GET", "/order-history", Permission.ACCOUNT_READ)
async def list_order_history(call: Call, params: HistoryFilter) -> OrderHistoryPage:
    """List open, finished and rejected orders of all days."""
    request = pb.ListOrderHistoryRequest(
        member=call.member(params.member),
        account=call.account(params.account),
        executed_only=params.executed_only,
        **await params.fields(call, params.symbol),
    )
    page = await call.history.call(request)
    orders = [await record_view(call.markets, record) for record in page.records]
    return OrderHistoryPage(orders, page.next_page_token or None, stamp_text(page.complete_since))


@route("GET", "/trades", Permission.ACCOUNT_READ)
async def list_fills(call: Call, params: FillFilter) -> FillPage:
    """List the caller's fills, newest first.

    To follow on without a gap, subscribe to `executions` from the first page's seq + 1.
    """
    request = pb.ListFillsRequest(
        member=call.member(params.member),
        account=call.account(params.account),
        order_id=params.order_id,
        net=params.net,
        allow_partial=True,
        **await params.fields(call, params.symbol),
    )
    page = await call.history.call(request)
    position = sum(seq + 1 << SEQ_BITS * number for number, seq in page.seqs.items()) - 1
    return FillPage(
        list(map(stored_fill_view, page.fills)),
        str(position),
        page.next_page_token or None,
        list(page.unavailable_shards) or UNSET,
        stamp_text(page.complete_since),
    )


@route("GET", "/market-data/trade-history/{symbol}", Permission.PUBLIC)
async def list_trade_history(call: Call, params: TradeFilter) -> TradeHistoryPage:
    """List an instrument's trades of all days and shards, after busts and corrections."""
    request = pb.ListTradeHistoryRequest(**await params.fields(call, params.symbol))
    page = await OrderHistory(call.ctx, call.ctx.client).call(request)
    trades = [
        public_views.trade_view(market_then(row.trade.symbol, row.display), row.trade)
        for row in page.trades
    ]
    return TradeHistoryPage(trades, page.next_page_token or None, stamp_text(page.complete_since))


@route("GET", "/lost-activity", Permission.ACCOUNT_READ)
async def list_lost_activity(call: Call, params: LostFilter) -> LostPage:
    """List the orders and fills that a restore or disaster recovery promotion took back."""
    request = pb.ListLostActivityRequest(
        member=call.member(params.member),
        account=call.account(params.account),
        page_size=params.limit,
        page_token=params.page_token,
    )
    page = await call.history.call(request)
    rows = [
        Lost(
            stamp_text(row.fork_time),
            await record_view(call.markets, row.order) if row.HasField("order") else None,
            await record_view(call.markets, row.restored) if row.HasField("restored") else None,
            stored_fill_view(row.fill) if row.HasField("fill") else None,
        )
        for row in page.rows
    ]
    forks = [
        Fork(
            row.shard or None,
            stamp_text(row.fork_time),
            *map(str, (row.last_order_id, row.last_trade_id, row.first_id)),
        )
        for row in page.forks
    ]
    return LostPage(rows, page.next_page_token or None, forks)
