"""A live copy of the replicated records, readable without a query to the engine."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple, TypeVar

import msgspec
from sortedcontainers import SortedDict

T = TypeVar("T")


class Record(NamedTuple):
    """A record's value, and the version to name when replacing it."""

    value: bytes
    version: int


class Records:
    """Records by namespace and key. Event loop thread only."""

    def __init__(self) -> None:
        self._spaces: defaultdict[str, Any] = defaultdict(SortedDict)

    def put(self, namespace: str, key: str, record: Record | None) -> None:
        """Apply a change; None deletes."""
        if record is None:
            self._spaces[namespace].pop(key, None)
        else:
            self._spaces[namespace][key] = record

    def get(self, namespace: str, key: str) -> Record | None:
        """One record."""
        found: Record | None = self._spaces[namespace].get(key)
        return found

    def version(self, namespace: str, key: str) -> int:
        """A record's version; 0 if it does not exist."""
        found = self.get(namespace, key)
        return found.version if found else 0

    def decoded(self, namespace: str, key: str, kind: type[T]) -> T | None:
        """A record's value, decoded from JSON. One of another form counts as absent."""
        found = self.get(namespace, key)
        try:
            return msgspec.json.decode(found.value, type=kind) if found else None
        except (msgspec.DecodeError, UnicodeDecodeError):
            return None

    def items(self, namespace: str, after: str = "") -> Iterator[tuple[str, Record]]:
        """The records of a namespace in key order. Do not await while iterating."""
        space = self._spaces[namespace]
        return ((key, space[key]) for key in space.irange(after, inclusive=(False, True)))
