"""Balances, trades and statistics under Binance's field names."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncGenerator, Iterable
from fractions import Fraction
from functools import cache

from exchange.api.v1 import common_pb2
from exchange.api.v1 import market_product_service_pb2 as products
from exchange.api.v1.common_pb2 import BOOK_KIND_DARK
from exchange.client.messages import Portfolio, Trade
from exchange.model.units import CASH_SCALE
from exchange.rpc.translate.money import cash_text
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.pairs import Pair, Pairs, padded
from exchange.services.web.market.public_views import PERCENT_DECIMALS, change_percent
from exchange.services.web.streaming.topic import TopicUpdate

TRADE_EVENTS = 2
"""A trade and its fees."""

Updates = AsyncGenerator[TopicUpdate]


def event(kind: str, pair: Pair) -> Json:
    """The fields that every event of an instrument begins with."""
    return {"e": kind, "E": pair.style.now(), "s": pair.name}


def abbreviated(fields: Json, letters: str) -> Json:
    """Fields under the short names of the streams; `letters` is like "s=symbol p=price"."""
    return {short: fields[name] for short, name in _abbreviations(letters)}


@cache
def _abbreviations(letters: str) -> list[list[str]]:
    return [pair.split("=") for pair in letters.split()]


async def balances(pairs: Pairs, account: Portfolio) -> list[Json]:
    """Cash and assets outside perpetuals, with each position as a balance of its base asset."""
    total, locked = Counter[str](), Counter[str]()
    for row in account.balances:
        futures = Fraction(row.in_perpetuals or 0)
        total[row.currency] += int((Fraction(row.cash) - futures) * CASH_SCALE)
        locked[row.currency] += int((Fraction(row.reserved) - futures) * CASH_SCALE)
    for holding in account.holdings:
        pair = await pairs.served(holding.symbol)
        if pair and not pair.instrument.base_asset:
            unit = CASH_SCALE // 10**pair.qty_decimals
            total[pair.base_asset] += holding.qty * unit
            locked[pair.base_asset] += holding.open_sell_qty * unit
    return [
        {
            "asset": asset,
            "free": pairs.style.amount(cash_text(amount - locked[asset])),
            "locked": pairs.style.amount(cash_text(locked[asset])),
        }
        for asset, amount in total.items()
    ]


def quote_fields(pair: Pair, quote: products.Quote) -> Json:
    """The best bid and offer."""
    return {
        "symbol": pair.name,
        "bidPrice": pair.price_or_zero(quote.bid_price if quote.bid_qty else 0),
        "bidQty": pair.quantity(quote.bid_qty),
        "askPrice": pair.price_or_zero(quote.ask_price if quote.ask_qty else 0),
        "askQty": pair.quantity(quote.ask_qty),
    }


def period_fields(pair: Pair, period: products.Candle, start_ns: int, end_ns: int) -> Json:
    """The statistics of a period."""
    percent_places = PERCENT_DECIMALS * pair.style.is_strict
    return {
        "symbol": pair.name,
        "priceChange": pair.step(period.close - period.open),
        "priceChangePercent": padded(change_percent(pair, period) or "0", percent_places),
        "weightedAvgPrice": pair.price_or_zero(period.vwap),
        "openPrice": pair.price_or_zero(period.open),
        "highPrice": pair.price_or_zero(period.high),
        "lowPrice": pair.price_or_zero(period.low),
        "lastPrice": pair.price_or_zero(period.close),
        "volume": pair.quantity(period.volume),
        "quoteVolume": pair.notional(period.notional, period.volume),
        "openTime": pair.style.time(start_ns),
        "closeTime": pair.style.time(end_ns),
        "firstId": period.first_trade_id or -1,
        "lastId": period.last_trade_id or -1,
        "count": period.trade_count,
    }


def trade_fields(pair: Pair, rows: list[Trade]) -> Json:
    """Public trades at one price and time, as one."""
    first, qty = rows[0], sum(row.qty for row in rows)
    pair = pair.at(first)
    return {
        "a": first.trade_id,
        "f": first.trade_id,
        "l": rows[-1].trade_id,
        "p": pair.price(first.price),
        "q": pair.quantity(qty),
        "Y": pair.notional(first.price * qty, qty),
        "T": pair.style.time(first.transact_time.ToNanoseconds()),
        "m": first.aggressor == common_pb2.SIDE_SELL,
        "M": True,
    }


def is_same_aggregate(one: Trade, other: Trade) -> bool:
    """Whether two trades are neighbours, of one taker at one price.

    Trades do not name their orders, but the events of another taker would lie in between.
    """
    return (
        abs(other.seq - one.seq) <= TRADE_EVENTS
        and (one.price, one.aggressor) == (other.price, other.aggressor)
        and one.transact_time == other.transact_time
    )


def aggregates(rows: Iterable[Trade]) -> list[list[Trade]]:
    """Trades in time order, grouped."""
    groups: list[list[Trade]] = []
    for row in rows:
        if groups and is_same_aggregate(groups[-1][-1], row):
            groups[-1].append(row)
        else:
            groups.append([row])
    return groups


def is_public(pair: Pair, trade: Trade) -> bool:
    """The futures API leaves out deleveragings, whose prices are not the market's."""
    return not (pair.style.is_futures and trade.book == BOOK_KIND_DARK)
