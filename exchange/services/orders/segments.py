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

Key = tuple[Any, ...]
"""A primary key without its segment."""

_CTID: sa.ColumnClause[Any] = sa.column("ctid")
_OWN = SEGMENTS.c.name == sa.bindparam("table")
_NUMBERS = sa.select(SEGMENTS.c.number).where(_OWN).order_by(SEGMENTS.c.number)
_NEWEST = SEGMENTS.select().where(_OWN).order_by(SEGMENTS.c.number.desc()).limit(1)


class SegmentedIndex(NamedTuple):
    """An index table that is written in segments, as in a log-structured merge tree.

    A table whose first column holds a value below `stride`, plus `stride` times the segment.
    """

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
            if sources := [number for number in group if number != target]:
                self._merge_into(db, target, sources, rows)

    def _merge_into(self, db: sa.Connection, target: int, sources: list[int], rows: int) -> None:
        """Move about so many rows. A pass takes those up to one key, at most a share from each."""
        share, changed = rows // len(sources) + 1, sources
        firsts: dict[int, Key | None] = {}
        lasts: dict[int, Key | None] = {}
        while rows > 0:
            firsts |= {one: self._key_at(db, one, 0) for one in changed}
            lasts |= {one: self._key_at(db, one, share - 1) for one in changed}
            last = min(filter(None, lasts.values()), default=None)
            # The owner of `last` always moves, even if the database sorts text differently.
            changed = [
                one
                for one, first in firsts.items()
                if first and (last is None or first <= last or lasts[one] == last)
            ]
            rows -= sum(self._move(db, one, target, last, share) for one in changed)
            if last is None:
                emptied = SEGMENTS.delete().where(SEGMENTS.c.number.in_(sources))
                db.execute(emptied.filter_by(name=self.table.name))
                return

    def _keys(self, number: int) -> sa.Select[Any]:
        key, offset = list(self.table.primary_key), self.stride * number
        inside = key[0].between(offset, offset + self.stride - 1)
        return sa.select(*key).where(inside).order_by(*key)

    def _key_at(self, db: sa.Connection, number: int, rank: int) -> Key | None:
        """None if the segment has too few rows."""
        row = db.execute(self._keys(number).offset(rank).limit(1)).first()
        return (row[0] % self.stride, *row[1:]) if row else None

    def _move(
        self, db: sa.Connection, source: int, target: int, last: Key | None, most: int
    ) -> int:
        """Move the rows up to a key, or all. Returns their count."""
        key, offset = list(self.table.primary_key), self.stride * source
        due: sa.ColumnElement[bool] = key[0].between(offset, offset + self.stride - 1)
        if last and db.dialect.name == "sqlite":
            due = (key[0] >= offset) & (sa.tuple_(*key) <= (last[0] + offset, *last[1:]))
        elif last:  # PostgreSQL ends an index scan only at the first column of a row comparison
            *found, ctid = self._keys(source).add_columns(_CTID).limit(most).subquery().c
            chosen = sa.select(ctid).where(sa.tuple_(*found) <= (last[0] + offset, *last[1:]))
            due = _CTID.op("=", is_comparison=True)(
                sa.any_(sa.func.array(chosen.scalar_subquery()))
            )
        moved = {key[0]: key[0] - self.stride * (source - target)}
        update = self.table.update().prefix_with("OR FAIL", dialect="sqlite")  # see bulk.INSERT
        return db.execute(update.where(due).values(moved)).rowcount


def _target(number: int, newest: int) -> int:
    """The first of the largest aligned block of full segments that includes one."""
    width = 1
    while number // (width * FANOUT) < newest // (width * FANOUT):
        width *= FANOUT
    return number - number % width
