"""Candle arithmetic, in exact integers."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import compress
from operator import mul
from typing import NamedTuple

from exchange.model.enums import Side
from exchange.model.units import NS_PER_S
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import parse_length, show_length

SECOND = NS_PER_S
MINUTE = 60 * SECOND
HOUR = 60 * MINUTE
DAY = 24 * HOUR

_BUY = Side.BUY.value

Tick = tuple[int, int, int, int, float | None]
"""Trade id, price, quantity, aggressor, and the effective spread in basis points if known."""


class Bar(NamedTuple):
    """An OHLCV candle: the summed trades of one period, in the engine's integer units.

    `spread_sum` / `spread_volume` is their effective spread.
    """

    start_ns: int
    open: int = 0
    high: int = 0
    low: int = 0
    close: int = 0
    first_trade_id: int = 0
    last_trade_id: int = 0
    trade_count: int = 0
    volume: int = 0
    notional: int = 0
    buy_volume: int = 0
    buy_notional: int = 0
    spread_sum: float = 0.0
    spread_volume: int = 0

    @property
    def vwap(self) -> int:
        """The average price, rounded half up. An adjusted volume is rounded, hence the bounds."""
        mean = (2 * self.notional + self.volume) // (2 * self.volume) if self.volume else 0
        return min(max(mean, self.low), self.high)


def bar_of(start_ns: int, ticks: Sequence[Tick]) -> Bar:
    """The bar of trades in execution order."""
    if not ticks:
        return Bar(start_ns)
    ids, prices, qtys, sides, spreads = zip(*ticks, strict=True)
    values = list(map(mul, prices, qtys, strict=True))
    is_buy = [side == _BUY for side in sides]
    has_spread = [spread is not None for spread in spreads]
    return Bar(
        start_ns,
        open=prices[0],
        high=max(prices),
        low=min(prices),
        close=prices[-1],
        first_trade_id=ids[0],
        last_trade_id=ids[-1],
        trade_count=len(ids),
        volume=sum(qtys),
        notional=sum(values),
        buy_volume=sum(compress(qtys, is_buy)),
        buy_notional=sum(compress(values, is_buy)),
        spread_sum=sum(
            map(mul, compress(spreads, has_spread), compress(qtys, has_spread), strict=True)
        ),
        spread_volume=sum(compress(qtys, has_spread)),
    )


def merged(start_ns: int, bars: Iterable[Bar]) -> Bar:
    """One bar for several, given in time order."""
    traded = [bar for bar in bars if bar.trade_count]
    if not traded:
        return Bar(start_ns)
    _, opens, highs, lows, closes, first_ids, last_ids, *summed_columns = zip(*traded, strict=True)
    sums = map(sum, summed_columns)
    return Bar(
        start_ns, opens[0], max(highs), min(lows), closes[-1], first_ids[0], last_ids[-1], *sums
    )


@lru_cache(64)
def period_of(text: str, most_ns: int = DAY) -> int:
    """Nanoseconds of an interval or window such as `5m`. Raises ValueError."""
    advice = f"must be whole seconds from 1s to {show_length(most_ns)}, such as 15s, 5m or 4h"
    try:
        length = parse_length(text)
    except TimeFault as fault:
        raise ValueError(f"{text!r} {advice}") from fault
    if length % SECOND or not SECOND <= length <= most_ns:
        raise ValueError(f"{text!r} {advice}")
    return length
