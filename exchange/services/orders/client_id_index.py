"""The index by client order id.

Most clients count their ids up, so those that differ only in their last two characters share a row.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from struct import Struct
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.services.orders.schema import NAMES
from exchange.services.orders.segments import SegmentedIndex
from exchange.services.runtime.cold.lists import ColdRange, GroupedColdList

INDEX = SegmentedIndex(NAMES, 1 << 32)
COLD = GroupedColdList("names", width=2)
"""The moved entries of each member and stem."""
BEGINNING = -(1 << 63)
ENTRY = Struct("<qqII2s")
_ROW_ENTRIES = 32
_OF_STEM = NAMES.select().where(
    NAMES.c.member_id.in_(sa.bindparam("members")), NAMES.c.stem == sa.bindparam("stem")
)


class ClientIdEntry(NamedTuple):
    """An entry of the order store's index by client order id.

    The order with `key` got the id at `place`, which is minus its key if that is unknown.
    """

    member_id: int
    cl_ord_id: str
    place: int
    key: int
    id_scope: int
    account_id: int


def rows_of(names: Iterable[ClientIdEntry]) -> list[tuple[Any, ...]]:
    rows, stems = [], defaultdict(list)
    for name in names:
        if name.cl_ord_id and "\0" not in name.cl_ord_id:  # PostgreSQL takes no NUL
            stems[name.member_id, name.cl_ord_id[:-2]].append(name)
    for stem, own in stems.items():
        for at in range(0, len(own), _ROW_ENTRIES):
            part = own[at : at + _ROW_ENTRIES]
            entries = (ENTRY.pack(*one[2:], one.cl_ord_id[-2:].encode()) for one in part)
            rows.append((*stem, part[0].place, b"".join(entries)))
    return rows


def find(
    db: sa.Connection, member_id: int, cl_ord_id: str, *, moved: bool = False
) -> list[ClientIdEntry]:
    """Each time that a member has given an order this id; with `moved`, those in cold storage."""
    suffix = cl_ord_id[-2:].encode().ljust(2, b"\0")
    if moved:
        entries = COLD.scan(db, [(member_id, cl_ord_id[:-2])], ColdRange())
    else:
        rows = _stored(db, INDEX.offsets(db), member_id, cl_ord_id[:-2])
        entries = (entry for row in rows for entry in ENTRY.iter_unpack(row.entries))
    return [
        ClientIdEntry(member_id, cl_ord_id, *entry[:-1]) for entry in entries if entry[-1] == suffix
    ]


def remove(
    db: sa.Connection, names: Iterable[tuple[int, str, int]], after: int = BEGINNING
) -> None:
    """Delete entries by member, id and order key, if their places are after some place."""
    stems, offsets = defaultdict(set), INDEX.offsets(db)
    for member_id, cl_ord_id, key in names:
        if "\0" not in cl_ord_id:
            stems[member_id, cl_ord_id[:-2]].add(key)
    for (member_id, stem), keys in stems.items():
        for row in _stored(db, offsets, member_id, stem):
            entries = ENTRY.iter_unpack(row.entries)
            kept = b"".join(ENTRY.pack(*x) for x in entries if x[1] not in keys or x[0] <= after)
            if kept != row.entries:
                change = NAMES.update().values(entries=kept) if kept else NAMES.delete()
                db.execute(change.filter_by(member_id=row.member_id, stem=stem, place=row.place))


def _stored(
    db: sa.Connection, offsets: list[int], member_id: int, stem: str
) -> Sequence[sa.Row[Any]]:
    members = [member_id + offset for offset in offsets]
    return db.execute(_OF_STEM, {"members": members, "stem": stem}).all()
