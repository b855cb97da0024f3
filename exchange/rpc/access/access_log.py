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

from exchange.api.v1.runtime_service_pb2 import (
    AccessEvent,
    PackedAccessEvents,
    SubscribeAccessEventsResponse,
)
from exchange.model.batches.batch import Outcome
from exchange.rpc.access.permissions import role_of
from exchange.rpc.access.principal import Principal

EVENTS_MAX = 65_536
"""Commands that were submitted together count as one, up to NUMBERS_MAX in all."""

NUMBERS_MAX = 1 << 20
TEXT_BYTES_MAX = 250


class Origin(NamedTuple):
    """Who made a request, from where, and which."""

    log: AccessLog
    principal: Principal
    address: str
    action: str

    def record(self, kind: str, detail: str = "") -> None:
        """Log a login, logout, refusal or action."""
        self.log.add(self.event(kind, detail))

    def event(self, kind: str, detail: str = "") -> AccessEvent:
        """The request as an access event."""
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


ORIGIN: ContextVar[Origin | None] = ContextVar("origin", default=None)
"""The request that the current task serves. Commands that it submits are attributed to it."""

_Row = tuple[Origin, int, int, int, int, int]
"""With the entry's index and time, the time of arrival, the first command and the count."""

ROW = struct.Struct("<QqqI4xII")
"""The layout of the native loop's `AccessLogRow`, and of a row of PackedAccessEvents."""

_ORIGIN_WORDS = slice(6, None, ROW.size // 4)


class _Commands(NamedTuple):
    """Consecutive commands of an entry: so many from each origin."""

    origins: Sequence[Origin]
    counts: Sequence[int]
    ts_ns: int
    log_index: int
    first_command_no: int
    arrival_ts_ns: int

    def rows(self, start: int, end: int) -> Iterator[_Row]:
        first = self.first_command_no + sum(self.counts[:start])
        for origin, count in zip(self.origins[start:end], self.counts[start:end], strict=True):
            yield origin, self.log_index, self.ts_ns, self.arrival_ts_ns, first, count
            first += count


class _PackedCommands(NamedTuple):
    """Rows of the native loop, and the origin of each session in them."""

    packed: bytes
    origins: dict[int, Origin]

    def rows(self, start: int, end: int) -> Iterator[_Row]:
        part = self.packed[start * ROW.size : end * ROW.size]
        for index, ts_ns, arrival_ns, session_id, first, count in ROW.iter_unpack(part):
            yield self.origins[session_id], index, ts_ns, arrival_ns, first, count


_Item = AccessEvent | _Commands | _PackedCommands


class _Packer:
    """Collects the origins and rows of a PackedAccessEvents."""

    def __init__(self) -> None:
        self.origins: list[bytes] = []
        self.rows = bytearray()
        self._places: dict[int, int] = {}

    def add(self, item: _Item, start: int, end: int) -> None:
        if isinstance(item, _PackedCommands):
            words = array("I", item.packed[start * ROW.size : end * ROW.size])
            sessions = words[_ORIGIN_WORDS].tolist()
            places = {one: self._place(item.origins[one]) for one in set(sessions)}
            words[_ORIGIN_WORDS] = array("I", [places[one] for one in sessions])
            self.rows += words
        elif isinstance(item, _Commands):
            for origin, index, ts_ns, arrival_ns, first, count in item.rows(start, end):
                self.rows += ROW.pack(index, ts_ns, arrival_ns, self._place(origin), first, count)
        else:
            head = item.log_index, item.ts_ns, item.arrival_ts_ns, len(self.origins)
            self.rows += ROW.pack(*head, item.first_command_no, item.command_count)
            (rest := AccessEvent()).CopyFrom(item)
            rest.log_index = rest.ts_ns = rest.arrival_ts_ns = 0
            rest.log_id, rest.number, rest.first_command_no, rest.command_count = "", 0, 0, 0
            self.origins.append(rest.SerializeToString())

    def page(self, log_id: str, first_number: int) -> PackedAccessEvents:
        return PackedAccessEvents(
            log_id=log_id, first_number=first_number, origins=self.origins, rows=bytes(self.rows)
        )

    def _place(self, origin: Origin) -> int:
        if (place := self._places.get(id(origin))) is None:
            place = self._places[id(origin)] = len(self.origins)
            event = origin.event("command")
            event.ts_ns = 0
            self.origins.append(event.SerializeToString())
        return place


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
    """The events of a page."""
    log_id, origins = page.log_id, list(page.origins)
    for number, row in enumerate(ROW.iter_unpack(page.rows), page.first_number):
        event = AccessEvent.FromString(origins[row[3]])
        event.log_id, event.number = log_id, number
        event.log_index, event.ts_ns, event.arrival_ts_ns = row[:3]
        event.first_command_no, event.command_count = row[4:]
        yield event


def record_rows(packed: bytes, origin_of: Callable[[int], Origin]) -> None:
    """Log where the commands of the native loop's sessions came from."""
    if packed:
        session_ids = memoryview(packed).cast("I")[_ORIGIN_WORDS]
        origins = {one: origin_of(one) for one in set(session_ids)}
        origins[session_ids[0]].log.add(_PackedCommands(packed, origins), len(session_ids))


def with_origin(done: Callable[[Outcome], None], count: int) -> Callable[[Outcome], None]:
    """Wrap a submission's callback so that it also logs where the commands came from."""
    origin = ORIGIN.get()
    return done if origin is None else with_origins(done, (origin,), (count,))


def with_origins(
    done: Callable[[Outcome], None], origins: Sequence[Origin], counts: Sequence[int]
) -> Callable[[Outcome], None]:
    """As `with_origin`, for several callers of one node."""
    arrival_ns = time.time_ns()

    def record(outcome: Outcome) -> None:
        head, first = outcome.batch.head, outcome.first_command_no
        commands = _Commands(origins, counts, head.ts_ns, head.log_index, first, arrival_ns)
        origins[0].log.add(commands, len(origins))
        done(outcome)

    return record


class AccessLog:
    """The newest events, numbered from 1. Event loop thread only.

    Attributes:
        delivered: the last number that a reader has been sent.
    """

    def __init__(self, gateway: str = "grpc") -> None:
        self.gateway = gateway
        self.log_id = secrets.token_hex(8)
        self.count = self.delivered = 0
        self._items: deque[_Item] = deque(maxlen=EVENTS_MAX)
        self._before: deque[int] = deque(maxlen=EVENTS_MAX)  # the number before each item

    def add(self, item: _Item, events: int = 1) -> None:
        """Append an event. Commands become events when read, since they are on the order path."""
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
        """As `read`, appending to the events of a message, which saves a copy of each."""
        add, origins_met = page.events.add, dict[int, AccessEvent]()
        place = max(bisect_right(self._before, after) - 1, 0)
        if self._items:
            after = max(after, self._before[0])
        last = min(after + limit, self.count)
        while after < last:
            item, number = self._items[place], self._before[place]
            if isinstance(item, AccessEvent):
                (event := add()).CopyFrom(item)
                event.log_id, event.number = self.log_id, number + 1
                after, place = after + 1, place + 1
                continue
            rows = item.rows(after - number, last - number)
            for origin, log_index, ts_ns, arrival_ns, first, count in rows:
                if (known := origins_met.get(id(origin))) is None:
                    known = origins_met[id(origin)] = origin.event("command")
                    known.log_id = self.log_id
                (event := add()).CopyFrom(known)
                after += 1
                event.ts_ns, event.log_index, event.arrival_ts_ns = ts_ns, log_index, arrival_ns
                event.first_command_no, event.command_count, event.number = first, count, after
            place += 1

    def read_packed(self, after: int, limit: int) -> PackedAccessEvents:
        """As `read`, at a fraction of the cost."""
        packer, place = _Packer(), max(bisect_right(self._before, after) - 1, 0)
        if self._items:
            after = max(after, self._before[0])
        last = min(after + limit, self.count)
        while (reached := after + len(packer.rows) // ROW.size) < last:
            before = self._before[place]
            packer.add(self._items[place], reached - before, last - before)
            place += 1
        return packer.page(self.log_id, after + 1)


def _clip(text: str) -> str:
    return text.encode("utf-8", "replace")[:TEXT_BYTES_MAX].decode(errors="ignore")
