"""A book of the past, as the live API would have returned it."""

from __future__ import annotations

from typing import Any

from exchange.api.v1.market_data_service_pb2 import OrderBook, PriceLevel
from exchange.feeds.market.public_market import PublicMarket
from exchange.model.market.instrument import Instrument
from exchange.rpc.market_data.trading_status import status_message
from exchange.services.marketdata.messages import book_orders
from exchange.services.runtime.history.archive import NotStored


def past_book(
    market: PublicMarket, symbol: str, depth: int, *, by_order: bool
) -> tuple[Instrument, Any]:
    """The instrument and its book, by level or by order."""
    instrument = market.directory.instrument_by_symbol(symbol)
    if instrument is None:
        raise NotStored(f"no instrument {symbol!r} was listed at that time")
    number = instrument.instrument_id
    if by_order:
        return instrument, book_orders(market, number, depth)
    bids, asks = (
        [PriceLevel(**one._asdict()) for one in side] for side in market.books.depth(number, depth)
    )
    status = status_message(market.trading_status.of(number), market.directory)
    book = OrderBook(
        symbol=symbol, bids=bids, asks=asks, seq=market.seq, phase=status.phase, status=status
    )
    return instrument, book
