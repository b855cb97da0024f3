"""A read-only event batch, decoded on demand and shared by all consumers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from exchange.model.batches import event_scan
from exchange.model.event import EventKind
from exchange.model.store.histories import Fork, HistoryStarted
from exchange.model.store.namespaces import OUCH_SESSIONS
from exchange.model.store.record_store import RecordChanged
from exchange.model.wire.codec import (
    BATCH_HEAD_SIZE,
    BatchHead,
    EventRecord,
    decode_batch,
    decode_batch_head,
    event_at,
)

_FIRST_KIND = slice(BATCH_HEAD_SIZE + 2, BATCH_HEAD_SIZE + 3)
_HISTORY_STARTED = bytes([EventKind.HISTORY_STARTED])
_RECORDS = event_scan.kinds_of(RecordChanged)


class EventBatch:
    """The events of one log entry, in emission order.

    Args:
        raw: bytes as `Engine.apply` returned them. Decoding raises CodecError lazily.
    """

    def __init__(self, raw: bytes) -> None:
        self.raw = raw
        self._kinds: int | None = None
        self._head: BatchHead | None = None
        self._overview: event_scan.Overview | None = None
        self._events: list[EventRecord] | None = None
        self._by_command: dict[int, list[EventRecord]] | None = None

    @property
    def head(self) -> BatchHead:
        """Log index, time and sequence numbers."""
        if self._head is None:
            self._head = decode_batch_head(self.raw)
        return self._head

    @property
    def fork(self) -> Fork | None:
        """The fork, if a new history starts with this batch."""
        if self.raw[_FIRST_KIND] != _HISTORY_STARTED:
            return None
        event = event_at(self.raw, BATCH_HEAD_SIZE)
        return event.fork if isinstance(event, HistoryStarted) else None

    @property
    def previous_seq(self) -> int:
        """The event before its first one."""
        fork = self.fork
        return fork.fork_seq if fork else self.head.first_seq - 1

    @property
    def events(self) -> list[EventRecord]:
        """All events, by seq."""
        if self._events is None:
            self._events = decode_batch(self.raw)[1]
        return self._events

    @property
    def overview(self) -> event_scan.Overview:
        """What the feeds ask of it, told without making events."""
        if self._overview is None:
            self._overview = event_scan.overview(self)
            self._kinds = self._overview.kinds
        return self._overview

    @property
    def kinds(self) -> int:
        """The kinds of event that are in it, one bit a kind."""
        if self._kinds is None:  # a service needs no overview, which costs far more
            self._kinds = event_scan.scanned_kinds(self) or self.overview.kinds
        return self._kinds

    def undecoded(self) -> EventBatch:
        """A copy without the decoded events, which take several times the memory."""
        copy = EventBatch(self.raw)
        copy._head, copy._kinds = self._head, self._kinds
        return copy

    def of_kinds(self, wanted: event_scan.Kinds) -> list[EventRecord]:
        """The events of the kinds that `event_scan.kinds_of` gave; the others cost nothing."""
        return event_scan.select(self, wanted) if self.kinds & wanted.mask else []

    @property
    def by_command(self) -> dict[int, list[EventRecord]]:
        """Events by the command of the entry that caused them; commands always cause some."""
        if self._by_command is None:
            groups: defaultdict[int, list[EventRecord]] = defaultdict(list)
            for record in self.events:
                groups[record.command_no].append(record)
            self._by_command = dict(groups)
        return self._by_command


def continues(last_seq: int, batch: EventBatch) -> bool:
    """Whether a batch is the next one after an event."""
    return batch.previous_seq == last_seq


def raws_of(batches: Sequence[EventBatch]) -> tuple[bytes, ...]:
    """The bytes of each batch, as native code takes a page."""
    return tuple([batch.raw for batch in batches])


def kinds_in(batches: Sequence[EventBatch]) -> int:
    """The kinds of event in any of the batches, one bit a kind."""
    kinds = 0
    for batch in batches:
        kinds |= batch._kinds or batch.kinds  # noqa: SLF001 - saves a call
    return kinds


def having(batches: Sequence[EventBatch], wanted: event_scan.Kinds) -> list[EventBatch]:
    """The batches with an event of these kinds."""
    is_any = kinds_in(batches) & wanted.mask
    return [batch for batch in batches if batch.kinds & wanted.mask] if is_any else []


def is_session_checkpoint(event: object) -> bool:
    """Whether an event only saves an OUCH session, as a busy node does several times a second."""
    return isinstance(event, RecordChanged) and event.record.namespace == OUCH_SESSIONS


def runs_of(
    batches: Sequence[EventBatch], rare: event_scan.Kinds
) -> Iterator[tuple[bool, Sequence[EventBatch]]]:
    """Split a page into runs of batches with (True) and without an event of some rare kinds.

    Session checkpoints do not count, since only nodes read them.
    """

    def has_rare(batch: EventBatch) -> bool:
        if (found := batch.kinds & rare.mask) != _RECORDS.mask:
            return bool(found)
        return not all(is_session_checkpoint(one.event) for one in batch.of_kinds(_RECORDS))

    if kinds_in(batches) & rare.mask:
        for is_rare, run in groupby(batches, has_rare):
            yield is_rare, list(run)
    elif batches:
        yield False, batches


class Outcome(NamedTuple):
    """The events that one caller's commands caused, as a slice of an entry's event batch.

    They are `command_count` commands from `first_command_no` on.
    """

    batch: EventBatch
    first_command_no: int
    command_count: int

    def of(self, position: int) -> list[EventRecord]:
        """Events that the command at `position` (below `command_count`) caused, in order."""
        return self.batch.by_command.get(self.first_command_no + position, [])

    def of_kinds(self, wanted: event_scan.Kinds) -> list[EventRecord]:
        """Events of these kinds that the submission caused, in order; the others cost nothing."""
        return [one for one in self.batch.of_kinds(wanted) if one.command_no in self._commands]

    def count_of(self, wanted: event_scan.Kinds) -> int:
        """How many events of these kinds the submission caused; none is made."""
        if not self.batch.kinds & wanted.mask:
            return 0
        return event_scan.count(self.batch, wanted, self._commands)

    @property
    def _commands(self) -> range:
        return range(self.first_command_no, self.first_command_no + self.command_count)

    def all(self) -> list[EventRecord]:
        """Events of all commands of the submission, in order."""
        return [record for position in range(self.command_count) for record in self.of(position)]
