"""Serialize a node's log writes: follower appends, truncations and snapshot installs.

A primary writes its own entries on another thread, which excludes this writer with `hold`. Queued
appends are merged into one flush. A fault is reported once and ends the writer, so nothing is
written after a failed flush.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from typing import Final

from replication.log_view import EntryJournal
from replication.protocol.effects import WriteEntries

JOIN_BYTES_MAX: Final = 8 << 20
"""Entries written in one transaction, bytes; bounds how long others wait for it."""

RECHECK_S: Final = 0.02
"""How often `hold` rechecks `is_wanted` while it waits."""


Work = WriteEntries | Callable[[], None]


class LogWriter:
    """The thread that writes a follower's log: appends, truncations and snapshot installs.

    It runs the queued writes in order.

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
        self._holders = 0  # threads waiting in `hold`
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

    def put(self, work: Work) -> None:
        """Queue entries, or something else that changes the log; any thread."""
        with self._lock:
            self._queue.append(work)
            self._wake.notify_all()

    def on_tick(self) -> None:
        """Mark the last entry as durable if none arrived since the previous tick. One thread.

        Under load each append marks its predecessor, and a separate write would only add latency.
        """
        last = self._journal.last_chain_digest
        if last == self._last_at_tick and last != self._noted:
            self._noted = last
            self.put(self._journal.note_durable)
        self._last_at_tick = last

    @property
    def has_queued(self) -> bool:
        """Whether work waits behind that which is being done."""
        return bool(self._queue)

    @property
    def is_waited_for(self) -> bool:
        """Whether somebody waits in `hold`."""
        return self._holders > 0

    def hold(self, is_wanted: Callable[[], bool]) -> bool:
        """Wait for the queue to drain, then take exclusive write access until `let_go`.

        Waits only while `is_wanted()` is true, so a constant False makes this a try-lock.

        Returns:
            False if access was not acquired: it was no longer wanted, or the writer has stopped.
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
            # Atomic with the queue check: work that started in between could wait for this thread
            # and deadlock.
            self._is_held = self._open
            return self._open

    def let_go(self) -> None:
        """Release the exclusive access taken by `hold`."""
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
        if isinstance(work, WriteEntries):
            self._journal.append(work.entries, committed=work.committed)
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

    # Under the lock: pop the next job, merging consecutive appends.
    def _take(self) -> Work:
        self._busy = True
        work = self._queue.popleft()
        if not self._queue or not isinstance(work, WriteEntries):
            return work
        entries, committed, size = list(work.entries), work.committed, work.size
        while self._queue and isinstance(follows := self._queue[0], WriteEntries):
            size += follows.size
            if size > JOIN_BYTES_MAX:
                break
            self._queue.popleft()
            entries += follows.entries
            committed = max(committed, follows.committed)
        return WriteEntries(entries, committed)
