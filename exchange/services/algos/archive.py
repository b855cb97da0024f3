"""Time-ordered documents for reports. Nothing here decides what is traded."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.model.versions.stored_format import decode_stored
from exchange.services.runtime.state.store import Store

_ROWS = sa.table(
    "algos_archive", *(sa.column(name) for name in ("id", "topic", "time_ns", "document"))
)


def _v1(op: Any) -> None:
    op.create_table(
        "algos_archive",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("topic", sa.Text, nullable=False),
        sa.Column("time_ns", sa.BigInteger, nullable=False),
        sa.Column("document", sa.Text, nullable=False),
    )
    op.create_index("algos_archive_by_topic", "algos_archive", ["topic", "time_ns"])


MIGRATIONS = [_v1]
_PUT = sa.text(
    "INSERT INTO algos_archive VALUES (:id, :topic, :time_ns, :document) "
    "ON CONFLICT (id) DO UPDATE SET document = excluded.document"
)


class AlgoArchive:
    """The algos service's store of finished parent and child orders, and of makers' statistics.

    It also has the midpoints after fills.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    async def put(self, topic: str, key: object, time_ns: int, document: object) -> None:
        """Add or replace a document."""
        text = msgspec.json.encode(document).decode()
        row = {"id": f"{topic}/{key}", "topic": topic, "time_ns": time_ns, "document": text}
        await self._store.write(lambda db: db.execute(_PUT, row).close())

    async def get[T](self, topic: str, key: object, kind: type[T]) -> T | None:
        query = sa.select(_ROWS.c.document).where(_ROWS.c.id == f"{topic}/{key}")
        return next(iter(await self._read(query, kind)), None)

    async def between[T](
        self,
        topic: str,
        kind: type[T],
        start_ns: int = 0,
        end_ns: int = 2**62,
        limit: int | None = None,
    ) -> list[T]:
        """The newest documents of a period, oldest first."""
        time = sa.column("time_ns", sa.BigInteger)
        query = sa.select(_ROWS.c.document).where(
            _ROWS.c.topic == topic, time >= start_ns, time < end_ns
        )
        return (await self._read(query.order_by(time.desc()).limit(limit), kind))[::-1]

    async def set_aside(self, topic: str, after_ns: int, chosen: Callable[[str], bool]) -> int:
        """Move later documents, chosen by TOPIC/KEY, to another topic. Returns how many."""
        later = sa.select(_ROWS.c.id).where(sa.column("time_ns", sa.BigInteger) > after_ns)

        def move(db: sa.Connection) -> int:
            keys = list(filter(chosen, db.scalars(later)))
            for key in keys:
                row = _ROWS.update().where(_ROWS.c.id == key)
                db.execute(row.values(id=f"{topic}/{key}", topic=topic))
            return len(keys)

        return await self._store.write(move)

    async def _read[T](self, query: Any, kind: type[T]) -> list[T]:
        what = "a row of algos_archive"
        return await self._store.read(
            lambda db: [decode_stored(what, text, kind) for text in db.scalars(query)]
        )
