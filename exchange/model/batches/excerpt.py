"""The events of a batch that concern one member, or the trades of one instrument, still as bytes.

Taking a batch apart for the readers of streams, in one walk however many there are. The native
extension does it where it is built; `excerpts_plain` is the specification.

The bytes of an excerpt are, for each event, its seq (u64, little-endian) and its record as it
stands in the batch. They never leave the process.
"""

from __future__ import annotations

import struct
from collections.abc import Container, Iterable, Iterator
from enum import IntEnum
from typing import Any, Final

import msgspec

from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN, members_of
from exchange.model.event import Event, Trade
from exchange.model.layout import CodecError
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.wire.codec import BATCH_HEAD_SIZE, EventRecord, decode_batch, encode_event
from exchange.model.wire.records import EVENTS
from exchange.native.topics import SCAN

Print = Trade | TradeBusted | TradeCorrected
"""What stands on the tape of an instrument."""

EXCERPT_EVENTS: Final = 128
"""Most events of an excerpt: some 4 ms where Python makes messages of them."""

STRETCH_EVENTS: Final = 16_384 if NATIVE_SCAN else 512
"""Events of a batch that are looked at in one go, about a millisecond; it may hold millions."""

_SEQ = struct.Struct("<Q")
_HEAD = struct.Struct("<QHBxI")


class By(IntEnum):
    """The key by which an event batch is split into excerpts: member, instrument or account."""

    MEMBER = 0
    """Of those whom `members_of` names."""
    INSTRUMENT = 1
    """Of its instrument, if it is a `Print`."""
    ACCOUNT = 2
    """As MEMBER, of their accounts."""


class Excerpt(msgspec.Struct, frozen=True, gc=False):
    """One member's, instrument's or account's events of one log entry, still as bytes.

    Attributes:
        owner_id: of the member, the instrument or the account.
        count: of the events, 1 to EXCERPT_EVENTS.
    """

    log_index: int
    ts_ns: int
    owner_id: int
    first_seq: int
    last_seq: int
    count: int
    raw: bytes

    @property
    def records(self) -> list[EventRecord]:
        """Decode its events, at about 4 us each. They are not cached."""
        found = []
        at = 0
        while at < len(self.raw):
            seq, length, kind, command_no = _HEAD.unpack_from(self.raw, at)
            start, at = at + _HEAD.size, at + _SEQ.size + length
            found.append(EventRecord(seq, command_no, EVENTS[kind].decode(self.raw, start, at)))
        return found


def excerpts(
    batch: EventBatch, by: By, wanted: Container[int], from_seq: int = 0
) -> Iterator[Excerpt]:
    """Events of the `wanted` owners from a seq on, those of each in order. Raises CodecError."""
    if not NATIVE_SCAN:
        yield from excerpts_plain(batch, by, wanted, from_seq)
        return
    head, at = batch.head, BATCH_HEAD_SIZE
    for seq in range(head.first_seq, head.last_seq + 1, STRETCH_EVENTS):
        stretch = at, seq, STRETCH_EVENTS
        found = SCAN.excerpts(batch.raw, stretch, by, wanted, from_seq, EXCERPT_EVENTS)
        if found is None:
            decode_batch(batch.raw)  # says what is wrong
            raise CodecError("an event batch that the native scan does not take")
        at, rows = found
        for row in rows:
            yield Excerpt(head.log_index, head.ts_ns, *row)


def excerpts_plain(
    batch: EventBatch, by: By, wanted: Container[int], from_seq: int = 0
) -> Iterator[Excerpt]:
    place = batch.head.log_index, batch.head.ts_ns
    owners_of = (members_of, _instruments_of, _accounts_of)[by]
    for stretch in _parts(batch.events, STRETCH_EVENTS):
        found: dict[int, list[EventRecord]] = {}
        for record in stretch:
            for owner_id in owners_of(record.event):
                if record.seq >= from_seq and owner_id in wanted:
                    found.setdefault(owner_id, []).append(record)
        for owner_id, records in found.items():
            for part in _parts(records, EXCERPT_EVENTS):
                raw = b"".join(_SEQ.pack(seq) + encode_event(event, no) for seq, no, event in part)
                yield Excerpt(*place, owner_id, part[0].seq, part[-1].seq, len(part), raw)


def together(found: Iterable[Excerpt], events_max: int) -> Iterator[list[Excerpt]]:
    """Excerpts in groups of at most so many events, but of one excerpt at least."""
    group: list[Excerpt] = []
    count = 0
    for excerpt in found:
        if group and count + excerpt.count > events_max:
            yield group
            group, count = [], 0
        group.append(excerpt)
        count += excerpt.count
    if group:
        yield group


def _accounts_of(event: Any) -> tuple[int, ...]:
    if not members_of(event):
        return ()
    owners = (
        (event.buy, event.sell) if isinstance(event, Print) else (getattr(event, "order", event),)
    )
    return tuple(dict.fromkeys(owner.account_id for owner in owners))


def _instruments_of(event: Event) -> tuple[int, ...]:
    return (event.instrument_id,) if isinstance(event, Print) else ()


def _parts(records: list[EventRecord], size: int) -> Iterator[list[EventRecord]]:
    return (records[start : start + size] for start in range(0, len(records), size))
