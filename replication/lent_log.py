"""A journal whose write-ahead log the native loop writes, for the time of one grant."""

from __future__ import annotations

import threading
from collections.abc import Sequence

from replication.loop_thread import run_at_full_priority
from replication.native_port import GrantLoop, NativeWire
from replication.protocol.native_grant import GrantProgress, NativeGrant
from storage.journal import LmdbJournal


class LentLog:
    """The log's journal while the native loop writes it, for the duration of one grant.

    It is the replica's native log machine. Only the journal's single writer may `begin` and `run`
    it.
    """

    def __init__(self, loop: GrantLoop, journal: LmdbJournal) -> None:
        self.end = loop.end
        self.renew = loop.renew
        self.is_writing_durable_mark = loop.is_writing_durable_mark
        self._loop, self._journal = loop, journal
        self._adopting = threading.Lock()

    def begin(self, grant: NativeGrant, wires: Sequence[NativeWire | None]) -> LentLog:
        """Hand the log and the grant's links over. A link that is gone ends the grant at once."""
        self._loop.begin(grant, list(wires), self._journal.lend())
        self._loop.extend_wal(self._journal.wal_stripes)
        self._journal.after_checkpoint(self._checkpointed)
        return self

    def take(self) -> GrantProgress:
        """Give the journal what was flushed, and return the progress. Any thread."""
        with self._adopting:
            advance, written = self._loop.take_progress()
            for one in written:
                if self._journal.adopt(one):
                    self._journal.after_checkpoint(self._checkpointed)
        return GrantProgress(*advance)

    def run(self) -> list[tuple[int, bytes]]:
        """Serve until the grant ends; return the unwritten entries. Raises DiskFaultError."""
        return self._journal.on_disk(run_at_full_priority, self._loop.run)

    def finish(self, unwritten: list[tuple[int, bytes]]) -> None:
        """Make all entries of the grant durable, once the replica has adopted them."""
        self.take()
        self._journal.take_back()
        self._journal.append(unwritten)

    def _checkpointed(self, free_lap: int | None) -> None:
        if free_lap is None:
            self.end("a disk fault")  # the journal's next append raises it
        else:
            self._loop.extend_wal(self._journal.wal_stripes)
            self._loop.free_lap(free_lap)
