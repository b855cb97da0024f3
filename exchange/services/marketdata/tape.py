"""Trades and their candles of a second, a minute and an hour. Other periods merge these."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import groupby
from typing import Any, NamedTuple

import msgspec

from exchange.feeds.market.adjustments import Adjustment, adjusted
from exchange.feeds.market.candles import HOUR, MINUTE, SECOND, Bar, Tick, bar_of, merged
from exchange.model.enums import ExecType
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.services.runtime.state.bulk import INSERT, insert_rows

SCHEMA = """
CREATE TABLE IF NOT EXISTS prints (
    instrument, seq, ts_ns, trade_id, exec_type, price, qty, aggressor, dark,
    PRIMARY KEY (instrument, seq)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS trades (
    instrument, seq, ts_ns, trade_id, exec_type, price, qty, aggressor, dark, spread,
    PRIMARY KEY (instrument, trade_id)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS bars (
    instrument, width, start_ns, bar, PRIMARY KEY (instrument, width, start_ns)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS adjustments (instrument, last_trade_id, price, qty);
CREATE TABLE IF NOT EXISTS open_interest (
    instrument, minute_ns, seq, value, PRIMARY KEY (instrument, minute_ns)) WITHOUT ROWID;
"""
"""`prints` is the stream as published; `trades` has each trade as it stands now."""

_PUBLISH = """
INSERT INTO prints SELECT instrument, seq, ts_ns, trade_id, exec_type, price, qty, aggressor, dark
FROM trades WHERE instrument = ? AND trade_id >= ?"""
_BARS_BY_KEY = """
SELECT bars.* FROM json_each(?) CROSS JOIN bars WHERE instrument = json_extract(value, '$[0]')
AND width = json_extract(value, '$[1]') AND start_ns = json_extract(value, '$[2]')"""
UNWRITTEN_MAX = 1024
"""So many trades hold the event loop for a few milliseconds when they are written."""

_TRADES_PER_BAR = 16  # an instrument's bars cost as much as this many trades
_FINER = {SECOND: 0, MINUTE: SECOND, HOUR: MINUTE}
_TRADE, _BUST = ExecType.TRADE.value, ExecType.TRADE_CANCEL.value
_decode = msgspec.json.Decoder(Bar).decode


def series(number: int, basis: int) -> int:
    """What stands for an instrument in `bars`. The basis is 0 for trades, 1 mark and 2 index."""
    return number + (basis << 32)


class Print(NamedTuple):
    """A print on the public tape: a trade, bust or correction."""

    instrument_id: int
    seq: int
    ts_ns: int
    trade_id: int
    exec_type: int
    price: int
    qty: int
    aggressor: int
    dark: int
    spread_bp: float | None = None


class Tape:
    """The stored trades of all instruments, with their candles.

    New ones wait in memory until there are many or the tape is read. Call `flush` before a commit.
    """

    def __init__(self, db: sqlite3.Connection) -> None:
        self._connection = db
        self._failure: sqlite3.Error | None = None
        self._unwritten: list[tuple[Any, ...]] = []
        self._unwritten_last: dict[int, tuple[Any, ...]] = {}

    @property
    def _db(self) -> sqlite3.Connection:
        self.flush()
        return self._connection

    def add(self, prints: Sequence[tuple[Any, ...]]) -> list[Print]:
        """Record the fields of Prints. Returns amendments, with their trades' times."""
        trades = [one for one in prints if one[4] == _TRADE]
        self._unwritten += trades
        self._unwritten_last |= {one[0]: one for one in trades if not one[8]}
        if len(self._unwritten) + _TRADES_PER_BAR * len(self._unwritten_last) >= UNWRITTEN_MAX:
            self.flush()
        if len(trades) == len(prints):
            return []
        changes = [Print(*one) for one in prints if one[4] != _TRADE]
        insert_rows(self._db.execute, "INSERT INTO prints", [one[:-1] for one in changes])
        return list(filter(None, map(self._amend, changes)))

    def flush(self) -> None:
        """Write the waiting trades and their bars. A failure is final, also if a query met it."""
        if self._failure:
            raise self._failure
        if not self._unwritten:
            return
        trades, self._unwritten, self._unwritten_last = self._unwritten, [], {}
        try:
            self._write(trades)
        except sqlite3.Error as error:
            self._failure = error
            raise

    def _write(self, trades: list[tuple[Any, ...]]) -> None:
        insert_rows(self._db.execute, f"{INSERT} trades", trades)
        self._db.executemany(_PUBLISH, {one[0]: one[3] for one in reversed(trades)}.items())
        seconds: defaultdict[tuple[int, int], list[Tick]] = defaultdict(list)
        for number, _, ts_ns, trade_id, _, price, qty, side, dark, spread in trades:
            if not dark:
                seconds[number, ts_ns // SECOND].append((trade_id, price, qty, side, spread))
        bars = [(number, bar_of(at * SECOND, ticks)) for (number, at), ticks in seconds.items()]
        self._extend(bars, *_FINER)

    def add_marks(self, number: int, ts_ns: int, mark: int, index: int) -> None:
        """Record a mark and an index price; 0 is none."""
        for basis, price in enumerate((mark, index), 1):
            if price:
                bar = Bar(ts_ns, price, price, price, price, trade_count=1)
                self._extend([(series(number, basis), bar)], MINUTE, HOUR)

    def add_open_interest(self, number: int, ts_ns: int, seq: int, value: str) -> None:
        """Record a sample of the trades up to `seq`; "" is unknown. A minute keeps its last."""
        row = number, ts_ns - ts_ns % MINUTE, seq, value
        self._db.execute("REPLACE INTO open_interest VALUES (?,?,?,?)", row)

    def open_interest_seqs(self) -> dict[int, int]:
        """By instrument, the `seq` of its newest sample."""
        return dict(self._db.execute("SELECT instrument, max(seq) FROM open_interest GROUP BY 1"))

    def open_interest(self, number: int, ts_ns: int) -> str:
        """The last sample before the minute of a time; "" if there is none."""
        query = "SELECT value FROM open_interest WHERE instrument = ? AND minute_ns < ?"
        before = number, ts_ns - ts_ns % MINUTE
        row = self._db.execute(query + " ORDER BY minute_ns DESC LIMIT 1", before).fetchone()
        return row[0] if row else ""

    def _extend(self, new: list[tuple[int, Bar]], *widths: int) -> None:
        """Add to the bars of some series, in time order, with a few statements for all."""
        parts: defaultdict[tuple[int, int, int], list[Bar]] = defaultdict(list)
        for number, bar in new:
            for width in widths:
                parts[number, width, bar.start_ns - bar.start_ns % width].append(bar)
        for row in self._db.execute(_BARS_BY_KEY, [msgspec.json.encode(list(parts)).decode()]):
            parts[row[:3]].insert(0, _decode(row[3]))
        rows = [(*key, msgspec.json.encode(merged(key[2], own))) for key, own in parts.items()]
        changed = "ON CONFLICT (instrument, width, start_ns) DO UPDATE SET bar = excluded.bar"
        insert_rows(self._db.execute, f"{INSERT} bars", rows, changed)

    def _amend(self, change: Print) -> Print | None:
        number = change.instrument_id
        found = self.newest(number, change.trade_id + 1, 1)
        if not found or found[0].trade_id != change.trade_id:
            return None  # the trade is older than the tape
        self._db.execute(
            "UPDATE trades SET exec_type = ?, price = ?, qty = ?, spread = NULL "
            "WHERE instrument = ? AND trade_id = ?",
            (change.exec_type, change.price, change.qty, number, change.trade_id),
        )
        ts_ns = found[0].ts_ns
        for width in _FINER:
            start = ts_ns - ts_ns % width
            for bar in list(self.bars(number, width, start, start + 1)):
                self._put(number, width, merged(start, self._parts(number, width, bar)))
        return change._replace(ts_ns=ts_ns)

    def _put(self, number: int, width: int, bar: Bar) -> None:
        key = number, width, bar.start_ns
        if bar.trade_count:
            self._db.execute("REPLACE INTO bars VALUES (?,?,?,?)", (*key, msgspec.json.encode(bar)))
        else:
            self._db.execute("DELETE FROM bars WHERE (instrument, width, start_ns) = (?,?,?)", key)

    def _parts(self, number: int, width: int, bar: Bar) -> list[Bar]:
        """The next finer bars of a bar; those of a second are its single trades."""
        if width > SECOND:
            return list(self.bars(number, _FINER[width], bar.start_ns, bar.start_ns + width))
        rows = self._db.execute(
            "SELECT ts_ns, trade_id, price, qty, aggressor, spread FROM trades WHERE instrument = ?"
            " AND trade_id BETWEEN ? AND ? AND NOT dark AND exec_type != ? ORDER BY trade_id",
            (number, bar.first_trade_id, bar.last_trade_id, _BUST),
        )
        return [bar_of(row[0], [row[1:]]) for row in rows]

    def bars(
        self, number: int, width: int, start: int, end: int, *, backwards: bool = False
    ) -> Iterator[Bar]:
        """The stored bars of one width that start in a half-open range."""
        query = (
            "SELECT bar FROM bars WHERE instrument = ? AND width = ? AND start_ns >= ? "
            "AND start_ns < ? ORDER BY start_ns"
        )
        bounds = min(start, TIMESTAMP_MAX_NS), min(end, TIMESTAMP_MAX_NS)
        rows = self._db.execute(query + " DESC" * backwards, (number, width, *bounds))
        return (_decode(bar) for (bar,) in rows)

    def candles(
        self,
        number: int,
        interval: int,
        start: int,
        end: int,
        *,
        backwards: bool = False,
        adjust: bool = False,
    ) -> Iterator[Bar]:
        """The whole candles of any interval that overlap a half-open range."""
        width = max(width for width in _FINER if not interval % width)
        start, end = start - start % interval, end + -end % interval
        bars = self.bars(number, width, start, end, backwards=backwards)
        if adjust and (factors := self._factors(number)):
            bars = (self._adjusted(number, width, bar, factors) for bar in bars)
        for bucket, group in groupby(bars, lambda bar: bar.start_ns // interval):
            yield merged(bucket * interval, sorted(group))

    def _factors(self, number: int) -> list[tuple[int, str, str]]:
        query = "SELECT last_trade_id, price, qty FROM adjustments WHERE instrument = ?"
        return list(self._db.execute(query, (number,)))

    def _adjusted(self, number: int, width: int, bar: Bar, by: list[tuple[int, str, str]]) -> Bar:
        straddles = any(bar.first_trade_id <= last < bar.last_trade_id for last, _, _ in by)
        if straddles and (parts := self._parts(number, width, bar)):
            return merged(
                bar.start_ns, (self._adjusted(number, _FINER[width], p, by) for p in parts)
            )
        price = qty = Fraction(1)
        for last, price_factor, qty_factor in by:
            if bar.last_trade_id <= last:
                price, qty = price * Fraction(price_factor), qty * Fraction(qty_factor)
        return adjusted(bar, price, qty)

    def adjust(self, adjustment: Adjustment) -> None:
        """Record factors for all trades so far."""
        number = adjustment.instrument_id
        if bar := next(self.bars(number, HOUR, 0, TIMESTAMP_MAX_NS, backwards=True), None):
            row = number, bar.last_trade_id, str(adjustment.price), str(adjustment.qty)
            self._db.execute("INSERT INTO adjustments VALUES (?,?,?,?)", row)

    def rescale(self, number: int, factor: Fraction) -> None:
        """Restate the candles in a new quantity unit, so that old and new ones can be merged."""
        for width in _FINER:
            for bar in list(self.bars(number, width, 0, TIMESTAMP_MAX_NS)):
                self._put(number, width, adjusted(bar, Fraction(1), factor))

    def since(self, number: int, start: int) -> Bar:
        """One bar for all trades from a time on, adjusted for the corporate actions since."""
        bars: list[tuple[int, Bar]] = []
        end = TIMESTAMP_MAX_NS
        for width in reversed(_FINER):
            bars[:0] = [(width, bar) for bar in self.bars(number, width, start, end)]
            end = start + -start % width
        for bar in self.bars(number, SECOND, start - start % SECOND, start):
            bars[:0] = [(0, p) for p in self._parts(number, SECOND, bar) if p.start_ns >= start]
        factors = self._factors(number) if bars else []
        if factors := [one for one in factors if one[0] >= bars[0][1].first_trade_id]:
            return merged(start, (self._adjusted(number, *pair, factors) for pair in bars))
        return merged(start, (bar for _, bar in bars))

    def adjusted_close(self, number: int) -> int:
        """The newest lit price, adjusted for the corporate actions since; 0 if there is none."""
        bar = next(self.bars(number, MINUTE, 0, TIMESTAMP_MAX_NS, backwards=True), None)
        return self._adjusted(number, MINUTE, bar, self._factors(number)).close if bar else 0

    def last(self, number: int) -> tuple[int, int]:
        """Price and quantity of the newest lit trade that stands; zeros if there is none."""
        if trade := self._unwritten_last.get(number):
            return trade[5:7]
        row = self._db.execute(
            "SELECT price, qty FROM trades WHERE instrument = ? AND NOT dark AND exec_type != ? "
            "ORDER BY trade_id DESC LIMIT 1",
            (number, _BUST),
        ).fetchone()
        return row or (0, 0)

    def newest(self, number: int, before_trade_id: int, limit: int) -> list[Print]:
        """Trades as they stand now, newest first."""
        query = "SELECT * FROM trades WHERE instrument = ? AND trade_id < ? ORDER BY 4 DESC LIMIT ?"
        before = min(before_trade_id, TIMESTAMP_MAX_NS)
        return [Print(*row) for row in self._db.execute(query, (number, before, limit))]

    def prints(self, number: int, after_seq: int, limit: int) -> list[Print]:
        """Prints as they were published, oldest first."""
        query = "SELECT * FROM prints WHERE instrument = ? AND seq > ? ORDER BY seq LIMIT ?"
        return [Print(*row) for row in self._db.execute(query, (number, after_seq, limit))]

    def printed_ns(self, number: int, before_seq: int) -> int:
        """The time of the last print before an event; 0 if none is kept."""
        query = "SELECT ts_ns FROM prints WHERE instrument = ? AND seq < ? ORDER BY seq DESC"
        row = self._db.execute(query + " LIMIT 1", (number, before_seq)).fetchone()
        return row[0] if row else 0

    def prune(self, number: int, before_ns: int) -> int:
        """Drop old trades and one-second bars. Returns the newest sequence number dropped, or 0."""
        run = self._db.execute
        before_ns -= before_ns % MINUTE
        seq = trade_id = 0
        query = "SELECT seq, trade_id, ts_ns FROM prints WHERE instrument = ? ORDER BY seq"
        for row in run(query, (number,)):
            if row[2] >= before_ns:
                break
            seq, trade_id = row[0], max(trade_id, row[1])
        if seq:
            run("DELETE FROM prints WHERE instrument = ? AND seq <= ?", (number, seq))
            run("DELETE FROM trades WHERE instrument = ? AND trade_id <= ?", (number, trade_id))
            query = "DELETE FROM bars WHERE instrument = ? AND width = ? AND start_ns < ?"
            run(query, (number, SECOND, before_ns))
        return seq
