"""The small files that a service keeps in PostgreSQL, so that they outlive its data directory."""

from __future__ import annotations

import sqlalchemy as sa

FILES = sa.Table(
    "service_files",
    sa.MetaData(),
    sa.Column("service", sa.Text, primary_key=True),
    sa.Column("name", sa.Text, primary_key=True),
    sa.Column("content", sa.LargeBinary, nullable=False),
)
_PUT = sa.text(
    "INSERT INTO service_files VALUES (:service, :name, :content) "
    "ON CONFLICT (service, name) DO UPDATE SET content = excluded.content"
)


def read_shared(db: sa.Connection, service: str, name: str) -> bytes:
    """The content of a file; empty if there is none."""
    query = sa.select(FILES.c.content).filter_by(service=service, name=name)
    return db.scalar(query) or b""


def write_shared(db: sa.Connection, service: str, name: str, content: bytes) -> None:
    """Create or replace a file. Empty content deletes it."""
    if content:
        db.execute(_PUT, {"service": service, "name": name, "content": content})
    else:
        db.execute(FILES.delete().filter_by(service=service, name=name))
