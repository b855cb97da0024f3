"""The table in a store that says which of its rows are in which object.

A *chunk* is some rows of one list, compressed together. An object holds the chunks of one move.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import sqlalchemy as sa

if TYPE_CHECKING:
    from alembic.operations import Operations


class ColdChunk(NamedTuple):
    """Where some compressed rows are in cold storage: a catalog row without its search columns.

    A higher `id` is newer.

    Attributes:
        low, high: the first column of its first and last row.
        object: the SHA-256 of the object, shortened to 128 bits.
        digest: the same of the chunk's own bytes.
    """

    id: int
    bucket: int
    low: int
    high: int
    object: bytes
    start: int
    size: int
    digest: bytes


def catalog_of(service: str) -> sa.TableClause:
    """A service's catalog. The last chunk of each object has the `url` to which it was written."""
    return sa.table(
        f"{service}_cold",
        *(sa.column(name, sa.BigInteger) for name in ColdChunk._fields[:4]),
        *map(sa.column, (*ColdChunk._fields[4:], "list", "first_day", "last_day", "fingerprints")),
        sa.column("url"),
    )


def create_catalog(service: str, op: Operations) -> None:
    """The migration that adds it."""
    key = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
    op.create_table(
        f"{service}_cold",
        sa.Column("id", key, primary_key=True, autoincrement=False),
        *(sa.Column(name, sa.BigInteger) for name in ("bucket", "low", "high", "start", "size")),
        *(sa.Column(name, sa.Text) for name in ("list", "first_day", "last_day", "url")),
        *(sa.Column(name, sa.LargeBinary) for name in ("object", "digest", "fingerprints")),
        sa.Index(f"{service}_cold_high", "list", "bucket", "high", "low"),
        sa.Index(f"{service}_cold_low", "list", "bucket", "low", "high"),
    )
