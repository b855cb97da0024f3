"""Follows the event stream and all access logs into the trail, and writes sealed segments."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

import sqlalchemy as sa

from exchange.client import SeqNotAvailableError
from exchange.errors import OperatorFault
from exchange.model.batches.batch import EventBatch
from exchange.model.versions.stored_format import decode_stored
from exchange.rpc.access.access_gaps import gap_event
from exchange.rpc.access.access_log import numbers_in
from exchange.services.audit import merkle, proofs
from exchange.services.audit.access_records import Access
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.cold import MOVED
from exchange.services.audit.forks import fork_event
from exchange.services.audit.heads import NotAuthentic, PublicKey, SignedTreeHead
from exchange.services.audit.node_runs import NodeRuns
from exchange.services.audit.schema import SEGMENTS
from exchange.services.audit.shared_keyring import SharedKeyring
from exchange.services.audit.trail import TrailReader, TrailWriter
from exchange.services.runtime import Context, Position
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.shard import LONG_PAGE_MS, Diverged
from exchange.services.runtime.state.commit_reports import ALARM_S
from exchange.services.runtime.state.rewinding import Rewind
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import BEHIND, StoreUnavailable
from exchange.services.runtime.state.store_rewind import RewindResult
from storage.durable import make_directory, new_file
from storage.presence import exists

BLOCK_RECORDS = 32_768
LINGER_MS = LONG_PAGE_MS
FLUSH_S = 1.0
FRESH_S = 3.0
SEAL_CHECK_S = 60.0
SILENT_S = 30.0
OVERFLOW_NOTICE = "a node's access log overflowed; see `exctl audit trail --kind gap`"


def today() -> str:
    """The UTC date."""
    return datetime.now(UTC).date().isoformat()


def record_fork(
    ctx: Context[Any], writer: TrailWriter, db: sa.Connection, rewind: Rewind
) -> RewindResult:
    """Sign a record that marks the lost tail, and go on after the last kept event."""
    kept = rewind.kept[0]
    writer.append(
        db, AuditBlock.of([], [fork_event(rewind.forks[0], kept)], ctx.directory), today()
    )
    outcome = "they stay in the trail, marked as lost; see `exctl audit trail --lost`"
    return RewindResult(outcome, {0: Position(kept)})


def record_loss(ctx: Context[Any], store: Store, writer: TrailWriter, db: sa.Connection) -> None:
    """Sign a record that the store went back. Events are read again, but not their origins."""
    text = (
        f"the audit store went back to {writer.tip.head.size} records; later logins and origins "
        "of commands may survive only in segments that were sealed before this"
    )
    writer.append(db, AuditBlock.of([], [gap_event(text)], ctx.directory), today())
    store.save_mark(db, BEHIND, 0)


class AuditRecorder:
    """Appends the event stream and the access logs to the audit trail, and seals its segments."""

    def __init__(self, ctx: Context[Any], store: Store, writer: TrailWriter, folder: Path) -> None:
        self._ctx, self.store, self.writer, self._folder = ctx, store, writer, folder
        self._batches: list[EventBatch] = []
        self._access: list[Access] = []
        self._position, self._waiting = store.position, 0
        self._cursors, self._advanced = dict(writer.tip.cursors), asyncio.Event()
        self._flushing, self._sealing, self._dirty = asyncio.Lock(), asyncio.Lock(), asyncio.Event()
        self._writing, self._is_broken = asyncio.Lock(), False
        self._nodes = NodeRuns(writer.tip.nodes)
        self._overflowed_at: float | None = None

    async def run(self) -> None:
        """Record until cancelled."""
        ctx = self._ctx
        ctx.stored(self._position)
        for work in (
            self._follow_access,
            self._watch_nodes,
            self._keep_flushing,
            self._keep_sealing,
        ):
            ctx.spawn(work())
        try:
            while True:
                await self._follow_events()
        except asyncio.CancelledError, Diverged:
            if not self._is_broken:
                await self.flush()  # a node that stops too cannot send its access log again
            raise

    async def catch_up(self) -> None:
        """Store what has happened so far. What is stored stays readable during an outage."""
        if self._ctx.connected:
            with suppress(TimeoutError):
                async with asyncio.timeout(FRESH_S):
                    seq = await self._ctx.home.hurry()
                    ends = await self._ctx.unread_access_logs(self._cursors)
                    await self._reach(seq, ends)
        await self.flush()

    async def _reach(self, seq: int, access_ends: Mapping[str, int]) -> None:
        """Wait until the events have been read up to `seq`, and each access log up to its end."""
        while self._position.seq < seq or any(
            self._cursors.get(log_id, 0) < end for log_id, end in access_ends.items()
        ):
            self._advanced.clear()
            await self._advanced.wait()

    async def flush(self) -> None:
        """Store the waiting records."""
        async with self._flushing:
            if self._waiting or today() > self.writer.tip.day:
                block = AuditBlock.of(self._batches, self._access, self._ctx.directory)
                self._batches, self._access, self._waiting = [], [], 0
                runs, day = dict(self._nodes.runs), today()

                def append(db: sa.Connection) -> None:
                    self.writer.tip.nodes = runs
                    self.writer.append(db, block, day)

                await self.write(append, self._position)

    async def write(
        self, change: Callable[[sa.Connection], None], position: Position | None = None
    ) -> None:
        """Commit a change even if the caller leaves. A failure restarts the service."""

        async def commit() -> None:
            async with self._writing:
                if self._is_broken:
                    raise OperatorFault("an earlier write to the audit trail failed")
                self._is_broken = True  # the writer is ahead of the database until it commits
                await self.store.write(change, position=position)
                self._is_broken = False

        await asyncio.shield(self._ctx.spawn(commit()))

    async def rotate(self, request_id: str) -> None:
        """Change the signing keys."""
        await self.write(partial(self.writer.rotate, request_id=request_id))
        async with self._writing:
            if isinstance(self.writer.keyring, SharedKeyring) and not self._is_broken:
                await asyncio.to_thread(self.writer.keyring.refresh_file)

    async def public_keys(self) -> list[PublicKey]:
        """The chain of keys, without one whose rotation may yet be lost."""
        async with self._writing:
            if self._is_broken:
                raise StoreUnavailable("the last write to the audit trail failed")
            return self.writer.keyring.public

    def segment_lines(
        self, head: SignedTreeHead, keys: list[PublicKey] | None = None
    ) -> Iterator[bytes]:
        """The records under a head, as a segment file; by default with all keys. Blocks."""
        trail = TrailReader(self.store.engine)
        peaks = merkle.peaks(trail.subtree, 0, head.first)
        segment = proofs.SegmentHeader(head, keys or self.writer.keyring.public, peaks)
        yield from segment.lines(trail.checked_blocks(head))

    async def write_segments(self) -> None:
        """Write the file of each sealed segment, once."""
        async with self._sealing:
            for row in await self.store.rows(SEGMENTS.select().filter_by(is_written=False)):
                head = decode_stored("a row of audit_segments", row.head, SignedTreeHead)
                await asyncio.to_thread(self._write_segment, head, await self.public_keys())
                done = SEGMENTS.update().filter_by(first=head.first).values(is_written=True)
                await self.store.execute(done)

    async def _restore_segments(self) -> None:
        """Write the files that another host, or a lost disk, has had. Cold storage has the old."""
        written = SEGMENTS.select().filter_by(is_written=True).order_by(SEGMENTS.c.first.desc())
        for row in await self.store.rows(written):
            head = decode_stored("a row of audit_segments", row.head, SignedTreeHead)
            if head.first < self.store.marks.get(MOVED, 0):
                return
            if not exists(self._folder / head.segment):
                keys = await self.public_keys()
                counts = {key.key_id: count for count, key in enumerate(keys, 1)}
                keys_then = keys[: counts.get(head.key_id)]  # as in the first file
                await asyncio.to_thread(self._write_segment, head, keys_then)

    def _write_segment(self, head: SignedTreeHead, keys: list[PublicKey]) -> None:
        path = self._folder / head.segment
        head.verify(keys)
        if exists(path):
            with path.open("rb") as file:
                if proofs.verify(file, keys).head != head:
                    raise NotAuthentic(f"{path} exists with other records; move it away")
            return
        make_directory(self._folder)
        with new_file(path, 0o400) as new:
            new.writelines(self.segment_lines(head, keys))
            new.seek(0)
            proofs.verify(new, keys)

    async def _follow_events(self) -> None:
        try:
            async for page in self._ctx.events(self._position, linger_ms=LINGER_MS):
                if page.batches:
                    self._position = page.position
                    self._batches += page.batches
                    signed = {fork.first_seq for _, fork in self.writer.tip.forks}
                    for fork in filter(None, (batch.fork for batch in page.batches)):
                        if fork.first_seq not in signed:  # nothing that the trail had was lost
                            self._access.append(fork_event(fork, fork.fork_seq))
                    await self._added(sum(batch.head.event_count for batch in page.batches))
        except SeqNotAvailableError:
            _, position = await self._ctx.snapshot()
            await self.store.note_gap(0, position.seq)
            self._gap(f"events {self._position.seq + 1} to {position.seq} were pruned")
            self._position = position
            await self._added(1)

    async def _follow_access(self) -> None:
        # Events that were missed during a stop go first, unless reading them takes too long.
        with suppress(TimeoutError):
            async with asyncio.timeout(FRESH_S):
                await self._reach(self._ctx.home.heard_seq, {})
        cursors = self._cursors
        async for message in self._ctx.access_messages(cursors):
            page, numbers, overflowed = message.packed, numbers_in(message.packed), 0
            if numbers:
                log_id = page.log_id
                if overflowed := numbers[0] - cursors.get(log_id, 0) - 1:
                    self._gap(
                        f"{overflowed} access events overflowed the buffer of node run {log_id}"
                    )
                cursors[log_id] = numbers[-1]
                self._access.append(page)
            is_news = self._nodes.is_news(message)
            if gap := self._nodes.observe(message, cursors):
                self._node_gap(gap)
            if numbers or is_news:
                await self._added(len(numbers) + is_news)
            if is_news:
                await self.flush()  # a standby must know of the run before this host is lost
            if overflowed:
                await self._note_overflow()

    async def _watch_nodes(self) -> None:
        """Record the nodes that vanish, and end the alarm of an overflow."""
        while True:
            if gaps := self._nodes.drop_silent(self._ctx.answering_nodes, SILENT_S):
                for gap in gaps:
                    self._node_gap(gap)
                await self._added(len(gaps))
            if self._overflowed_at and time.monotonic() > self._overflowed_at + ALARM_S:
                self._overflowed_at = None
                self.store.on_gap(0, self.store.gap(0))  # pruned events keep the same alarm raised
            await asyncio.sleep(SILENT_S / 30)

    async def _note_overflow(self) -> None:
        is_first = self._overflowed_at is None
        self._overflowed_at = time.monotonic()
        if is_first:
            await self._ctx.notice(OVERFLOW_NOTICE)

    def _node_gap(self, text: str) -> None:
        """No alarm: the loss of a node has its own, and the operator cannot undo this one."""
        self._ctx.log.warning("%s", text)
        self._access.append(gap_event(text))

    def _gap(self, text: str) -> None:
        self._ctx.alarm("gap", text)
        self._access.append(gap_event(text))

    async def _added(self, count: int) -> None:
        self._waiting += count
        self._dirty.set()
        self._advanced.set()
        if self._waiting >= BLOCK_RECORDS:
            await self.flush()

    async def _keep_flushing(self) -> None:
        while await self._dirty.wait():
            await asyncio.sleep(FLUSH_S)
            self._dirty.clear()
            await self.flush()

    async def _keep_sealing(self) -> None:
        may_lack_files = self.store.is_shared and not self._ctx.config.segments_dir
        while True:
            await self.flush()
            try:
                await self.write_segments()
                if may_lack_files:
                    await self._restore_segments()
                    may_lack_files = False
                self._ctx.alarm("segment", "")
            except (OSError, NotAuthentic, ColdUnavailable) as error:
                self._ctx.alarm("segment", f"cannot write a sealed segment: {error}")
                if isinstance(error, NotAuthentic):
                    self._ctx.alarm("integrity", f"a sealed segment fails verification: {error}")
            await asyncio.sleep(SEAL_CHECK_S)
