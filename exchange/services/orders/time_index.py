"""The indexes by time. A row holds a run of consecutive entries of one list.

A list belongs to one shard, whose times never fall, so its runs do not overlap.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from struct import Struct
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.services.orders.paging import Entry, PageWindow, in_order
from exchange.services.orders.schema import HORIZONS, RUNS, SEGMENTS
from exchange.services.orders.segments import SegmentedIndex
from exchange.services.runtime.cold.lists import ColdRange, GroupedColdList, cold_of

INDEX = SegmentedIndex(RUNS, 8)
COLD = GroupedColdList("runs", width=3)
"""The moved entries of each list."""
ENTRY = Struct("<qqq")
RUN_ENTRIES = 38
"""SQLite keeps a row of this size inside its index page."""

_RUNS_AT_ONCE = 64
_NEXT_PARTS = sa.select(
    sa.select(sa.func.min(RUNS.c.part))
    .where(
        RUNS.c.kind == INDEX.stride * SEGMENTS.c.number + sa.bindparam("kind"),
        RUNS.c.owner == sa.bindparam("owner"),
        RUNS.c.part > sa.bindparam("after"),
    )
    .scalar_subquery()
).where(SEGMENTS.c.name == RUNS.name)
"""For each segment, the next part of an owner's lists, or NULL."""

NEIGHBOUR_BITS = 6
"""Orders whose ids differ only in these bits share one list of fills."""


class TimeIndex(IntEnum):
    """The order store's indexes by time, such as orders of a member; all below `INDEX.stride`.

    An entry has the key of its order, or in TRADES the trade id.
    """

    ORDERS_OF_MEMBER = 0
    ORDERS_OF_ACCOUNT = 1
    ORDERS_IN_LISTING = 2
    FILLS_OF_MEMBER = 3
    FILLS_OF_ACCOUNT = 4
    FILLS_IN_LISTING = 5
    FILLS_OF_ORDERS = 6
    TRADES = 7


class IndexList(NamedTuple):
    """The key of one owner's list in a time index of the order store.

    `part` is the shard, or the listing for an account's list in one listing, or 0.
    """

    kind: int
    owner: int
    part: int = 0


Listed = Iterable[tuple[IndexList, Entry]]


def owned(
    first: TimeIndex, member_id: int, account_id: int, shard: int, listing: int
) -> list[IndexList]:
    """The three lists that have an order or a fill."""
    return [
        IndexList(first, member_id, shard),
        IndexList(first + 1, account_id, shard),
        IndexList(first + 2, account_id, listing),
    ]


def of_all_shards(db: sa.Connection, kind: int, owner: int) -> Iterator[IndexList]:
    """A member's or account's lists."""
    asked = {"kind": int(kind), "owner": owner, "after": -1}
    shards = set(db.scalars(sa.select(HORIZONS.c.shard)) if cold_of(db) else ())
    while parts := [part for part in db.scalars(_NEXT_PARTS, asked) if part is not None]:
        asked["after"] = min(parts)
        shards.add(min(parts))
    return (IndexList(kind, owner, shard) for shard in sorted(shards))


def rows_of(listed: Listed) -> list[tuple[Any, ...]]:
    """The rows for entries that come after all stored ones."""
    rows = []
    for own, entries in _by_list(listed).items():
        for at in range(0, len(entries), RUN_ENTRIES):
            run = entries[at : at + RUN_ENTRIES]
            rows.append((int(own.kind), *own[1:], *run[0][:2], _packed(run)))
    return rows


def read(db: sa.Connection, own: IndexList, window: PageWindow) -> Iterator[Entry]:
    """A list's local entries in a window, in its direction."""
    for row in _covering(db, INDEX.offsets(db), own, window):
        entries: list[Any] = list(ENTRY.iter_unpack(row.entries))
        for entry in entries if window.oldest_first else reversed(entries):
            if window.low <= entry[:2] < window.high:
                yield entry


def read_all(db: sa.Connection, lists: Sequence[IndexList], window: PageWindow) -> Iterator[Entry]:
    """Merge several lists' entries in a window. Moved entries are fetched only when reached."""
    span = ColdRange(window.low[0], window.high[0], backwards=not window.oldest_first)
    local = heapq.merge(*(read(db, one, window) for one in lists), reverse=span.backwards)
    for entry in COLD.scan(db, ((int(one.kind), *one[1:]) for one in lists), span, local):
        if window.low <= entry[:2] < window.high:
            yield entry


def remove(db: sa.Connection, listed: Listed) -> None:
    """Delete those of some entries that exist. A run keeps its key."""
    key = [RUNS.c[name] == sa.bindparam(f"_{name}") for name in RUNS.c.keys()[:-1]]
    shortened, emptied, offsets = [], [], INDEX.offsets(db)
    for own, entries in _by_list(listed).items():
        gone, left = set(entries), sorted(entries, reverse=True)
        high = left[0][0], left[0][1] + 1
        while left:  # a chunk of runs at a time, so that long gaps between entries cost nothing
            rows = _covering(db, offsets, own, PageWindow(left[-1][:2], high, 0, oldest_first=True))
            left.pop()
            for _, row in zip(range(_RUNS_AT_ONCE), rows, strict=False):
                run = list(ENTRY.iter_unpack(row.entries))
                while left and left[-1] <= run[-1]:
                    left.pop()
                if len(kept := [entry for entry in run if entry not in gone]) < len(run):
                    where = {f"_{name}": value for name, value in row._asdict().items()}
                    if kept:
                        shortened.append(where | {"entries": _packed(kept)})
                    else:
                        emptied.append(where)
    if shortened:
        db.execute(RUNS.update().where(*key), shortened)
    if emptied:
        db.execute(RUNS.delete().where(*key), emptied)


def _covering(
    db: sa.Connection, offsets: list[int], own: IndexList, window: PageWindow
) -> Iterator[sa.Row[Any]]:
    """The runs that may have entries in a window. A run's key is at most its first entry's."""
    key = RUNS.c.ts_ns, RUNS.c.tie
    kinds = [own.kind + offset for offset in offsets]
    rows = sa.and_(RUNS.c.kind.in_(kinds), RUNS.c.owner == own.owner, RUNS.c.part == own.part)
    before = sa.select(*key).where(rows, sa.tuple_(*key) <= window.low).order_by(RUNS.c.kind.desc())
    if first := db.execute(before.order_by(*(one.desc() for one in key)).limit(1)).first():
        window = window._replace(low=(first[0], first[1]))
    return in_order(db, RUNS.c.tie, rows, window, RUNS.c.kind)


def _by_list(listed: Listed) -> dict[IndexList, list[Entry]]:
    found = defaultdict(list)
    for own, entry in listed:
        found[own].append(entry)
    return found


def _packed(entries: Iterable[tuple[int, ...]]) -> bytes:
    return b"".join(ENTRY.pack(*entry) for entry in entries)
