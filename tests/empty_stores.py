"""A pytest plugin that creates each service's SQLite tables once per process.

Migrations are a fifth of the cost of starting a venue. So a service without a store starts from a
copy of the first one that it migrated. An existing store, or one on PostgreSQL, is left alone.
"""

from __future__ import annotations

import functools
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from exchange.services.runtime.state.store import Store


def _new_file(url):
    """The file of a service's default store, if it does not exist yet."""
    path = Path(url.database or "")
    return path if path.name == "store.sqlite" and not path.exists() else None


@pytest.fixture(autouse=True, scope="session")
def copied_stores():
    migrate, empty = Store.migrate, {}

    @functools.wraps(migrate)
    async def migrate_once(store, migrations, *, deferred=0):
        path, key = (
            _new_file(store.engine.url),
            (store.name, deferred, *store.positions, *migrations),
        )
        if path and key in empty:
            path.write_bytes(empty[key])
        await migrate(store, migrations, deferred=deferred)
        if path and key not in empty:
            with closing(sqlite3.connect(path)) as db:
                empty[key] = db.serialize()

    with mock.patch.object(Store, "migrate", migrate_once):
        yield
