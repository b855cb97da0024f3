"""A perpetual's past, from the market data service: when it began, and its open interest."""

from __future__ import annotations

import asyncio
import time
from fractions import Fraction
from typing import Annotated, Literal

import msgspec

from exchange.api.v1.market_product_service_pb2 import CANDLE_BASIS_MARK, CANDLE_BASIS_UNSPECIFIED
from exchange.client import ClientError
from exchange.model.notation.decimals import decimal_text
from exchange.model.venue.editions import default_of
from exchange.services.web.binance import klines
from exchange.services.web.binance.endpoints import BinanceCall, Json, end_ns, endpoint, start_ns
from exchange.services.web.binance.intervals import Interval
from exchange.services.web.binance.pairs import PLACES, Pair
from exchange.services.web.binance.selection import Period

ONBOARD_WAIT_S = 2.0


class OpenInterest(Period, frozen=True, kw_only=True):
    """Parameters of Binance's request for a perpetual's open interest at regular times."""

    period: Literal["5m", "15m", "30m", "1h", "2h", "4h", "6h", "12h", "1d"]
    limit: Annotated[int, msgspec.Meta(ge=1, le=500)] = 30


async def onboard_ns(call: BinanceCall, pair: Pair) -> int:
    """The minute of the first trade, else of the first mark, else the present.

    It is 0 while the market data service does not answer, since clients must still load markets.
    """
    if not default_of(call.ctx.home.directory.edition, "binance_onboard_dates"):
        return 0
    known, number = call.gateway.first_trades, pair.instrument.instrument_id
    if number in known:
        return known[number]
    try:
        async with asyncio.timeout(ONBOARD_WAIT_S):
            for basis in (CANDLE_BASIS_UNSPECIFIED, CANDLE_BASIS_MARK):
                rows = await call.ctx.reader.candles(pair.symbol, start_ns=1, limit=1, basis=basis)
                if rows:
                    start: int = rows[0].start_ns
                    return start if basis else known.setdefault(number, start)
    except ClientError, TimeoutError:
        return 0
    return time.time_ns()


@endpoint("GET /futures/data/openInterestHist")
async def open_interest_history(call: BinanceCall, params: OpenInterest) -> list[Json]:
    """The sum of the long positions at the end of each period, and its value at the mark."""
    pair, interval = await call.pairs.get(params.symbol), Interval.of(params.period)
    client, end = call.ctx.reader, time.time_ns()
    if params.end_time is not None:
        end = min(end, end_ns(params.end_time) - 1)
    first = None if params.start_time is None else interval.number(start_ns(params.start_time) - 1)
    span = first and max(first, 0), interval.number(end) - 1
    marks = await klines.every_interval(
        client, pair, interval, span, params.limit, basis=CANDLE_BASIS_MARK
    )
    times = [interval.start_ns(interval.number(bar.start_ns) + 1) for bar in marks]
    amounts = await client.open_interest(pair.symbol, times)
    return [
        {
            "symbol": pair.name,
            "sumOpenInterest": pair.style.amount(amount),
            "sumOpenInterestValue": pair.style.amount(_product(amount, pair.price(mark.close))),
            "timestamp": pair.style.time(ts_ns),
        }
        for ts_ns, amount, mark in zip(times, amounts, marks, strict=True)
        if amount
    ]


def _product(amount: str, price: str) -> str:
    units = round(Fraction(amount) * Fraction(price) * 10**PLACES)
    return decimal_text(units, PLACES)
