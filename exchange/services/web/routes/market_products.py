"""Level 3, statistics, indices and market quality."""

from __future__ import annotations

from exchange.api.v1 import market_product_service_pb2 as pb
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Id, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market import public_views as views
from exchange.services.web.market.units import Market
from exchange.services.web.routes.market_data import BookQuery, SymbolRef


class QueueQuery(Params, frozen=True):
    """A request for the queue position of one of the caller's orders."""

    order_id: Id


class StatisticsQuery(SymbolRef, frozen=True):
    """A request for an instrument's statistics, with a rolling window from 1s to 7d."""

    window: Name = "24h"


class QueuedOrder(View):
    """The displayed part of an order, and its place among those at its price."""

    reference: str
    price: str
    quantity: str
    position: int
    quantity_ahead: str


class BookOrders(View):
    """A level 3 order book: the orders of each side in priority order."""

    seq: str
    bids: list[QueuedOrder]
    asks: list[QueuedOrder]


def _queued(market: Market, order: pb.BookOrder) -> QueuedOrder:
    shown = market.price(order.price), market.quantity(order.qty)
    return QueuedOrder(
        str(order.reference), *shown, order.position, market.quantity(order.qty_ahead)
    )


@route("GET", "/market-data/book-orders/{symbol}", Permission.PUBLIC)
async def get_book_orders(call: Call, params: BookQuery) -> BookOrders:
    """The displayed book, order by order."""
    market = await call.markets.get(params.symbol)
    book = await call.ctx.reader.book_orders(params.symbol, depth=params.depth)
    bids, asks = ([_queued(market, order) for order in side] for side in (book.bids, book.asks))
    return BookOrders(str(book.seq), bids, asks)


@route("GET", "/market-data/queue-position/{orderId}", Permission.ACCOUNT_READ)
async def get_queue_position(call: Call, params: QueueQuery) -> QueuedOrder:
    """Get the queue position of one of the caller's orders."""
    found = await call.client.queue_position(params.order_id)
    return _queued(await call.markets.get(found.symbol), found.order)


@route("GET", "/market-data/statistics/{symbol}", Permission.PUBLIC)
async def get_statistics(call: Call, params: StatisticsQuery) -> views.Statistics:
    """Statistics of the trading day and of a rolling window."""
    market = await call.markets.get(params.symbol)
    [found] = await call.ctx.reader.statistics(params.symbol, window=params.window)
    return views.statistics_view(market, found)
