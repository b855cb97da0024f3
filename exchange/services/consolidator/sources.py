"""The normalised model that every handler fills: books and trades in displayed decimals."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Iterable
from decimal import Decimal
from itertools import takewhile

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.model.notation.decimals import parse_decimal, trimmed_text
from exchange.services.consolidator.config import FeedConfig

DEPTH = 50
TRADES_KEPT = 10_000
TRADE_ID_MAX = 64
RETRY_S = 5.0
"""After this long, a handler asks again for a symbol that the venue refused."""

STATES = DOWN, STALE, CROSSED, LIVE, CLOSED = "down", "stale", "crossed", "live", "closed"
Levels = list[tuple[Decimal, Decimal]]


def number(value: object) -> Decimal:
    """A venue's price or quantity. Raises ValueError unless it is finite and of a usable size."""
    return parse_decimal(str(value))


def text(value: Decimal | None) -> str:
    """As displayed; empty for None."""
    return "" if value is None else trimmed_text(value)


class ConsolidatedTape:
    """The consolidated tape: it numbers all updates, and holds the newest trades for streams."""

    def __init__(self, stored_seq: int = 0) -> None:
        # The time skips the numbers that an earlier run published but did not store.
        self.seq = self.forgotten_seq = max(stored_seq, time.time_ns() // 1000)
        self.changed_at: dict[str, int] = {}
        self.moved = asyncio.Event()
        self.unstored: list[pb.ConsolidatedTrade] = []
        self._trades: deque[pb.ConsolidatedTrade] = deque()

    def advance(self) -> int:
        """Take the next number and wake the readers."""
        self.seq += 1
        self.moved.set()
        self.moved.clear()
        return self.seq

    def touch(self, symbol: str) -> None:
        """Note that a symbol's consolidated book may have changed."""
        self.changed_at[symbol] = self.advance()

    def add(self, trade: pb.ConsolidatedTrade) -> None:
        """Publish a trade."""
        trade.seq, trade.time_ns = self.advance(), time.time_ns()
        self.unstored.append(trade)
        self._trades.append(trade)
        if len(self._trades) > TRADES_KEPT:
            self.forgotten_seq = self._trades.popleft().seq

    def after(self, seq: int) -> list[pb.ConsolidatedTrade]:
        """The later trades that it still holds, oldest first."""
        return list(takewhile(lambda trade: trade.seq > seq, reversed(self._trades)))[::-1]


class SourceBook:
    """One symbol's book and trades at one outside venue. Times are monotonic.

    Attributes:
        name: the venue's symbol.
        problem: why it has no book.
        confirmed_at: when the book was last known to be the venue's.
    """

    def __init__(self, config: FeedConfig, symbol: str, name: str, tape: ConsolidatedTape) -> None:
        self.config, self.symbol, self.name, self._tape = config, symbol, name, tape
        self.venue = config.name
        self.bids: Levels = []
        self.asks: Levels = []
        self.is_open, self.problem = True, "no book yet"
        self.confirmed_at = self.changed_at = 0.0
        self.updates = 0

    @property
    def silence_s(self) -> float:
        """The time since the book was confirmed."""
        return time.monotonic() - self.confirmed_at

    @property
    def state(self) -> str:
        """Only a LIVE source counts in the book and the index."""
        if self.problem:
            return DOWN
        if self.silence_s > self.config.stale_s:
            return STALE
        if not self.is_open:
            return CLOSED
        return CROSSED if self.bids and self.asks and self.bids[0][0] >= self.asks[0][0] else LIVE

    @property
    def midpoint(self) -> Decimal | None:
        """None without both sides."""
        return (self.bids[0][0] + self.asks[0][0]) / 2 if self.bids and self.asks else None

    def set_book(
        self,
        bids: Iterable[tuple[Decimal, Decimal]],
        asks: Iterable[tuple[Decimal, Decimal]],
        *,
        is_open: bool = True,
    ) -> None:
        """Replace the book with (price, quantity) levels in any order."""
        sides = (
            sorted((level for level in bids if level[1] > 0), reverse=True)[:DEPTH],
            sorted(level for level in asks if level[1] > 0)[:DEPTH],
        )
        self.confirm()
        if sides != (self.bids, self.asks):
            self.changed_at = self.confirmed_at
        (self.bids, self.asks), self.is_open, self.problem = sides, is_open, ""
        self.updates += 1
        self._tape.touch(self.symbol)

    def confirm(self) -> None:
        """Note that the venue is alive and the book has not changed."""
        self.confirmed_at = time.monotonic()

    def fail(self, problem: str) -> None:
        """Stop using the book."""
        self.problem = problem
        self._tape.touch(self.symbol)

    def trade(
        self,
        trade_id: object,
        price: Decimal | None,
        qty: Decimal | None,
        aggressor: str = "",
        kind: str = "trade",
    ) -> None:
        """Put a trade, bust or correction on the tape."""
        self._tape.add(
            pb.ConsolidatedTrade(
                symbol=self.symbol,
                venue=self.venue,
                trade_id="".join(filter(str.isprintable, str(trade_id or "")[:TRADE_ID_MAX])),
                price=text(price),
                qty=text(qty),
                aggressor=aggressor,
                kind=kind,
            )
        )
