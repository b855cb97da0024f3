"""Log entries and event batches as bytes: compact, versioned, checked.

The two envelopes and the record header inside them; the records themselves are tables in
`exchange.model.wire.records`. Independent of the public API. Little-endian.

**Entry** (what the log holds; one batch of commands with one time):

| offset | type | field       | meaning                                                       |
|--------|------|-------------|---------------------------------------------------------------|
| 0      | u32  | crc32c      | Castagnoli CRC of every byte after this field                 |
| 4      | u16  | format      | ENTRY_FORMAT                                                  |
| 6      | u16  | reserved    | 0                                                             |
| 8      | u64  | log_index   | position in the log, from 1                                   |
| 16     | u64  | epoch       | leadership that wrote it                                      |
| 24     | u64  | ts_ns       | time of all its commands, never below the entry before        |
| 32     | u32  | count       | command records; 0 = only the time moves (timers fall due)    |
| 36     | u32  | body_length | bytes that follow                                             |
| 40     | ...  | records     | `count` command records                                       |

**Command record**: u16 length (of the whole record), u8 kind, u8 version, u32 session_id
(0 = none), then the content. **Event batch** (what `Engine.apply` returns):

| offset | type | field       | meaning                                                       |
|--------|------|-------------|---------------------------------------------------------------|
| 0      | u16  | format      | BATCH_FORMAT                                                  |
| 2      | u16  | status      | `BatchStatus`; other than APPLIED nothing at all has changed   |
| 4      | u32  | count       | event records                                                 |
| 8      | u64  | log_index   | of the entry                                                  |
| 16     | u64  | ts_ns       | of the entry                                                  |
| 24     | u64  | first_seq   | sequence number of the first event, the others follow gapless |
| 32     | u32  | body_length | bytes that follow                                             |
| 36     | u32  | reserved    | 0                                                             |
| 40     | ...  | records     | `count` event records                                         |

**Event record**: u16 length (of the whole record), u8 kind, u8 version, u32 command_no (position in
the entry of the command that caused it, or COMMAND_NO_TIMER), then the content.

**Filtered batch** (sent to a reader that asks for some kinds of event, and never stored): the same
with format FILTERED_FORMAT. Each run of omitted events is one gap record: u16 8, u8 0, u8 0, u32
number of events. `count` includes them.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

import google_crc32c

from exchange.model.command import Command, CommandKind
from exchange.model.enums import is_number_of
from exchange.model.event import Event
from exchange.model.layout import EXTENSION_MARK, CodecError
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_10, rules_needed
from exchange.model.wire.records import COMMAND_KIND, COMMANDS, EVENT_KIND, EVENTS, RECORD_VERSION

ENTRY_FORMAT = 1
BATCH_FORMAT = 1
FILTERED_FORMAT = 0xFF02
COMMAND_NO_TIMER = 0xFFFF_FFFF
"""`command_no` of events that a due timer caused, before the first command of the entry."""

SESSION_ID_MAX = 0xFFFF_FFFF

ENTRY_COMMANDS_MAX = 16_384
"""Commands in one entry. Batches of a few thousand are the quickest."""

ENTRY_BYTES_MAX = 4 << 20
"""Bytes of one entry; bounds every buffer between sequencer, disk and peers."""

_ENTRY_HEAD = struct.Struct("<IHHQQQII")
_BATCH_HEAD = struct.Struct("<HHIQQQII")
_RECORD_HEAD = struct.Struct("<HBBI")
ENTRY_HEAD_SIZE = _ENTRY_HEAD.size
BATCH_HEAD_SIZE = _BATCH_HEAD.size
RECORD_HEAD_SIZE = _RECORD_HEAD.size
_FILTERED_MARK = FILTERED_FORMAT.to_bytes(2, "little")
_EXTENDED_SINCE = {kind: row.extended_since for kind, row in COMMANDS.items()}
_NEWEST_COMMAND_RULES = max(*_EXTENDED_SINCE.values(), *map(rules_needed, COMMANDS))
_INNER_AT = {kind: row.inner_at for kind, row in COMMANDS.items()}


class BatchStatus(IntEnum):
    """Whether the engine took the entry; anything but APPLIED is a fault of the shell or disk."""

    APPLIED = 0
    UNREADABLE = 1
    OUT_OF_ORDER = 2


class EntryHead(NamedTuple):
    """The validated header of a log entry."""

    log_index: int
    epoch: int
    ts_ns: int
    command_count: int


class BatchHead(NamedTuple):
    """The validated header of an event batch."""

    status: int
    event_count: int
    log_index: int
    ts_ns: int
    first_seq: int

    @property
    def last_seq(self) -> int:
        """Sequence number of the last event; first_seq - 1 if there is none."""
        return self.first_seq + self.event_count - 1


class CommandRecord(NamedTuple):
    """One command as it is framed in a log entry; `content` is not decoded yet."""

    kind: int
    version: int
    session_id: int
    content: bytes


class EventRecord(NamedTuple):
    """One event with its place: seq, and the command of the entry that caused it."""

    seq: int
    command_no: int
    event: Event


def encode_command(command: Command, session_id: int = 0) -> bytes:
    """A command record. Raises CodecError if a value does not fit its field."""
    if not 0 <= session_id <= SESSION_ID_MAX:
        raise CodecError(f"session_id: {session_id} does not fit a u32")
    kind = COMMAND_KIND[type(command)]
    content = COMMANDS[kind].encode(command)
    length = RECORD_HEAD_SIZE + len(content)
    if length >> 16:
        raise CodecError(f"{type(command).__name__}: {length} bytes, at most 65535 fit")
    return _RECORD_HEAD.pack(length, kind, RECORD_VERSION, session_id) + content


def decode_command_record(record: bytes) -> CommandRecord:
    """One command record that stands alone. Raises CodecError if its length does not hold."""
    heads = list(_split(record, 0))
    if len(heads) != 1:
        raise CodecError(f"{len(heads)} command records, not one")
    kind, version, session_id, start, end = heads[0]
    return CommandRecord(kind, version, session_id, record[start:end])


def decode_command(record: CommandRecord, rules_version: int = NEWEST_RULES) -> Command:
    """The command of a record. Raises CodecError for an unknown kind, version or content."""
    layout = COMMANDS.get(record.kind) if rules_needed(record.kind) <= rules_version else None
    if layout is None or record.version != RECORD_VERSION:
        raise CodecError(f"unknown command kind {record.kind} version {record.version}")
    command: Command = layout.decode(record.content, rules=rules_version)
    return command


def encode_entry(log_index: int, epoch: int, ts_ns: int, count: int, body: bytes) -> bytes:
    """An entry of `count` command records that stand one after the other in `body`."""
    head = _ENTRY_HEAD.pack(0, ENTRY_FORMAT, 0, log_index, epoch, ts_ns, count, len(body))
    crc = google_crc32c.extend(google_crc32c.value(head[4:]), body)
    return int(crc).to_bytes(4, "little") + head[4:] + body


def decode_entry_head(entry: bytes) -> EntryHead:
    """The head of an entry whose CRC, format and length hold, else CodecError."""
    if len(entry) < ENTRY_HEAD_SIZE:
        raise CodecError(f"entry of {len(entry)} bytes is shorter than its head")
    crc, form, reserved, index, epoch, ts_ns, count, length = _ENTRY_HEAD.unpack_from(entry)
    if google_crc32c.value(entry[4:]) != crc:
        raise CodecError(f"entry {index}: CRC32C does not match, a byte was changed")
    if form != ENTRY_FORMAT or reserved:
        raise CodecError(f"entry {index}: format {form} is not {ENTRY_FORMAT}")
    if length != len(entry) - ENTRY_HEAD_SIZE:
        raise CodecError(f"entry {index}: body of {len(entry) - ENTRY_HEAD_SIZE}, not {length}")
    return EntryHead(index, epoch, ts_ns, count)


def command_records(entry: bytes) -> list[CommandRecord]:
    """The command records of an entry whose head was decoded; CodecError if they do not add up."""
    count = decode_entry_head(entry).command_count
    records = [
        CommandRecord(kind, version, session_id, entry[start:end])
        for kind, version, session_id, start, end in _split(entry, ENTRY_HEAD_SIZE)
    ]
    if len(records) != count:
        raise CodecError(f"entry holds {len(records)} records, its head says {count}")
    return records


def command_kinds(body: bytes) -> set[int]:
    """The kinds of the command records that `body` is made of; CodecError if it is not."""
    return {kind for kind, *_ in _split(body, 0)}


def split_commands(body: bytes) -> list[tuple[int, bytes]]:
    """The kind and the bytes of each command record in `body`."""
    return [
        (kind, body[start - RECORD_HEAD_SIZE : end]) for kind, _, _, start, end in _split(body, 0)
    ]


def extended_kinds(body: bytes, rules_version: int) -> dict[int, int]:
    """The kinds in `body` that use fields of a later rules version, each with that version."""
    found = {}
    for kind, _, _, start, end in _split(body, 0):
        at = _INNER_AT.get(kind) if rules_version < RULES_10 else None
        if at is not None and start + at < end and body[start + at] == EXTENSION_MARK[0]:
            found[kind] = RULES_10
        elif _EXTENDED_SINCE.get(kind, 0) > rules_version:
            for version in range(rules_version, _EXTENDED_SINCE[kind]):
                try:
                    COMMANDS[kind].decode(body, start, end, version)
                    break
                except CodecError:
                    found[kind] = max(version + 1, found.get(kind, 0))
    return found


def encode_event(event: Event, command_no: int) -> bytes:
    kind = EVENT_KIND[type(event)]
    content = EVENTS[kind].encode(event)
    length = RECORD_HEAD_SIZE + len(content)
    return _RECORD_HEAD.pack(length, kind, RECORD_VERSION, command_no) + content


def encode_batch(
    log_index: int,
    ts_ns: int,
    first_seq: int,
    records: list[bytes],
    status: BatchStatus = BatchStatus.APPLIED,
) -> bytes:
    """An event batch of the records, in order."""
    body = b"".join(records)
    head = (BATCH_FORMAT, status, len(records), log_index, ts_ns, first_seq, len(body), 0)
    return _BATCH_HEAD.pack(*head) + body


def filter_batch(batch: bytes, kinds: bytes) -> bytes:
    """The filtered batch with the events of the kinds flagged in `kinds`. Raises CodecError."""
    head = decode_batch_head(batch)
    next_seq, records = head.first_seq, list[bytes]()
    for seq, kind, _, start, end in _numbered(batch, head):
        if kinds[kind]:
            records += _gap(seq - next_seq), batch[start - RECORD_HEAD_SIZE : end]
            next_seq = seq + 1
    body = b"".join(records) + _gap(head.last_seq + 1 - next_seq)
    return _BATCH_HEAD.pack(FILTERED_FORMAT, *head, len(body), 0) + body


def _gap(count: int) -> bytes:
    return _RECORD_HEAD.pack(RECORD_HEAD_SIZE, 0, 0, count) if count else b""


def join_batches(batches: Sequence[bytes]) -> bytes:
    """The events of consecutive batches as one batch, with the index and time of the last."""
    first_seq, last = decode_batch_head(batches[0]).first_seq, decode_batch_head(batches[-1])
    body = b"".join([batch[BATCH_HEAD_SIZE:] for batch in batches])
    count = last.last_seq + 1 - first_seq
    head = (BATCH_FORMAT, last.status, count, last.log_index, last.ts_ns, first_seq, len(body), 0)
    return _BATCH_HEAD.pack(*head) + body


def split_batch(batch: bytes, size: int, kinds: bytes) -> Iterator[bytes]:
    """Parts of `size` bytes or more. Each but the first starts with a kind flagged in `kinds`."""
    head = decode_batch_head(batch)
    seq, start, records = head.first_seq, BATCH_HEAD_SIZE, list[bytes]()
    for kind, at, end in event_spans(batch):
        if at - start >= size and kinds[kind]:
            yield encode_batch(head.log_index, head.ts_ns, seq, records)
            seq, start, records = seq + len(records), at, []
        records.append(batch[at:end])
    yield encode_batch(head.log_index, head.ts_ns, seq, records)


def split_after_commands(batch: bytes, ending: int) -> Iterator[bytes]:
    """Parts that each end with a command that caused an event of kind `ending`, and the rest."""
    head = decode_batch_head(batch)
    seq, last_command, records = head.first_seq, None, list[bytes]()
    for kind, _, command_no, start, end in _split(batch, BATCH_HEAD_SIZE):
        if last_command is not None and command_no != last_command:
            yield encode_batch(head.log_index, head.ts_ns, seq, records)
            seq, last_command, records = seq + len(records), None, []
        if kind == ending:
            last_command = command_no
        records.append(batch[start - RECORD_HEAD_SIZE : end])
    yield encode_batch(head.log_index, head.ts_ns, seq, records)


def decode_batch_head(batch: bytes) -> BatchHead:
    """The head of an event batch whose format and length hold, else CodecError."""
    if len(batch) < BATCH_HEAD_SIZE:
        raise CodecError(f"event batch of {len(batch)} bytes is shorter than its head")
    form, status, count, index, ts_ns, first_seq, length, spare = _BATCH_HEAD.unpack_from(batch)
    if (
        form not in (BATCH_FORMAT, FILTERED_FORMAT)
        or spare
        or not is_number_of(BatchStatus, status)
    ):
        raise CodecError(f"event batch of entry {index}: format {form} is not {BATCH_FORMAT}")
    if length != len(batch) - BATCH_HEAD_SIZE:
        raise CodecError(f"event batch of entry {index}: its length does not hold")
    return BatchHead(status, count, index, ts_ns, first_seq)


def decode_batch(batch: bytes) -> tuple[BatchHead, list[EventRecord]]:
    """The head and all events of a batch, in order; CodecError if anything does not hold."""
    head = decode_batch_head(batch)
    events = [
        EventRecord(seq, command_no, EVENTS[kind].decode(batch, start, end))
        for seq, kind, command_no, start, end in _numbered(batch, head)
    ]
    return head, events


def _numbered(batch: bytes, head: BatchHead) -> Iterator[tuple[int, int, int, int, int]]:
    """Walk a batch's events: seq, kind, command_no, content start, content end."""
    seq = head.first_seq
    for kind, version, command_no, start, end in _split(batch, BATCH_HEAD_SIZE):
        if kind in EVENTS and version == RECORD_VERSION:
            yield seq, kind, command_no, start, end
            seq += 1
        elif (kind, version, start) == (0, 0, end) and batch.startswith(_FILTERED_MARK):
            seq += command_no
        else:
            raise CodecError(f"unknown event kind {kind} version {version}")
    if (count := seq - head.first_seq) != head.event_count:
        raise CodecError(f"batch holds {count} events, its head says {head.event_count}")


def event_kinds(batch: bytes) -> int:
    """The kinds of a batch's events, one bit each; 0 for an unknown kind, gap or wrong count."""
    unseen = decode_batch_head(batch).event_count
    kinds = 0
    for kind, version, _, _, _ in _split(batch, BATCH_HEAD_SIZE):
        if kind not in EVENTS or version != RECORD_VERSION:
            return 0
        kinds |= 1 << kind
        unseen -= 1
    return 0 if unseen else kinds


def event_spans(batch: bytes) -> Iterator[tuple[int, int, int]]:
    """Kind, start and end of each event record of a batch, its head included."""
    for kind, _, _, start, end in _split(batch, BATCH_HEAD_SIZE):
        yield kind, start - RECORD_HEAD_SIZE, end


def event_at(batch: bytes, offset: int) -> Event:
    """The event whose record starts at an offset of a batch."""
    kind, _, _, start, end = next(_split(batch, offset))
    event: Event = EVENTS[kind].decode(batch, start, end)
    return event


def _split(data: bytes, at: int) -> Iterator[tuple[int, int, int, int, int]]:
    """Walk record heads: kind, version, session_id or command_no, content start, content end."""
    stop = len(data)
    while at < stop:
        if stop - at < RECORD_HEAD_SIZE:
            raise CodecError(f"{stop - at} bytes left over at offset {at}")
        length, kind, version, tag = _RECORD_HEAD.unpack_from(data, at)
        end = at + length
        if length < RECORD_HEAD_SIZE or end > stop:
            raise CodecError(f"record at offset {at}: a length of {length} does not fit")
        yield kind, version, tag, at + RECORD_HEAD_SIZE, end
        at = end


def newer_command(body: bytes, rules_version: int) -> tuple[CommandKind, int] | None:
    """A command in `body` that a rules version does not know, and the version that it needs.

    A body that activates rules has none.
    """
    if rules_version >= _NEWEST_COMMAND_RULES:
        return None
    kinds = command_kinds(body)
    if CommandKind.ACTIVATE_RULES in kinds:
        return None
    needed = {kind: rules_needed(kind) for kind in kinds} | extended_kinds(body, rules_version)
    newer = ((CommandKind(x), version) for x, version in needed.items() if version > rules_version)
    return next(newer, None)
