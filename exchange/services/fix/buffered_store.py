"""A session store whose commit is one write to a redo log, for a database with a single writer.

A thread applies many commits in one transaction. A query about a session first applies what is
pending, so callers see no difference. The database alone is always a consistent, earlier state.

The commit count covers the database. Beside it is the revision of the redo log's newest commit,
so that an older or missing redo log is noticed too.
"""

from __future__ import annotations

import asyncio
import logging
import time
from contextlib import suppress
from pathlib import Path
from weakref import WeakValueDictionary

import sqlalchemy as sa
from msgspec import msgpack

from exchange.errors import OperatorFault
from exchange.services.fix.redo_log import FILE_BYTES, RedoLog, find_loss, read_records, set_aside
from exchange.services.fix.session_commits import SessionCommit
from exchange.services.fix.store import SessionStore, StoredJournal, TakenOverError
from exchange.services.runtime.state.commit_count import CommitCount
from exchange.services.runtime.state.store_errors import StoreUnavailable

log = logging.getLogger("lockstep.fix")

APPLY_AFTER_S = 1.0
APPLY_AFTER_BYTES = 1 << 20

_encode = msgpack.Encoder().encode
_decode = msgpack.Decoder(list[SessionCommit]).decode


def refuse_unapplied(directory: Path) -> None:
    """Raise OperatorFault if another kind of store would ignore commits in the redo log."""
    if any(read_records(directory)) or find_loss(directory, lambda _: False):
        raise OperatorFault(
            f"fix.database is set, but the redo log in {directory} has commits that only the "
            "default store reads; start once without fix.database, and stop cleanly"
        )


class BufferedStore(SessionStore):
    """The default FIX session store: commits go to a redo log, and a thread applies them to SQL.

    `on_problem` and `on_timeout` may be called on the thread.

    Raises StoreWentBack if database and redo log together may lack a commit.
    """

    def __init__(
        self,
        engine: sa.Engine,
        directory: Path,
        *,
        fsync: bool,
        timeout_s: float = 2.0,
        commits: CommitCount | None = None,
    ) -> None:
        super().__init__(engine, fsync=fsync, timeout_s=timeout_s, commits=commits)
        self._newest = commits.buffered if commits else [0]
        self._pending: list[SessionCommit] = []
        self._owners: WeakValueDictionary[str, StoredJournal] = WeakValueDictionary()
        self._revisions: dict[str, int] = {}
        self._applied_revisions: dict[str, int] = {}
        self._logged = self._applied = self._logged_at_switch = 0  # counts of changes
        self._new_bytes, self._logged_since_ns = 0, time.time_ns()
        self._is_full = asyncio.Event()
        try:
            self._recover(directory)
            self._redo = RedoLog(directory, fsync=fsync)
        except BaseException:
            super().close()
            raise

    def _recover(self, directory: Path) -> None:
        """Apply the changes that continue a session. A backup may also have some after a gap."""
        logged = {(x.comp_id, x.base): x for raw in read_records(directory) for x in _decode(raw)}
        stored = {row.comp_id: row.revision for row in self.sessions()}
        loss = find_loss(
            directory, lambda raw: all(x.revision <= stored.get(x.comp_id, 0) for x in _decode(raw))
        )
        changes = []
        for comp_id in list(stored):
            while change := logged.get((comp_id, stored[comp_id])):
                changes.append(change)
                stored[comp_id] = change.revision
        if loss:  # first, because applied changes would make a gap before them look harmless
            log.error("%s; every session must reset its sequence numbers", loss)
            self.mark_outdated()
        if changes:
            self._apply(changes)
        if loss or changes:
            self._checkpoint()  # durable even without `fsync`, before the log goes
        is_behind = loss or max(stored.values(), default=0) < self._newest[0]
        went_back = self.commits.lost() if self.commits and is_behind else None
        if loss:
            set_aside(directory)
        if went_back:
            raise went_back

    def close(self) -> None:
        """Leave everything in the database. If that fails, the redo log stays."""
        try:
            self.settle()
            self._newest[0] = 0
            self._redo.remove()
        finally:
            self._redo.close()
            super().close()

    def set_fsync(self, *, fsync: bool) -> None:
        """Change whether later commits are synced."""
        super().set_fsync(fsync=fsync)
        self._redo.set_fsync(fsync=fsync)

    def open(self, comp_id: str) -> StoredJournal:
        """Take an existing session over: journals that were opened earlier cannot commit."""
        self._disown(comp_id)
        journal = self._owners[comp_id] = super().open(comp_id)
        journal.is_owned = True  # Only this process can open it again.
        self._revisions[comp_id] = self._applied_revisions[comp_id] = journal.revision
        return journal

    def _disown(self, comp_id: str) -> None:
        if (journal := self._owners.pop(comp_id, None)) is not None:
            journal.is_owned = False

    def delete(self, comp_id: str) -> None:
        """Remove a session with its log."""
        self._disown(comp_id)
        self.settle()
        self._newest[0] = 0
        super().delete(comp_id)
        self._revisions.pop(comp_id, None)
        self._applied_revisions.pop(comp_id, None)
        self._redo.clear()

    def prune(self, comp_id: str, before_ns: int) -> bool:
        """Also drop the copies that a quiet gateway's redo log would keep."""
        if self._logged_since_ns < before_ns:
            self.settle()
            self._redo.clear()
            self._logged_since_ns = time.time_ns()
        return super().prune(comp_id, before_ns)

    def settle(self, comp_id: str = "") -> None:
        """Bring the database up to date for a session, or for all."""
        if comp_id and self._revisions.get(comp_id) == self._applied_revisions.get(comp_id):
            return
        with self._lock:
            if changes := self._pending[:]:
                self._apply(changes)
                del self._pending[: len(changes)]
                self._applied += len(changes)
                self._applied_revisions.update({one.comp_id: one.revision for one in changes})

    async def maintain(self) -> None:
        """Apply commits and make checkpoints on a thread, until cancelled."""
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(APPLY_AFTER_S):
                    await self._is_full.wait()
            self._is_full.clear()
            self._new_bytes = 0
            if self._pending:
                await self._in_background("update", self._settle_and_checkpoint)

    def _settle_and_checkpoint(self) -> None:
        self.settle()
        self._checkpoint()

    def _save_directly(self, changes: list[SessionCommit]) -> None:
        self.settle()
        self._apply(changes)
        for one in changes:
            self._revisions[one.comp_id] = self._applied_revisions[one.comp_id] = one.revision

    def _save(self, changes: list[SessionCommit]) -> None:
        revisions, redo = self._revisions, self._redo
        for change in changes:
            if revisions.get(change.comp_id) != change.base:
                raise TakenOverError(f"FIX session {change.comp_id} has been opened again")
        record = _encode(changes)
        if len(record) > FILE_BYTES // 2:
            self._save_directly(changes)
            return
        if (is_full := not redo.has_room(record)) and self._applied < self._logged_at_switch:
            self.settle()
        try:
            if is_full:
                redo.switch()
                self._logged_at_switch = self._logged
            redo.append(record)
        except OSError as error:
            self._report(problem := f"cannot write the fix redo log: {error}")
            raise StoreUnavailable(problem) from error
        for change in changes:
            revisions[change.comp_id] = change.revision
        self._newest[0] = changes[-1].revision
        self._pending += changes
        self._logged += len(changes)
        self._new_bytes += len(record)
        if self._new_bytes >= APPLY_AFTER_BYTES:
            self._is_full.set()
