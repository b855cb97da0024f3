"""A service's queue of webhooks in PostgreSQL, and the import of its SQLite queue."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from exchange.services.runtime.state.moved_files import SUFFIX
from exchange.services.runtime.state.store import prepare_database
from storage.durable import move_durably
from storage.presence import exists

QUEUE_FILE = "webhooks.sqlite"
ROWS_AT_ONCE = 100


def outbox_of(service: str) -> sa.Table:
    """The table. Its name does not start with the service's, so a rebuild leaves it alone."""
    return sa.Table(
        f"webhooks_{service}",
        sa.MetaData(),
        sa.Column("number", sa.BigInteger, primary_key=True),
        sa.Column("url", sa.Text),
        sa.Column("event_id", sa.Text),
        sa.Column("body", sa.LargeBinary),
        sa.UniqueConstraint("event_id", "url"),
        sa.Index(f"webhooks_{service}_by_url", "url", "number"),
    )


def create_outbox(db: sa.Connection, service: str, folder: Path) -> None:
    """Create the table if it is missing, and add what waits in the service's folder.

    Call `set_queue_aside` after the commit.
    """
    table, path = outbox_of(service), folder / QUEUE_FILE
    prepare_database(db)
    table.create(db, checkfirst=True)
    if not exists(path):
        return
    with closing(sqlite3.connect(path)) as queue:
        queue.row_factory = sqlite3.Row
        if not queue.execute("SELECT 1 FROM sqlite_master WHERE name = 'outbox'").fetchall():
            return
        waiting = queue.execute("SELECT url, event_id, body FROM outbox ORDER BY number")
        while rows := waiting.fetchmany(ROWS_AT_ONCE):
            db.execute(postgresql.insert(table).on_conflict_do_nothing(), list(map(dict, rows)))


def set_queue_aside(folder: Path) -> None:
    """Rename the SQLite queue, so that its webhooks are not imported again."""
    if exists(path := folder / QUEUE_FILE):
        move_durably(path, path.with_name(QUEUE_FILE + SUFFIX))
