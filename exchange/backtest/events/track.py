"""Converted events of one instrument from one source, checked and kept in a temporary file."""

from __future__ import annotations

import os
import tempfile
import weakref
from collections.abc import Callable, Iterator
from datetime import date
from math import gcd

import numpy as np
import pyarrow as pa

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import KIND, LINE, PRICE, QTY, TS, Block, Column
from exchange.backtest.messages import DataError, displayed
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment

JUMP_MAX = 50
"""A trade at this multiple or fraction of the one before is taken for a wrong scale."""
GAP_NS = 3_600 * NS_PER_S
"""A source does not cover a longer silence."""
PLAIN_BYTES = 1 << 28
"""Blocks beyond so many bytes are compressed."""
Place = tuple[int, int, int]


class EventSpool:
    """An anonymous temporary file for blocks of events. Forked processes can all read it."""

    def __init__(self) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as this object
        weakref.finalize(self, self._file.close)

    def write(self, block: Block) -> Place:
        """Append a block, and return its offset, stored size and full size."""
        offset, data = self._file.tell(), np.ascontiguousarray(block).data.cast("B")
        try:
            size = self._file.write(data if offset < PLAIN_BYTES else pa.compress(data, "lz4"))
            self._file.flush()
        except OSError as error:
            place = f"cannot keep the converted data in {tempfile.gettempdir()}"
            raise ValueError(f"{place}: {error.strerror}; set TMPDIR to a larger disk") from error
        return offset, size, block.nbytes

    def read(self, offset: int, size: int, full_size: int) -> Block:
        """A block that the caller may change."""
        data = np.empty(size, np.uint8)
        os.preadv(self._file.fileno(), [data.data], offset)
        if offset >= PLAIN_BYTES:
            data = np.frombuffer(pa.decompress(data, full_size, "lz4"), np.uint8).copy()
        return data.view(np.int64).reshape(b.WIDTH, -1)


class EventTrack:
    """One instrument's market data from one source: spooled events and their statistics.

    Attributes:
        layout: the kind of source. Two of one layout describe an event in the same way.
        day: set where each day's source begins with an empty book.
        spans: the first and last time of each stretch of data, and the same by arrival.
        book_step, trade_step: the greatest common divisor of those prices.
        qty_decimals: as many as any quantity needs.
        fault: what ended the conversion. It is raised when a replay gets there.
    """

    def __init__(
        self, spool: EventSpool, name: str, layout: str, error: Callable[[int, object], DataError]
    ) -> None:
        self.name, self.layout, self._spool, self._error = name, layout, spool, error
        self.day: date | None = None
        self.spans: list[list[int]] = []
        self.counts = np.zeros(len(m.KIND_NAMES), np.int64)
        self.book_step = self.trade_step = self.qty_decimals = self.first_price = 0
        self.funding_step_ns = self._traded = 0
        self.largest_qty = 0.0
        self.has_arrivals = False
        self.fault: DataError | None = None
        self._places: list[Place] = []

    def count(self, *kinds: int) -> int:
        """How many events have these kinds."""
        return int(self.counts[list(kinds)].sum())

    def blocks(self) -> Iterator[Block]:
        """The first has one event, so that a merge of many days holds little of the later ones."""
        yield self._spool.read(*self._places[0])[:, :1].copy()
        for at, place in enumerate(self._places):
            yield self._spool.read(*place)[:, 0 if at else 1 :]
        if self.fault:
            raise self.fault

    def append(self, block: Block) -> None:
        """Check and keep events. Raises DataError."""
        self._check(block)
        self._note_times(block)
        self.counts += np.bincount(block[KIND], minlength=len(self.counts))
        prices, is_sized = block[PRICE], block[QTY] > 0
        resting = prices[is_sized & (block[KIND] < m.TRADE)]
        traded = prices[is_sized & b.is_kind(block, m.TRADES) | b.is_kind(block, m.BARS)]
        self.book_step = _divisor(self.book_step, resting)
        self.trade_step = _divisor(self.trade_step, traded)
        self.funding_step_ns = _divisor(self.funding_step_ns, block[TS][block[KIND] == m.FUNDING])
        if not self.first_price and (some := resting if resting.size else traded[:1]).size:
            self.first_price = int(np.sort(some)[some.size // 2])
        while _is_finer(block, self.qty_decimals).any():
            self.qty_decimals += 1
        self.largest_qty = max(self.largest_qty, (block[QTY] / b.POWERS[b.scales(block)]).max())
        for at in range(0, block.shape[1], b.ROWS):
            self._places.append(self._spool.write(block[:, at : at + b.ROWS]))

    def timed_by_arrival(self, end_ns: int, spool: EventSpool) -> EventTrack:
        """A copy in which each event happens when it arrived, up to a time."""
        track = EventTrack(spool, self.name, self.layout, self._error)
        track.day = self.day
        track.fault = self.fault
        last_ns = 0
        for place in self._places:
            block = self._spool.read(*place)
            block[TS] = np.maximum.accumulate(np.maximum(b.seen_at(block), last_ns))
            last_ns = block[TS, -1]
            kept = b.where(block, block[TS] <= end_ns)
            if kept.size:
                track.append(kept)
        return track

    def check_steps(self, tick: int, lot: int) -> None:
        """Raise DataError at the first number that is off a stated step."""
        if not (self.book_step % tick or 10 ** (m.DECIMALS - self.qty_decimals) % lot):
            return
        decimals = next(n for n in range(m.DECIMALS + 1) if not lot * 10**n % m.ONE)
        for block in (self._spool.read(*place) for place in self._places):
            rest = b.in_decimals(block, decimals) % (lot * 10**decimals // m.ONE)
            off_lot = (_is_finer(block, decimals) | (rest != 0)) & ~b.is_kind(block, m.BARS)
            off_tick = (block[PRICE] % tick != 0) & (block[KIND] < m.TRADE) & (block[QTY] > 0)
            for *_, price, qty, line in b.to_messages(block[:, off_lot | off_tick]):
                what, value, name, step = (
                    ("quantity", qty, "lot", lot) if qty % lot else ("price", price, "tick", tick)
                )
                raise self._error(
                    line,
                    f"the {what} {displayed(value):f} is no multiple of the {name} "
                    f"{displayed(step):f}. It is wrongly scaled, or you need a smaller --{name}",
                )

    def _check(self, block: Block) -> None:
        before = np.append(self.spans[-1][1] if self.spans else 0, block[TS, :-1])
        for at in np.flatnonzero(block[TS] < before):
            times = f"{show_moment(int(block[TS, at]))} is before {show_moment(int(before[at]))}"
            raise self._error(block[LINE, at], f"it is out of order: {times}; sort it by time")
        is_priced = (block[QTY] > 0) | b.is_kind(block, {*m.BARS, m.INDEX, m.MARK})
        wrong = (block[QTY] < 0) | is_priced & (block[PRICE] <= 0)
        for *_, price, qty, line in b.to_messages(b.where(block, wrong)):
            amounts = f"{displayed(qty)} at {displayed(price)}"
            raise self._error(line, f"{amounts}: quantity and price must be positive")
        trades = b.where(block, is_priced & b.is_kind(block, m.TRADES))
        if trades.size:
            prices = trades[PRICE]
            before = np.append(self._traded or prices[0], prices[:-1])
            for at in np.flatnonzero(np.maximum(prices / before, before / prices) >= JUMP_MAX):
                now, then = displayed(int(prices[at])), displayed(int(before[at]))
                jump = f"a trade at {now} follows one at {then}"
                raise self._error(trades[LINE, at], f"{jump}: one of them is wrongly scaled")
            self._traded = int(prices[-1])

    def _note_times(self, block: Block) -> None:
        times, seen = block[TS], b.seen_at(block)
        self.has_arrivals |= bool(block[b.ARRIVAL].any())
        cuts = np.flatnonzero(np.diff(times) > GAP_NS)
        for first, last in zip([0, *(cuts + 1)], [*cuts, -1], strict=True):
            span = [int(x) for x in (times[first], times[last], seen[first], seen[last])]
            if self.spans and span[0] - self.spans[-1][1] <= GAP_NS:
                self.spans[-1][1::2] = span[1::2]
            else:
                self.spans.append(span)


def _divisor(known: int, values: Column) -> int:
    others = values[values // known * known != values] if known else values
    return gcd(known, int(np.gcd.reduce(others)))


def _is_finer(block: Block, decimals: int) -> Column:
    step = b.POWERS[np.maximum(b.scales(block) - decimals, 0)]
    found: Column = block[QTY] // step * step != block[QTY]
    return found
