"""Copy the tables of an SQLite store into PostgreSQL, and compare the rows on both sides."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any

import sqlalchemy as sa
from xxhash import xxh3_128_intdigest

from exchange.errors import OperatorFault
from exchange.services.runtime.state.store_rewind import live_name

ROWS_PER_COPY = 20_000
ROWS_PER_FETCH = 200

Row = tuple[Any, ...]


def tables_of(source: sqlite3.Connection) -> list[str]:
    """The names of a store's tables."""
    query = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"
    return sorted(name for (name,) in source.execute(query))


def copy_table(source: sqlite3.Connection, db: sa.Connection, name: str) -> int:
    """Replace the rows of a table with the source's, and return their count.

    Values stay as they are stored, so encrypted ones need no key. Raises OperatorFault.
    """
    cursor = source.execute(f"SELECT * FROM {_quoted(name)}")  # noqa: S608 - quoted
    table = _target(db, name, [column[0] for column in cursor.description])
    flags = [at for at, column in enumerate(table.c) if isinstance(column.type, sa.Boolean)]
    written = _Digest()
    db.execute(table.delete())  # a migration may have put in first rows
    _copy_rows(db, table, written.taking(_with_flags(row, flags) for row in cursor))
    stored = _Digest()
    query = table.select().execution_options(yield_per=ROWS_PER_FETCH)
    for row in db.execute(query):
        stored.add(tuple(row))
    if (stored.count, stored.total) != (written.count, written.total):
        raise OperatorFault(
            f"table {name} reads back differently: {stored.count} rows for {written.count}"
        )
    _continue_sequences(db, table)
    db.exec_driver_sql(f"ANALYZE {_quoted(name)}")
    return stored.count


class _Digest:
    """A checksum of rows that does not depend on their order."""

    def __init__(self) -> None:
        self.count = self.total = 0

    def add(self, row: Row) -> None:
        self.count += 1
        self.total += xxh3_128_intdigest(repr(row).encode())

    def taking(self, rows: Iterable[Row]) -> Iterator[Row]:
        for row in rows:
            self.add(row)
            yield row


def _target(db: sa.Connection, name: str, columns: Sequence[str]) -> sa.TableClause:
    """The table with the source's columns. One that a rewind has set aside is created here."""
    inspector, like = sa.inspect(db), live_name(name)
    described = inspector.get_columns(like) if inspector.has_table(like) else []
    types = {column["name"]: column["type"] for column in described}
    if unknown := [column for column in columns if column not in types]:
        raise OperatorFault(f"the service knows no column {name}.{unknown[0]}; drop or export it")
    if like != name:
        sa.Table(name, sa.MetaData(), *(sa.Column(x, types[x]) for x in columns)).create(db)
    return sa.table(name, *(sa.column(column, types[column]) for column in columns))


def _with_flags(row: Row, flags: Sequence[int]) -> Row:
    """SQLite has 0 and 1 for a boolean."""
    if not flags:
        return row
    return tuple(bool(x) if at in flags and x is not None else x for at, x in enumerate(row))


def _copy_rows(db: sa.Connection, table: sa.TableClause, rows: Iterator[Row]) -> None:
    """In several statements, since each has a deadline."""
    columns = ", ".join(map(_quoted, table.c.keys()))
    statement = f"COPY {_quoted(table.name)} ({columns}) FROM STDIN"
    for first in rows:
        with db.connection.cursor().copy(statement) as copy:
            for row in chain([first], islice(rows, ROWS_PER_COPY)):
                copy.write_row(row)


def _continue_sequences(db: sa.Connection, table: sa.TableClause) -> None:
    """Make each generated key go on after the copied ones."""
    for column in table.c:
        sequence = db.scalar(sa.func.pg_get_serial_sequence(_quoted(table.name), column.name))
        last = db.scalar(sa.select(sa.func.max(column))) if sequence else 0
        if last and last > 0:
            db.execute(sa.text("SELECT setval(:name, :last)"), {"name": sequence, "last": last})


def _quoted(name: str) -> str:
    escaped = name.replace('"', '""')
    return f'"{escaped}"'
