"""An index price: the weighted median of the midpoints that can be trusted."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from decimal import Decimal
from statistics import median, median_high, median_low

import msgspec

from exchange.model.money.risk import BASIS_POINTS
from exchange.services.consolidator.config import IndexConfig, our_symbol
from exchange.services.consolidator.sources import LIVE, SourceBook

ANCHOR_S = 60.0
"""For this long, the last index decides between sources of which no majority agrees."""
DISPERSION_BP = 1000
"""How far apart sound sources can be in a fast market."""
USED, OUTLIER, PRE_SPLIT = "used", "outlier", "pre-split"
_PAIR = 2


class PendingSplit(msgspec.Struct):
    """A stock split that only some source venues of an index have applied so far.

    It has the price before and after the split.

    `adjusted` has the venues that have quoted the new shares.
    """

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


def _near(quotes: dict[SourceBook, Decimal], price: Decimal | None, bp: int) -> list[SourceBook]:
    return [x for x, own in quotes.items() if price is not None and is_within(own, price, bp)]


def _is_majority(some: list[SourceBook], quotes: dict[SourceBook, Decimal]) -> bool:
    return len(some) > max(len(quotes) // 2, 1)


def _close_median(prices: list[Decimal]) -> Decimal | None:
    if prices and is_within(median_low(prices), median_high(prices), DISPERSION_BP):
        return median(prices)
    return None


class IndexCalculator:
    """Computes one symbol's index price as the weighted median of trusted venues' midpoints.

    Attributes:
        statuses: says of each venue that it is USED, or why not.
        last: the newest price that it had; after a start, the engine's.
        median: of the usable midpoints, even if they make no index; None if the middle two are
            beyond the dispersion limit.
    """

    def __init__(self, config: IndexConfig, sources: Sequence[SourceBook]) -> None:
        self.config, self._sources = config, sources
        self.price: Decimal | None = None
        self.statuses: dict[str, str] = {}
        self.split: PendingSplit | None = None
        self.last: Decimal | None = None
        self.median: Decimal | None = None
        self._quotes: dict[SourceBook, Decimal] = {}
        self._anchor_until = 0.0

    def supplied(self) -> dict[str, IndexCalculator]:
        """By symbol, what the engine gets: this index, and a copy for each of its perpetuals."""
        config = self.config
        own = {our_symbol(config.symbol): self} if config.supply != "none" else {}
        copy = msgspec.structs.replace(config, supply="index")
        return own | {
            our_symbol(name): IndexCalculator(copy, self._sources) for name in config.perpetuals
        }

    def update(self, now: float) -> None:
        """Compute the price at a monotonic time."""
        self.statuses = {source.venue: self._flaw(source, now) for source in self._sources}
        quotes = {
            source: midpoint
            for source in self._sources
            if not self.statuses[source.venue] and (midpoint := source.midpoint) is not None
        }
        self._quotes, self.median = quotes, _close_median(list(quotes.values()))
        may_anchor = True
        trusted = self._trusted(quotes, now)
        if len(trusted) >= self.config.min_sources:
            self.price = weighted_median((quotes[x], x.config.weight) for x in trusted)
        else:
            self.price = self._middle(quotes, now)
            trusted = _near(quotes, self.price, DISPERSION_BP)
            may_anchor = len(quotes) > _PAIR or now < self._anchor_until
        if self.price is None:
            self.statuses |= {source.venue: "unconfirmed" for source in quotes}
            return
        self.statuses |= {x.venue: USED if x in trusted else OUTLIER for x in quotes}
        self.last = self.price
        if may_anchor and _near(quotes, self.price, self.config.max_deviation_bp):
            self._anchor_until = now + ANCHOR_S

    def most_jumped_from(self, mark: Decimal) -> bool:
        """Whether most usable sources, and at least two, are near the price and jumped its way."""
        quotes, is_up = self._quotes, self.price is not None and self.price > mark
        jumped = [
            x
            for x in _near(quotes, self.price, DISPERSION_BP)
            if (quotes[x] > mark) == is_up
            and not is_within(quotes[x], mark, self.config.max_jump_bp)
        ]
        return _is_majority(jumped, quotes)

    def distrusts(self, source: SourceBook) -> bool:
        """Whether its prices were wrong at the last update."""
        return self.statuses.get(source.venue) in {OUTLIER, PRE_SPLIT}

    def _trusted(self, quotes: dict[SourceBook, Decimal], now: float) -> list[SourceBook]:
        """Each venue has one vote here, so that no weight makes a wrong price right."""
        bp = self.config.max_deviation_bp
        agreeing = _near(quotes, median(quotes.values()) if quotes else None, bp)
        if _is_majority(agreeing, quotes) or len(self._sources) == 1:
            return agreeing
        if now >= self._anchor_until:
            return []
        stayed = _near(quotes, self.last, bp)
        return stayed if 2 * len(stayed) >= len(quotes) else []

    def _middle(self, quotes: dict[SourceBook, Decimal], now: float) -> Decimal | None:
        """The median of sources that disagree. With only two, the last index is the third vote."""
        close = _near(quotes, self.median, DISPERSION_BP)
        if len(close) < self.config.min_sources or not _is_majority(close, quotes):
            return None
        if len(quotes) > _PAIR:
            return self.median
        low, high = sorted(quotes.values())
        if self.last is None or (low < self.last < high and now >= self._anchor_until):
            return None
        return median((low, high, self.last))

    def _flaw(self, source: SourceBook, now: float) -> str:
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
