"""Prices and statistics."""

from __future__ import annotations

import re
import time

from exchange.api.v1.market_product_service_pb2 import Candle, MarketStatistics
from exchange.errors import invalid
from exchange.feeds.market.candles import DAY, merged
from exchange.model.units import NS_PER_S
from exchange.services.web.binance import shapes
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import BinanceError
from exchange.services.web.binance.intervals import UNITS_S, Interval
from exchange.services.web.binance.klines import parts_between
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol, Symbols
from exchange.services.web.decoding import Name

AVERAGE_MINUTES = 5
NAMED_MAX = 100
WINDOW = re.compile(r"[1-5]?\dm|(1?\d|2[0-3])h|[1-7]d", re.ASCII)
MINI = (
    *("symbol", "openPrice", "highPrice", "lowPrice", "lastPrice", "volume", "quoteVolume"),
    *("openTime", "closeTime", "firstId", "lastId", "count"),
)


class Tickers(Symbols, frozen=True):
    """Parameters of Binance's ticker requests: the symbols, and whether all fields are wanted."""

    type: Name = "FULL"

    def answer(self, call: BinanceCall, rows: list[Json]) -> object:
        """One row for one symbol, else a list."""
        if self.type not in {"FULL", "MINI"}:
            raise BinanceError(-1139, "INVALID_FIELD", f"type: {self.type!r} is not FULL or MINI")
        if self.type == "MINI" and call.style.is_strict:
            rows = [{name: row[name] for name in MINI if name in row} for row in rows]
        return rows[0] if self.symbol else rows

    async def named(self, call: BinanceCall) -> list[Pair]:
        """The instruments, where a request for all would cost too much."""
        if not (self.symbol or self.symbols):
            raise invalid("symbol", "it or symbols is required")
        if len(pairs := await self.pairs(call)) > NAMED_MAX:
            raise invalid("symbols", f"{len(pairs)} are more than {NAMED_MAX}")
        return pairs


class Rolling(Tickers, frozen=True):
    """Parameters of Binance's ticker over a rolling window that ends now."""

    window_size: Name = "1d"


class TradingDay(Tickers, frozen=True):
    """Parameters of Binance's ticker for the present calendar day of a time zone."""

    time_zone: Name | int = "0"


def day_fields(pair: Pair, row: MarketStatistics) -> Json:
    """Statistics over 24 hours, with the quote."""
    now = time.time_ns()
    return {
        **shapes.period_fields(pair, row.rolling, now - DAY, now),
        **shapes.quote_fields(pair, row.quote),
        "prevClosePrice": pair.price_or_zero(row.previous_close),
        "lastPrice": pair.price_or_zero(row.quote.last_price),
        "lastQty": pair.quantity(row.quote.last_qty),
    }


async def _statistics(
    call: BinanceCall, params: Symbols, window: str = "24h"
) -> list[tuple[Pair, MarketStatistics]]:
    is_all = not (params.symbol or params.symbols or params.symbol_status)
    named = [] if is_all else [pair.symbol for pair in await params.pairs(call)]
    if not (named or is_all):
        return []
    rows = await call.ctx.reader.statistics(*named, window=window)
    find = call.pairs.get if named else call.pairs.served
    found = [(await find(row.symbol), row) for row in rows]
    return [(pair, row) for pair, row in found if pair and (named or pair.is_listed)]


@endpoint("GET /fapi/v1/ticker/24hr")
@endpoint("GET ticker/24hr", "ticker.24hr")
async def day_ticker(call: BinanceCall, params: Tickers) -> object:
    """Statistics over 24 hours."""
    return params.answer(call, [day_fields(*one) for one in await _statistics(call, params)])


@endpoint("GET ticker", "ticker")
async def rolling_ticker(call: BinanceCall, params: Rolling) -> object:
    """Statistics over a window of up to seven days."""
    size = params.window_size
    if not (WINDOW.fullmatch(size) and int(size[:-1])):
        raise invalid("windowSize", f"{size!r} is not 1m to 59m, 1h to 23h or 1d to 7d")
    await params.named(call)
    found, now = await _statistics(call, params, size), time.time_ns()
    start = now - int(size[:-1]) * UNITS_S[size[-1]] * NS_PER_S
    rows = [shapes.period_fields(pair, row.rolling, start, now) for pair, row in found]
    return params.answer(call, rows)


@endpoint("GET ticker/tradingDay", "ticker.tradingDay")
async def trading_day_ticker(call: BinanceCall, params: TradingDay) -> object:
    """Statistics since midnight."""
    day, rows = Interval.of("1d", str(params.time_zone)), []
    start = day.start_ns(day.number(time.time_ns()))
    for pair in await params.named(call):
        parts = await parts_between(call.ctx.reader, pair, day, start, start + DAY, adjusted=True)
        bar = merged(start, parts)
        period = Candle(
            **{name: getattr(bar, name) for name in ("open", "high", "low", "close", "vwap")},
            first_trade_id=bar.first_trade_id,
            last_trade_id=bar.last_trade_id,
            trade_count=bar.trade_count,
            volume=str(bar.volume),
            notional=str(bar.notional),
        )
        rows.append(shapes.period_fields(pair, period, start, start + DAY - 1))
    return params.answer(call, rows)


def _time(call: BinanceCall) -> Json:
    return {"time": call.style.now()} if call.style.is_futures else {}


@endpoint("GET /fapi/v1/ticker/bookTicker", "ticker.book")
@endpoint("GET ticker/bookTicker", "ticker.book")
async def book_ticker(call: BinanceCall, params: Symbols) -> object:
    """The best bid and offer."""
    rows = [
        shapes.quote_fields(pair, row.quote) | _time(call)
        for pair, row in await _statistics(call, params)
    ]
    return rows[0] if params.symbol else rows


@endpoint("GET /fapi/v1/ticker/price")
@endpoint("GET /fapi/v2/ticker/price", "ticker.price")
@endpoint("GET ticker/price", "ticker.price")
async def price_ticker(call: BinanceCall, params: Symbols) -> object:
    """The last price."""
    rows = [
        {"symbol": pair.name, "price": pair.price_or_zero(row.quote.last_price)} | _time(call)
        for pair, row in await _statistics(call, params)
    ]
    return rows[0] if params.symbol else rows


@endpoint("GET avgPrice", "avgPrice")
async def average_price(call: BinanceCall, params: OneSymbol) -> Json:
    """The volume-weighted price of the last minutes; without trades in them, the last price."""
    pair = await call.pairs.get(params.symbol)
    (row,) = await call.ctx.reader.statistics(pair.symbol, window=f"{AVERAGE_MINUTES}m")
    price = row.rolling.vwap or row.quote.last_price or row.previous_close
    return {
        "mins": AVERAGE_MINUTES,
        "price": pair.price_or_zero(price),
        "closeTime": call.style.now(),
    }
