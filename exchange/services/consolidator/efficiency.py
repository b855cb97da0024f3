"""Price efficiency over a moving window of samples."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Sequence
from decimal import Decimal
from statistics import fmean, median

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.model.money.risk import BASIS_POINTS
from exchange.services.consolidator.sources import SourceBook

SAMPLES = 300
LAG = 5
SAMPLES_MIN = 6 * LAG


def variance_ratio(prices: Sequence[float]) -> float | None:
    """1 for a random walk, less if changes reverse, more if they continue. None if unknown."""
    if len(prices) < SAMPLES_MIN:
        return None
    drift = (prices[-1] - prices[0]) / (len(prices) - 1)
    short, long = (
        fmean([(b - a - lag * drift) ** 2 for a, b in zip(prices, prices[lag:], strict=False)])
        for lag in (1, LAG)
    )
    return long / (LAG * short) if short else None


def _window() -> deque[float]:
    return deque(maxlen=SAMPLES)


class PriceEfficiency:
    """Measures one symbol's price efficiency across venues, over a moving window of samples."""

    def __init__(self) -> None:
        self._prices, self._crossed = _window(), _window()
        self._deviations: dict[str, deque[float]] = defaultdict(_window)
        self._at_best: dict[str, deque[float]] = defaultdict(_window)

    def sample(self, live: Sequence[SourceBook], index: Decimal | None) -> None:
        """Take the venues that quote both sides now."""
        midpoints = {x: midpoint for x in live if (midpoint := x.midpoint) is not None}
        if not midpoints:
            return
        fair = median(midpoints.values()) if index is None else index
        bid, ask = max(x.bids[0][0] for x in midpoints), min(x.asks[0][0] for x in midpoints)
        self._prices.append(float(fair))
        self._crossed.append(100 * (bid > ask))
        for source, midpoint in midpoints.items():
            best_sides = (source.bids[0][0] == bid) + (source.asks[0][0] == ask)
            self._at_best[source.venue].append(50 * best_sides)
            if fair:
                distance = abs(midpoint / fair - 1) * BASIS_POINTS
                self._deviations[source.venue].append(float(distance))

    def describe(self, market: pb.ConsolidatedMarket) -> None:
        """Fill in the measures that have samples."""
        if self._crossed:
            market.crossed_percent = round(fmean(self._crossed), 2)
        if (ratio := variance_ratio(list(self._prices))) is not None:
            market.variance_ratio = round(ratio, 3)
        for source in market.sources:
            if deviations := self._deviations[source.venue]:
                source.deviation_bp = round(fmean(deviations), 2)
            if at_best := self._at_best[source.venue]:
                source.at_best_percent = round(fmean(at_best), 2)
