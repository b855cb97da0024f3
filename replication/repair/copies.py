"""The repair protocol: request copies of log entries and snapshots, and answer such requests.

The transport is a callable.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Annotated, Final, Protocol

import msgspec

from storage.archive_copy import MissingRange
from storage.errors import CorruptionError, EntryNotFoundError
from storage.log_records import LogRecord, PatchableLog, RecordSource, patch_verified
from storage.snapshot_layout import SnapshotInfo, decode_manifest, encode_manifest
from storage.snapshots import LmdbSnapshotStore

WANTED_MAX: Final = 256
ANSWER_BYTES: Final = 1024 * 1024
"""An answer ends with the entry that crosses this size."""


class EventsWanted(msgspec.Struct, frozen=True):
    """A request for the page of events that ends just before a seq; 0 = only which there are.

    Attributes:
        offset: how many bytes of the encoded page have arrived.
    """

    before: Annotated[int, msgspec.Meta(ge=0)] = 0
    offset: Annotated[int, msgspec.Meta(ge=0)] = 0


class EventPage(msgspec.Struct, frozen=True):
    """Consecutive event batches as a peer stores them, oldest first.

    Attributes:
        listings: what indexing them needs to know of the events before them; opaque here.
    """

    payloads: list[bytes]
    listings: dict[int, int]


class EventsPart(msgspec.Struct, frozen=True):
    """The range of a peer's stored events, and the next bytes of the page that was asked for.

    Attributes:
        size: of the whole encoded `EventPage`.
        problem: why there are no bytes, or no range.
        is_whole: the peer has every event that its retention keeps. Not set with a page.
    """

    first_seq: int = 0
    last_seq: int = 0
    data: bytes = b""
    size: int = 0
    problem: str = ""
    is_whole: bool = False


class RepairRequest(msgspec.Struct, frozen=True, tag=1):
    """A repair request to a peer: for log entries by index, a snapshot chunk, a segment or events.

    A request for none of them asks for the peer's snapshot manifests.

    Attributes:
        segment: entries for the archive, and how many bytes of their segment have arrived.
    """

    indexes: Annotated[
        list[Annotated[int, msgspec.Meta(ge=1)]], msgspec.Meta(max_length=WANTED_MAX)
    ]
    chunk: tuple[int, int] | None = None
    segment: tuple[MissingRange, int] | None = None
    events: EventsWanted | None = None


class SegmentPart(msgspec.Struct, frozen=True):
    """The next bytes of an archive segment that a peer has asked for.

    Attributes:
        size: of the whole segment; 0 while it is being prepared.
        is_migrated: the log began under rules that this build lacks.
        problem: why it cannot be prepared.
    """

    data: bytes = b""
    size: int = 0
    is_migrated: bool = False
    problem: str = ""


class RepairReply(msgspec.Struct, frozen=True, tag=2):
    """A peer's reply to a repair request: its copies of log entries or snapshot data.

    Attributes:
        records: for the first indexes that were asked for; None where the peer has no good copy.
        leads: the generation in which the peer leads and can bring a follower up to date; else 0.
        snapshots: the manifests of its snapshots, if nothing else was asked for.
        chunk: empty if it is gone or damaged.
        segment: None if the peer lacks those entries too.
        events: None from release 0.5.0, which ignores a request for them.
    """

    records: list[LogRecord | None]
    leads: int = 0
    snapshots: list[bytes] = []
    chunk: bytes = b""
    segment: SegmentPart | None = None
    events: EventsPart | None = None


class SnapshotSource(Protocol):
    """The read side of a snapshot store, from which a peer's repair request is answered."""

    def list(self) -> Sequence[SnapshotInfo]:
        """All snapshots, newest first."""

    def read_chunk(self, log_index: int, number: int) -> bytes:
        """One verified chunk of the snapshot at `log_index`."""


Ask = Callable[[RepairRequest], RepairReply | None]
"""Asks one peer and waits; None if it does not answer."""


def answer(
    log: RecordSource | None, snapshots: SnapshotSource | None, want: RepairRequest, leads: int = 0
) -> RepairReply:
    """Answer a repair request with the intact copies that this node has."""
    if want.segment:  # a running node serves those itself
        return RepairReply([], segment=SegmentPart(problem="it is under repair"))
    if want.events:
        return RepairReply([], events=EventsPart(problem="it is under repair"))
    if snapshots and not want.indexes:
        try:
            if want.chunk:
                return RepairReply([], chunk=snapshots.read_chunk(*want.chunk))
            return RepairReply([], leads, [encode_manifest(info) for info in snapshots.list()])
        except CorruptionError, EntryNotFoundError:
            return RepairReply([])
    records, size = [], 0
    for index in want.indexes:
        record = log.sound_record(index) if log else None
        records.append(record)
        size += len(record.entry) if record else 0
        if size >= ANSWER_BYTES:
            break
    return RepairReply(records, leads)


def repair_from(log: PatchableLog, ask: Ask) -> tuple[int, bool]:
    """Ask one peer for all damaged entries; return how many it repaired, and if it answered."""
    wanted, repaired = sorted(log.damaged), 0
    while wanted:
        indexes = wanted[-WANTED_MAX:][::-1]
        have = ask(RepairRequest(indexes))
        if have is None or not have.records:
            return repaired, False
        answered = zip(indexes, have.records, strict=False)
        repaired += patch_verified(log, [(index, copy) for index, copy in answered if copy])
        del wanted[-len(have.records) :]
    return repaired, True


def copy_snapshot(store: LmdbSnapshotStore, ask: Ask, manifest: bytes) -> bool:
    """Copy one of a peer's snapshots; False if it did not arrive whole."""
    info = decode_manifest(manifest)
    for number in range(info.chunks):
        have = ask(RepairRequest([], (info.log_index, number)))
        if have is None or not have.chunk:
            return False
        store.put_chunk(info.log_index, number, have.chunk)
    try:
        store.adopt(manifest)
    except CorruptionError:
        return False
    return True
