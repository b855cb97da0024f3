"""A bounded buffer of logins, refusals and command origins, which the audit service drains.

Addresses are personal data, so they stay out of the replicated log.
"""

from __future__ import annotations

import secrets
import struct
import time
from array import array
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar
from typing import NamedTuple

import msgspec

from exchange.api.v1.runtime_service_pb2 import (
    AccessEvent,
    PackedAccessEvents,
    SubscribeAccessEventsResponse,
)
from exchange.model.batches.batch import Outcome
from exchange.rpc.access.permissions import role_of
from exchange.rpc.access.principal import Principal

EVENTS_MAX = 65_536
"""The most items in a log. Commands that were submitted together are one item."""

NUMBERS_MAX = 1 << 20
"""The most events in a log, counting each caller's commands within an item."""

TEXT_BYTES_MAX = 250


class RequestOrigin(NamedTuple):
    """The origin of a request, for the access log: the caller, its address and the action."""

    log: AccessLog
    principal: Principal
    address: str
    action: str

    def record(self, kind: str, detail: str = "") -> None:
        """Log a login, logout, refusal or action."""
        self.log.add(self.event(kind, detail))

    def event(self, kind: str, detail: str = "") -> AccessEvent:
        principal = self.principal
        return AccessEvent(
            ts_ns=time.time_ns(),
            kind=kind,
            principal=_clip(principal.name),
            member=principal.member,
            role=role_of(principal),
            credential=_clip(principal.credential),
            address=_clip(principal.address or self.address),
            gateway=principal.gateway or self.log.gateway,
            action=_clip(self.action),
            detail=_clip(detail),
        )


ORIGIN: ContextVar[RequestOrigin | None] = ContextVar("origin", default=None)
"""The request that the current task serves. Commands that it submits are attributed to it."""


class _CommandRun(msgspec.Struct):
    """Consecutive commands of one log entry that came from one origin."""

    origin: RequestOrigin
    log_index: int
    ts_ns: int
    arrival_ts_ns: int
    first_command_no: int
    command_count: int


ROW = struct.Struct("<QqqI4xII")
"""The layout of the native loop's `AccessLogRow`, and of a row of PackedAccessEvents."""

_ORIGIN_WORDS = slice(6, None, ROW.size // 4)
"""Selects each row's origin from packed rows that are read as 32-bit words."""


class _Commands(NamedTuple):
    """An item of the access log: consecutive commands of an entry, `counts` from each origin."""

    origins: Sequence[RequestOrigin]
    counts: Sequence[int]
    ts_ns: int
    log_index: int
    first_command_no: int
    arrival_ts_ns: int

    def rows(self, start: int, end: int) -> Iterator[_CommandRun]:
        command_no = self.first_command_no + sum(self.counts[:start])
        for origin, count in zip(self.origins[start:end], self.counts[start:end], strict=True):
            yield _CommandRun(
                origin, self.log_index, self.ts_ns, self.arrival_ts_ns, command_no, count
            )
            command_no += count


class _PackedCommands(NamedTuple):
    """An item of the access log: the native loop's packed rows, and each session's origin."""

    packed: bytes
    origins: dict[int, RequestOrigin]

    def rows(self, start: int, end: int) -> Iterator[_CommandRun]:
        part = self.packed[start * ROW.size : end * ROW.size]
        for log_index, ts_ns, arrival_ns, session_id, command_no, count in ROW.iter_unpack(part):
            origin = self.origins[session_id]
            yield _CommandRun(origin, log_index, ts_ns, arrival_ns, command_no, count)


_Item = AccessEvent | _Commands | _PackedCommands


class _Packer:
    """Builds a PackedAccessEvents page: fixed rows, which refer to a list of distinct origins."""

    def __init__(self) -> None:
        self.origins: list[bytes] = []
        self.rows = bytearray()
        self._index_by_identity: dict[int, int] = {}

    def add(self, item: _Item, start: int, end: int) -> None:
        """Add the events of an item from position `start` up to `end`."""
        if isinstance(item, _PackedCommands):
            self._add_packed(item, start, end)
        elif isinstance(item, _Commands):
            for run in item.rows(start, end):
                self._add_row(run, self._index_of(run.origin))
        else:
            self._add_event(item)

    def page(self, log_id: str, first_number: int) -> PackedAccessEvents:
        return PackedAccessEvents(
            log_id=log_id, first_number=first_number, origins=self.origins, rows=bytes(self.rows)
        )

    def _add_packed(self, item: _PackedCommands, start: int, end: int) -> None:
        """Copy the native loop's rows, with each session id replaced by its origin's index."""
        words = array("I", item.packed[start * ROW.size : end * ROW.size])
        session_ids = words[_ORIGIN_WORDS].tolist()
        indexes = {session: self._index_of(item.origins[session]) for session in set(session_ids)}
        words[_ORIGIN_WORDS] = array("I", [indexes[session] for session in session_ids])
        self.rows += words

    def _add_event(self, event: AccessEvent) -> None:
        """Put an event's numbers in a row, and its other fields in an origin of its own."""
        self._add_row(event, len(self.origins))
        origin = AccessEvent()
        origin.CopyFrom(event)
        origin.log_id = ""
        origin.number = 0
        origin.log_index = 0
        origin.ts_ns = 0
        origin.arrival_ts_ns = 0
        origin.first_command_no = 0
        origin.command_count = 0
        self.origins.append(origin.SerializeToString())

    def _add_row(self, source: _CommandRun | AccessEvent, origin_index: int) -> None:
        self.rows += ROW.pack(
            source.log_index,
            source.ts_ns,
            source.arrival_ts_ns,
            origin_index,
            source.first_command_no,
            source.command_count,
        )

    def _index_of(self, origin: RequestOrigin) -> int:
        """The origin's place in `origins`, where it is added at its first use."""
        index = self._index_by_identity.get(id(origin))
        if index is None:
            index = len(self.origins)
            self._index_by_identity[id(origin)] = index
            event = origin.event("command")
            event.ts_ns = 0
            self.origins.append(event.SerializeToString())
        return index


def packed_events(events: Sequence[AccessEvent]) -> PackedAccessEvents:
    """The packed form of one or more consecutive events of a log."""
    packer = _Packer()
    for event in events:
        packer.add(event, 0, 1)
    return packer.page(events[0].log_id, events[0].number)


def numbers_in(page: PackedAccessEvents) -> range:
    """The numbers of a page's events."""
    return range(page.first_number, page.first_number + len(page.rows) // ROW.size)


def unpacked(page: PackedAccessEvents) -> Iterator[AccessEvent]:
    log_id = page.log_id
    origins = list(page.origins)
    for number, row in enumerate(ROW.iter_unpack(page.rows), page.first_number):
        log_index, ts_ns, arrival_ts_ns, origin_index, first_command_no, command_count = row
        event = AccessEvent.FromString(origins[origin_index])
        event.log_id = log_id
        event.number = number
        event.log_index = log_index
        event.ts_ns = ts_ns
        event.arrival_ts_ns = arrival_ts_ns
        event.first_command_no = first_command_no
        event.command_count = command_count
        yield event


def record_rows(packed: bytes, origin_of: Callable[[int], RequestOrigin]) -> None:
    """Log where the commands of the native loop's sessions came from."""
    if packed:
        session_ids = memoryview(packed).cast("I")[_ORIGIN_WORDS]
        origins = {session_id: origin_of(session_id) for session_id in set(session_ids)}
        access_log = origins[session_ids[0]].log  # All sessions of a node share one.
        access_log.add(_PackedCommands(packed, origins), len(session_ids))


def with_origin(done: Callable[[Outcome], None], count: int) -> Callable[[Outcome], None]:
    """Wrap a submission's callback so that it also logs where the commands came from."""
    origin = ORIGIN.get()
    return done if origin is None else with_origins(done, (origin,), (count,))


def with_origins(
    done: Callable[[Outcome], None], origins: Sequence[RequestOrigin], counts: Sequence[int]
) -> Callable[[Outcome], None]:
    """Wrap the callback of a submission that has `counts` commands from each of `origins`."""
    arrival_ns = time.time_ns()

    def record(outcome: Outcome) -> None:
        head = outcome.batch.head
        first = outcome.first_command_no
        commands = _Commands(origins, counts, head.ts_ns, head.log_index, first, arrival_ns)
        origins[0].log.add(commands, len(origins))
        done(outcome)

    return record


class _ReadRange(NamedTuple):
    """The part of an access log that a read covers: its first item, and its events' numbers."""

    item_index: int
    after_number: int
    last_number: int


class AccessLog:
    """A process's buffer of logins, refusals and command origins, which the audit service reads.

    Events are numbered from 1, and only the newest are kept. Event loop thread only.

    Attributes:
        delivered: the last number that a reader has been sent.
        previous_log_id, previous_delivered: those of a node's run before this one.
    """

    def __init__(self, gateway: str = "grpc") -> None:
        self.gateway = gateway
        self.log_id = secrets.token_hex(8)
        self.count = 0
        self.delivered = 0
        self.previous_log_id = ""
        self.previous_delivered = 0
        self._items: deque[_Item] = deque(maxlen=EVENTS_MAX)
        # For each item, the number of the event before its first one.
        self._before: deque[int] = deque(maxlen=EVENTS_MAX)

    def add(self, item: _Item, events: int = 1) -> None:
        """Append an item that stands for so many events.

        Commands become messages only when they are read, which keeps that work off the order path.
        """
        self._items.append(item)
        self._before.append(self.count)
        self.count += events
        while self.count - self._before[0] > NUMBERS_MAX:
            self._items.popleft()
            self._before.popleft()

    def read(self, after: int, limit: int) -> list[AccessEvent]:
        """Up to `limit` events with a number above `after`."""
        page = SubscribeAccessEventsResponse()
        self.read_into(page, after, limit)
        return list(page.events)

    def read_into(self, page: SubscribeAccessEventsResponse, after: int, limit: int) -> None:
        """Append what `read` would return to a page's events, which saves a copy of each."""
        add_event = page.events.add
        templates: dict[int, AccessEvent] = {}  # by the identity of their origin
        index, number, last_number = self._locate(after, limit)
        while number < last_number:
            item = self._items[index]
            number_before = self._before[index]
            index += 1
            if isinstance(item, AccessEvent):
                number += 1
                event = add_event()
                event.CopyFrom(item)
                event.log_id = self.log_id
                event.number = number_before + 1
                continue
            for run in item.rows(number - number_before, last_number - number_before):
                template = templates.get(id(run.origin))
                if template is None:
                    template = run.origin.event("command")
                    template.log_id = self.log_id
                    templates[id(run.origin)] = template
                number += 1
                event = add_event()
                event.CopyFrom(template)
                event.number = number
                event.log_index = run.log_index
                event.ts_ns = run.ts_ns
                event.arrival_ts_ns = run.arrival_ts_ns
                event.first_command_no = run.first_command_no
                event.command_count = run.command_count

    def read_packed(self, after: int, limit: int, *, native_limit: int = 0) -> PackedAccessEvents:
        """The events that `read` would return, in a form that costs a fraction as much.

        The native loop's rows are only copied, so they may extend the page to `native_limit`.
        """
        packer = _Packer()
        index, after, last_number = self._locate(after, max(limit, native_limit))
        number = after
        while number < last_number:
            item = self._items[index]
            is_native = isinstance(item, _PackedCommands)
            end = last_number if is_native else min(last_number, after + limit)
            if end <= number:
                break
            number_before = self._before[index]
            packer.add(item, number - number_before, end - number_before)
            number = after + len(packer.rows) // ROW.size
            if number == end:
                break
            index += 1
        return packer.page(self.log_id, after + 1)

    def _locate(self, after: int, limit: int) -> _ReadRange:
        index = max(bisect_right(self._before, after) - 1, 0)
        if self._items:
            after = max(after, self._before[0])  # Older events have been dropped.
        return _ReadRange(index, after, last_number=min(after + limit, self.count))


def _clip(text: str) -> str:
    return text.encode("utf-8", "replace")[:TEXT_BYTES_MAX].decode(errors="ignore")
