"""Admit commands to a bounded queue, batch them into entries and timestamp those.

No I/O, threads or clock: the time is an argument. Group commit needs no timer, because whatever is
queued when the log is free forms the next entry: one command at low load, thousands at high load.

Invariants: log_index rises by one; ts_ns never falls, whatever the clock does (RULEBOOK R1.3); an
admitted submission is in exactly one entry, whole.
"""

from __future__ import annotations

import math
from collections import deque
from typing import NamedTuple

import msgspec

from exchange.errors import ClientFault, Overloaded
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.model.wire.codec import (
    ENTRY_BYTES_MAX,
    ENTRY_COMMANDS_MAX,
    encode_entry,
)
from exchange.sequencer.delay_line import DelayLine
from exchange.sequencer.submission import Submission, lowers_risk

CANCEL_SHARE = 4
"""Cancels are admitted until an owner holds this multiple of the free queue capacity."""


class QueueLimits(NamedTuple):
    """The sequencer's limits on the size of a log entry and on its queue of commands.

    `Sequencer.admit` enforces them.

    An owner may hold at most as much capacity as remains free: half of the queue for one busy
    owner, a third each for two. That leaves room for other members and for operators.

    Attributes:
        entry_commands: commands in one entry.
        entry_bytes: bytes of command records in one entry.
        pending_commands: commands admitted and not yet answered.
        pending_bytes: bytes of those.
    """

    entry_commands: int = 4096
    entry_bytes: int = 1 << 20
    pending_commands: int = 65_536
    pending_bytes: int = 16 << 20


class StageTimes(msgspec.Struct, gc=False):
    """When an entry passed each stage on this node, in monotonic nanoseconds."""

    sequenced: int = 0
    written: int = 0
    committed: int = 0
    matched: int = 0
    answered: int = 0


class Draft(msgspec.Struct, frozen=True):
    """A sequenced log entry with its submissions and the position of each one's first command.

    `submissions` is empty for an entry that was read from the log.
    """

    log_index: int
    ts_ns: int
    entry: bytes
    command_count: int
    submissions: list[tuple[Submission, int]]
    times: StageTimes = msgspec.field(default_factory=StageTimes)


class _QueueShare:
    """The commands and bytes that one member has pending in the sequencer's queue."""

    __slots__ = ("bytes", "commands")

    def __init__(self) -> None:
        self.commands = 0
        self.bytes = 0


_NO_SHARE = _QueueShare()


class Sequencer:
    """Admits commands to a bounded queue, and batches them into timestamped log entries.

    It is not thread-safe: its shell holds a lock around every call.

    Args:
        next_index: log index of the next entry.
        last_ts_ns: time of the newest entry; the next is not below it.
        epoch: leadership under which entries are written.
    """

    def __init__(
        self, *, next_index: int, last_ts_ns: int, epoch: int, bounds: QueueLimits
    ) -> None:
        if bounds.entry_commands > ENTRY_COMMANDS_MAX or bounds.entry_bytes > ENTRY_BYTES_MAX:
            raise ValueError(f"entry bounds above {ENTRY_COMMANDS_MAX} or {ENTRY_BYTES_MAX} bytes")
        self._next_index = next_index
        self._last_ts_ns = last_ts_ns
        self.epoch = epoch
        self._bounds = bounds
        self._waiting: deque[Submission] = deque()
        self.delays = DelayLine()
        self._shares: dict[int, _QueueShare] = {}
        self.pending_commands = 0
        self.pending_bytes = 0

    @property
    def last_ts_ns(self) -> int:
        """Time of the newest draft."""
        return self._last_ts_ns

    @property
    def is_waiting(self) -> bool:
        """Whether something waits for the next draft."""
        return bool(self._waiting) or self.delays.due_ns is not None

    def is_roomy(self, commands: int, size: int) -> bool:
        """Whether a batch this size cannot exceed a queue share."""
        bounds = self._bounds
        return (
            commands <= bounds.entry_commands
            and size <= bounds.entry_bytes
            and 4 * (self.pending_commands + commands) <= bounds.pending_commands
            and 4 * (self.pending_bytes + size) <= bounds.pending_bytes
        )

    def lead(
        self, *, next_index: int, last_ts_ns: int, epoch: int, first: Submission | None
    ) -> None:
        """Start a leadership at the end of the log. The queue must be empty.

        `first` is queued ahead of all later submissions and is exempt from the limits.
        """
        if self._waiting:
            raise ValueError(f"{len(self._waiting)} submissions of the leadership before wait")
        self._next_index = next_index
        self._last_ts_ns = last_ts_ns
        self.epoch = epoch
        if first is not None:
            self._queue(first)

    def take_waiting(self) -> list[Submission]:
        """Empty the queue, for the native loop to draft. They still count against the bounds."""
        waiting = list(self._waiting)
        self._waiting.clear()
        return waiting

    def resume(self, *, next_index: int, last_ts_ns: int, waiting: list[Submission]) -> None:
        """Draft again after the native loop, first the submissions that it did not get to."""
        self._next_index, self._last_ts_ns = next_index, last_ts_ns
        self._waiting.extendleft(reversed(waiting))

    def drop(self) -> list[Submission]:
        """Remove and return all queued submissions, none of which has been written."""
        self.end_delays(math.inf)
        dropped = self.take_waiting()
        for submission in dropped:
            self._free(submission)
        return dropped

    def admit(self, submission: Submission) -> None:
        """Queue a submission.

        Raises:
            ClientFault: it is larger than one entry may be; split it.
            Overloaded: a bound is reached; nothing was queued.
        """
        size = len(submission.body)
        bounds = self._bounds
        if submission.command_count > bounds.entry_commands or size > bounds.entry_bytes:
            raise ClientFault(
                "MESSAGE_TOO_LARGE",
                f"{submission.command_count} commands in {size} bytes; one message takes at most "
                f"{bounds.entry_commands} commands and {bounds.entry_bytes} bytes: split it",
            )
        share = self._shares.get(submission.owner, _NO_SHARE)
        free = bounds.pending_commands - self.pending_commands - submission.command_count
        free_bytes = bounds.pending_bytes - self.pending_bytes - size
        if (share.commands > free or share.bytes > free_bytes) and (
            share.commands > CANCEL_SHARE * free
            or share.bytes > CANCEL_SHARE * free_bytes
            or not lowers_risk(submission.body)
        ):
            raise Overloaded(
                "QUEUE_FULL",
                f"{self.pending_commands} commands wait for the log, {share.commands} of them "
                "yours; nothing of this was queued, try again shortly",
            )
        self._queue(submission)

    def _queue(self, submission: Submission) -> None:
        size = len(submission.body)
        self.pending_commands += submission.command_count
        self.pending_bytes += size
        if submission.owner:
            share = self._shares.get(submission.owner)
            if share is None:
                share = self._shares[submission.owner] = _QueueShare()
            share.commands += submission.command_count
            share.bytes += size
        if not self.delays.hold(submission):
            self._waiting.append(submission)

    def end_delays(self, monotonic_ns: float) -> None:
        """Queue the held submissions that are due."""
        self._waiting.extend(self.delays.release(monotonic_ns))

    def _free(self, submission: Submission) -> None:
        size = len(submission.body)
        self.pending_commands -= submission.command_count
        self.pending_bytes -= size
        if submission.owner:
            share = self._shares[submission.owner]
            share.commands -= submission.command_count
            share.bytes -= size
            if not share.bytes:
                del self._shares[submission.owner]

    def draft(self, now_ns: int, timer_ns: int | None) -> Draft | None:
        """The next entry, or None if nothing waits and no timer is due.

        Args:
            now_ns: what the clock says.
            timer_ns: when the engine's next timer falls due; an entry without commands is made
                for it if nothing else moves the time.
        """
        ts_ns = min(max(now_ns, self._last_ts_ns), TIMESTAMP_MAX_NS)
        if not self._waiting and (timer_ns is None or timer_ns > ts_ns):
            return None
        taken: list[tuple[Submission, int]] = []
        count = 0
        size = 0
        while self._waiting:
            head = self._waiting[0]
            if taken and (
                count + head.command_count > self._bounds.entry_commands
                or size + len(head.body) > self._bounds.entry_bytes
            ):
                break
            taken.append((self._waiting.popleft(), count))
            count += head.command_count
            size += len(head.body)
        body = b"".join([submission.body for submission, _ in taken])
        entry = encode_entry(self._next_index, self.epoch, ts_ns, count, body)
        draft = Draft(self._next_index, ts_ns, entry, count, taken)
        self._next_index += 1
        self._last_ts_ns = ts_ns
        return draft

    def release(self, draft: Draft) -> None:
        """The submissions of a draft were answered; they no longer count against the bounds."""
        for submission, _ in draft.submissions:
            self._free(submission)
