"""Public market data as clients see it."""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from fractions import Fraction

from exchange.api.v1 import common_pb2
from exchange.api.v1 import market_product_service_pb2 as products
from exchange.client import messages
from exchange.client.feeds.local_book import Level
from exchange.model.enums import Phase, Side
from exchange.model.notation.decimals import decimal_text
from exchange.services.web.decoding import View
from exchange.services.web.market.account_views import TRADE_STATUSES, name_of
from exchange.services.web.market.units import Market, stamp_text, time_text

CHECKSUM_LEVELS = 10
PERCENT_DECIMALS = 3

Levels = list[tuple[str, str]]


class Quote(View):
    """The best displayed prices and the last trade."""

    symbol: str
    bid_price: str | None
    bid_quantity: str
    ask_price: str | None
    ask_quantity: str
    last_price: str | None
    last_quantity: str
    time: str | None


class Trade(View):
    """A trade. `status` is EXECUTED, BUSTED or CORRECTED."""

    trade_id: str
    seq: str
    symbol: str
    status: str
    price: str
    quantity: str
    aggressor: str | None
    time: str | None
    dark: bool = False


class Candle(View):
    """The trades of the interval that starts at `time`."""

    time: str
    open: str
    high: str
    low: str
    close: str
    volume: str
    turnover: str
    vwap: str
    trade_count: int


class Ticker(View):
    """Statistics of the last 24 hours, adjusted for splits and dividends."""

    symbol: str
    last: str | None
    open: str | None
    high: str | None
    low: str | None
    close: str | None
    vwap: str | None
    change_percent: str | None
    previous_close: str | None
    volume: str
    turnover: str
    trade_count: int


class Status(View):
    """An instrument's trading phase, with the state of a running auction or halt."""

    symbol: str
    phase: str
    time: str | None
    indicative_price: str | None
    indicative_volume: str
    imbalance_side: str | None
    imbalance_quantity: str
    reopens_at: str | None
    halted_for_the_day: bool
    limit_down: str | None
    limit_up: str | None
    limit_pauses_at: str | None
    ipo: bool


class TradingSession(View):
    """An instrument's present trading session, such as extended hours.

    `until` is when its terms next change, if that is scheduled.
    """

    symbol: str
    extended_hours: bool
    band_percent: int
    no_cancels: bool
    until: str | None


def levels_view(market: Market, levels: Iterable[messages.PriceLevel | Level]) -> Levels:
    """Pairs of price and quantity."""
    return [(market.price(level.price), market.quantity(level.qty)) for level in levels]


def checksum(bids: Levels, asks: Levels) -> int:
    """CRC-32 of the best levels, written as `price:quantity:...|price:quantity:...`."""
    sides = (":".join(map(":".join, side[:CHECKSUM_LEVELS])) for side in (bids, asks))
    return zlib.crc32("|".join(sides).encode())


def quote_view(market: Market, row: products.Quote) -> Quote:
    """A quote; an empty side has no price."""
    return Quote(
        symbol=market.symbol,
        bid_price=market.price(row.bid_price) if row.bid_qty else None,
        bid_quantity=market.quantity(row.bid_qty),
        ask_price=market.price(row.ask_price) if row.ask_qty else None,
        ask_quantity=market.quantity(row.ask_qty),
        last_price=market.price(row.last_price) if row.last_qty else None,
        last_quantity=market.quantity(row.last_qty),
        time=time_text(row.ts_ns) if row.ts_ns else None,
    )


def trade_view(market: Market, row: messages.Trade) -> Trade:
    market = market.at(row)
    return Trade(
        trade_id=str(row.trade_id),
        seq=str(row.seq),
        symbol=row.symbol,
        status=TRADE_STATUSES[row.exec_type],
        price=market.price(row.price),
        quantity=market.quantity(row.qty),
        aggressor=name_of(Side, row.aggressor),
        time=stamp_text(row.transact_time),
        dark=row.book == common_pb2.BOOK_KIND_DARK,
    )


def candle_view(market: Market, row: products.Candle) -> Candle:
    return Candle(
        time=time_text(row.start_ns),
        open=market.price(row.open),
        high=market.price(row.high),
        low=market.price(row.low),
        close=market.price(row.close),
        volume=market.quantity(row.volume),
        turnover=market.notional(row.notional, row.volume),
        vwap=market.price(row.vwap),
        trade_count=row.trade_count,
    )


def change_percent(market: Market, period: products.Candle) -> str | None:
    """From the first trade of a period to the last."""
    first = period.open - market.instrument.price_offset
    if not (period.trade_count and first):
        return None
    change = Fraction(100 * (period.close - period.open), abs(first))
    return decimal_text(round(change * 10**PERCENT_DECIMALS), PERCENT_DECIMALS)


def ticker_view(market: Market, row: products.MarketStatistics) -> Ticker:
    """The rolling statistics of an instrument."""
    period = row.rolling
    return Ticker(
        symbol=row.symbol,
        last=market.price_if(row.quote.last_price),
        open=market.price_if(period.open),
        high=market.price_if(period.high),
        low=market.price_if(period.low),
        close=market.price_if(period.close),
        vwap=market.price_if(period.vwap),
        change_percent=change_percent(market, period),
        previous_close=market.price_if(row.previous_close),
        volume=market.quantity(period.volume),
        turnover=market.notional(period.notional, period.volume),
        trade_count=period.trade_count,
    )


def status_view(market: Market, row: messages.TradingStatus) -> Status:
    """The trading status of an instrument."""
    return Status(
        symbol=row.symbol,
        phase=Phase(row.phase).name,
        time=stamp_text(row.transact_time),
        indicative_price=market.price_if(row.indicative_px),
        indicative_volume=market.quantity(row.indicative_volume),
        imbalance_side=name_of(Side, row.imbalance_side),
        imbalance_quantity=market.quantity(row.imbalance_qty),
        reopens_at=stamp_text(row.reopen_time),
        halted_for_the_day=row.halted_for_the_day,
        limit_down=market.price_if(row.limit_down_px),
        limit_up=market.price_if(row.limit_up_px),
        limit_pauses_at=stamp_text(row.limit_pause_time),
        ipo=row.ipo,
    )


class Statistics(View):
    """An instrument's statistics for the trading day and a rolling window; null without trades."""

    day: Candle | None
    rolling: Candle | None
    previous_close: str | None


def statistics_view(market: Market, row: products.MarketStatistics) -> Statistics:
    """Statistics in displayed units."""
    day, rolling = (
        candle_view(market, c) if c.trade_count else None for c in (row.day, row.rolling)
    )
    return Statistics(day, rolling, market.price_if(row.previous_close))
