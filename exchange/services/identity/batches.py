"""Read and write many rows with few statements."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import sqlalchemy as sa

from exchange.services.runtime.state.bulk import insert

KEYS_AT_ONCE = 500


def chunks[T](items: Sequence[T]) -> Iterator[Sequence[T]]:
    """Parts that are short enough for an IN list."""
    return (items[at : at + KEYS_AT_ONCE] for at in range(0, len(items), KEYS_AT_ONCE))


def insert_all(db: sa.Connection, table: sa.Table, rows: list[dict[str, Any]]) -> None:
    """Insert rows in order. They have the same keys, and no personal data or omitted default."""
    if rows:
        given = sa.table(table.name, *map(sa.column, rows[0]))
        insert(db, given, [tuple(row.values()) for row in rows])
