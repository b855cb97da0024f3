"""A live copy of the replicated records, readable without a query to the engine."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple, TypeVar

from sortedcontainers import SortedDict

from exchange.errors import ClientFault
from exchange.model.versions.stored_format import Unreadable, decode_stored

T = TypeVar("T")

_VERSION_BYTES = 8
"""Version and value share one object: fewer cache misses, and no work for the garbage collector."""


class UnreadableRecord(ClientFault):
    """A record exists but is damaged or of an unknown version. What depends on it is refused."""

    def __init__(self, message: str) -> None:
        super().__init__("UNREADABLE_RECORD", message)


def decode_record(namespace: str, key: str, value: bytes, kind: type[T]) -> T:
    """A record's JSON value. Raises UnreadableRecord."""
    try:
        return decode_stored(f"record {namespace} {key!r}", value, kind, "it must be replaced")
    except Unreadable as error:
        raise UnreadableRecord(f"{error}. `exctl record put` replaces a record") from error


class Record(NamedTuple):
    """A record's value, and the version to name when replacing it."""

    value: bytes
    version: int


class Records:
    """Records by namespace and key. Event loop thread only.

    Attributes:
        changes: grows with every change, so that what was derived from records can be cached.
    """

    def __init__(self) -> None:
        self._spaces: defaultdict[str, Any] = defaultdict(SortedDict)
        self.changes = 0

    def put(self, namespace: str, key: str, record: Record | None) -> None:
        """Apply a change; None deletes."""
        self.changes += 1
        if record is None:
            self._spaces[namespace].pop(key, None)
        else:
            self._spaces[namespace][key] = record.version.to_bytes(_VERSION_BYTES) + record.value

    def clear(self) -> None:
        """Forget all records."""
        self.changes += 1
        self._spaces.clear()

    def get(self, namespace: str, key: str) -> Record | None:
        """One record."""
        packed = self._spaces[namespace].get(key)
        return _unpack(packed) if packed else None

    def version(self, namespace: str, key: str) -> int:
        """A record's version; 0 if it does not exist."""
        found = self.get(namespace, key)
        return found.version if found else 0

    def decoded(self, namespace: str, key: str, kind: type[T]) -> T | None:
        """A record's value, decoded from JSON; None if absent. Raises UnreadableRecord."""
        packed = self._spaces[namespace].get(key)
        return decode_record(namespace, key, packed[_VERSION_BYTES:], kind) if packed else None

    def decoded_or(self, namespace: str, key: str, kind: type[T], unreadable: T) -> T | None:
        """As `decoded`, with a safe value in place of a record that cannot be read."""
        try:
            return self.decoded(namespace, key, kind)
        except UnreadableRecord:
            return unreadable

    def count(self, namespace: str) -> int:
        """How many records a namespace has."""
        return len(self._spaces[namespace])

    def items(self, namespace: str, after: str = "") -> Iterator[tuple[str, Record]]:
        """The records of a namespace in key order. Do not await while iterating."""
        space = self._spaces[namespace]
        return ((key, _unpack(space[key])) for key in space.irange(after, inclusive=(False, True)))


def _unpack(packed: bytes) -> Record:
    return Record(packed[_VERSION_BYTES:], int.from_bytes(packed[:_VERSION_BYTES]))
