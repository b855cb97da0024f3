"""A live copy of the replicated records, readable without a query to the engine."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

from sortedcontainers import SortedDict

from exchange.errors import ClientFault
from exchange.feeds.refdata.record_groups import RecordGroups
from exchange.model.store.histories import Fork
from exchange.model.store.namespaces import FORMER_TERMS, HISTORIES, SKIPPED, declared
from exchange.model.versions.stored_format import Unreadable, decode_stored

type Decode[T] = Callable[[str, bytes], T]

_RECORDS_PER_STEP = 1000
_VERSION_BYTES = 8
"""Version and value share one object: fewer cache misses, and no work for the garbage collector."""

_FIX = "`exctl record put` replaces a record, and `exctl record delete` removes it"
_TERMS_FIX = (
    "Copy it from a backup: see docs/back-office/former-terms.md. After `exctl record delete`, "
    "earlier events show the next symbol and decimals"
)
_FORK_FIX = (
    "Without it, readers never learn of lost events. Copy the fork from the event whose seq is the "
    "key, or from a backup, with `exctl record put`: see docs/internals/formats.md"
)


class UnreadableRecord(ClientFault):
    """A record exists but is damaged or of an unknown version. What depends on it is refused."""

    def __init__(self, message: str) -> None:
        super().__init__("UNREADABLE_RECORD", message)


def decode_record[T](namespace: str, key: str, value: bytes, kind: type[T]) -> T:
    """A record's JSON value, in a version that the registry knows. Raises UnreadableRecord."""
    label = f"record {namespace} {key!r}"
    newest = declared(namespace).version
    try:
        return decode_stored(label, value, kind, "it must be replaced", newest)
    except Unreadable as error:
        fix = {HISTORIES: _FORK_FIX, FORMER_TERMS: _TERMS_FIX}.get(namespace, _FIX)
        raise UnreadableRecord(f"{error}. {fix}") from error


def read_record[T](namespace: str, key: str, value: bytes, kind: type[T]) -> T | None:
    """Decode a record from an event. Returns None if it is unreadable and may be skipped.

    The namespace's owner raises the alarm, through `Records.watch`.
    """
    try:
        return decode_record(namespace, key, value, kind)
    except UnreadableRecord:
        if declared(namespace).if_unreadable is not SKIPPED:
            raise
        return None


class Record(NamedTuple):
    """A replicated record's value, and the version to name when replacing it."""

    value: bytes
    version: int


class Records:
    """A live copy of the replicated key-value records, by namespace. Event loop thread only.

    Attributes:
        changes: grows with every change, so that what was derived from records can be cached.
        unreadable: by namespace and key, why a record could not be read, until it changes. The
            node and the service runtime raise the alarm `unreadable` from it.
    """

    def __init__(self) -> None:
        self._spaces: defaultdict[str, Any] = defaultdict(SortedDict)
        self._watched: dict[str, Decode[object]] = {}
        self._groups: dict[str, dict[tuple[str, ...], RecordGroups]] = {}
        self.unreadable: dict[tuple[str, str], str] = {}
        self.changes = 0

    def put(self, namespace: str, key: str, record: Record | None) -> None:
        """Apply a change; None deletes."""
        self.changes += 1
        self.unreadable.pop((namespace, key), None)
        for groups in self._groups.get(namespace, {}).values():
            if old := self.get(namespace, key):
                groups.remove(key, old.value)
            if record is not None:
                groups.add(key, record.value)
        if record is None:
            self._spaces[namespace].pop(key, None)
        else:
            self._spaces[namespace][key] = record.version.to_bytes(_VERSION_BYTES) + record.value
            if check := self._watched.get(namespace):
                self._read(namespace, key, check, None)

    def clear(self) -> None:
        self.changes += 1
        self._spaces.clear()
        self._groups.clear()
        self.unreadable.clear()

    def get(self, namespace: str, key: str) -> Record | None:
        packed = self._spaces[namespace].get(key)
        return _unpack(packed) if packed else None

    def version(self, namespace: str, key: str) -> int:
        """A record's version; 0 if it does not exist."""
        record = self.get(namespace, key)
        return record.version if record else 0

    def decoded[T](self, namespace: str, key: str, kind: type[T]) -> T | None:
        """A record's JSON value; None if absent. Raises UnreadableRecord, unless it is skipped."""
        value = self.decoded_or(namespace, key, kind, None)
        reason = self.unreadable.get((namespace, key)) if value is None else None
        if reason and declared(namespace).if_unreadable is not SKIPPED:
            raise UnreadableRecord(reason)
        return value

    def decoded_or[T](
        self, namespace: str, key: str, kind: type[T], unreadable: T | None
    ) -> T | None:
        """A record's JSON value; None if absent, and `unreadable` if it cannot be read."""
        return self._read(namespace, key, partial(decode_record, namespace, kind=kind), unreadable)

    def values[T](self, namespace: str, kind: type[T]) -> list[T]:
        """The JSON values of a namespace in key order. Raises UnreadableRecord like `decoded`."""
        values = (self.decoded(namespace, key, kind) for key in self._spaces[namespace])
        return [value for value in values if value is not None]

    def keys_with(self, namespace: str, **fields: str) -> list[str]:
        """The keys of the records with these texts. The first call builds an index."""
        indexes = self._groups.setdefault(namespace, {})
        if (groups := indexes.get(tuple(fields))) is None:
            groups = indexes[tuple(fields)] = RecordGroups(tuple(fields))
            for key, packed in dict.items(self._spaces[namespace]):
                groups.add(key, packed[_VERSION_BYTES:])
        return groups.keys(*fields.values())

    def watch(self, namespace: str, kind: Any = Any, decode: Decode[object] | None = None) -> None:
        """Check a namespace's records now and as they change, as JSON unless `decode` is given."""
        for _ in self.watch_in_steps(namespace, kind, decode):
            pass

    def watch_in_steps(
        self, namespace: str, kind: Any, decode: Decode[object] | None = None
    ) -> Iterator[None]:
        """Start to `watch` a large namespace in steps, between which the caller may await."""
        check = decode or partial(decode_record, namespace, kind=kind)
        self._watched[namespace] = check
        for count, key in enumerate(list(self._spaces[namespace]), 1):
            self._read(namespace, key, check, None)
            if count % _RECORDS_PER_STEP == 0:
                yield

    def require(self, namespace: str, is_needed: Callable[[str], bool] = bool) -> None:
        """Raise UnreadableRecord if a record with a needed key was found to be unreadable."""
        for (space, key), reason in self.unreadable.items():
            if space == namespace and is_needed(key):
                raise UnreadableRecord(reason)

    def _read[T](
        self, namespace: str, key: str, decode: Decode[T], unreadable: T | None
    ) -> T | None:
        packed = self._spaces[namespace].get(key)
        try:
            return decode(key, packed[_VERSION_BYTES:]) if packed else None
        except UnreadableRecord as error:
            self.unreadable[namespace, key] = error.message
            return unreadable

    def count(self, namespace: str) -> int:
        """How many records a namespace has."""
        return len(self._spaces[namespace])

    def rows(self) -> Iterator[tuple[str, str, bytes, int]]:
        """Namespace, key, value and version of all records as they are at this call, unsorted."""
        # The methods of `dict` skip the sorted order, which is slower to walk.
        copies = [
            (name, list(dict.keys(space)), list(dict.values(space)))
            for name, space in self._spaces.items()
        ]
        return (
            (name, key, *_unpack(packed))
            for name, keys, values in copies
            for key, packed in zip(keys, values, strict=True)
        )

    def items(self, namespace: str, after: str = "") -> Iterator[tuple[str, Record]]:
        """The records of a namespace in key order. Do not await while iterating."""
        space = self._spaces[namespace]
        return ((key, _unpack(space[key])) for key in space.irange(after, inclusive=(False, True)))


def alarm_text(unreadable: Mapping[tuple[str, str], str]) -> str:
    """Why the first record cannot be read, and the names of a few others; "" for none."""
    first = next(iter(unreadable.values()), "")
    others = ", ".join(f"{space} {key!r}" for space, key in islice(unreadable, 1, 4))
    return f"{first}. {len(unreadable) - 1} more cannot be read: {others}" if others else first


def forks(records: Records) -> list[Fork]:
    """The readable forks that lead to the present history, oldest first."""
    decoded = (
        records.decoded_or(HISTORIES, key, Fork, None) for key, _ in records.items(HISTORIES)
    )
    return [fork for fork in decoded if fork]


def unreadable_forks(records: Records) -> dict[int, str]:
    """Why the other forks cannot be read, by `first_seq`. A stray key names no fork."""
    return {
        int(key): reason
        for (space, key), reason in records.unreadable.items()
        if space == HISTORIES and key.isdecimal() and 0 < int(key) <= records.version(space, key)
    }


def require_forks(records: Records) -> None:
    """Raise UnreadableRecord unless `forks` is complete."""
    for reason in unreadable_forks(records).values():
        raise UnreadableRecord(reason)


def _unpack(packed: bytes) -> Record:
    return Record(packed[_VERSION_BYTES:], int.from_bytes(packed[:_VERSION_BYTES]))
