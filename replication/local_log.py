"""The log of a cluster of one node: what is durable here is committed.

The one-node implementation of the port that the exchange sees (`exchange/sequencer/ports.py`);
`replicator.py` is the other. No thread of its own.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterator, Sequence

from replication.lent_log import LentLog
from replication.log_view import PRIMARY, STOPPED, EntryJournal, RoleView
from replication.native_port import GrantLoop
from replication.protocol.native_grant import NativeGrant
from storage.journal import LmdbJournal

_FOR_EVER_NS = (1 << 64) - 1


class LocalLog:
    """The log of a single node without replication: an entry commits once it is flushed.

    The node is primary until `stop`.

    Args:
        journal: of this node.
        epoch: the leadership under which it writes, durable in the register already.
        node_name: of this node.
    """

    def __init__(self, journal: EntryJournal, *, epoch: int, node_name: str) -> None:
        self._journal = journal
        self._view = RoleView(PRIMARY, epoch, node_name, epoch)
        self.is_read = False
        self._is_pruning = False
        self._lent: LentLog | None = None
        self._writing = threading.Lock()
        self._on_change: Callable[[], None] = _nobody

    @property
    def view(self) -> RoleView:
        """Role, epoch and primary."""
        return self._view

    @property
    def committed_index(self) -> int:
        """The newest entry, since every flushed entry is committed."""
        return self._journal.last_index

    @property
    def may_serve(self) -> bool:
        """True until `stop`."""
        return self._view.role == PRIMARY

    @property
    def lease_s(self) -> float:
        """For ever, until `stop`."""
        return math.inf if self.may_serve else 0.0

    @property
    def is_cut_off(self) -> bool:
        """False: there is nobody else."""
        return False

    @property
    def is_held(self) -> bool:
        """False: there is nobody to hand over to."""
        return False

    @property
    def pause(self) -> str:
        """Always "": a single node never waits for a second copy."""
        return ""

    @property
    def age_ns(self) -> int:
        """0: nobody else could have anything newer."""
        return 0

    @property
    def first_index(self) -> int:
        """Oldest entry kept."""
        return self._journal.first_index

    @property
    def last_index(self) -> int:
        """Newest entry."""
        return self._journal.last_index

    @property
    def is_granted(self) -> bool:
        """Whether the native loop writes the log."""
        return self._lent is not None

    @property
    def why_no_grant(self) -> str:
        """What stands against a grant, or ""."""
        return "stopping" if not self.may_serve else "pruning" if self._is_pruning else ""

    def grant(self, loop: GrantLoop) -> Callable[[], None] | None:
        """Lend the log to a loop, and return what runs it; None if not now."""
        journal = self._journal
        if not isinstance(journal, LmdbJournal):
            return None
        self._writing.acquire()
        last, digest = journal.last_index, journal.last_chain_digest
        alone = NativeGrant(True, b"", [], [], last, digest, last)  # noqa: FBT003 - it leads
        try:
            self._lent = lent = LentLog(loop, journal).begin(alone, [])
        except BaseException:
            self._writing.release()
            raise
        lent.renew(_FOR_EVER_NS, 0, 0)
        self._review()  # after `_lent` is set, so that no recall misses it

        def run() -> None:
            try:
                lent.finish(lent.run())
            finally:
                self._lent = None
                self._writing.release()

        return run

    def catch_up(self) -> None:
        """Adopt what the native loop has logged."""
        if lent := self._lent:
            lent.take()

    def append(self, entries: Sequence[tuple[int, bytes]]) -> bool:
        """Write entries; durable and committed on return. False after `stop`."""
        if self._view.role != PRIMARY:
            return False
        with self._writing:
            self._journal.append(entries)
        return True

    def delete_prefix(self, before: int) -> None:
        """Drop the entries below `before`; durable on return."""
        journal = self._journal
        if self._lent and isinstance(journal, LmdbJournal) and before <= journal.checkpointed_index:
            journal.delete_prefix(before)
            return
        self._is_pruning = True
        self._review()
        with self._writing:
            self._is_pruning = False
            journal.delete_prefix(before)

    def read(self, index: int) -> bytes:
        return self._journal.read(index)

    def scan(self, start: int, stop: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Entries start..stop (exclusive) in order."""
        return self._journal.scan(start, stop)

    def applied(self, log_index: int, events_digest: bytes) -> None:
        """Mark the last append as durable, now that this delays no reply. Ignores the digest."""
        if self._writing.acquire(blocking=False):
            try:
                self._journal.note_durable()
            finally:
                self._writing.release()

    def listen(self, on_change: Callable[[], None]) -> None:
        """Call `on_change` when `stop` was called; entries are committed when `append` returns."""
        self._on_change = on_change

    def stop(self) -> None:
        """Take no more entries."""
        self._view = RoleView(STOPPED, self._view.epoch, "")
        self._review()
        self._on_change()

    def _review(self) -> None:
        if (lent := self._lent) and (why := self.why_no_grant):
            lent.end(why)


def _nobody() -> None:
    """No-op default listener."""
