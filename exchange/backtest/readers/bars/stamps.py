"""When each bar starts and ends, from the one time that its row has."""

from __future__ import annotations

import numpy as np

from exchange.backtest.events.blocks import INT_MAX, ROWS, Column
from exchange.backtest.readers.bars.times import HOUR_NS, ISO, NONE, TimeColumn
from exchange.backtest.readers.conventions import ReaderNotes, option
from exchange.model.units import DAY_NS, NS_PER_S

MINUTE_NS = 60 * NS_PER_S
DAILY_NS = 20 * HOUR_NS
"""A bar of this length or more covers whole trading days."""
_WEEK_NS, _MONTH_NS = 6 * DAY_NS, 27 * DAY_NS
_FRIDAY = 1  # in days after a Thursday, which 1970 began with
_HALF_HOUR_NS, _TURN_NS, _STEP = HOUR_NS // 2, 4 * DAY_NS, 4
_MOST, _ROWS_MIN, _BREAK_NS = 0.75, 2, 4 * HOUR_NS
_UNCLEAR = "unclear whether a stamp is the bar's start, as assumed, or its end; state " + option(
    "stamp", "start", "end"
)


def usual_lengths(stamps: Column) -> Column:
    """For each bar, the lower quartile of the distances between rows; it can only shrink."""
    steps = np.diff(stamps)
    if not steps.size:
        return np.full(len(stamps), MINUTE_NS)
    pieces = range(0, len(steps), ROWS)
    usual = [np.quantile(steps[at : at + ROWS], 0.25, method="lower") for at in pieces]
    return np.minimum.accumulate([*usual, usual[-1]]).repeat(ROWS)[: len(stamps)]


def sign_of_end(times: TimeColumn, length_ns: int) -> str:
    """What shows that the stamps are the ends of their bars, or ""."""
    local, of_day = times.local, times.local % DAY_NS
    if len(local) < _ROWS_MIN:
        return ""
    if length_ns >= _MONTH_NS:
        is_last = (local + 4 * DAY_NS).astype("M8[ns]").astype("M8[M]") != local.astype(
            "M8[ns]"
        ).astype("M8[M]")
        return "they are the last days of months" * _mostly(is_last & (of_day == 0))
    if length_ns >= _WEEK_NS:
        return "they are Fridays" * _mostly((local // DAY_NS % 7 == _FRIDAY) & (of_day == 0))
    if length_ns >= DAILY_NS:
        is_late = of_day >= DAY_NS - 2 * MINUTE_NS
        if times.form not in {ISO, "timestamps"} and (times.offsets == NONE).all():
            is_late |= (of_day >= 15 * HOUR_NS) & (of_day <= 18 * HOUR_NS)
        return "they are closing times" * _mostly(is_late)
    is_shifted = length_ns <= 10 * MINUTE_NS and _sessions_are_shifted(times.in_utc(""), length_ns)
    return "each session's first comes one bar after the open" * is_shifted


def _sessions(stamps: Column) -> tuple[Column, Column]:
    """The first and last stamp of each session."""
    breaks = np.flatnonzero(np.diff(stamps) > _BREAK_NS)
    return stamps[np.append(0, breaks + 1)], stamps[np.append(breaks, -1)]


def _mostly_shifted(firsts: Column, lasts: Column, length_ns: int) -> bool:
    return _mostly((firsts % _HALF_HOUR_NS == length_ns) & (lasts % _HALF_HOUR_NS == 0))


def _sessions_are_shifted(stamps: Column, length_ns: int) -> bool:
    """A download may cut its first or last session, so the breaks between sessions count too.

    An outage is a break as well, but no other session starts or ends at its times of day.
    """
    firsts, lasts = _sessions(stamps)
    if len(firsts) == 1:
        return False
    recurs = any(len(np.unique(ends % DAY_NS)) < len(ends) for ends in (firsts, lasts))
    in_breaks = recurs and _mostly_shifted(firsts[1:], lasts[:-1], length_ns)
    return in_breaks or _mostly_shifted(firsts, lasts, length_ns)


def warn_of_shifted_sessions(times: TimeColumn, length_ns: int, findings: ReaderNotes) -> None:
    """For stamps that are taken as starts, though their sessions hint at ends."""
    firsts, lasts = _sessions(times.in_utc(""))
    if len(firsts) > 1:
        is_unclear = _mostly_shifted(firsts[1:], lasts[:-1], length_ns)
    else:
        is_whole = _BREAK_NS < lasts[0] - firsts[0] < DAILY_NS
        is_unclear = is_whole and _mostly_shifted(firsts, lasts, length_ns)
    if is_unclear and not any(_UNCLEAR in one for one in findings.warnings):
        findings.warnings.append(f"the first and last bar of a session leave {_UNCLEAR}")


def sign_in_volumes(
    times: TimeColumn, volumes: Column, length_ns: int, findings: ReaderNotes
) -> str:
    """With extended hours, the volume steps up at the open and down at the close.

    Both are on a half hour. A closing auction may fall into the bar that starts at the close, so
    the open decides, and the close must agree.
    """
    if not MINUTE_NS <= length_ns <= _HALF_HOUR_NS // 2 or _HALF_HOUR_NS % length_ns:
        return ""
    slots, hour = times.local % DAY_NS // length_ns, HOUR_NS // length_ns
    totals = np.bincount(slots, np.clip(np.nan_to_num(volumes), 0, INT_MAX), DAY_NS // length_ns)
    rises = np.diff(totals, prepend=totals[0])
    opens = [
        at
        for at in range(int(slots.min()) + 1, len(totals) - hour)
        if np.median(totals[at : at + hour]) > _STEP * np.median(totals[max(at - hour, 0) : at])
    ]
    if not opens:
        return ""
    first = max(opens, key=lambda at: rises[at])
    later = np.diff(totals, append=0)[first + hour :]
    last = first + hour + int(later.argmin())
    if totals[first] <= totals[first - 1] or first * length_ns % _HALF_HOUR_NS != length_ns:
        return ""
    if totals[first] > _STEP * totals[first - 1] and not last * length_ns % _HALF_HOUR_NS:
        return "the volume rises one bar after the open and falls after the close"
    findings.warnings.append(f"the volumes at the open and the close leave {_UNCLEAR}")
    return ""


def month_lengths(local: Column, length_ns: int, *, is_end: bool) -> Column | None:
    """Of monthly bars, from or to the turn of their calendar month. None for other bars."""
    if not _MONTH_NS <= length_ns <= _MONTH_NS + _TURN_NS + HOUR_NS or (local % DAY_NS).any():
        return None
    months = local.astype("M8[ns]").astype("M8[M]")
    firsts, nexts = (
        x.astype("M8[ns]").astype(np.int64) for x in (months, months + np.timedelta64(1, "M"))
    )
    lengths = local + DAY_NS - firsts if is_end else nexts - local
    return lengths if _mostly(lengths >= nexts - firsts - _TURN_NS) else None


def spans(stamps: Column, lengths: Column, *, is_end: bool) -> tuple[Column, Column]:
    """The starts and ends. No bar reaches into another."""
    if is_end:
        previous = np.append(NONE, stamps[:-1])
        return np.maximum(stamps - lengths, previous), stamps
    following = np.append(stamps[1:], INT_MAX)
    return stamps, np.minimum(stamps + lengths, following)


def _mostly(mask: Column) -> bool:
    return bool(mask.mean() >= _MOST)
