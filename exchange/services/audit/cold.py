"""Move the old blocks and files of sealed segments to cold storage. The search index stays."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from exchange.errors import OperatorFault
from exchange.model.versions.rules_version import RULES_11
from exchange.model.versions.stored_format import decode_stored
from exchange.services.audit.heads import SignedTreeHead
from exchange.services.audit.schema import BLOCKS, SEGMENTS, TIP
from exchange.services.audit.trail import COLD_BLOCKS, TILE_HEIGHT, TrailTip
from exchange.services.runtime import Context
from exchange.services.runtime.cold.mover import ColdMover, detached
from exchange.services.runtime.state.bulk import insert
from exchange.services.runtime.state.store import Store
from storage.presence import glob

MOVED = "moved"
"""A mark: the blocks that begin before this leaf have moved."""

STEP_BYTES = 16 << 20
STEP_BLOCKS = 16_384
_BLOCKS_PER_QUERY = 64


async def move_old(
    ctx: Context[Any], folder: Path | None, mover: ColdMover, before_ns: int
) -> None:
    """Move what was recorded before a time, and the segment files in `folder` that hold it."""
    if ctx.home.directory.rules_version < RULES_11:  # older releases take moved blocks for damage
        raise OperatorFault("cold storage waits for `exctl cluster upgrade`")
    store = mover.store
    while rows := await store.read(partial(_due, store.marks.get(MOVED, 0), before_ns)):
        chunks = COLD_BLOCKS.chunks((row.first, row.data) for row in rows)
        await mover.move(chunks, partial(_empty, store, rows))
    if folder is None or not await mover.oldest():  # only a catalog notices a changed URL
        return
    for path in await asyncio.to_thread(_files, folder):
        first = path.stem.rpartition("-")[2]
        own = sa.select(SEGMENTS.c.head).where(SEGMENTS.c.is_written)
        own = own.filter_by(first=int(first) if first.isdecimal() else -1)
        for row in await store.rows(own):
            head = decode_stored("a row of audit_segments", row.head, SignedTreeHead)
            if head.segment == path.name and await store.read(partial(_is_old, head, before_ns)):
                await detached(_move_file, mover, head, path)


def _due(first: int, before_ns: int, db: sa.Connection) -> list[sa.Row[Any]]:
    """The next old blocks. Those that the next segment file needs stay, with its first tile."""
    unwritten = db.scalar(sa.select(sa.func.min(SEGMENTS.c.first)).filter_by(is_written=False))
    tip = decode_stored("a row of audit_tip", db.scalars(TIP.select()).one(), TrailTip)
    tile = (tip.sealed if unwritten is None else unwritten) >> TILE_HEIGHT << TILE_HEIGHT
    needed = db.scalar(sa.select(sa.func.max(BLOCKS.c.first)).where(BLOCKS.c.first <= tile)) or 0
    query = BLOCKS.select().where(BLOCKS.c.first < needed)
    query = query.order_by(BLOCKS.c.first).limit(_BLOCKS_PER_QUERY)
    due: list[sa.Row[Any]] = []
    size = 0
    while rows := db.execute(query.where(BLOCKS.c.first >= first)).all():
        for row in rows:
            if row.max_ns >= before_ns or size >= STEP_BYTES or len(due) >= STEP_BLOCKS:
                return due
            due.append(row)
            first, size = row.first + 1, size + len(row.data)
    return due


def _empty(store: Store, rows: list[sa.Row[Any]], db: sa.Connection) -> None:
    """After an UPDATE, SQLite would not reuse the freed space."""
    db.execute(BLOCKS.delete().where(BLOCKS.c.first.between(rows[0].first, rows[-1].first)))
    insert(db, BLOCKS, [(row.first, row.min_ns, row.max_ns, b"") for row in rows])
    store.save_mark(db, MOVED, rows[-1].first + 1)


def _files(folder: Path) -> list[Path]:
    return sorted(glob(folder, "*.segment"))


def _is_old(head: SignedTreeHead, before_ns: int, db: sa.Connection) -> bool:
    last = sa.select(BLOCKS.c.max_ns).where(BLOCKS.c.first < head.size)
    return bool(db.scalars(last.order_by(BLOCKS.c.first.desc()).limit(1)).one() < before_ns)


def _move_file(mover: ColdMover, head: SignedTreeHead, path: Path) -> None:
    mover.objects.write_file(f"segments/{head.key_id[:16]}", path)
    path.unlink()
