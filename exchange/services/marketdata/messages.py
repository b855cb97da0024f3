"""Products as API messages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from decimal import Decimal
from itertools import groupby, islice

from exchange.api.v1 import market_product_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.feeds.market.candles import SECOND, Bar
from exchange.feeds.market.indices import IndexDefinition
from exchange.feeds.market.order_queues import (
    NEEDS_NATIVE,
    BookAction,
    BookChange,
    OrderQueues,
    unpack_changes,
)
from exchange.feeds.market.public_market import PublicMarket
from exchange.model.enums import Side
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import trimmed_text
from exchange.rpc.translate.api_enum import api_enum
from exchange.services.marketdata.products import MarketProducts

ORDERS_MAX = 10_000


def quote(market: MarketProducts, instrument: Instrument) -> pb.Quote:
    """The level 1 quote."""
    ticker = market.tickers[instrument.instrument_id]
    found = pb.Quote(symbol=instrument.symbol, ts_ns=ticker.ts_ns, seq=ticker.seq)
    found.bid_price, found.bid_qty, found.ask_price, found.ask_qty = ticker.bbo
    found.last_price, found.last_qty = ticker.last
    return found


def candle(bar: Bar) -> pb.Candle:
    return pb.Candle(
        start_ns=bar.start_ns,
        open=bar.open,
        high=bar.high,
        low=bar.low,
        close=bar.close,
        volume=str(bar.volume),
        notional=str(bar.notional),
        vwap=bar.vwap,
        trade_count=bar.trade_count,
        buy_volume=str(bar.buy_volume),
        buy_notional=str(bar.buy_notional),
        first_trade_id=bar.first_trade_id,
        last_trade_id=bar.last_trade_id,
    )


def statistics(
    market: MarketProducts, instrument: Instrument, since_ns: int
) -> pb.MarketStatistics:
    """Statistics of the trading day, and from the second that holds `since_ns`.

    The last price is adjusted for corporate actions exactly as the high and the low are. So is the
    previous close, on a day that had traded before one.
    """
    number = instrument.instrument_id
    found = pb.MarketStatistics(
        symbol=instrument.symbol,
        day=candle(market.tape.since(number, market.state.day_start_ns)),
        rolling=candle(market.tape.since(number, max(since_ns - since_ns % SECOND, 0))),
        previous_close=market.tickers[number].previous_close or instrument.reference_price,
        quote=quote(market, instrument),
    )
    close = found.rolling.close or found.day.close
    if not close and market.tickers[number].mark:  # no trade since a corporate action
        close = market.tape.adjusted_close(number)
    found.quote.last_price = close or found.quote.last_price
    return found


def queues_of(market: PublicMarket) -> OrderQueues:
    """The level 3 books; ClientFault if they are not kept."""
    if market.queues is None:
        raise ClientFault("FAILED_PRECONDITION", f"the order-by-order book {NEEDS_NATIVE}")
    return market.queues


def book_orders(market: PublicMarket, number: int, depth: int) -> pb.GetBookOrdersResponse:
    """The best `depth` levels (0 = all) of a book, order by order."""
    answer = pb.GetBookOrdersResponse(seq=market.seq)
    orders = unpack_changes(queues_of(market).displayed(number))
    for side, group in groupby(orders, lambda order: order.side):
        listed = answer.bids if side == Side.BUY else answer.asks
        listed.extend(islice(_positioned(group, depth), ORDERS_MAX))
    return answer


def _positioned(orders: Iterable[BookChange], depth: int) -> Iterator[pb.BookOrder]:
    for price, queue in islice(groupby(orders, lambda order: order.price), depth or None):
        ahead = 0
        for place, one in enumerate(queue, 1):
            yield pb.BookOrder(
                reference=one.reference, price=price, qty=one.qty, position=place, qty_ahead=ahead
            )
            ahead += one.qty


def order_update(change: BookChange) -> pb.BookOrderUpdate:
    """A change of a displayed order."""
    return pb.BookOrderUpdate(
        action=api_enum(BookAction.EXECUTE if change.trade_id else change.action),
        reference=change.reference,
        side=api_enum(change.side),
        price=change.price,
        qty=change.qty,
        remaining_qty=change.remaining,
        trade_id=change.trade_id,
        ts_ns=change.ts_ns,
    )


def index(
    market: MarketProducts, name: str, definition: IndexDefinition, *, brief: bool = False
) -> pb.MarketIndex:
    """An index at current prices, to six decimals; `brief` leaves out the constituents."""
    found = pb.MarketIndex(
        name=name,
        value=trimmed_text(Decimal(f"{definition.value(market.mark):.6f}")),
        divisor=trimmed_text(definition.divisor),
        weighting="capitalisation" if definition.by_capitalisation else "price",
        drives_breaker=definition.drives_breaker,
    )
    for number, count in () if brief else definition.shares.items():
        shares = trimmed_text(count) if definition.by_capitalisation else ""
        found.constituents.add(symbol=market.directory.symbol(number), shares=shares)
    return found
