"""The stored trail: appends blocks under a signed head, and reads blocks and tree nodes."""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.model.versions.stored_format import decode_stored
from exchange.native.topics import FOLD
from exchange.services.audit import merkle
from exchange.services.audit.blocks import AuditBlock, mentions
from exchange.services.audit.forks import Forks, forks_in
from exchange.services.audit.heads import NotAuthentic, SignedTreeHead
from exchange.services.audit.keyring import Keyring
from exchange.services.audit.node_runs import NodeRun
from exchange.services.audit.schema import BLOCKS, INDEX, NODES, SEGMENTS, TIP
from exchange.services.runtime.cold.lists import RankedColdList
from exchange.services.runtime.state.bulk import insert

TILE_HEIGHT = 8
"""Nodes below this height are not stored but recomputed from their records."""

COLD_BLOCKS = RankedColdList("blocks", 12)
"""The `first` and `data` of moved blocks, whose rows in BLOCKS stay with empty `data`."""

CURSORS_MAX = 256
_BLOCKS_PER_QUERY = 16
_BUCKET_BITS = {"order_id": 10, "trade_id": 8, "log_index": 6}


class TrailTip(msgspec.Struct, omit_defaults=True):
    """The current end of the audit trail: its signed head, Merkle peaks and read positions.

    Attributes:
        cursors: the last stored number of each node's access log.
        day, sealed: the UTC date and first leaf of the open segment.
        forks: an index of the fork records.
        nodes: the last run of each node, by its name.
    """

    head: SignedTreeHead
    peaks: list[bytes] = []
    cursors: dict[str, int] = {}
    day: str = ""
    sealed: int = 0
    forks: Forks = []
    nodes: dict[str, NodeRun] = {}


def index_key(field: str, value: int) -> int:
    """The index entry under which the blocks with an id, and its neighbours, are listed."""
    return (value >> _BUCKET_BITS[field]) * 4 + list(_BUCKET_BITS).index(field)


def _index_of(block: AuditBlock) -> tuple[int, int, set[int]]:
    keys = set()
    for field, bits in _BUCKET_BITS.items():
        if field == "log_index":
            columns = [memoryview(array("Q", block.outline.log_indexes))]
        else:
            columns = [values for _, values in mentions(block.batches, field)]
        buckets = {bucket for ids in columns for bucket in _buckets(ids, bits)}
        keys |= {index_key(field, bucket << bits) for bucket in buckets}
    times = {batch.head.ts_ns for batch in block.batches} | block.outline.times
    return min(times, default=0), max(times, default=0), keys


def _buckets(ids: memoryview, bits: int) -> Iterable[int]:
    """The different values of a column's ids without their lowest bits. An id of 0 is none."""
    if FOLD is not None and ids.format == "Q":
        buckets: list[int] = FOLD.id_buckets(ids.tobytes(), bits)
        return buckets
    return {one >> bits for one in ids if one}


class TrailWriter:
    """Appends blocks to the audit trail and signs its new heads.

    It trusts the database only at the start, after checking the head.
    """

    def __init__(self, db: sa.Connection, keyring: Keyring) -> None:
        self.keyring = keyring
        state = db.scalar(TIP.select())
        if state is None:
            if keyring.public and keyring.public[-1].from_size:
                raise NotAuthentic(f"the trail that {keyring.place} signed is missing; restore it")
            if keyring.needs_rotation:
                keyring.rotate(0, db=db)
            state = msgspec.json.encode(TrailTip(keyring.head(merkle.MerkleFrontier())))
            db.execute(TIP.insert().values(state=state))
        self.tip = decode_stored("a row of audit_tip", state, TrailTip)
        self._tree = merkle.MerkleFrontier(self.tip.head.size, self.tip.peaks)
        try:
            if not keyring.public:
                raise NotAuthentic("the key file is missing")
            self.tip.head.verify(keyring.public)
            if self._tree.root != self.tip.head.root:
                raise NotAuthentic("the tree does not match its head")
        except NotAuthentic as error:
            raise NotAuthentic(
                f"the stored trail fails verification with {keyring.place}: {error}. "
                "Copy the key file from the host that last ran audit, or restore both from a backup"
            ) from error
        if keyring.needs_rotation:
            self.rotate(db, "")

    def append(self, db: sa.Connection, block: AuditBlock, day: str) -> None:
        """Store a block and sign the new head, so that no stored record is ever unsigned."""
        tip, first = self.tip, self._tree.size
        if day > tip.day:
            self.seal(db)
            tip.day = day
        if levels := self._tree.extend(block.leaf_hashes()):
            min_ns, max_ns, keys = _index_of(block)
            row = {"first": first, "min_ns": min_ns, "max_ns": max_ns, "data": block.pack()}
            db.execute(BLOCKS.insert(), row)
            insert(db, INDEX, [(key, first) for key in keys])
        nodes = [
            (height, position, node)
            for height, (start, hashes) in enumerate(levels[TILE_HEIGHT:], TILE_HEIGHT)
            for position, node in enumerate(merkle.split(hashes), start)
        ]
        insert(db, NODES, nodes)
        newest = block.outline.cursors
        if "" in newest:  # the trail's own records
            tip.forks = [*tip.forks, *forks_in(block, first)]
        moved = {log_id: number for log_id, number in newest.items() if log_id}
        idle = [cursor for cursor in tip.cursors.items() if cursor[0] not in moved]
        tip.cursors = dict(idle[-CURSORS_MAX:]) | moved
        self._save(db)

    def seal(self, db: sa.Connection) -> None:
        """End the open segment, if it has records."""
        first = self.tip.sealed
        if self._tree.size > first:
            head = self.keyring.head(self._tree, f"{self.tip.day}-{first:016}.segment", first)
            db.execute(SEGMENTS.insert().values(first=first, head=msgspec.json.encode(head)))
            self.tip.sealed = head.size
            self._save(db)

    def rotate(self, db: sa.Connection, request_id: str) -> None:
        """Change keys and sign the head with the new ones."""
        self.keyring.rotate(self._tree.size, request_id, db)
        self._save(db)

    def _save(self, db: sa.Connection) -> None:
        self.tip.head, self.tip.peaks = self.keyring.head(self._tree), self._tree.peaks
        db.execute(TIP.update().values(state=msgspec.json.encode(self.tip)))


class TrailReader:
    """Reads the audit trail's committed blocks and Merkle nodes.

    It uses short transactions, so that a slow reader holds up nothing.
    """

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._tile = lru_cache(4)(self._read_tile)

    def head(self) -> SignedTreeHead:
        """The newest head."""
        return self._tip().head

    def forks(self) -> Forks:
        """The fork records."""
        return self._tip().forks

    def _tip(self) -> TrailTip:
        with self._engine.connect() as db:
            return msgspec.json.decode(db.scalars(TIP.select()).one(), type=TrailTip)

    def blocks(
        self, leaves: range, *conditions: sa.ColumnElement[bool], backwards: bool = False
    ) -> Iterator[Mapping[Any, Any]]:
        """The rows of the blocks that hold some leaves."""
        first = BLOCKS.c.first
        query = BLOCKS.select().where(*conditions).order_by(first.desc() if backwards else first)
        with self._engine.connect() as db:
            low = db.scalar(sa.select(sa.func.max(first)).where(first <= leaves.start)) or 0
        high = leaves.stop
        while True:
            with self._engine.connect() as db:
                part = query.where(first >= low, first < high).limit(_BLOCKS_PER_QUERY)
                rows = db.execute(part).mappings().all()
            yield from self._with_data(rows)
            if len(rows) < _BLOCKS_PER_QUERY:
                return
            low, high = (low, rows[-1]["first"]) if backwards else (rows[-1]["first"] + 1, high)

    def _with_data(self, rows: Sequence[sa.RowMapping]) -> Iterator[Mapping[Any, Any]]:
        moved = None
        for row in rows:
            if row["data"]:
                yield row
                continue
            if moved is None:
                with self._engine.connect() as db:
                    moved = COLD_BLOCKS.load(db, [x["first"] for x in rows if not x["data"]])
            if row["first"] not in moved:
                raise NotAuthentic(f"block {row['first']} is missing")
            yield {**row, "data": moved[row["first"]][1]}

    def checked_blocks(self, head: SignedTreeHead) -> Iterator[bytes]:
        """The packed blocks under a head. Raises NotAuthentic if a search would miss one."""
        unseen = {one for one in self.forks() if head.first <= one[0] < head.size}
        for row in self.blocks(range(head.first, head.size)):
            *times, keys = _index_of(block := AuditBlock.unpack(row["data"]))
            unseen ^= {*forks_in(block, row["first"])}
            listed = sa.select(INDEX.c.key).where(INDEX.c.block == row["first"])
            with self._engine.connect() as db:
                found = set(db.scalars(listed.where(INDEX.c.key.in_(keys))))
            if found != keys or times != [row["min_ns"], row["max_ns"]]:
                raise NotAuthentic(f"the search index does not match block {row['first']}")
            yield row["data"]
        if unseen:
            raise NotAuthentic("the index of forks does not match their records")

    def verified_sizes(self, head: SignedTreeHead) -> Iterator[int]:
        """Check blocks, index and tree under the newest head, in steps. Raises NotAuthentic."""
        tree = merkle.MerkleFrontier()
        for data in self.checked_blocks(head):
            levels = tree.extend(AuditBlock.unpack(data).leaf_hashes())
            for height, (start, hashes) in enumerate(levels[TILE_HEIGHT:], TILE_HEIGHT):
                for position, node in enumerate(merkle.split(hashes), start):
                    if self.subtree(height, position) != node:
                        raise NotAuthentic(f"tree node {position} at height {height} differs")
            yield tree.size
        if (tree.size, tree.root) != (head.size, head.root):
            raise NotAuthentic("the records do not give the signed root")

    def leaf(self, index: int) -> bytes:
        return self._leaves(index, 1)[0]

    def subtree(self, height: int, position: int) -> bytes:
        if height < TILE_HEIGHT:
            tree = merkle.MerkleFrontier()
            leaves = self._leaves(position << height, 1 << height)
            tree.extend(b"".join(map(merkle.leaf_hash, leaves)))
            return tree.root
        with self._engine.connect() as db:
            node = db.scalar(sa.select(NODES.c.hash).filter_by(height=height, position=position))
        if node is None:
            raise NotAuthentic(f"tree node {position} at height {height} is missing")
        return bytes(node)

    def _leaves(self, start: int, count: int) -> list[bytes]:
        offset = start % (1 << TILE_HEIGHT)
        leaves = self._tile(start - offset)[offset : offset + count]
        if len(leaves) < count:
            raise NotAuthentic(f"records near {start} are missing")
        return leaves

    def _read_tile(self, start: int) -> list[bytes]:
        end, leaves = start + (1 << TILE_HEIGHT), []
        for row in self.blocks(range(start, end)):
            first = row["first"]
            leaves += AuditBlock.unpack(row["data"]).leaves()[max(start - first, 0) : end - first]
        return leaves


def indexed(key: int) -> sa.ColumnElement[bool]:
    """The condition that a block is listed under an index key."""
    return BLOCKS.c.first.in_(sa.select(INDEX.c.block).where(INDEX.c.key == key))
