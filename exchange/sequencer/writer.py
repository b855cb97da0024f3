"""Draft and append the primary's entries, and track them until they commit.

Threads: everything is called with the committer's lock held, except `write`, which belongs to one
thread at a time: so entries are written in the order of their drafts.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable

from exchange.errors import ExchangeError, NotLeader, NotServing, OutcomeUnknown
from exchange.model.wire.codec import decode_entry_head
from exchange.sequencer.ports import PRIMARY, Clock, LogView, ReplicatedLog
from exchange.sequencer.sequencer import Draft, Sequencer
from exchange.sequencer.submission import Submission

CLOCK_RECHECK_S = 1.0
"""Longest sleep towards a timer; bounds the delay if the wall clock is moved forward."""

WINDOW_ENTRIES = 64
WINDOW_BYTES = 16 << 20
"""Limits on entries in flight; drafting waits when either is reached."""


class EntryWriter:
    """Drafts and appends the primary's log entries, and tracks them until they commit.

    Args:
        abandon: called with submissions that this node will not answer, and the reason.
        first_of_epoch: builds the first submission of a new leadership.

    Attributes:
        view: the role in effect here; the log's view may be newer until `follow` is called.
    """

    def __init__(
        self,
        sequencer: Sequencer,
        log: ReplicatedLog,
        clock: Clock,
        lock: threading.Lock,
        *,
        abandon: Callable[[list[Submission], ExchangeError], None],
        first_of_epoch: Callable[[int], Submission] | None,
    ) -> None:
        self.view = log.view
        self._sequencer = sequencer
        self._log = log
        self._clock = clock
        self._lock = lock
        self._abandon = abandon
        self._first_of_epoch = first_of_epoch
        self._in_flight: deque[Draft] = deque()
        self._in_flight_bytes = 0

    def admit(self, submission: Submission) -> None:
        """Queue a submission. Raises as `Sequencer.admit`, and NotLeader."""
        view = self._log.view
        if view.role != PRIMARY or view.since != self.view.since:
            raise _not_leader(view)
        self._sequencer.admit(submission)

    def draft(self, timer_ns: int | None) -> tuple[Draft | None, float | None]:
        """The next entry if one may be written now, or how many seconds a timer is away.

        Args:
            timer_ns: when the engine's next timer falls due.
        """
        if self.view.role != PRIMARY or not self._has_room() or self._log.is_held:
            return None, None
        if self._in_flight and timer_ns is not None and self._sequencer.last_ts_ns >= timer_ns:
            timer_ns = None  # an entry in flight already fires it
        steady_ns = time.monotonic_ns()
        self._sequencer.end_delays(steady_ns)
        now_ns = self._clock.now_ns()
        draft = self._sequencer.draft(now_ns, timer_ns)
        if draft is not None:
            # Noted before it is written: it may be committed, by the others, while it is written.
            self.track(draft)
            draft.times.sequenced = steady_ns
            return draft, None
        if (due_ns := self._sequencer.delays.due_ns) is not None:
            due_ns += now_ns - steady_ns
            timer_ns = due_ns if timer_ns is None else min(timer_ns, due_ns)
        if timer_ns is None:
            return None, None
        return None, min(max(timer_ns - now_ns, 0) / 1e9, CLOCK_RECHECK_S)

    def track(self, draft: Draft) -> None:
        """Count an entry as in flight."""
        self._in_flight.append(draft)
        self._in_flight_bytes += len(draft.entry)

    def _has_room(self) -> bool:
        return len(self._in_flight) < WINDOW_ENTRIES and self._in_flight_bytes < WINDOW_BYTES

    def write(self, draft: Draft) -> None:
        """Durably append a draft. The caller holds the write duty but not the lock."""
        if self._log.append([(draft.log_index, draft.entry)]):
            draft.times.written = time.monotonic_ns()
            return
        with self._lock:
            self._in_flight.pop()
            self._in_flight_bytes -= len(draft.entry)
            self._sequencer.release(draft)
        dropped = [submission for submission, _ in draft.submissions]
        self._abandon(dropped, _not_leader(self._log.view))

    @property
    def oldest(self) -> Draft | None:
        """The oldest of this leadership's entries in flight, if any."""
        return self._in_flight[0] if self._in_flight else None

    def take_oldest(self) -> None:
        """Remove the oldest entry from the in-flight window once it has committed."""
        self._in_flight_bytes -= len(self._in_flight.popleft().entry)

    def lead(self, *, applied_index: int, now_ns: int) -> None:
        """Begin a leadership after everything that the log holds, committed or not.

        Args:
            applied_index: newest entry that the engine has.
            now_ns: time of that entry.
        """
        last = self._log.last_index
        last_ts_ns = now_ns
        if last > applied_index:
            last_ts_ns = max(now_ns, decode_entry_head(self._log.read(last)).ts_ns)
        epoch = self.view.epoch
        first = self._first_of_epoch(epoch) if self._first_of_epoch else None
        self._sequencer.lead(next_index=last + 1, last_ts_ns=last_ts_ns, epoch=epoch, first=first)

    def follow(self, view: LogView, *, applied_index: int, now_ns: int) -> None:
        """Adopt a new role or epoch while both duties are free. See `lead` for the arguments.

        Entries in flight survive an epoch increase within one leadership. Any other change abandons
        their submissions.
        """
        before, self.view = self.view, view
        if view.role == before.role == PRIMARY and view.since == before.since:
            self._sequencer.epoch = view.epoch
            return
        self._end(_not_leader(view))
        if view.role == PRIMARY:
            self.lead(applied_index=applied_index, now_ns=now_ns)

    def give_up(self) -> None:
        """Abandon all queued and in-flight submissions at shutdown."""
        self._end(NotServing("STOPPING", "this node is stopping"))

    # Written submissions fail with OutcomeUnknown. Queued ones never reached the log and get `why`.
    def _end(self, why: ExchangeError) -> None:
        lost: list[Submission] = []
        for draft in self._in_flight:
            lost.extend(submission for submission, _ in draft.submissions)
            self._sequencer.release(draft)
        self._in_flight.clear()
        self._in_flight_bytes = 0
        if lost:
            self._abandon(
                lost,
                OutcomeUnknown(
                    "this node lost leadership before the command was known to be committed; "
                    "retry it with the same cl_ord_id or request_id, or ask"
                ),
            )
        waiting = self._sequencer.drop()
        if waiting:
            self._abandon(waiting, why)


def _not_leader(view: LogView) -> NotLeader:
    leader = "" if view.role == PRIMARY else view.primary  # our leadership is starting or ending
    return NotLeader(leader, "", view.epoch)
