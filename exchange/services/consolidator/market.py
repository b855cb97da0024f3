"""One symbol at all venues."""

from __future__ import annotations

import time
from collections.abc import Sequence
from decimal import Decimal
from heapq import merge
from itertools import groupby, islice, repeat

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.services.consolidator.config import HOME, IndexConfig
from exchange.services.consolidator.efficiency import PriceEfficiency
from exchange.services.consolidator.index import IndexCalculator
from exchange.services.consolidator.sources import LIVE, ConsolidatedTape, Levels, SourceBook, text


class ConsolidatedBook:
    """One symbol's consolidated book and statistics across all venues.

    The book is merged only when somebody reads it.
    """

    def __init__(
        self,
        symbol: str,
        sources: Sequence[SourceBook],
        index: IndexConfig | None,
        tape: ConsolidatedTape,
    ) -> None:
        self.symbol, self.sources, self._tape = symbol, sources, tape
        self.index: IndexCalculator | None = None
        if index:
            named = index.sources or [x.venue for x in sources if x.venue != HOME]
            self.index = IndexCalculator(
                index, [source for source in sources if source.venue in named]
            )
        self._efficiency = PriceEfficiency()
        self._books: dict[int, pb.ConsolidatedBook] = {}
        self._merged_from: object = None
        self._sampled = pb.ConsolidatedQuote()
        tape.touch(symbol)

    @property
    def _index_price(self) -> Decimal | None:
        return self.index.price if self.index else None

    def _live(self) -> list[SourceBook]:
        return [source for source in self.sources if source.state == LIVE]

    def book(self, depth: int) -> pb.ConsolidatedBook:
        """The best levels of the live sources. The message is shared: do not change it."""
        live = [x for x in self._live() if not (self.index and self.index.distrusts(x))]
        if (version := (self._tape.changed_at[self.symbol], live)) != self._merged_from:
            self._books, self._merged_from = {}, version
        if depth not in self._books:
            self._books[depth] = pb.ConsolidatedBook(
                symbol=self.symbol,
                bids=_merged({x.venue: x.bids for x in live}, depth, falling=True),
                asks=_merged({x.venue: x.asks for x in live}, depth, falling=False),
                index_price=text(self._index_price),
            )
        return self._books[depth]

    def sample(self) -> pb.ConsolidatedQuote | None:
        """Update the index and the measures. Returns the quote if it has changed."""
        if self.index:
            self.index.update(time.monotonic())
        self._efficiency.sample(self._live(), self._index_price)
        self._tape.touch(self.symbol)  # a source may have gone stale
        book = self.book(1)
        bid, ask = (side[0].price if side else "" for side in (book.bids, book.asks))
        quote = pb.ConsolidatedQuote(bid=bid, ask=ask, index_price=book.index_price)
        before, self._sampled = self._sampled, quote
        return None if quote == before else quote

    def describe(self, depth: int) -> pb.ConsolidatedMarket:
        """As the API shows it. This exchange is left out while it does not list the symbol."""
        market = pb.ConsolidatedMarket(book=self.book(depth))
        for source in self.sources:
            if source.venue == HOME and not source.updates:
                continue
            sides = ([], []) if source.problem else (source.bids, source.asks)
            bid, ask = (text(side[0][0]) if side else "" for side in sides)
            status = self.index.statuses.get(source.venue, "") if self.index else ""
            market.sources.add(
                venue=source.venue, state=source.state, bid=bid, ask=ask, index_status=status
            )
        if self.index:
            market.median_price = text(self.index.median)
            market.supplies.update({k: x.config.supply for k, x in self.index.supplied().items()})
        self._efficiency.describe(market)
        return market


def _merged(sides: dict[str, Levels], depth: int, *, falling: bool) -> list[pb.ConsolidatedLevel]:
    rows = merge(*(zip(side, repeat(name)) for name, side in sides.items()), reverse=falling)
    levels = []
    for price, group in islice(groupby(rows, lambda row: row[0][0]), depth):
        venues: dict[str, Decimal] = {}
        for (_, qty), name in group:
            venues[name] = venues.get(name, 0) + qty
        total = sum(venues.values(), Decimal(0))
        shown = {name: text(qty) for name, qty in venues.items()}
        levels.append(pb.ConsolidatedLevel(price=text(price), qty=text(total), venues=shown))
    return levels
