"""LOBSTER: a message file, and beside it the book after each message."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import time
from decimal import Decimal, InvalidOperation
from itertools import islice
from pathlib import Path

from exchange.backtest import messages as m
from exchange.backtest.messages import level_changes
from exchange.backtest.readers.source import DataFile, Reader
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import local_moment, zone_of

COLUMNS = 6
_PRICE_UNIT = m.ONE // 10_000
_DAY_S = 86_400
_KINDS = {1: m.ADD, 2: m.REDUCE, 3: m.REDUCE, 4: m.EXECUTE, 5: m.HIDDEN, 6: m.HIDDEN, 7: m.HALT}
_CROSS = 6
_SIDES = {1: m.BID, -1: m.ASK}
_SIGNS = {m.ADD: 1, m.REDUCE: -1, m.EXECUTE: -1}


def sibling(path: Path, old: str, new: str) -> Path | None:
    """The other file of a pair, if it exists."""
    other = path.with_name(path.name.replace(old, new))
    return other if other != path and other.is_file() else None


def has_messages(path: Path) -> bool:
    """Whether one of the first rows looks like a message. Newer files add a participant."""
    rows = (",".join(map(str.strip, row)) for _, row in islice(DataFile(path).rows(), 3))
    pattern = r"(?!(19|20)\d{6},)\d{1,8}(\.\d*)?,[1-7],-?\d+,\d+,[-\d.]+,[-+]?1(,[^,]*)?"
    return any(re.fullmatch(pattern, row) for row in rows)


class Lobster(Reader):
    """Reader of LOBSTER's pairs of message and order book files.

    The book file supplies what rested before the first message, and levels that come into view.

    Each message is checked against it.
    """

    coarsest_tick = m.ONE // 100

    def symbols(self) -> list[str]:
        """The ticker that starts the file's name."""
        name = self.file.path.name
        return [name.partition("_" if "_" in name else ".")[0]]

    def messages(self) -> Iterator[m.Message]:
        """Read both files in step."""
        path = sibling(self.file.path, "message", "orderbook")
        if path is None:
            self.fresh_day = self.day()
            yield from self._events()
            return
        books, number = _books(path), 0
        known: dict[tuple[int, int], int] | None = None
        for message in self._events():
            ts_ns, kind, _, side, price, qty, number = message
            book, key, change = next(books, None), (side, price), _SIGNS.get(kind, 0) * qty
            if book is None:
                raise self.error(number, f"{path.name} has no row for it: that file is truncated")
            if known is None:
                known = book | {key: max(book.get(key, 0) - change, 0)} if change else book
                yield ts_ns, m.SNAPSHOT, 0, 0, 0, 0, number
                yield from level_changes({}, known, ts_ns, number)
                yield ts_ns, m.SNAPSHOT_END, 0, 0, 0, 0, number
            if change:
                known[key] = known.get(key, 0) + change
                if known[key] != book.get(key, 0):
                    raise self.error(
                        number,
                        f"it leaves {m.displayed(known[key])} at {m.displayed(price)}, but "
                        f"{path.name} has {m.displayed(book.get(key, 0))}. A line is missing or "
                        "out of order, or prices are not in units of 0.0001",
                    )
            yield message
            if known != book:
                yield from level_changes(known, book, ts_ns, number)
            known = book
        if next(books, None) is not None:
            raise self.error(number, f"the file is truncated: {path.name} has more rows")

    def _events(self) -> Iterator[m.Message]:
        midnight_ns = local_moment(self.day(), time(), zone_of("America/New_York"))
        for number, row in self.file.rows():
            if number == 1 and _is_heading(row):
                continue
            try:
                seconds = Decimal(row[0])
                event, reference, size, price, direction = map(int, row[1:COLUMNS])
                kind, side = _KINDS[event], 0 if event == _CROSS else _SIDES[direction]
                is_time = 0 <= seconds <= _DAY_S
            except ValueError, KeyError, InvalidOperation:
                raise self.error(
                    number,
                    f"{','.join(row)!r:.100} is truncated or not a message. It needs seconds, a "
                    "type from 1 to 7, an id, a size, a price in whole 0.0001, and 1 or -1",
                ) from None
            if not is_time:
                raise self.error(number, f"the time {seconds} is not in seconds after midnight")
            ts_ns = midnight_ns + int(seconds * NS_PER_S)
            if kind == m.HALT:
                yield ts_ns, m.RESUME if price == 1 else m.HALT, 0, 0, 0, 0, number
            else:
                yield ts_ns, kind, reference, side, price * _PRICE_UNIT, size * m.ONE, number


def _is_heading(row: list[str]) -> bool:
    return not any(cell.strip().isdecimal() for cell in row)


def _books(path: Path) -> Iterator[dict[tuple[int, int], int]]:
    width = 0
    for number, row in DataFile(path).rows():
        if number == 1 and _is_heading(row):
            continue
        width = width or len(row)
        if len(row) != width or width % 4:
            raise m.DataError(f"{path}, line {number}: it is truncated at {len(row)} columns")
        try:
            cells = list(map(int, row))
        except ValueError:
            cause = "a cell is not a whole number; prices are in units of 0.0001"
            raise m.DataError(f"{path}, line {number}: {cause}") from None
        yield {
            (side, price * _PRICE_UNIT): size * m.ONE
            for side, at in ((m.ASK, 0), (m.BID, 2))
            for price, size in zip(cells[at::4], cells[at + 1 :: 4], strict=True)
            if size
        }
