"""The one writer of the log on a node: appends of a follower, cuts, snapshots, in order.

A primary's own entries are written by the thread that drafts them (`hold`), never at the same time
as anything here. Waiting appends are joined: one flush for all of them. A fault is reported once
and ends the writer: after a failed flush nothing is written any more.

Small appends that nothing waits before are written by the thread that received them (`attend`),
which saves the wake-up of another one on the way to the acknowledgement.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Final

from replication.log_view import EntryJournal
from replication.protocol.effects import Append

JOIN_BYTES_MAX: Final = 8 << 20
"""Entries written in one transaction, bytes; bounds how long others wait for it."""

HERE_BYTES_MAX: Final = 32 << 10
"""Entries that the receiving thread writes itself; beyond that receiving the next ones while these
are written is worth more."""

HERE_S_MAX: Final = 0.05
"""After a flush that took longer the writer's thread does the next: heartbeats are to be answered
while a slow disk works."""

RECHECK_S: Final = 0.02
"""How often somebody who waits for the writer looks whether it still matters."""


Work = Append | Callable[[], None]


class LogWriter:
    """Writes what it is given.

    Args:
        journal: of this node.
        on_durable: called on the writer's thread: flushed up to (index, chain digest).
        on_fault: called once; the process must stop.
    """

    def __init__(
        self,
        journal: EntryJournal,
        on_durable: Callable[[int, bytes], None],
        on_fault: Callable[[BaseException], None],
    ) -> None:
        self._journal = journal
        self._on_durable = on_durable
        self._on_fault = on_fault
        self._queue: deque[Work] = deque()
        self._lock = threading.Lock()
        self._wake = threading.Condition(self._lock)
        self._busy = False
        self._is_held = False
        self._holders = 0  # who wait until nothing is queued
        self._here_since = 0.0
        self._is_slow = False
        self._last_at_tick = self._noted = journal.last_chain_digest
        self._open = True
        self._thread = threading.Thread(target=self._run, name="log-writer", daemon=True)

    def start(self) -> None:
        """Begin to write."""
        self._thread.start()

    def stop(self) -> None:
        """Finish what waits and end; safe if it never started."""
        with self._lock:
            self._open = False
            self._wake.notify_all()
        if self._thread.ident is not None and self._thread is not threading.current_thread():
            self._thread.join()

    def put(self, work: Work, *, is_attended: bool = False) -> None:
        """Queue entries, or something else that changes the log; any thread.

        `is_attended`: the caller calls `attend` next, so the writer's thread need not wake up.
        """
        with self._lock:
            self._queue.append(work)
            if not is_attended:
                self._wake.notify_all()

    def attend(self) -> None:
        """See that what was queued is written: here if it is little, else by the writer's thread.

        On a thread that may wait for the disk.
        """
        if not self._queue:
            return
        with self._lock:
            if self._busy or self._is_held or not self._open or not self._queue:
                return  # who is busy, or lets go, looks at the queue again
            size = 0
            for work in self._queue:
                if isinstance(work, Append):
                    size += work.size
                if self._is_slow or size > HERE_BYTES_MAX or not isinstance(work, Append):
                    self._wake.notify_all()
                    return
            work = self._take()
            self._here_since = time.monotonic()
        try:
            self._do(work)
        except BaseException as error:  # outermost: as in `_run`
            self._end(error)
        finally:
            self._here_since = 0.0

    def on_tick(self) -> None:
        """Have the last entry noted as durable, if none came since the call before; one thread.

        While entries come, each says so of the one before, and the note would only hold them up.
        """
        last = self._journal.last_chain_digest
        if last == self._last_at_tick and last != self._noted:
            self._noted = last
            self.put(self._journal.note_durable)
        self._last_at_tick = last

    @property
    def waits_here_s(self) -> float:
        """For how long a thread that called `attend` waits for the disk by now."""
        since = self._here_since
        return time.monotonic() - since if since else 0.0

    @property
    def is_waited_for(self) -> bool:
        """Whether somebody waits in `hold`."""
        return self._holders > 0

    def hold(self, is_wanted: Callable[[], bool]) -> bool:
        """Wait until everything queued is done and keep the writer still until `let_go`.

        It waits only while `is_wanted`: where that is never so, it takes what is free.

        Returns:
            False, and nothing is held: it was no longer wanted, or the writer has ended.
        """
        with self._lock:
            self._holders += 1
            try:
                while self._queue or self._busy or self._is_held:
                    if not self._open or not is_wanted():
                        return False
                    self._wake.wait(RECHECK_S)
            finally:
                self._holders -= 1
            # In one step with the look at the queue: work that begins after it may wait for the
            # very thread that would wait for it here.
            self._is_held = self._open
            return self._open

    def let_go(self) -> None:
        """End of `hold`."""
        with self._lock:
            self._is_held = False
            if self._queue or self._holders or not self._open:
                self._wake.notify_all()

    def _run(self) -> None:
        try:
            while (work := self._next()) is not None:
                self._do(work)
        except BaseException as error:  # outermost: a log that cannot be written stops the node
            self._end(error)

    def _do(self, work: Work) -> None:
        if isinstance(work, Append):
            began = time.monotonic()
            self._journal.append(work.entries, committed=work.committed)
            self._is_slow = time.monotonic() - began > HERE_S_MAX
            self._on_durable(self._journal.last_index, self._journal.last_chain_digest)
        else:
            work()
        with self._lock:
            self._busy = False
            if self._queue or self._holders or not self._open:
                self._wake.notify_all()

    def _end(self, error: BaseException) -> None:
        with self._lock:
            self._open = False
            self._busy = False
            self._wake.notify_all()
        self._on_fault(error)

    def _next(self) -> Work | None:
        with self._lock:
            while self._busy or self._is_held or not self._queue:
                if not self._open and not self._busy and not self._queue:
                    return None
                self._wake.wait()
            return self._take()

    # Under the lock: the next work; appends that wait one after another become one.
    def _take(self) -> Work:
        self._busy = True
        work = self._queue.popleft()
        if not self._queue or not isinstance(work, Append):
            return work
        entries, committed, size = list(work.entries), work.committed, work.size
        while self._queue and isinstance(follows := self._queue[0], Append):
            size += follows.size
            if size > JOIN_BYTES_MAX:
                break
            self._queue.popleft()
            entries += follows.entries
            committed = max(committed, follows.committed)
        return Append(entries, committed)
