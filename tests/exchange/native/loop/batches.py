"""Event batches of an exact size."""

from __future__ import annotations

from exchange.model.event import RecordChanged
from exchange.model.store.record_store import StoredRecord
from exchange.model.wire.codec import (
    BATCH_HEAD_SIZE,
    COMMAND_NO_TIMER,
    decode_batch_head,
    encode_batch,
    encode_event,
    event_spans,
)
from exchange.protocols.gateway_link.frames import EVENTS, frame

FILLER_BYTES = 8000


def filler(size):
    """An event record of this size that concerns no member and no book."""

    def with_value(length):
        record = StoredRecord(1, 0, "filler", "key", bytes(length), "", "test")
        return encode_event(RecordChanged(0, record), COMMAND_NO_TIMER)

    return with_value(size - len(with_value(0)))


def records_of(batch):
    return [batch[start:end] for _, start, end in event_spans(batch)]


def padded(records, size):
    """Event records that make a batch of `size` bytes, and end with the given ones."""
    room = size - BATCH_HEAD_SIZE - sum(map(len, records))
    count = max(room // FILLER_BYTES - 1, 0)
    return [filler(FILLER_BYTES)] * count + [filler(room - count * FILLER_BYTES), *records]


def event_frame(batch):
    return frame(EVENTS, batch, number=decode_batch_head(batch).last_seq)


class History:
    """Numbers the batches of consecutive entries."""

    def __init__(self, index=0, seq=0):
        self.index, self.seq = index, seq

    def next(self, records=(), size=0):
        records = padded(records, size) if size else list(records)
        self.index += 1
        self.seq += len(records)
        return encode_batch(self.index, 0, self.seq - len(records) + 1, records)
