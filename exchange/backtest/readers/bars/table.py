"""Convert a whole table of bars, which may be newest first and have other rows in between."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import Block, Column
from exchange.backtest.readers import shapes
from exchange.backtest.readers.actions import listed
from exchange.backtest.readers.bars import prices as bar_prices
from exchange.backtest.readers.bars import side_columns, stamps
from exchange.backtest.readers.bars.columns import PRICES
from exchange.backtest.readers.bars.numbers import matches, read_numbers
from exchange.backtest.readers.bars.oddities import warn_of_oddities
from exchange.backtest.readers.bars.prices import BAD_BARS
from exchange.backtest.readers.bars.times import HOUR_NS, NONE, TimeColumn, read_times
from exchange.backtest.readers.cells import AMOUNT_MAX, TableChunk
from exchange.backtest.readers.conventions import BarFileOptions, ReaderNotes, counted, option
from exchange.backtest.readers.headings import bare
from exchange.model.units import DAY_NS
from exchange.schedule.moments import show_length

_NUMBERS = (*PRICES, "volume", "other_volume", "adj_close", "dividend")
_ZONES_OF_HEADINGS = {"eet": "Europe/Athens", "cet": "Europe/Berlin", "est": "America/New_York"}
_ZONES_OF_HEADINGS |= {"et": "America/New_York", "utc": "UTC", "gmt": "UTC"}
_SAME_VALUE = 0.5
_SATURDAY, _SATURDAYS_SHARE = 2, 0.1  # 1970 began with a Thursday
_RIVALS_SHARE, _RIVALS_DISTANCE = 0.05, 0.25


class VendorFormat(NamedTuple):
    """The conventions of a bar file's vendor, as inferred from the file's form or name.

    Attributes:
        headings: the source's name for each of our columns.
        zone: of times that state none.
        is_ninjatrader: it has that program's form, in which a stamp is the bar's end.
        is_stooq: it has that site's form, whose prices are adjusted.
    """

    headings: Mapping[str, str]
    delimiter: str = ""
    zone: str = ""
    is_ninjatrader: bool = False
    is_stooq: bool = False


class ConvertedBars(NamedTuple):
    """One instrument's converted bars in time order.

    `had_noise` is set if the prices were 32-bit floats.
    """

    blocks: Iterator[Block]
    length_ns: int
    had_noise: bool


class BarTable:
    """Converts the parsed columns of a bar file to each instrument's bars.

    `findings` gets what applies to all instruments.
    """

    def __init__(
        self, cells: TableChunk, given: BarFileOptions, habits: VendorFormat, findings: ReaderNotes
    ) -> None:
        self._cells, self._given, self._habits = cells, given, habits
        self._times = read_times(cells, "time", given)
        numbers = read_numbers(cells, _NUMBERS, given, habits.delimiter, findings)
        if "adj_close" in numbers and numbers["adj_close"].is_bad.all():
            del numbers["adj_close"]  # a column "adjusted" can also say true or false
        self._values = {name: one.values for name, one in numbers.items()}
        self._prices = np.stack([self._values[name] for name in PRICES])
        self._is_timed = self._times.local != NONE
        is_priced = ~np.isnan(self._prices).all(axis=0)
        if _starts_with_a_quote(cells, self._is_timed):
            findings.assumptions.append("left out the first row, a quote with only a time of day")
            is_priced[0] = False
        cells.refuse(is_priced & ~self._is_timed, "time", "is not a date such as 2024-03-05 14:30")
        self._actions = listed.beside_bars(cells, numbers, self._is_timed)
        self._is_row = self._is_timed & ~self._actions.is_own_row
        for name, one in numbers.items():
            if name != "dividend":
                is_bad = one.is_bad | np.isinf(one.values) & (name in PRICES)
                cells.refuse(is_bad & self._is_row, name, "is not a number")
        self._ends = None
        if "close_time" in cells.columns and not self._is_stamped_by_close():
            self._ends = read_times(cells, "close_time", given)
            cells.refuse(is_priced & (self._ends.local == NONE), "close_time", "is not a time")
        named = re.search(r"\b(eet|cet|est|et|utc|gmt)\b", habits.headings["time"].lower())
        zone = _ZONES_OF_HEADINGS[named[1]] if named else habits.zone
        self._zone = given.zone or self._times.zone or zone

    def convert(
        self, rows: Column, findings: ReaderNotes, *, has_multiplier: bool
    ) -> ConvertedBars:
        """The bars among the rows of one instrument. Raises DataError."""
        self._actions.note_own_rows(rows, self._times.local, findings)
        rows, times = self._in_order(rows[self._is_row[rows]], findings)
        if not rows.size:
            return ConvertedBars(iter(()), 0, had_noise=False)
        starts, ends, length_ns = self._spans(rows, times, findings)
        self._actions.note_columns(rows, starts, findings)
        first, *_, last = prices = self._prices[:, rows]
        is_bar = ~(np.isnan(first) & np.isnan(last) | (prices == 0).all(axis=0))
        if empty := int((~is_bar).sum()):
            findings.assumptions.append(f"left out {counted(empty, 'row')} without prices")
        if early := int((is_bar & (starts <= 0)).sum()):
            findings.warnings.append(f"left out {counted(early, 'bar')} from before 1970")
        kept = np.flatnonzero(is_bar & (starts > 0))
        clean = bar_prices.without_noise(prices[:, kept])
        findings.assumptions += ["removed the noise of 32-bit floats"] * (clean is not None)
        prices, is_kept = bar_prices.consistent(
            self._cells.take(rows[kept]),
            prices[:, kept] if clean is None else clean,
            self._given.bad_bars,
            findings,
        )
        prices, kept = prices[:, is_kept], kept[is_kept]
        rows, starts, ends = rows[kept], starts[kept], ends[kept]
        cells = self._cells.take(rows)
        units = bar_prices.in_units(cells, prices, findings)
        volumes = self._volumes(cells, rows, prices[3], findings)
        if rows.size:
            self._note_adjustments(cells, rows, (starts, prices[3]), findings)
            if cells.columns.keys() >= {"turnover", "volume"} and not has_multiplier:
                names = self._habits.headings
                volumes = side_columns.in_shares(cells, (prices[3], volumes), names, findings)
            warn_of_oddities(cells.lines, starts, prices, volumes, findings)
            findings.has_weekends = (starts // DAY_NS % 7 == _SATURDAY).mean() > _SATURDAYS_SHARE
        if bare(self._habits.headings["close"]) in {"price", "last", "lastprice"}:
            bar_prices.refuse_running_totals(cells, prices, self._habits.headings["close"])
        blocks = _blocks(cells, (starts, ends), units, volumes)
        return ConvertedBars(blocks, length_ns, clean is not None)

    def _note_adjustments(
        self, cells: TableChunk, rows: Column, bars: tuple[Column, Column], findings: ReaderNotes
    ) -> None:
        starts, closes = bars
        lists_splits = any(re.search(r"\d", word) for word in cells.words("split")[1])
        is_unused = 2 * np.count_nonzero(self._actions.splits[rows]) > len(rows)
        if (lists_splits and not is_unused) or self._habits.is_stooq:
            findings.without_splits = int(starts[0]), int(starts[-1])
        if "adj_close" in self._values:
            _note_adjusted(starts, closes, self._values["adj_close"][rows], findings)
        elif "prev_close" in cells.columns and len(rows) > 1:
            is_daily = stamps.DAILY_NS <= np.diff(starts).min() < 2 * DAY_NS
            found = side_columns.adjusted_closes(cells, bars, findings) if is_daily else None
            if found is not None:
                _note_adjusted(starts, closes, found, findings)

    def _is_stamped_by_close(self) -> bool:
        return bare(self._habits.headings["time"]) in {"closetime", "endtime", "timeclose"}

    def _in_order(self, rows: Column, findings: ReaderNotes) -> tuple[Column, Column]:
        """The rows from the oldest on, each time once, and their times in UTC."""
        times = self._times.take(rows).in_utc(self._zone)
        steps = np.diff(times)
        is_reversed = (steps < 0).sum() > (steps > 0).sum()
        findings.assumptions.append(f"the {'newest' if is_reversed else 'oldest'} bar is first")
        if is_reversed:
            rows, times = rows[::-1], times[::-1]
        if (np.diff(times) > 0).all():
            return rows, times
        is_empty = ~np.nan_to_num(self._prices[:, rows]).any(axis=0)
        volumes = np.nan_to_num(self._values.get("volume", np.zeros(len(self._is_row)))[rows])
        order = np.lexsort((rows, -volumes, is_empty, times))
        is_again = np.append([False], np.diff(times[order]) == 0)
        prices = np.nan_to_num(self._prices[:, rows[order]])
        is_same = np.append([False], (prices[:, 1:] == prices[:, :-1]).all(axis=0))
        firsts = np.sort(np.unique(times, return_index=True)[1])
        is_back = np.append([False], np.diff(times[firsts]) < 0)
        is_rival = is_again & ~is_same & ~is_empty[order]
        if not self._given.bad_bars and _are_second_rows(is_rival, times[order], prices[3]):
            findings.warnings.append(
                f"left out a second, different bar of {counted(int(is_rival.sum()), 'day')}, first "
                f"in line {self._cells.lines[rows[order][is_rival]].min()}; the one with the "
                "larger volume is kept"
            )
            is_rival[:] = False
        if self._given.bad_bars in {"", "refuse"}:
            cause = "is that of another bar with other prices; give each instrument a symbol "
            cause += f"column, state the --zone, or keep the larger volume with {BAD_BARS}"
            self._cells.take(rows[order]).refuse(is_rival, "time", cause)
            cause = f"is out of order; check the dates, or sort them with {BAD_BARS}"
            self._cells.take(rows[firsts]).refuse(is_back, "time", cause)
        if repeated := int(is_again.sum()):
            findings.assumptions.append(f"left out {counted(repeated, 'row')} of a repeated time")
        findings.assumptions += ["sorted the bars by time"] * bool(is_back.any())
        self._actions.gather(rows[order], np.flatnonzero(~is_again))
        return rows[order[~is_again]], times[order[~is_again]]

    def _spans(
        self, rows: Column, utc: Column, findings: ReaderNotes
    ) -> tuple[Column, Column, int]:
        given, times = self._given, self._times.take(rows)
        lengths = stamps.usual_lengths(utc)
        if given.bar_length:
            lengths = np.full(len(utc), given.bar_length)
        elif self._ends is not None:
            closes = self._ends.take(rows)
            stated = np.where(closes.local == NONE, lengths, closes.in_utc(self._zone) - utc)
            if given.bad_bars != "repair":
                cause = "is before the bar's start; for the usual length, pass "
                cause += option("bad_bars", "repair")
                self._cells.take(rows).refuse(stated < 0, "close_time", cause)
            elif early := int((stated < 0).sum()):
                findings.assumptions.append(
                    f"gave the usual length to {counted(early, 'bar')} with an early close time"
                )
            lengths = np.where(stated < 0, lengths, stated)
        length_ns = int(lengths[0])
        is_stated = given.stamp or self._ends is not None
        reason = "" if is_stated else self._sign_of_end(rows, length_ns, findings)
        is_end = given.stamp == "end" or bool(reason)
        shown = show_length(int(lengths[-1]))
        months = stamps.month_lengths(times.local, length_ns, is_end=is_end)
        if months is not None and not given.bar_length and self._ends is None:
            lengths, shown = months, "a calendar month"
        findings.day_shift_ns = int(times.local[0] - utc[0])
        if length_ns >= stamps.DAILY_NS:  # the offset changes in summer
            starts_on_eve = is_end and times.has_clock and length_ns <= 2 * DAY_NS
            findings.day_shift_ns += 22 * HOUR_NS if starts_on_eve else 2 * HOUR_NS
        stamp = (
            f"a stamp is the bar's {'end' if is_end else 'start'}{f', as {reason}' * bool(reason)}"
        )
        findings.assumptions += [
            f"times are {times.form}, {self._zone_in_words(times)}",
            f"a bar lasts {shown}",
            stamp,
        ]
        is_dated = length_ns > 2 * DAY_NS and not (times.local % DAY_NS).any()
        if is_end and (is_dated or not times.has_clock):  # a date includes its whole day
            utc = utc + DAY_NS
        return *stamps.spans(utc, lengths, is_end=is_end), length_ns

    def _sign_of_end(self, rows: Column, length_ns: int, findings: ReaderNotes) -> str:
        if self._is_stamped_by_close():
            return "its heading says"
        has_volume = "volume" in self._values and (self._values["volume"][rows] > 0).any()
        if self._habits.is_ninjatrader and has_volume:  # HistData has the same form without one
            return "in NinjaTrader's files"
        times = self._times.take(rows)
        sign = stamps.sign_of_end(times, length_ns)
        if has_volume and not sign:
            sign = stamps.sign_in_volumes(times, self._values["volume"][rows], length_ns, findings)
        if not sign:
            stamps.warn_of_shifted_sessions(times, length_ns, findings)
        return sign

    def _zone_in_words(self, times: TimeColumn) -> str:
        if (times.offsets != NONE).all():
            return "with their own offsets" if times.offsets.any() else "in UTC"
        if self._zone:
            return f"in {self._zone}"
        return "taken as UTC (--zone states another)" if times.has_clock else "taken as UTC"

    def _volumes(
        self, cells: TableChunk, rows: Column, closes: Column, findings: ReaderNotes
    ) -> Column:
        """Of two volumes, the coin's is the one that, times the price, gives the other."""
        name, headings = "volume", self._habits.headings
        if "other_volume" in self._values:
            one, other = self._values["volume"][rows], self._values["other_volume"][rows]
            has = (one > 0) & (other > 0)
            ratios, logs = np.log(other[has] / one[has]), np.log(closes[has])
            errors = np.abs([ratios - logs, ratios + logs])
            if not has.any() or np.median(errors.min(axis=0)) > _SAME_VALUE:
                fix = f"choose with --column volume={headings['volume']!r}"
                findings.warnings.append(f"neither of its two volumes is used; {fix}")
                return np.zeros(len(rows))
            is_other = np.full(len(rows), np.median(errors[1]) < np.median(errors[0]))
            name = "other_volume" if is_other[0] else name
            findings.assumptions.append(f"the volume is {headings[name]!r}")
            is_clear = np.abs(logs) > _SAME_VALUE  # some files swap the two part of the way
            is_other[np.flatnonzero(has)[is_clear]] = (errors[1] < errors[0])[is_clear]
            volumes = np.where(is_other, other, one)
        elif name in self._values:
            volumes = self._values[name][rows]
        else:
            return np.zeros(len(rows))
        fix = "; correct it, or pass --column volume=none"
        cells.refuse(volumes < 0, name, f"is negative{fix}")
        cells.refuse(volumes >= AMOUNT_MAX, name, f"is not below {AMOUNT_MAX:g}{fix}")
        return np.asarray(np.nan_to_num(volumes))


def _note_adjusted(starts: Column, closes: Column, adjusted: Column, findings: ReaderNotes) -> None:
    has = (adjusted > 0) & (adjusted < AMOUNT_MAX)
    if has.any():
        findings.adjusted_closes = starts[has], closes[has], adjusted[has]
    if unusable := int((~has & (np.nan_to_num(adjusted) != 0)).sum()):
        findings.warnings.append(
            f"the adjusted close of {counted(unusable, 'bar')} is negative or too large, so it "
            "shows none of their splits and dividends"
        )


def _starts_with_a_quote(cells: TableChunk, is_timed: Column) -> bool:
    """Nasdaq.com has put the latest quote above the daily bars."""
    if len(is_timed) <= 1 or is_timed[0] or not is_timed[1]:
        return False
    return bool(matches(cells.text("time")[:1], r"^\d{1,2}:\d\d$")[0])


def _are_second_rows(is_rival: Column, times: Column, closes: Column) -> bool:
    """Whether a few days have a second bar of the same instrument, such as that of a block deal.

    Among shorter bars, a repeated time is more often an hour that the clocks repeat.
    """
    if not 0 < is_rival.sum() <= _RIVALS_SHARE * len(times):
        return False
    steps, others = np.diff(times), np.roll(closes, 1)[is_rival]
    is_near = np.abs(closes[is_rival] - others) <= _RIVALS_DISTANCE * others
    return bool(is_near.all() and np.median(steps) >= stamps.DAILY_NS)


def _blocks(
    cells: TableChunk, spans: tuple[Column, Column], prices: Column, volumes: Column
) -> Iterator[Block]:
    starts, ends = spans
    arrivals = cells.times("arrival", optional=True)
    for at in range(0, len(starts), b.ROWS):
        some = slice(at, at + b.ROWS)
        rows = b.blank(len(starts[some]))
        rows[b.TS], rows[b.LINE], rows[b.ARRIVAL] = starts[some], cells.lines[some], arrivals[some]
        yield shapes.bars(rows, ends[some], prices[:, some], bar_prices.rounded(volumes[some]))
