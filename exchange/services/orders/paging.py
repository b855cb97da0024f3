"""Read one page from ranges of an index, at a cost that does not grow with the table."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby, islice
from typing import Any, NamedTuple

import sqlalchemy as sa

SCAN_MAX = 5_000
"""Entries that a page looks at, if a filter is not part of the index."""

_FIRST_ROWS, _ROWS_MAX = 8, 512

Key = tuple[int, int]
"""A row's time, and the number that sorts the rows of that time."""
Entry = tuple[int, int, int]
"""A key, and a number that says what is listed under it."""
Condition = sa.ColumnElement[bool]


class PageWindow(NamedTuple):
    """One page of a range of an index: the first or the last `size` rows.

    The range is from `low` up to, but without, `high`.
    """

    low: Key
    high: Key
    size: int
    oldest_first: bool

    def after(self, key: Key) -> PageWindow:
        """What remains after a row."""
        if self.oldest_first:
            return self._replace(low=max(self.low, (key[0], key[1] + 1)))
        return self._replace(high=min(self.high, key))


def in_order(
    db: sa.Connection,
    tie: sa.Column[int],
    part: Condition,
    window: PageWindow,
    *leading: sa.Column[int],
) -> Iterator[sa.Row[Any]]:
    """The rows of `tie`'s table in a window of any size, read as they are needed.

    `part` fixes the first columns of an index that goes on with `ts_ns` and `tie`. Those in
    `leading` may have several values, if they rise with the time.
    """
    columns, count = (tie.table.c.ts_ns, tie), _FIRST_ROWS
    key, order = (
        sa.tuple_(*columns),
        [x if window.oldest_first else x.desc() for x in (*leading, *columns)],
    )
    while True:
        query = sa.select(tie.table).where(part, key >= window.low, key < window.high)
        yield from (rows := db.execute(query.order_by(*order).limit(count)).all())
        if len(rows) < count:
            return
        window = window.after((rows[-1].ts_ns, getattr(rows[-1], tie.name)))
        count = min(4 * count, _ROWS_MAX)


def read_page[T](
    ranges: Iterable[Iterable[Entry]],
    window: PageWindow,
    load: Callable[[Sequence[Entry]], Iterable[T | None]],
) -> tuple[list[T], Key | None]:
    """The rows of a page, and the key after which the next begins; None after the last.

    Each of `ranges` has its entries in the window's direction. `load` gives a row for each of some
    entries, or None for one that is left out.
    """
    merged = (entry for entry, _ in groupby(heapq.merge(*ranges, reverse=not window.oldest_first)))
    rows: list[T] = []
    last, previous, seen = window.low, window.low, 0
    while entries := list(islice(merged, max(window.size + 1 - len(rows), min(seen, _ROWS_MAX)))):
        for entry, row in zip(entries, load(entries), strict=True):
            is_full = row is not None and len(rows) == window.size
            if is_full or (seen >= SCAN_MAX + len(rows) and entry[:2] != previous):
                return rows, last if is_full else previous
            seen, previous = seen + 1, entry[:2]
            if row is not None:
                rows.append(row)
                last = previous
    return rows, None
