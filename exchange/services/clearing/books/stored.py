"""Dictionaries that remember which keys must be saved."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec
import sqlalchemy as sa

from exchange.model.versions.stored_format import Unreadable
from exchange.services.clearing.books.tables import STATE, replace_state

K = TypeVar("K")
V = TypeVar("V")


def json_text(value: object) -> str:
    """Compact JSON."""
    return msgspec.json.encode(value).decode()


class Stored(dict[K, V]):
    """One kind of record. Change it with `put` and `drop`; a restart changes its order."""

    def __init__(self, db: sa.Connection, kind: str, key: type[K], value: type[V]) -> None:
        keys, values = msgspec.json.Decoder(key), msgspec.json.Decoder(value)
        rows = db.execute(STATE.select().where(STATE.c.kind == kind))
        try:
            super().__init__((keys.decode(row.key), values.decode(row.body)) for row in rows)
        except msgspec.DecodeError as error:
            raise Unreadable(
                f"a {kind!r} row of {STATE.name} is damaged ({error}); restore it from a backup"
            ) from error
        self._kind = kind
        self.changed: set[K] = set()

    def put(self, key: K, value: V) -> V:
        """Insert or replace a value, or mark one that is changed in place."""
        self[key] = value
        self.changed.add(key)
        return value

    def drop(self, *keys: K) -> None:
        """Remove those of the keys that exist."""
        self.changed.update(key for key in keys if self.pop(key, None) is not None)

    def add(self: Stored[K, int], key: K, amount: int) -> None:
        """Add to a total; totals of zero are not kept."""
        if total := self.get(key, 0) + amount:
            self.put(key, total)
        else:
            self.drop(key)

    def ordered(self: Stored[Any, V]) -> list[V]:
        """The values by key."""
        return [self[key] for key in sorted(self)]

    def save(self, db: sa.Connection) -> None:
        """Write the changes."""
        if not self.changed:
            return
        bodies = {json_text(k): json_text(self[k]) if k in self else None for k in self.changed}
        replace_state(db, self._kind, bodies)
        self.changed.clear()
