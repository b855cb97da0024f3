"""The bars that have reached a strategy, as NumPy arrays."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from exchange.backtest.bars import Bar

BARS_MAX = 1_000_000
"""A strategy can look back so many bars of each instrument."""
Floats = NDArray[np.float64]
Times = NDArray[np.int64]
_OPEN, _HIGH, _LOW, _CLOSE, _VOLUME = range(5)


class PastBars:
    """A strategy's recent OHLCV bars as read-only arrays, oldest first. Prices are floats."""

    __slots__ = ("_rows", "_start", "_stop", "_times")

    def __init__(self, times: Times, rows: list[Floats], start: int, stop: int) -> None:
        self._times, self._rows, self._start, self._stop = times, rows, start, stop

    def __len__(self) -> int:
        return self._stop - self._start

    @property
    def start_ns(self) -> Times:
        """When each bar began."""
        return self._times[self._start : self._stop]

    @property
    def open(self) -> Floats:
        """The first prices."""
        return self._rows[_OPEN][self._start : self._stop]

    @property
    def high(self) -> Floats:
        """The highest prices."""
        return self._rows[_HIGH][self._start : self._stop]

    @property
    def low(self) -> Floats:
        """The lowest prices."""
        return self._rows[_LOW][self._start : self._stop]

    @property
    def close(self) -> Floats:
        """The last prices."""
        return self._rows[_CLOSE][self._start : self._stop]

    @property
    def volume(self) -> Floats:
        """The traded quantities."""
        return self._rows[_VOLUME][self._start : self._stop]


class BarHistory:
    """Stores one instrument's bars for a strategy, and reveals each only when it has arrived.

    A recording adds its bars in advance.

    Attributes:
        shown: how many of the stored bars have arrived.
    """

    def __init__(self) -> None:
        self.shown = self._stored = 0
        self._use(np.empty(0, np.int64), np.empty((_VOLUME + 1, 0)))

    def _use(self, times: Times, values: Floats) -> None:
        self._times, self._values = times, values
        self._shown_times, read_only = times.view(), values.view()
        self._shown_times.flags.writeable = read_only.flags.writeable = False
        self._rows = list(read_only)

    def extend(self, times: Times, values: Floats) -> None:
        """Store bars. `values` has a row each for open, high, low, close and volume."""
        if self._stored + len(times) > len(self._times):
            self._make_room(len(times))
        added = slice(self._stored, self._stored + len(times))
        self._times[added], self._values[:, added] = times, values
        self._stored = added.stop

    def _make_room(self, count: int) -> None:
        """Move to larger arrays. Those that a strategy has kept do not change."""
        dropped = max(self.shown - BARS_MAX, 0)
        self.shown -= dropped
        kept = self._stored - dropped
        size = 2 * (kept + count)
        times, values = np.empty(size, np.int64), np.empty((_VOLUME + 1, size))
        times[:kept] = self._times[dropped : self._stored]
        values[:, :kept] = self._values[:, dropped : self._stored]
        self._stored = kept
        self._use(times, values)

    def append(self, bar: Bar) -> None:
        """Store and show a bar."""
        values = [[bar.open], [bar.high], [bar.low], [bar.close], [bar.volume]]
        self.extend(np.array([bar.start_ns]), np.array(values, np.float64))
        self.shown += 1

    def last(self, count: int | None) -> PastBars:
        """So many of the newest bars, or fewer if fewer have arrived."""
        if count is None:
            count = BARS_MAX
        elif not 0 < count <= BARS_MAX:
            raise ValueError(f"count: {count!r} must be from 1 to {BARS_MAX:,}")
        shown = self.shown
        return PastBars(self._shown_times, self._rows, shown - count if shown > count else 0, shown)
