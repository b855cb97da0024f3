"""A trade as the public sees it.

`native/auxiliary/codec/streams.hpp` writes the same bytes for streams.
"""

from __future__ import annotations

from exchange.api.v1 import common_pb2
from exchange.api.v1 import market_data_service_pb2 as pb
from exchange.feeds.market.trades import TradeTick
from exchange.model.event import Trade
from exchange.model.market.dark import is_dark
from exchange.model.units import NS_PER_S
from exchange.rpc.translate.api_enum import api_enum


def trade_message(symbol: str, tick: TradeTick) -> pb.Trade:
    """A trade, its bust or its correction; nothing of who traded."""
    now = tick.revision or tick.trade
    trade = pb.Trade(
        trade_id=tick.trade.trade_id,
        seq=tick.seq,
        symbol=symbol,
        price=now.price,
        qty=now.qty,
        exec_type=api_enum(tick.exec_type),
    )
    if isinstance(tick.trade, Trade):
        trade.aggressor = api_enum(tick.trade.aggressor)
    if is_dark(tick.trade.buy.flags):
        trade.book = common_pb2.BOOK_KIND_DARK
    trade.transact_time.seconds, trade.transact_time.nanos = divmod(tick.ts_ns, NS_PER_S)
    return trade
