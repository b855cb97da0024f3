"""A service's SQL database: migrations, and results saved together with the stream position."""

from __future__ import annotations

import asyncio
import logging
import time
import zlib
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import sqlalchemy as sa

# Not deferred: Alembic's circular imports fail if several stores' threads run them at once.
from alembic.migration import MigrationContext
from alembic.operations import Operations

from exchange.client.feeds.events import Position
from exchange.config.start_faults import PassingFault
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.model.versions.stored_format import check_format
from exchange.redaction import conceal
from exchange.services.runtime.state.bulk import PAGE_BYTES
from exchange.services.runtime.state.commit_count import CommitCount, CommitLoss, WriterCommits
from exchange.services.runtime.state.moved_files import move_id_of
from exchange.services.runtime.state.shared_files import FILES
from exchange.services.runtime.state.store_errors import (
    BEHIND,
    LOST_AT,
    CannotOpenStore,
    StoreUnavailable,
    StoreWentBack,
    short_cause,
)

log = logging.getLogger("lockstep.services")

Migration = Callable[[Operations], None]
"""One step of a store's version, which covers its tables and the documents in their rows.

A released step never changes, so it must not use the live table definitions.
"""

TIMEOUT_S = 15.0
READ_TIMEOUTS, MIGRATION_TIMEOUTS = 4, 40
PROBE_TIMEOUT_S = 3.0
CLOSE_TIMEOUT_MS = 1000
READERS = 4
"""Threads of one store. Stuck queries must not take those that other services share."""

STATE = sa.Table(
    "service_state",
    sa.MetaData(),
    sa.Column("service", sa.String(64), primary_key=True),
    sa.Column("schema_version", sa.Integer, nullable=False, default=0),
    sa.Column("seq", sa.BigInteger, nullable=False, default=0),
    sa.Column("ts_ns", sa.BigInteger, nullable=False, default=0),
)
_MOVE = STATE.update().filter_by(service=sa.bindparam("row"), seq=sa.bindparam("former"))
"""Built once: that costs more than running it, and every write does."""

_DELETE, _INSERT = STATE.delete().filter_by(service=sa.bindparam("row")), STATE.insert()


class Store:
    """A service's SQL database, with migrations and its position in the event stream.

    Transactions run off the event loop: writes in order on one thread, reads beside them.
    `page_bytes` is the page size of a new SQLite file. An existing file keeps its own.

    Attributes:
        probe_engine: keeps a connection for health checks, which must not wait for a free one.
        positions: up to where each shard's results are stored, by its number.
        marks: numbers that the runtime keeps with the positions, by name.
        commits: None until `count_commits`.
        on_gap: called with a shard's number and its `gap`.
        on_failure: called when a write fails for the database's sake. Its outcome is unknown then,
            so the owner must start again from what is stored.
    """

    def __init__(
        self,
        name: str,
        url: str | sa.URL,
        on_stored: Mapping[int, Callable[[Position], None]] | None = None,
        *,
        timeout_s: float = TIMEOUT_S,
        page_bytes: int = PAGE_BYTES,
    ) -> None:
        self.name = name
        self.engine = _engine(name, url, timeout_s, page_bytes)
        self.probe_engine = _engine(name, url, min(timeout_s, PROBE_TIMEOUT_S), page_bytes)
        self.on_failure: Callable[[StoreUnavailable], None] = lambda _: None
        self.on_gap: Callable[[int, int], None] = lambda *_: None
        self.marks: dict[str, int] = {}
        self.commits: CommitCount | None = None
        self._timeout_s = timeout_s
        self._writing_since: float | None = None
        self._writes: int | None = None
        self._is_in_doubt = False
        self._stored_writes = sa.select(STATE.c.seq).filter_by(service=f"{name}!writes")
        self._readers = ThreadPoolExecutor(READERS, f"{name}-reader")
        self._on_stored = on_stored or {0: lambda _: None}
        self.positions = dict.fromkeys(self._on_stored, Position())
        self._writer = ThreadPoolExecutor(1, f"{name}-store")

    @property
    def position(self) -> Position:
        """Up to where the results of the process's own cluster are stored."""
        return self.positions[0]

    @property
    def is_shared(self) -> bool:
        """Whether it is on PostgreSQL, where it outlives this host and has `shared_files`."""
        return self.engine.dialect.name == "postgresql"

    @property
    def writing_s(self) -> float:
        """How long the running write has taken so far."""
        since = self._writing_since
        return 0.0 if since is None else time.monotonic() - since

    async def migrate(self, migrations: Sequence[Migration], *, deferred: int = 0) -> None:
        """Apply the migrations that the database lacks, all or none, and load the position.

        The last `deferred` ones wait for `upgrade`, and until then older releases can open it.
        """

        def run() -> dict[int, Position]:
            with self.engine.begin() as db:
                self.allow(db, MIGRATION_TIMEOUTS)
                return self._migrate(db, migrations, deferred)

        try:
            self.positions = await asyncio.get_running_loop().run_in_executor(self._writer, run)
        except sa.exc.DatabaseError as error:
            is_not_sqlite = getattr(error.orig, "sqlite_errorname", "") == "SQLITE_NOTADB"
            if is_not_sqlite and move_id_of(Path(self.engine.url.database or "")):
                raise CannotOpenStore(
                    f"the {self.name} store has moved to PostgreSQL; set `database`, or repeat "
                    "`exchange service move-stores` if that did not finish"
                ) from error
            url = self.engine.url.set(query={})
            raise CannotOpenStore(f"cannot open {url}: {short_cause(error.orig)}") from error

    def upgrade(self, db: sa.Connection, migrations: Sequence[Migration]) -> None:
        """Apply the migrations that the database lacks, as part of a transaction."""
        own = STATE.c.service == self.name
        version = db.execute(sa.select(STATE.c.schema_version).where(own)).scalar_one()
        for migration in migrations[version:]:
            migration(Operations(MigrationContext.configure(db)))
        db.execute(STATE.update().where(own).values(schema_version=max(version, len(migrations))))

    async def extend(self, additions: Sequence[Migration]) -> None:
        """Apply steps that older releases may ignore. They leave the store's version alone."""

        def run(db: sa.Connection) -> dict[int, Position]:
            for addition in additions[self.marks.get("additions", 0) :]:
                addition(Operations(MigrationContext.configure(db)))
            self.save_mark(db, "additions", len(additions))
            return {}

        if self.marks.get("additions", 0) < len(additions):
            await self.move(run)

    async def count_commits(
        self, commits: CommitCount, reported: Mapping[str, WriterCommits]
    ) -> CommitLoss | None:
        """Fail each later transaction that misses an earlier commit, as after a lossy failover.

        Every transaction checks, since a pooler changes servers under an open connection.
        Returns what the store has lost since it was last open.
        """

        def load(db: sa.Connection) -> CommitLoss | None:
            _lock_state(db)
            if loss := commits.load(db, reported):
                self.save_mark(db, LOST_AT, int(time.time()) if loss.is_alarming else 0)
                self.save_mark(db, BEHIND, 1)
            return loss

        loss = await self.write(load)
        commits.committed(is_original=False)
        self.commits = commits
        if commits.is_open:
            await asyncio.get_running_loop().run_in_executor(self._writer, commits.sync)
        return loss

    async def guard(self) -> None:
        """Fence the former writer of a store that has one at a time. Call it after `migrate`."""
        self._writes = self.marks.get("writes", 0)
        await self.write(lambda _: None)

    async def read[T](self, work: Callable[[sa.Connection], T]) -> T:
        """Run `work` on a consistent view."""

        def run() -> T:
            writes, commits = self._writes, self.commits.commits if self.commits else 0
            with self.engine.connect() as db:
                if db.dialect.name == "postgresql":
                    db.execution_options(isolation_level="REPEATABLE READ")
                    _set_patience(db, READ_TIMEOUTS * self._timeout_s)
                    if self.commits:
                        self.commits.require(db, commits)
                self._require_writes(db, writes)
                result = work(db)
            self._require_certainty()
            return result

        try:
            return await asyncio.get_running_loop().run_in_executor(self._readers, run)
        except StoreWentBack as error:
            self.on_failure(error)
            raise
        except sa.exc.OperationalError as error:
            raise self._unavailable(error) from error

    async def write[T](
        self,
        work: Callable[[sa.Connection], T],
        *,
        position: Position | Mapping[int, Position] | None = None,
        only_reads: bool = False,
        is_routine: bool = False,
    ) -> T:
        """Run `work` in a transaction that also saves `position`, or those of some shards.

        Work that `only_reads` takes its turn among the writes, and is not counted. Work that
        `is_routine` recurs on an idle market and may be lost, so it causes no report to the log.
        """
        reached = {0: position} if isinstance(position, Position) else dict(position or {})

        def run() -> T:
            self._writing_since, is_committing = time.monotonic(), False
            try:
                with self.engine.begin() as db:
                    self.allow(db, 1)
                    if self.commits and only_reads:
                        self.commits.require(db, self.commits.commits)
                    elif self.commits:
                        self.commits.count(db)
                    writes = (
                        self._require_writes(db, self._writes)
                        if only_reads
                        else self._count_write(db)
                    )
                    for shard, to in reached.items():
                        self._advance(db, shard, to)
                    result = work(db)
                    is_committing = not only_reads
            except sa.exc.OperationalError:
                self._is_in_doubt |= is_committing and self.is_shared
                raise
            finally:
                self._writing_since = None
            if self.commits and not only_reads:  # the standby has all earlier commits too
                self._is_in_doubt = False
            elif only_reads:
                self._require_certainty()
            self.positions |= reached
            self._writes = writes
            if self.commits and not only_reads:
                self.commits.committed(is_original=not (reached or is_routine))
            return result

        try:
            result = await asyncio.get_running_loop().run_in_executor(self._writer, run)
        except StoreWentBack as error:
            self.on_failure(error)
            raise
        except sa.exc.OperationalError as error:
            self.on_failure(failure := self._unavailable(error))
            raise failure from error
        for shard, to in reached.items():
            self._on_stored[shard](to)
        return result

    async def write_uncounted[T](self, work: Callable[[sa.Connection], T]) -> T:
        """Run a transaction beside the ordered writes, for data whose loss is no alarm.

        Its failure raises StoreUnavailable, and does not call `on_failure`.
        """

        def run() -> T:
            with self.engine.begin() as db:
                self.allow(db, 1)
                return work(db)

        try:
            return await asyncio.get_running_loop().run_in_executor(self._readers, run)
        except sa.exc.DatabaseError as error:
            raise self._unavailable(error) from error

    async def move(self, work: Callable[[sa.Connection], Mapping[int, Position]]) -> None:
        """Run a long transaction whose result is the new positions, which may be earlier ones."""

        def run(db: sa.Connection) -> Mapping[int, Position]:
            self.allow(db, MIGRATION_TIMEOUTS)
            for shard, position in (moved := work(db)).items():
                self._advance(db, shard, position)
            return moved

        self.positions |= await self.write(run)

    def reach(self, shard: int) -> int:
        """The newest event for which `note_reach` was called."""
        return self.marks.get(f"reach{shard}", 0)

    def note_reach(self, db: sa.Connection, shard: int, seq: int) -> None:
        """Say that a transaction stores results beyond the position, which a fork may take back."""
        if seq > self.reach(shard):
            self.save_mark(db, f"reach{shard}", seq)

    def gap(self, shard: int) -> int:
        """The newest event of a shard that was pruned before it was stored; 0 if there is none."""
        return self.marks.get(f"gap{shard}", 0)

    async def note_gap(self, shard: int, seq: int) -> None:
        """Keep the service unhealthy until it is rebuilt: events up to `seq` are missing."""
        await self.write(lambda db: self.save_mark(db, f"gap{shard}", seq))
        self.on_gap(shard, seq)

    async def skip(self, shard: int, position: Position) -> None:
        """`note_gap`, and go on after a position."""
        await self.note_gap(shard, position.seq)
        await self.write(lambda _: None, position={shard: position})

    def stored_mark(self, db: sa.Connection, key: str) -> int:
        """One of the `marks` as the database has it now, where another process may have set it."""
        return db.scalar(sa.select(STATE.c.seq).filter_by(service=f"{self.name}!{key}")) or 0

    def save_mark(self, db: sa.Connection, key: str, value: int) -> None:
        """Set one of the `marks`; 0 removes it."""
        row = f"{self.name}!{key}"
        db.execute(_DELETE, {"row": row})
        self.marks.pop(key, None)
        if value:
            db.execute(_INSERT, {"service": row, "seq": value})
            self.marks[key] = value

    async def rows(self, query: sa.Executable) -> Sequence[sa.Row[Any]]:
        return await self.read(lambda db: db.execute(query).all())

    async def execute(self, statement: sa.Executable, *, is_routine: bool = False) -> int:
        """Commit one statement; returns how many rows it changed."""
        return await self.write(lambda db: db.execute(statement).rowcount, is_routine=is_routine)

    async def purge(self) -> None:
        """Rewrite an SQLite database, so that its files hold no trace of deleted rows."""

        def run() -> None:
            with closing(self.engine.raw_connection()) as connection:
                for statement in ("VACUUM", "PRAGMA wal_checkpoint(TRUNCATE)"):
                    connection.cursor().execute(statement)

        if self.engine.dialect.name == "sqlite":
            await asyncio.get_running_loop().run_in_executor(self._writer, run)

    async def close(self) -> None:
        """Finish the running write and disconnect."""
        self._readers.shutdown(wait=False, cancel_futures=True)
        await asyncio.to_thread(self._writer.shutdown)
        if self.commits and self.commits.is_open:
            self.commits.is_open = False
            await asyncio.to_thread(self._mark_closed, self.commits)
        self.engine.dispose()
        self.probe_engine.dispose()

    def _mark_closed(self, commits: CommitCount) -> None:
        try:
            with self.engine.begin() as db:
                db.exec_driver_sql(f"PRAGMA busy_timeout={CLOSE_TIMEOUT_MS}")
                commits.mark_closed(db)
        except sa.exc.DatabaseError as error:  # a copy then counts as one of a running service
            log.warning("the %s store has no record of this clean stop: %s", self.name, error.orig)

    def allow(self, db: sa.Connection, timeouts: int) -> None:
        """Give each statement of a writing transaction this many times the timeout.

        The server gets limits too, so that it frees the locks of a client that it no longer hears.
        """
        if db.dialect.name == "postgresql":
            limit_ms = min(int(2000 * timeouts * self._timeout_s), 2**31 - 1)
            db.exec_driver_sql(
                f"SELECT set_config('statement_timeout', '{limit_ms}', true), "
                f"set_config('idle_in_transaction_session_timeout', '{limit_ms}', true)"
            )
            _set_patience(db, timeouts * self._timeout_s)

    def _unavailable(self, error: sa.exc.DBAPIError) -> StoreUnavailable:
        cause = short_cause(error.orig)
        return StoreUnavailable(f"the {self.name} database is unavailable: {cause}")

    def _require_certainty(self) -> None:
        """A commit that was cut off may be visible on the primary, and yet on no standby."""
        if self._is_in_doubt:
            raise StoreUnavailable(f"the {self.name} database has not confirmed its last commit")

    def _require_writes(self, db: sa.Connection, writes: int | None) -> int | None:
        if writes and (db.scalar(self._stored_writes) or 0) < writes:
            raise StoreWentBack(self.name)
        return writes

    def _count_write(self, db: sa.Connection) -> int | None:
        if self._writes is None:
            return None
        key = f"{self.name}!writes"
        if not self._writes:
            db.execute(STATE.insert().values(service=key))
        change = {"row": key, "former": self._writes, "seq": self._writes + 1}
        if not db.execute(_MOVE, change).rowcount:
            raise StoreWentBack(self.name)
        return self._writes + 1

    def _row_of(self, shard: int) -> str:
        return f"{self.name}@{shard}" if shard else self.name

    def _advance(self, db: sa.Connection, shard: int, position: Position) -> None:
        own = {"row": self._row_of(shard), "former": self.positions[shard].seq}
        if not db.execute(_MOVE, own | position._asdict()).rowcount:
            raise PassingFault(f"another copy of {self.name} writes to {self.engine.url}")

    def _migrate(
        self, db: sa.Connection, migrations: Sequence[Migration], deferred: int
    ) -> dict[int, Position]:
        prepare_database(db)
        own, positions = STATE.c.service == self.name, {}
        for shard in self.positions:
            row = db.execute(STATE.select().filter_by(service=self._row_of(shard))).first()
            if row is None:
                db.execute(STATE.insert().values(service=self._row_of(shard)))
            positions[shard] = Position(row.seq, row.ts_ns) if row else Position()
        marked = STATE.select().where(STATE.c.service.startswith(f"{self.name}!", autoescape=True))
        self.marks = {row.service.partition("!")[2]: row.seq for row in db.execute(marked)}
        state = db.execute(STATE.select().where(own)).one()
        if state.schema_version:
            what = f"the {self.name} store {self.engine.url}"
            check_format(what, state.schema_version, len(migrations))
        self.upgrade(db, migrations[: len(migrations) - deferred])
        return positions


def sqlite_url(path: Path) -> sa.URL:
    """The URL of an SQLite file, whatever characters its path has."""
    return sa.URL.create("sqlite", database=str(path))


def prepare_database(db: sa.Connection) -> None:
    """Keep other migrations out until the transaction ends, and create the runtime's tables."""
    _lock_state(db)
    STATE.create(db, checkfirst=True)
    if db.dialect.name == "postgresql":
        FILES.create(db, checkfirst=True)


def _lock_state(db: sa.Connection) -> None:
    if db.dialect.name == "postgresql":  # services may share a database and start together
        db.execute(sa.select(sa.func.pg_advisory_xact_lock(zlib.crc32(STATE.name.encode()))))
    elif (
        db.dialect.name == "sqlite"
    ):  # it waits for the write lock only before a transaction's first read
        db.exec_driver_sql("COMMIT")
        db.exec_driver_sql("BEGIN IMMEDIATE")


def _set_patience(db: sa.Connection, seconds: float) -> None:
    connection: Any = db.connection.dbapi_connection
    if db.dialect.driver == "psycopg":
        connection.patience_s = seconds


def _engine(name: str, address: str | sa.URL, timeout_s: float, page_bytes: int) -> sa.Engine:
    try:
        url = sa.make_url(address)
        if "@" in f"{url.host}{url.database}" and url.password:  # the rest would show as the host
            raise OperatorFault(f"{name}.database: write @ in the password as %40")
        conceal(url.password or "")
        if url.drivername in {"postgres", "postgresql"}:
            url = url.set(drivername="postgresql+psycopg")
        is_sqlite = url.get_backend_name() == "sqlite"
        # SQLite drops a connection's cache when another has written, so the last one is used again.
        is_file = is_sqlite and url.database not in {None, "", ":memory:"}
        pool = {"poolclass": sa.QueuePool, "pool_use_lifo": True} if is_file else {}
        engine = sa.create_engine(url, hide_parameters=True, pool_pre_ping=not is_sqlite, **pool)
    except sa.exc.ArgumentError, ValueError:
        raise OperatorFault(
            f"{name}.database must be postgresql://USER@HOST/NAME or sqlite:///PATH"
        ) from None  # the cause quotes the URL
    except ImportError as error:
        raise OperatorFault(
            f"{name}.database needs {error.name}: {install_hint('postgres')}"
        ) from error
    if is_sqlite:
        sa.event.listen(engine, "connect", partial(_configure_sqlite, page_bytes))
        sa.event.listen(engine, "begin", lambda db: db.exec_driver_sql("BEGIN"))
    elif engine.dialect.driver == "psycopg":
        from exchange.services.runtime.state.postgres import set_deadlines

        set_deadlines(engine, timeout_s)
    return engine


def _configure_sqlite(page_bytes: int, connection: Any, _record: object) -> None:
    connection.isolation_level = None  # the driver's own BEGIN leaves out DDL and SELECT
    connection.execute(f"PRAGMA page_size={page_bytes}")  # first: the journal mode fixes it
    for pragma in ("journal_mode=WAL", "synchronous=FULL", "foreign_keys=ON", "busy_timeout=30000"):
        connection.execute(f"PRAGMA {pragma}")
