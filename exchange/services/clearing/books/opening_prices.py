"""The marks of books that are opened from an engine snapshot.

Such books have no history of the earlier trades. So that a bust or correction of one can still
revise the mark, they keep the prices of the day's trades that the engine still has. If none of
those stands, the reference price applies, even if the engine has retired an earlier trade.
"""

from __future__ import annotations

from collections import defaultdict

from exchange.engine.port import Engine
from exchange.engine.risk_views import InstrumentRiskView, TradeStatus
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.money.valuation import PriceSource
from exchange.model.orders.trade_record import DARK_TRADE, TradeRecord
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import OpeningTrades, StatedPrice

TRADES_MAX = 1_000
"""How many trades of one instrument are kept."""

TradePrices = list[tuple[int, int]]
"""Trade ids with their prices, the newest first."""


def last_trades(engine: Engine) -> dict[int, TradePrices]:
    """Today's newest lit trades that can still be revised, by the engine's instrument id."""
    usage = engine.usage()
    ids = range(usage.first_recent_trade_id, usage.first_recent_trade_id + usage.trades)
    found: defaultdict[int, TradePrices] = defaultdict(list)
    for trade in filter(None, map(engine.trade_record, reversed(ids))):
        if _is_before(engine, trade, usage.day_start_ns):
            break
        if trade.status == TradeStatus.STANDS and not trade.day_trades & DARK_TRADE:
            found[trade.instrument_id].append((trade.trade_id, trade.price))
    return {key: trades[:TRADES_MAX] for key, trades in found.items()}


def _is_before(engine: Engine, trade: TradeRecord, ts_ns: int) -> bool:
    """A trade's record has no time, but the order that it filled has not changed since."""
    orders = map(engine.order, (trade.buy_order_id, trade.sell_order_id))
    return any(order and order.last_ts_ns < ts_ns for order in orders)


def take_last_price(
    books: ClearingBooks,
    instrument: Instrument,
    last_price: int,
    risk: InstrumentRiskView | None,
    trades: TradePrices,
) -> None:
    """Mark an instrument at its last price, and keep the trades that gave that price.

    If the engine values it at the reference price, the last price is a former day's and is ignored.
    """
    if not last_price or (risk and risk.source == PriceSource.REFERENCE):
        return
    market = books.market
    key = instrument.instrument_id
    market.marks.put(key, last_price)
    stated = market.stated.put(key, StatedPrice(last_price, books.head.last_trade))
    if trades and trades[0][1] == last_price:  # else an index or an ex-date set it
        market.opening_trades.put(key, OpeningTrades(stated, trades, instrument.reference_price))


def follow_revision(books: ClearingBooks, event: TradeBusted | TradeCorrected) -> int | None:
    """Revise one of the kept trades. Returns its former price; None if it is not one of them."""
    opening = books.market.opening_trades.get(event.instrument_id)
    if opening is None or event.trade_id not in (prices := dict(opening.prices)):
        return None
    former_price = prices[event.trade_id]
    if isinstance(event, TradeCorrected):
        prices[event.trade_id] = event.price
    else:
        del prices[event.trade_id]
    opening.prices = list(prices.items())
    books.market.opening_trades.put(event.instrument_id, opening)
    return former_price
