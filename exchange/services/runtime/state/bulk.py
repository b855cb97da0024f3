"""Insert many rows into SQLite with few statements.

The driver gives up the interpreter lock for each statement. With one statement per row, a busy
thread beside it would make every row wait.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from itertools import chain
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import sqlalchemy as sa

Execute = Callable[[str, tuple[Any, ...]], object]

INSERT = "INSERT OR FAIL INTO"
"""After an error the caller must roll back. SQLite then copies no pages to undo one statement."""

_SIZES = (256, 64, 16, 4, 1)
"""Rows per statement. There are few sizes, so the prepared statements are reused."""

CACHE_KIB = 65_536
"""Holds an index page for every busy account, and a long transaction until its commit."""

PAGE_BYTES = 4096
"""SQLite's default page size."""

WAL_PAGES = 8192
"""Pages of PAGE_BYTES between checkpoints. One copies a page once, however often it has changed."""


def expect_many_rows(db: sa.Connection) -> None:
    """Give SQLite room for transactions of megabytes. Every commit is still synced."""
    if db.dialect.name == "sqlite" and not db.info.get("has_room"):
        db.exec_driver_sql(f"PRAGMA cache_size = -{CACHE_KIB}")
        page_bytes = db.exec_driver_sql("PRAGMA page_size").scalar_one()
        wal_pages = WAL_PAGES * PAGE_BYTES // page_bytes
        db.exec_driver_sql(f"PRAGMA wal_autocheckpoint = {wal_pages}").close()
        db.info["has_room"] = True


def insert(
    db: sa.Connection, table: sa.TableClause, rows: Sequence[tuple[Any, ...]], tail: str = ""
) -> None:
    """Insert tuples in the order of the table's columns, without SQLAlchemy's work per row."""
    target = f"{table.name} ({','.join(table.c.keys())})"
    if db.dialect.name == "sqlite":
        insert_rows(db.exec_driver_sql, f"{INSERT} {target}", rows, tail)
    elif rows:
        cells = ",".join(["%s"] * len(table.c))
        db.exec_driver_sql(f"INSERT INTO {target} VALUES ({cells}) {tail}", list(rows))  # noqa: S608 - our names


def delete(
    db: sa.Connection, table: str, key: Sequence[str], keys: Sequence[Sequence[Any]]
) -> None:
    """Delete the rows that have one of `keys` in the columns `key`."""
    head = f"DELETE FROM {table} WHERE ({','.join(key)})"  # noqa: S608 - our names
    if db.dialect.name == "sqlite":
        insert_rows(db.exec_driver_sql, f"{head} IN (SELECT * FROM (", keys, "))")  # noqa: S608
    elif keys:
        db.exec_driver_sql(f"{head} = ({','.join(['%s'] * len(key))})", list(map(tuple, keys)))


def insert_rows(execute: Execute, head: str, rows: Sequence[Sequence[Any]], tail: str = "") -> None:
    """Run `head VALUES ... tail` for all rows."""
    if rows:
        _insert(
            execute, (f"{head} ", f" {tail}"), (), tuple(chain.from_iterable(rows)), len(rows[0])
        )


def insert_columns(
    execute: Execute, table: str, columns: Mapping[str, Sequence[Any]], same: Mapping[str, Any]
) -> None:
    """Insert rows that are given by column. `same` has the values that all rows share."""
    width = len(columns)
    cells: list[Any] = [None] * sum(map(len, columns.values()))
    for at, column in enumerate(columns.values()):
        cells[at::width] = column
    names = ",".join((*same, *columns))
    head = f"{INSERT} {table} ({names}) SELECT {'?,' * len(same)}* FROM ("  # noqa: S608 - our names
    _insert(execute, (head, ")"), tuple(same.values()), tuple(cells), width)


def _insert(
    execute: Execute,
    frame: tuple[str, str],
    first: tuple[Any, ...],
    cells: tuple[Any, ...],
    width: int,
) -> None:
    at = 0
    for size in _SIZES:
        while (end := at + size * width) <= len(cells):
            execute(_statement(*frame, size, width), first + cells[at:end])
            at = end


@lru_cache(256)
def _statement(head: str, tail: str, size: int, width: int) -> str:
    row = f"({','.join('?' * width)})"
    return f"{head}VALUES {','.join([row] * size)}{tail}"
