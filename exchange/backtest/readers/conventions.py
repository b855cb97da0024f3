"""The options that settle what a file of bars leaves open, and what its reader found."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from exchange.backtest.events.blocks import Column
from exchange.model.notation.spelling import choose
from exchange.schedule.moments import zone_of
from exchange.sim import arguments as a

CHOICES = {
    "dividends": ("reinvest", "cash", "ignore"),
    "adjusted": ("none", "splits", "all"),
    "stamp": ("start", "end"),
    "date_order": ("dmy", "mdy", "ymd"),
    "decimal": ("point", "comma"),
    "bad_bars": ("refuse", "repair", "skip"),
}
OF_BAR_TABLES = ("stamp", "zone", "date_order", "decimal", "bar_length", "bad_bars")


@dataclass(frozen=True)
class BarFileOptions:
    """The user's options for reading a bar file, such as time zone and dividend handling.

    They are arguments of `open_recordings`. An empty one is inferred from the data.
    """

    dividends: str = ""
    adjusted: str = ""
    stamp: str = ""
    zone: str = ""
    date_order: str = ""
    decimal: str = ""
    bar_length: int = 0
    bad_bars: str = ""
    multiplied: frozenset[str] = frozenset()

    def with_multipliers(self, names: Iterable[str]) -> BarFileOptions:
        """Name the contracts whose turnover is a multiple of price times volume; "" is all."""
        return replace(self, multiplied=frozenset(names))


def checked_conventions(**given: Any) -> BarFileOptions:
    """From a user's values, of which None is not stated. Raises ValueError."""
    found: dict[str, Any] = {}
    for name, value in given.items():
        if value is None:
            continue
        try:
            if name == "bar_length":
                found[name] = a.nanoseconds(value)
                if found[name] <= 0:
                    raise ValueError(f"{value!r} must be positive, such as 5m")
            elif name == "zone":
                found[name] = str(zone_of(str(value)))
            else:
                word = {".": "point", ",": "comma"}.get(value, value)
                found[name] = choose(str(word), CHOICES[name])
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from None
    return BarFileOptions(**found)


def option(name: str, *values: str) -> str:
    """How a message names an option, for the command and for Python."""
    return f'--{name.replace("_", "-")} {"|".join(values)} (in Python, {name}="{values[0]}")'


def counted(count: int, noun: str) -> str:
    """Such as "1 bar" or "1,200 bars"."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


class ListedAction(NamedTuple):
    """A corporate action in a market data source: a split or a dividend.

    Attributes:
        ts_ns: a time in the ex-date's bar, or the local date at midnight if `is_date`.
        value: new shares for an old one, or the amount per share.
    """

    ts_ns: int
    value: float
    is_date: bool = False


@dataclass
class ReaderNotes:
    """A reader's notes on one instrument: its assumptions, warnings, splits and dividends.

    Attributes:
        origin: "bars", "actions", "events" or other "rows", for the kind of table.
        is_shared: a table of actions that names its symbols, so may have others too.
        is_yahoo: its actions have the names that Yahoo gives them.
        has_adjusted_prices: the names of its price columns say that they are adjusted.
        without_splits: the first and last start of bars whose source would show each split.
        has_weekends: it has bars on Saturdays, as coins do.
        symbol: a better guess from the file's name than its first word.
        adjusted_closes: the bars' starts, and each one's close and adjusted close.
        day_shift_ns: added to a bar's start, gives a time on its local trading date.
    """

    source: str
    origin: str = "bars"
    assumptions: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    splits: list[ListedAction] = field(default_factory=list)
    dividends: list[ListedAction] = field(default_factory=list)
    is_shared: bool = False
    is_yahoo: bool = False
    has_adjusted_prices: bool = False
    adjusted_closes: tuple[Column, Column, Column] | None = None
    day_shift_ns: int = 0
    without_splits: tuple[int, int] | None = None
    has_weekends: bool = False
    symbol: str = ""


def by_source(sentences: Iterable[tuple[str, Sequence[str]]]) -> Iterator[str]:
    """Each sentence once, after the name of the sources to which it applies."""
    sources: dict[str, list[str]] = {}
    for source, some in sentences:
        for sentence in some:
            sources.setdefault(sentence, []).append(source)
    for sentence, (first, *others) in sources.items():
        yield f"{first}{f' and {len(others)} more' * bool(others)}: {sentence}"
