"""The statistics of one row of the Rule 605 report. Prices are in the instrument's units."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from decimal import Decimal
from typing import NamedTuple

from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS, NS_PER_MS, NS_PER_S

HORIZONS_NS = {
    "50ms": 50 * NS_PER_MS,
    "1s": NS_PER_S,
    "15s": 15 * NS_PER_S,
    "1m": 60 * NS_PER_S,
    "5m": 300 * NS_PER_S,
}
_SPEEDS_NS = {
    "0": 0,
    "100us": NS_PER_MS // 10,
    "1ms": NS_PER_MS,
    "10ms": 10 * NS_PER_MS,
    "1s": NS_PER_S,
    "10s": 10 * NS_PER_S,
    "30s": 30 * NS_PER_S,
    "5m": 300 * NS_PER_S,
}
_SPEEDS, _SPEED_BOUNDS = [f"executed_from_{name}" for name in _SPEEDS_NS], [*_SPEEDS_NS.values()]
_PLACES = ("improved", "at_quote", "outside_quote")
_QUANTITIES = ("ordered", "canceled", "executed", *_SPEEDS, *_PLACES, "size_benchmark", "outsized")
_SPREADS = ("effective_spread", *(f"realized_spread_{name}" for name in HORIZONS_NS))
_PRICES = ("midpoint", "quoted_spread", "improved_amount", "outside_quote_amount", *_SPREADS)
_TIMES = ("execution_ms", *(f"{place}_ms" for place in _PLACES))
_PERCENTS = [f"{name}_percent" for name in _SPREADS]
HEADINGS = (
    *("orders", "executed_orders", "notional", *_QUANTITIES, *_PRICES, *_PERCENTS),
    *("effective_over_quoted_percent", *_TIMES),
)


class Quote(NamedTuple):
    """A two-sided quote that is neither locked nor crossed."""

    bid: int
    bid_qty: int
    ask: int
    ask_qty: int

    def far(self, sign: int) -> tuple[int, int]:
        """The price and size that a buy (1) or sell (-1) meets."""
        return (self.ask, self.ask_qty) if sign > 0 else (self.bid, self.bid_qty)

    def spread(self, sign: int, price: int) -> int:
        """Twice the distance of a price from the midpoint."""
        return sign * (2 * price - self.bid - self.ask)


class Measures:
    """The Rule 605 statistics of one category of orders. Averages are weighted by quantity."""

    def __init__(self, instrument: Instrument) -> None:
        self._instrument = instrument
        self.sums: Counter[str] = Counter()
        self._weights: Counter[str] = Counter()

    def weigh(self, name: str, value: int, qty: int) -> None:
        """Add to an average."""
        self.sums[name] += value * qty
        self._weights[name] += qty

    def execute(self, qty: int, delay_ns: int, quote: Quote) -> None:
        """Count a fill of any order."""
        self.sums.update({"executed": qty, _SPEEDS[bisect_right(_SPEED_BOUNDS, delay_ns) - 1]: qty})
        self.weigh("execution_ms", delay_ns, qty)
        self.weigh("midpoint", quote.bid + quote.ask - 2 * self._instrument.price_offset, qty)

    def compare(self, sign: int, price: int, qty: int, delay_ns: int, quote: Quote) -> None:
        """Count a fill of an order that was priced at the midpoint or better."""
        gain = sign * (quote.far(sign)[0] - price)
        place = "improved" if gain > 0 else "outside_quote" if gain else "at_quote"
        self.sums[place] += qty
        self.weigh(f"{place}_amount", abs(gain), qty)
        self.weigh(f"{place}_ms", delay_ns, qty)
        self.weigh("quoted_spread", quote.ask - quote.bid, qty)
        self.weigh("effective_spread", quote.spread(sign, price), qty)

    def cells(self) -> Iterator[object]:
        """The values of HEADINGS. An average of nothing is None."""
        sums, instrument = self.sums, self._instrument
        means = {name: Decimal(sums[name]) / qty for name, qty in self._weights.items()}
        if "midpoint" in means:
            means["midpoint"] /= 2

        def percent(part: str, whole: str) -> Decimal | None:
            is_known = part in means and means.get(whole)
            return round(100 * means[part] / abs(means[whole]), 4) if is_known else None

        yield from (sums["orders"], sums["executed_orders"])
        yield decimal_text(sums["notional"], CASH_DECIMALS)
        yield from (decimal_text(sums[name], instrument.qty_decimals) for name in _QUANTITIES)
        for name in _PRICES:
            yield (
                decimal_text(round(means[name]), instrument.price_decimals)
                if name in means
                else None
            )
        yield from (percent(name, "midpoint") for name in _SPREADS)
        yield percent("effective_spread", "quoted_spread")
        yield from (round(means[name] / NS_PER_MS, 3) if name in means else None for name in _TIMES)
