"""Dictionaries that remember which keys must be saved."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.model.versions.stored_format import Unreadable
from exchange.services.clearing.books.tables import STATE, replace_kinds, replace_state

PAGE_ROWS = 2000
_SEPARATOR = "\x1e"  # JSON cannot contain it
_OF_KIND = sa.select(STATE.c.key, STATE.c.body).where(STATE.c.kind == sa.bindparam("kind"))


def json_text(value: object) -> str:
    """Compact JSON."""
    return msgspec.json.encode(value).decode()


@cache
def _page_query(size: int, *, is_first: bool) -> sa.Select[int, Any, Any]:
    """The count, last key and joined text of a page. Building it takes longer than running it."""
    rows = _OF_KIND if is_first else _OF_KIND.where(STATE.c.key > sa.bindparam("after"))
    page = rows.order_by(STATE.c.key).limit(size).subquery().c
    joined = sa.func.group_concat(page.key.concat(_SEPARATOR).concat(page.body), _SEPARATOR)
    return sa.select(sa.func.count(), sa.func.max(page.key), joined)


def _rows(db: sa.Connection, kind: str) -> Iterator[tuple[str, str]]:
    """Key and body of each record of a kind.

    SQLite joins each page into one row. Its driver releases the GIL for every row, and then waits
    for it while other services of the process are busy.
    """
    if db.dialect.name != "sqlite":
        yield from ((key, body) for key, body in db.execute(_OF_KIND, {"kind": kind}))
        return
    query, last, count = _page_query(PAGE_ROWS, is_first=True), "", PAGE_ROWS
    while count == PAGE_ROWS:
        count, last, text = db.execute(query, {"kind": kind, "after": last}).one()
        cells = text.split(_SEPARATOR) if text else []
        if len(cells) != 2 * count:
            raise msgspec.DecodeError("a key or body is not JSON")
        yield from zip(cells[::2], cells[1::2], strict=True)
        query = _page_query(PAGE_ROWS, is_first=False)


class TrackedTable[K, V](dict[K, V]):
    """A dictionary of one kind of clearing record that tracks which keys must be saved.

    Change it with `put` and `drop`; a restart changes its order.
    """

    def __init__(self, db: sa.Connection, kind: str, key: type[K], value: type[V]) -> None:
        keys, values = msgspec.json.Decoder(key), msgspec.json.Decoder(value)
        try:
            super().__init__((keys.decode(k), values.decode(v)) for k, v in _rows(db, kind))
        except msgspec.DecodeError as error:
            raise Unreadable(
                f"a {kind!r} row of {STATE.name} is damaged ({error}); restore it from a backup"
            ) from error
        self.kind = kind
        self.changed: set[K] = set()

    def put(self, key: K, value: V) -> V:
        """Insert or replace a value, or mark one that is changed in place."""
        self[key] = value
        self.changed.add(key)
        return value

    def drop(self, *keys: K) -> None:
        """Remove those of the keys that exist."""
        self.changed.update(key for key in keys if self.pop(key, None) is not None)

    def add(self: TrackedTable[K, int], key: K, amount: int) -> None:
        """Add to a total; totals of zero are not kept."""
        if total := self.get(key, 0) + amount:
            self.put(key, total)
        else:
            self.drop(key)

    @contextmanager
    def supposing(self, key: K, value: V) -> Iterator[None]:
        """Show a value inside the block. It is never saved."""
        former, self[key] = self.get(key), value
        try:
            yield
        finally:
            if former is None:
                del self[key]
            else:
                self[key] = former

    def ordered(self: TrackedTable[Any, V]) -> list[V]:
        """The values by key."""
        return [self[key] for key in sorted(self)]

    def save(self, db: sa.Connection) -> None:
        """Write the changes."""
        replace_state(db, self.kind, self.take_changes())

    def take_changes(self) -> dict[str, str | None]:
        """The stored form of what has changed since the last call; None is a removal."""
        bodies = {json_text(k): json_text(self[k]) if k in self else None for k in self.changed}
        self.changed.clear()
        return bodies


def save_all(db: sa.Connection, parts: Iterable[object]) -> None:
    """Write the changes of the `TrackedTable` parts, in as few statements as possible."""
    changed = [part for part in parts if isinstance(part, TrackedTable) and part.changed]
    replace_kinds(db, {part.kind: part.take_changes() for part in changed})
