"""Move the SQLite stores of a data directory into PostgreSQL, all or none.

One transaction copies and verifies every store. Before it commits, each SQLite file is replaced by
a note with the id of the move, and the database gets the same id. So no service can change a store
that has been copied, and a repeated move knows whether the earlier one has committed.
"""

from __future__ import annotations

import importlib
import secrets
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

from exchange.errors import OperatorFault
from exchange.files import postgres
from exchange.model.versions.stored_format import check_format
from exchange.redaction import redact
from exchange.services.runtime.cold.catalog import create_catalog
from exchange.services.runtime.moving.source import MovingStore
from exchange.services.runtime.moving.table_copy import copy_table, tables_of
from exchange.services.runtime.settings import ProcessPlan
from exchange.services.runtime.state import moved_files
from exchange.services.runtime.state.rewinding import NOTICES_FILE
from exchange.services.runtime.state.shared_files import read_shared, write_shared
from exchange.services.runtime.state.shared_outbox import QUEUE_FILE, create_outbox, set_queue_aside
from exchange.services.runtime.state.store import MIGRATION_TIMEOUTS, STATE, Store, prepare_database
from storage.presence import exists, is_file

MOVE_FILE = "moved"
"""The shared file that has the id of the move which brought a service's store."""

_OWNER = sa.func.substring(STATE.c.service, "^[^@!#]*")


class StoreMove:
    """Moves the stores of a plan's services. Hold the lock of their data directory.

    Its methods raise OperatorFault.

    Attributes:
        stores: those that are on SQLite, or were before an earlier run of this move.
    """

    def __init__(self, plan: ProcessPlan, url: str, report: Callable[[str], None]) -> None:
        self._plan, self._url, self._report = plan, url, report
        self._address = postgres.address(url)
        self.stores = [store for name in plan.services if (store := self._source(name))]

    def check(self, *, joins: bool) -> None:
        """Raise what `run` would refuse before it copies. The services may still be running."""
        with self._target() as target, target.engine.connect() as db:
            self._pending_stores(db, joins=joins)
            db.rollback()

    def run(self, *, joins: bool) -> None:
        """Move them. With `joins`, the database may hold the stores of other services."""
        with self._target() as target:
            with target.engine.begin() as db:
                target.allow(db, MIGRATION_TIMEOUTS)
                self._move(db, joins=joins)
            for store in self.stores:
                set_queue_aside(store.folder)

    @contextmanager
    def _target(self) -> Iterator[Store]:
        target = Store("the new", self._url, timeout_s=self._plan.settings.database_timeout_s)
        dbapi_error = target.engine.dialect.loaded_dbapi.Error
        try:
            yield target
        except (sa.exc.DBAPIError, dbapi_error, sqlite3.Error, OSError) as error:
            cause = redact(str(getattr(error, "orig", error)).strip())
            raise OperatorFault(
                f"cannot move the stores to {self._address}: {cause}. {self._outcome()}"
            ) from error
        finally:
            target.engine.dispose()

    def _outcome(self) -> str:
        if any(moved_files.move_id_of(store.path) for store in self.stores):
            return "Nothing is lost, but the services start only after this command has succeeded"
        return "The SQLite stores are still in use"

    def _own_url(self, name: str) -> str:
        is_own = f"{name}.database" in self._plan.explicit
        return str(getattr(self._plan.settings, name).database) if is_own else ""

    def _source(self, name: str) -> MovingStore | None:
        settings = self._plan.settings
        own_url = self._own_url(name)
        if postgres.is_postgres(own_url):
            return None
        folder = Path(settings.data_dir, name)
        path = Path(sa.make_url(own_url).database or "") if own_url else folder / "store.sqlite"
        if own_url and not is_file(path):
            raise OperatorFault(f"{name}.database names {path}, which does not exist")
        if not exists(path):
            return None
        is_aside = moved_files.move_id_of(path)
        rows_path = moved_files.moved_path(path) if is_aside else path
        return MovingStore(name, path, rows_path, folder, settings, self._plan.base)

    def _pending_stores(self, db: sa.Connection, *, joins: bool) -> list[MovingStore]:
        """Those that are not in the database yet, if it can take them."""
        tables = sa.inspect(db).get_table_names()
        if tables and STATE.name not in tables:
            raise OperatorFault(
                f"{self._address} has other data, such as table {min(tables)}; "
                "name an empty database. Nothing was changed"
            )
        prepare_database(db)
        pending = [store for store in self.stores if not self._has_arrived(db, store)]
        if pending:
            self._refuse_other_data(db, pending, joins=joins)
        for store in pending:
            moved_files.require_room(store.path)
            if not exists(store.rows_path):
                raise OperatorFault(f"the {store.name} store has moved to another database")
        return pending

    def _move(self, db: sa.Connection, *, joins: bool) -> None:
        pending = self._pending_stores(db, joins=joins)
        if not pending:
            self._report(f"the stores are in {self._address} already")
            return
        move_id = secrets.token_hex(16)
        for store in pending:
            self._copy(db, store)
            write_shared(db, store.name, MOVE_FILE, move_id.encode())
        for store in pending:
            moved_files.replace_with_note(store.path, move_id)

    def _has_arrived(self, db: sa.Connection, store: MovingStore) -> bool:
        move_id = moved_files.move_id_of(store.path)
        return bool(move_id) and read_shared(db, store.name, MOVE_FILE) == move_id.encode()

    def _refuse_other_data(
        self, db: sa.Connection, pending: Sequence[MovingStore], *, joins: bool
    ) -> None:
        present = set(db.scalars(sa.select(_OWNER)))
        if taken := present & {store.name for store in pending}:
            raise OperatorFault(
                f"{self._address} already has a store of {', '.join(sorted(taken))}; "
                "name an empty database. Nothing was changed"
            )
        own = {store.name for store in self.stores}
        for name in self._plan.services:
            if postgres.address(self._own_url(name)) == self._address:
                own.add(name)
        if not joins and (others := present - own):
            raise OperatorFault(
                f"{self._address} has other data: the stores of {', '.join(sorted(others))}. "
                "If they are this venue's, pass --join. Nothing was changed"
            )

    def _copy(self, db: sa.Connection, store: MovingStore) -> None:
        service = self._plan.services[store.name]
        if service.before_move:
            service.before_move(store)
        if exists(notices := store.folder / NOTICES_FILE):
            store.files[NOTICES_FILE] = notices.read_bytes()
        with closing(sqlite3.connect(store.rows_path)) as source:
            source.execute("PRAGMA journal_mode = DELETE")  # so that the one file has every commit
            tables = tables_of(source)
            state = source.execute("SELECT * FROM service_state").fetchall() if tables else []
            _create_tables(db, store, importlib.import_module(service.schema), state)
            count = sum(copy_table(source, db, name) for name in tables if name != STATE.name)
        for row in state:
            db.execute(STATE.insert().values(row))
        for name, content in store.files.items():
            write_shared(db, store.name, name, content)
        if exists(store.folder / QUEUE_FILE):
            create_outbox(db, store.name, store.folder)
        self._report(f"{store.name}: {count} rows copied and verified")


def _create_tables(
    db: sa.Connection, store: MovingStore, schema: Any, state: Sequence[Sequence[Any]]
) -> None:
    """Create them as of the source's version. The service migrates them further at its start."""
    version = next((row[1] for row in state if row[0] == store.name), 0)
    added = next((row[2] for row in state if row[0] == f"{store.name}!additions"), 0)
    additions = getattr(schema, "ADDITIONS", [partial(create_catalog, store.name)])
    what = f"the {store.name} store {store.rows_path}"
    if version:
        check_format(what, version, len(schema.MIGRATIONS))
    if added > len(additions):
        raise OperatorFault(f"{what} is of a newer release; move it with that one")
    for step in (*schema.MIGRATIONS[:version], *additions[:added]):
        step(Operations(MigrationContext.configure(db)))
