"""The ITCH feed of a Lockstep exchange, summed from orders to price levels."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import aclosing
from decimal import Decimal
from heapq import nlargest, nsmallest
from typing import Any

from exchange.protocols.itch import decode
from exchange.services.consolidator.feed import GapError, VenueFeed, together
from exchange.services.consolidator.sources import DEPTH, SourceBook
from exchange.services.itch.receiver import Line, Receiver
from exchange.services.runtime.outbound.outside_venue import OutsideVenue

_PRICE_UNIT = Decimal("0.0001")
_LOOK_S = 0.2


async def follow(venue: OutsideVenue, feed: VenueFeed) -> None:
    """Load a snapshot and join the group."""
    config = feed.config
    line = Line(config.multicast, config.retransmit or config.replay, config.replay, config.address)
    receiver = Receiver([line], interface=config.interface, tls=venue.tls)
    await together(_read(receiver, feed), _count(receiver, feed))


async def _read(receiver: Receiver, feed: VenueFeed) -> None:
    books: dict[int, _Book] = {}
    unlisted = dict(feed.sources)
    async with aclosing(receiver.messages()) as batches:
        async for batch in batches:
            changed = set()
            for raw in batch:
                message: dict[str, Any] = decode(raw)
                if message["type"] == "R":
                    if renamed := books.pop(message["locate"], None):
                        unlisted[renamed.source.name] = renamed.source
                    if source := feed.sources.get(message["symbol"]):
                        unlisted.pop(source.name, None)
                        books[message["locate"]] = _Book(source, message["round_lot"], renamed)
                elif book := books.get(message["locate"]):
                    book.apply(message)
                changed.add(message["locate"])
            for locate in changed & books.keys():
                books[locate].publish()
            while unlisted:
                name, source = unlisted.popitem()
                source.fail(f"the feed does not carry {name}")


async def _count(receiver: Receiver, feed: VenueFeed) -> None:
    """Heartbeats confirm the books, unless they show that messages are missing."""
    while True:
        before = receiver.counts.copy()
        await asyncio.sleep(_LOOK_S)
        new = receiver.counts - before
        feed.gaps += bool(new["requests"] or new["replays"])
        if new["packets"] and not receiver.has_gap:
            feed.confirm()


class _Book:
    """One symbol's price levels, summed from the orders of an ITCH feed."""

    def __init__(self, source: SourceBook, round_lot: int, former: _Book | None) -> None:
        self.source, self._lot = source, Decimal(round_lot)
        self.is_open: bool = former.is_open if former else False
        self.orders: dict[int, tuple[str, int, int]] = former.orders if former else {}
        self.sides: dict[str, Counter[int]] = (
            former.sides if former else {"B": Counter(), "S": Counter()}
        )

    def apply(self, message: dict[str, Any]) -> None:
        match message["type"]:
            case "H":
                self.is_open = message["state"] == "T"
            case "A":
                side, price, shares = message["side"], message["price"], message["shares"]
                self.orders[message["reference"]] = side, price, shares
                self.sides[side][price] += shares
            case "E" | "C" | "X" | "D" as kind:
                side, price = self._reduce(message["reference"], message.get("shares"))
                if kind == "E" or message.get("printable") == "Y":
                    amounts = self._shown(message.get("price", price), message["shares"])
                    self.source.trade(message["match"], *amounts, "sell" if side == "B" else "buy")
            case "P" | "Q" if message["shares"]:
                amounts = self._shown(message["price"], message["shares"])
                self.source.trade(message["match"], *amounts)
            case "B":
                self.source.trade(message["match"], None, None, kind="bust")

    def publish(self) -> None:
        bids, asks = (
            [self._shown(*level) for level in best(DEPTH, self.sides[side].items())]
            for side, best in (("B", nlargest), ("S", nsmallest))
        )
        self.source.set_book(bids, asks, is_open=self.is_open)

    def _reduce(self, reference: int, shares: int | None) -> tuple[str, int]:
        if reference not in self.orders:
            raise GapError(f"order {reference} of {self.source.name} was never added")
        side, price, left = self.orders.pop(reference)
        taken = left if shares is None else min(shares, left)
        if taken < left:
            self.orders[reference] = side, price, left - taken
        self.sides[side][price] -= taken
        if not self.sides[side][price]:
            del self.sides[side][price]
        return side, price

    def _shown(self, price: int, shares: int) -> tuple[Decimal, Decimal]:
        return price * _PRICE_UNIT, shares / self._lot
