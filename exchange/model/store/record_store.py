"""Small replicated records with compare-and-set, in which services keep their state (R12.1)."""

from __future__ import annotations

import msgspec

from exchange.model.versions.rules_version import RULES_11

VALUE_BYTES_MAX = 16_384
RECORDS_MAX = 1_000_000
RECORD_BYTES_MAX = 256 << 20
"""Keys and values of all records together."""
RECORDS_FACTOR = 8
"""Rules version 11 multiplies both limits by this: a customer has about four records."""

ANY_VERSION = -1
"""As `expected_version`: write unconditionally. 0 means that the record must not exist."""


def record_limits(rules_version: int) -> tuple[int, int]:
    """The most records of a market, and the most bytes in their keys and values."""
    factor = RECORDS_FACTOR if rules_version >= RULES_11 else 1
    return factor * RECORDS_MAX, factor * RECORD_BYTES_MAX


class PutRecord(msgspec.Struct, frozen=True, gc=False):
    """Command to write a replicated key-value record if it has the expected version."""

    expected_version: int
    namespace: str
    key: str
    value: bytes
    request_id: str
    operator: str


class DeleteRecord(msgspec.Struct, frozen=True, gc=False):
    """Command to delete a replicated key-value record if it has the expected version."""

    expected_version: int
    namespace: str
    key: str
    request_id: str
    operator: str


class StoredRecord(msgspec.Struct, frozen=True, gc=False):
    """A replicated key-value record with its last write.

    `version` is the sequence number of that write's event.
    """

    version: int
    ts_ns: int
    namespace: str
    key: str
    value: bytes
    request_id: str
    operator: str


class RecordChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a replicated key-value record was written or deleted.

    A retried write reports the same version again.
    """

    deleted: int
    record: StoredRecord
