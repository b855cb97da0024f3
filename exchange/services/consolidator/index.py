"""An index price: the weighted median of the midpoints that can be trusted."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from decimal import Decimal
from statistics import median

import msgspec

from exchange.model.money.risk import BASIS_POINTS
from exchange.services.consolidator.config import IndexConfig, our_symbol
from exchange.services.consolidator.sources import LIVE, Source

ANCHOR_S = 60.0
"""For this long, the last index decides between sources of which no majority agrees."""
DISPERSION_BP = 1000
"""How far apart sound sources can be in a fast market."""
USED, OUTLIER, PRE_SPLIT = "used", "outlier", "pre-split"


class Split(msgspec.Struct):
    """The price before and after a split, and the venues that have quoted the new shares."""

    before: Decimal
    after: Decimal
    adjusted: set[str] = msgspec.field(default_factory=set)


def is_within(price: Decimal, anchor: Decimal, bp: int) -> bool:
    """Whether a price is at most so many basis points from another."""
    return abs(price - anchor) * BASIS_POINTS <= abs(anchor) * bp


def weighted_median(prices: Iterable[tuple[Decimal, int]]) -> Decimal:
    """Of (price, weight) pairs. Where the weight divides evenly, the mean of both neighbours."""
    rows = sorted(prices)
    balance = -sum(weight for _, weight in rows)
    for at, (price, weight) in enumerate(rows):
        balance += 2 * weight
        if balance >= 0:
            return price if balance else (price + rows[at + 1][0]) / 2
    raise ValueError("there is no median of no prices")


def _near(quotes: dict[Source, Decimal], price: Decimal | None, bp: int) -> list[Source]:
    return [x for x, own in quotes.items() if price is not None and is_within(own, price, bp)]


def _is_majority(some: list[Source], quotes: dict[Source, Decimal]) -> bool:
    return len(some) > max(len(quotes) // 2, 1)


class Index:
    """The index of one symbol.

    Attributes:
        statuses: says of each venue that it is USED, or why not.
        last: the newest price that it had; after a start, the engine's.
        median: of the usable midpoints, even if they make no index.
        has_majority: most usable sources, and at least two, are near the price.
    """

    def __init__(self, config: IndexConfig, sources: Sequence[Source]) -> None:
        self.config, self._sources = config, sources
        self.price: Decimal | None = None
        self.statuses: dict[str, str] = {}
        self.split: Split | None = None
        self.last: Decimal | None = None
        self.median: Decimal | None = None
        self.has_majority = False
        self._anchor_until = 0.0

    def supplied(self) -> dict[str, Index]:
        """By symbol, what the engine gets: this index, and a copy for each of its perpetuals."""
        config = self.config
        own = {our_symbol(config.symbol): self} if config.supply != "none" else {}
        copy = msgspec.structs.replace(config, supply="index")
        return own | {our_symbol(name): Index(copy, self._sources) for name in config.perpetuals}

    def update(self, now: float) -> None:
        """Compute the price at a monotonic time."""
        self.statuses = {source.venue: self._flaw(source, now) for source in self._sources}
        quotes = {
            source: midpoint
            for source in self._sources
            if not self.statuses[source.venue] and (midpoint := source.midpoint) is not None
        }
        self.median = median(quotes.values()) if quotes else None
        trusted = self._trusted(quotes, now)
        if len(trusted) >= self.config.min_sources:
            self.price = weighted_median((quotes[x], x.config.weight) for x in trusted)
        else:
            self.price = self._middle(sorted(quotes.values()), now)
            trusted = _near(quotes, self.price, DISPERSION_BP)
        self.has_majority = _is_majority(_near(quotes, self.price, DISPERSION_BP), quotes)
        if self.price is None:
            self.statuses |= {source.venue: "unconfirmed" for source in quotes}
            return
        self.statuses |= {x.venue: USED if x in trusted else OUTLIER for x in quotes}
        self.last = self.price
        if _near(quotes, self.price, self.config.max_deviation_bp):
            self._anchor_until = now + ANCHOR_S

    def distrusts(self, source: Source) -> bool:
        """Whether its prices were wrong at the last update."""
        return self.statuses.get(source.venue) in {OUTLIER, PRE_SPLIT}

    def _trusted(self, quotes: dict[Source, Decimal], now: float) -> list[Source]:
        """Each venue has one vote here, so that no weight makes a wrong price right."""
        bp = self.config.max_deviation_bp
        agreeing = _near(quotes, self.median, bp)
        if _is_majority(agreeing, quotes) or len(self._sources) == 1:
            return agreeing
        if now >= self._anchor_until:
            return []
        stayed = _near(quotes, self.last, bp)
        return stayed if 2 * len(stayed) >= len(quotes) else []

    def _middle(self, prices: list[Decimal], now: float) -> Decimal | None:
        """The median of sources that disagree. With only two, the last index is the third vote."""
        if len(prices) < max(self.config.min_sources, 2):
            return None
        low, high = prices[(len(prices) - 1) // 2], prices[len(prices) // 2]
        if not is_within(low, high, DISPERSION_BP):
            return None
        if prices != [low, high]:
            return self.median
        if self.last is None or (low < self.last < high and now >= self._anchor_until):
            return None
        return median((low, high, self.last))

    def _flaw(self, source: Source, now: float) -> str:
        config, midpoint, split = self.config, source.midpoint, self.split
        if (state := source.state) != LIVE:
            return state
        if midpoint is None:
            return "one-sided"
        if not is_within(2 * source.asks[0][0] - midpoint, midpoint, config.max_spread_bp):
            return "wide"
        if now - source.changed_at > config.max_unchanged_s:
            return "unchanged"
        if split and source.venue not in split.adjusted:
            is_old = abs(midpoint - split.before) < abs(midpoint - split.after)
            if is_old and not is_within(midpoint, split.after, config.max_deviation_bp):
                return PRE_SPLIT
            split.adjusted.add(source.venue)
        return ""
