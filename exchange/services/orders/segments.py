"""Indexes that are written in segments, as in a log-structured merge tree.

With many accounts or random client order ids, each row of one large index would change another
page on disk. So new rows go to the newest segment, which is small, and every FANOUT full segments
are merged into the first of them, in key order and a part at a time.

A row is in one segment, whose number is in the high bits of its first column. A merge moves the
lowest keys first, so rows that were added in key order are also in the order of their segments.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.services.orders.schema import SEGMENTS, insert

SEGMENT_ROWS = 32_768
FANOUT = 32
MERGE_PACE = 2
"""Rows that each unfinished merge moves for a new row, so that it ends before the next is due."""

_OWN = SEGMENTS.c.name == sa.bindparam("table")
_NUMBERS = sa.select(SEGMENTS.c.number).where(_OWN).order_by(SEGMENTS.c.number)
_NEWEST = SEGMENTS.select().where(_OWN).order_by(SEGMENTS.c.number.desc()).limit(1)


class Segmented(NamedTuple):
    """A table whose first column holds a value below `stride`, plus `stride` times the segment."""

    table: sa.Table
    stride: int

    def offsets(self, db: sa.Connection) -> list[int]:
        """What each segment adds to the first column, oldest first."""
        return [self.stride * one for one in db.scalars(_NUMBERS, {"table": self.table.name})]

    def add(self, db: sa.Connection, rows: Sequence[tuple[Any, ...]]) -> None:
        """Insert rows, and go on with the merges if that starts a segment."""
        if not rows:
            return
        name = self.table.name
        _, number, added = db.execute(_NEWEST, {"table": name}).first() or (name, 0, 0)
        if added >= SEGMENT_ROWS:
            self._merge(db, number + 1, MERGE_PACE * added)
            number, added = number + 1, 0
        offset = self.stride * number
        insert(db, self.table, [(row[0] + offset, *row[1:]) for row in rows] if offset else rows)
        count = "ON CONFLICT (name, number) DO UPDATE SET added=excluded.added"
        insert(db, SEGMENTS, [(name, number, added + len(rows))], count)

    def _merge(self, db: sa.Connection, newest: int, rows: int) -> None:
        numbers = db.scalars(_NUMBERS, {"table": self.table.name}).all()
        for target, group in groupby(numbers, lambda number: _target(number, newest)):
            sources, left = [number for number in group if number != target], rows
            while sources and left > 0:
                keys = (self._key_at(db, one, rows // len(sources)) for one in sources)
                last = min(filter(None, keys), default=None)
                left -= sum(self._move(db, one, target, last) for one in sources)
                if last is None:
                    emptied = SEGMENTS.delete().where(SEGMENTS.c.number.in_(sources))
                    db.execute(emptied.filter_by(name=self.table.name))
                    break

    def _key_at(self, db: sa.Connection, number: int, rank: int) -> tuple[Any, ...] | None:
        """The key of a segment's row, without the offset; None if it has too few rows."""
        key, offset = list(self.table.primary_key), self.stride * number
        query = sa.select(*key).where(key[0].between(offset, offset + self.stride - 1))
        row = db.execute(query.order_by(*key).offset(rank).limit(1)).first()
        return (row[0] - offset, *row[1:]) if row else None

    def _move(
        self, db: sa.Connection, source: int, target: int, last: tuple[Any, ...] | None
    ) -> int:
        """Move the rows up to a key, or all. Returns their count."""
        key, offset = list(self.table.primary_key), self.stride * source
        up_to = (
            sa.tuple_(*key) <= (last[0] + offset, *last[1:])
            if last
            else key[0] < offset + self.stride
        )
        moved = {key[0]: key[0] - self.stride * (source - target)}
        update = self.table.update().prefix_with("OR FAIL", dialect="sqlite")  # see bulk.INSERT
        return db.execute(update.where(key[0] >= offset, up_to).values(moved)).rowcount


def _target(number: int, newest: int) -> int:
    """The first of the largest aligned block of full segments that includes one."""
    width = 1
    while number // (width * FANOUT) < newest // (width * FANOUT):
        width *= FANOUT
    return number - number % width
