"""A secondary index over the JSON records of one namespace."""

from __future__ import annotations

import msgspec


class RecordGroups:
    """A secondary index that finds replicated records by the text in some of their fields.

    A record that cannot be read is in no group.
    """

    def __init__(self, fields: tuple[str, ...]) -> None:
        shape = msgspec.defstruct("Group", [(name, str, "") for name in fields])
        self._decoder = msgspec.json.Decoder(shape)
        # A dict of strings, unlike a set, is not tracked by the garbage collector.
        self._groups: dict[str, dict[str, None]] = {}

    def add(self, key: str, value: bytes) -> None:
        if (name := self._name(value)) is not None:
            self._groups.setdefault(name, {})[key] = None

    def remove(self, key: str, value: bytes) -> None:
        """Forget a record that was added with this value."""
        if (name := self._name(value)) is not None:
            del self._groups[name][key]
            if not self._groups[name]:
                del self._groups[name]

    def keys(self, *texts: str) -> list[str]:
        """The keys of a group, in order."""
        return sorted(self._groups.get("\0".join(texts), ()))

    def _name(self, value: bytes) -> str | None:
        try:
            return "\0".join(msgspec.structs.astuple(self._decoder.decode(value)))
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return None
