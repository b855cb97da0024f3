"""Documents by key, stored in blocks of neighbouring keys, so that one SQL row holds many.

A document starts with its key (i64) and its whole length (u16). A block is its documents in the
order of their keys. All numbers are little-endian.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from struct import Struct
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.services.orders.schema import KEYS_AT_ONCE, insert, select_in
from exchange.services.runtime.cold.lists import RankedColdList

HEAD = Struct("<qH")


def document(key: int, *parts: bytes) -> bytes:
    """A document with this content."""
    content = b"".join(parts)
    return HEAD.pack(key, HEAD.size + len(content)) + content


def documents(block: bytes) -> Iterator[tuple[int, bytes]]:
    """The keys and documents of a block."""
    at = 0
    while at < len(block):
        key, size = HEAD.unpack_from(block, at)
        if size < HEAD.size:
            raise ValueError("a block is damaged; run `exctl service rebuild orders`")
        yield key, block[at : (at := at + size)]


class BlockTable(NamedTuple):
    """A SQL table that stores many documents of neighbouring keys in each row.

    A block's id is a key without its lowest `bits`.

    `summary` gives the columns between `id` and `data`, from the documents.
    """

    table: sa.Table
    bits: int
    summary: Callable[[Sequence[bytes]], tuple[Any, ...]]

    def read(self, db: sa.Connection, ids: Collection[int]) -> Iterator[bytes]:
        """The data of the blocks with these ids. Missing blocks are left out."""
        return (row[0] for row in select_in(db, self.table, "data", ids))

    def load(self, db: sa.Connection, keys: Iterable[int]) -> dict[int, bytes]:
        """Load documents by key. Missing keys are left out."""
        wanted = set(keys)
        blocks = self.read(db, {key >> self.bits for key in wanted})
        return {key: doc for block in blocks for key, doc in documents(block) if key in wanted}

    def save(self, db: sa.Connection, changes: Mapping[int, bytes | None]) -> None:
        """Insert, replace or (None) delete documents."""
        keys = sorted(changes)
        for at in range(0, len(keys), KEYS_AT_ONCE):
            part = keys[at : at + KEYS_AT_ONCE]
            blocks: defaultdict[int, dict[int, bytes | None]] = defaultdict(dict)
            for block in self.read(db, {key >> self.bits for key in part}):
                blocks[HEAD.unpack_from(block)[0] >> self.bits] = dict(documents(block))
            for key in part:
                blocks[key >> self.bits][key] = changes[key]
            rows, emptied = [], []
            for number, found in blocks.items():
                if docs := [doc for _, doc in sorted(found.items()) if doc]:
                    rows.append((number, *self.summary(docs), b"".join(docs)))
                else:
                    emptied.append(number)
            self.write(db, rows)
            if emptied:
                db.execute(self.table.delete().where(self.table.c.id.in_(emptied)))

    def shrink(self, db: sa.Connection, keys: Collection[int]) -> None:
        """Delete documents. After `save`, SQLite would not reuse the space that a block gave up."""
        gone, ids = set(keys), {key >> self.bits for key in keys}
        rows = [
            (row.id, *self.summary(docs), b"".join(docs))
            for row in select_in(db, self.table, "id,data", ids)
            if (docs := [doc for key, doc in documents(row.data) if key not in gone])
        ]
        db.execute(self.table.delete().where(self.table.c.id.in_(ids)))
        self.write(db, sorted(rows))

    def write(self, db: sa.Connection, rows: Sequence[tuple[Any, ...]]) -> None:
        """Insert or replace whole blocks."""
        changed = ",".join(f"{name}=excluded.{name}" for name in self.table.c.keys()[1:])
        insert(db, self.table, rows, f"ON CONFLICT (id) DO UPDATE SET {changed}")

    def between(
        self, db: sa.Connection, low: int, high: int, blocks: int, *, backwards: bool = False
    ) -> list[tuple[int, bytes]]:
        """The documents of the first (or last) few blocks in an inclusive range of keys."""
        ids = self.table.c.id
        query = sa.select(self.table.c.data).where(ids.between(low >> self.bits, high >> self.bits))
        found = db.scalars(query.order_by(ids.desc() if backwards else ids).limit(blocks))
        inside = (one for block in found for one in documents(block) if low <= one[0] <= high)
        return sorted(inside, reverse=backwards)


def load_documents(
    db: sa.Connection, blocks: BlockTable, cold: RankedColdList, keys: Iterable[int]
) -> dict[int, bytes]:
    """Load documents by key from the blocks or cold storage. Missing keys are left out."""
    found = blocks.load(db, wanted := set(keys))
    return found | dict(cold.load(db, wanted - found.keys()).values())
