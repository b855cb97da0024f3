"""Count a store's commits inside and outside it, to detect a database that went back in time.

Each writer has its own counter row, so one writer's commits cannot hide another's loss. A data
directory that is cloned, moved or rebooted is a new writer, and first checks the row of the former.
The outside copies are written after the commit. They may lag, and so never cause a false alarm.
So an SQLite store also records its inode and whether it is open: a copy of an open store may lack
commits that no outside copy knows of.
"""

from __future__ import annotations

import mmap
import os
import re
import secrets
import struct
import sys
from collections.abc import Mapping
from enum import Enum, auto
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa
from xxhash import xxh3_64_intdigest

from exchange.services.runtime.state.store_errors import CannotOpenStore, StoreWentBack
from storage.durable import fsync_directory
from storage.presence import exists, is_file

_FILE = struct.Struct("<8sQQ?")  # writer, cluster, commits, whether a loss is still to be handled
_BUFFERED_AT, _FILE_BYTES = 32, 40
_UNDEFINED_TABLE = "42P01"
_ROWS = sa.text("SELECT service, seq FROM service_state")
_READ = sa.text("SELECT seq FROM service_state WHERE service = :row")
_COUNT = sa.text("UPDATE service_state SET seq = :next WHERE service = :row AND seq >= :known")
_DELETE = sa.text("DELETE FROM service_state WHERE service = :row")
_INSERT = sa.text("INSERT INTO service_state VALUES (:row, 0, :seq, 0)")


class WriterCommits(msgspec.Struct, frozen=True):
    """How many commits one writer has made to a service's database, to detect lost ones.

    `store` is another for a new database, `cluster` after a restore.

    `leased_at` is a digest of where the database is, or 0 if no copy can replace it.
    `moves` is how often the store was taken over without a lease.
    """

    store: int
    commits: int
    writer: str = ""
    cluster: int = 0
    leased_at: int = 0
    moves: int = 0


class StoreWriter(NamedTuple):
    """The identity of the process that commits to a service's database, and the store's kind.

    Attributes:
        name, place: the data directory's `lock_id` and `place_id`.
        is_leased: all copies of the service must share one database.
        is_derived: the events give back everything in the store.
        store_moves: whoever opens an existing store without a count file takes it over. A restored
            directory has no such file, and a cloned one has.
    """

    name: str
    place: str
    cluster_id: str
    is_leased: bool
    is_derived: bool
    store_moves: bool = False


class CommitLoss(Enum):
    """Why a store lacks commits that its service has made."""

    WENT_BACK = auto()
    EMPTIED = auto()
    REBUILT = auto()
    NOT_RESTORED = auto()
    TAKEN_OVER = auto()
    COPIED_OPEN = auto()

    @property
    def is_alarming(self) -> bool:
        """False for the documented ways to start with an empty or older store."""
        return self in {CommitLoss.WENT_BACK, CommitLoss.EMPTIED}


def is_missing_table(error: BaseException) -> bool:
    """Whether a PostgreSQL error says that the database was emptied under a running service."""
    return getattr(getattr(error, "orig", error), "sqlstate", "") == _UNDEFINED_TABLE


def buffered_in(path: Path) -> int:
    """`CommitCount.buffered` of a service that is not running; 0 without its file."""
    content = path.read_bytes() if exists(path) else b""
    return int.from_bytes(content[_BUFFERED_AT:_FILE_BYTES], sys.byteorder)


class CommitCount:
    """Counts a service's database commits inside and outside it, to detect a rollback.

    It raises OSError for its file.

    Attributes:
        row, key: its names in the database and in the log.
        is_new: whether `load` found a database that was never counted.
        is_open: whether `load` has marked the store, an SQLite file with original data, as open.
        original: the number of the newest commit that may hold what nothing gives back.
        buffered: one number in the file, for a service that commits to a log of its own first and
            compares the two itself. Setting it takes no system call. A loss clears it.
    """

    def __init__(self, service: str, writer: StoreWriter, path: Path) -> None:
        self.row, self.key = f"{service}#{writer.name}", f"{service}#{writer.place}"
        self.store = self.commits = self.original = self.moves = 0
        self.is_new = self.is_open = False
        self._moves_row = f"{service}#.moves"
        self._inode_row, self._open_row = f"{service}#.inode", f"{service}#.open"
        self._service, self._writer = service, writer
        self._cluster = xxh3_64_intdigest(writer.cluster_id.encode()) >> 1
        self._is_lost, self._path, self._leased_at = False, path, 0
        self._file = os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+b", 0)
        try:
            self._file.write(bytes(_FILE_BYTES - len(self._file.read(_FILE_BYTES))))
            self._map = mmap.mmap(self._file.fileno(), _FILE_BYTES)
        except OSError:
            self._file.close()
            raise
        self.buffered = memoryview(self._map)[_BUFFERED_AT:].cast("Q")

    @property
    def report(self) -> WriterCommits:
        """What the log keeps under `key`."""
        name = self._writer.name
        return WriterCommits(
            self.store, self.commits, name, self._cluster, self._leased_at, self.moves
        )

    def load(self, db: sa.Connection, reported: Mapping[str, WriterCommits]) -> CommitLoss | None:
        """Find commits that the file or a place's report knows of, and the database lacks.

        Each loss is found once. Call `committed` after this transaction. Raises CannotOpenStore
        for a store that a copy of it has replaced.
        """
        rows: dict[str, int] = {
            row.service: row.seq
            for row in db.execute(_ROWS)
            if re.split("[@!#]", row.service)[0] == self._service
        }
        prefix, is_empty = f"{self._service}#", not any(rows.values())
        if is_new := prefix not in rows:
            _put(db, prefix, rows.setdefault(prefix, secrets.randbits(62)))
        self.store, self.is_new = rows[prefix], is_new
        former, cluster, commits, was_lost = _FILE.unpack_from(self._map)
        saved = WriterCommits(0, commits, former.decode(errors="replace"), cluster)
        known = [saved, *self._relevant(db, reported, saved.writer, is_empty=is_empty)]

        def is_lacking(one: WriterCommits) -> bool:
            stored = (rows.get(f"{prefix}{one.writer}{end}", 0) for end in ("", ".lost"))
            return one.cluster == self._cluster and one.commits > max(stored)

        self._locate(db)
        is_copy = self._claim_file(db, rows, has_count_file=bool(saved.commits))
        ahead = [one for one in self._elsewhere(reported) if is_lacking(one)]
        if self._writer.store_moves and (saved.commits or is_new):
            self.require_newest(db, reported)
            # A clone replaces nothing, but it lacks what its original has committed since.
            if not is_copy:
                ahead = [one for one in ahead if one.writer == saved.writer != self._writer.name]
        elif self._writer.store_moves:
            self.moves = 1 + max([rows.get(self._moves_row, 0), *(x.moves for x in ahead)])
            _put(db, self._moves_row, self.moves)
            is_copy = False  # a move after a crash goes on; a restore marks the store itself
        elif saved.commits and any(one.store == self.store for one in ahead):
            raise self._stale(db)
        loss = None
        if any(map(is_lacking, known)) or (was_lost and cluster == self._cluster):
            loss = CommitLoss.EMPTIED if is_empty else CommitLoss.WENT_BACK
        elif ahead:
            loss = CommitLoss.TAKEN_OVER
        elif is_copy and rows.get(self._open_row) == self._cluster:
            loss = CommitLoss.COPIED_OPEN
        if loss:
            for one in filter(is_lacking, (saved, *reported.values())):
                # Not the writer's own row: if that one still runs, it must notice the loss too.
                handled = f"{prefix}{one.writer}.lost"
                rows[handled] = one.commits
                _put(db, handled, one.commits)
        elif is_empty and any(one.commits for one in known):
            loss = CommitLoss.NOT_RESTORED
        if loss or cluster != self._cluster:
            self.buffered[0] = 0
        own = (one.commits for one in known if one.writer == self._writer.name)
        self.commits = max([rows.get(self.row, 0), *own])
        self.original = 0 if self._writer.is_derived else self.commits
        _put(db, self.row, self.commits + 1)
        return CommitLoss.REBUILT if loss and is_empty and self._writer.is_derived else loss

    def _claim_file(
        self, db: sa.Connection, rows: Mapping[str, int], *, has_count_file: bool
    ) -> bool:
        """Mark an SQLite store as open. Returns whether its file is a copy of the last one used."""
        file = Path(db.engine.url.database or "")
        if db.dialect.name != "sqlite" or self._writer.is_derived or not is_file(file):
            return False
        inode = file.stat().st_ino % 2**63
        _put(db, self._inode_row, inode)
        _put(db, self._open_row, self._cluster)
        self.is_open = True
        # A restored file can get the inode of the one that it replaces, but has no count file.
        is_restored = not has_count_file and file.is_relative_to(self._path.parent)
        return self._inode_row in rows and (is_restored or rows[self._inode_row] != inode)

    def mark_closed(self, db: sa.Connection) -> None:
        """Record a clean stop, after which a copy of the store is complete."""
        db.execute(_DELETE, {"row": self._open_row})

    def sync(self) -> None:
        """Make the file durable, so that a power cut does not look like a restore. Blocks."""
        os.fsync(self._file.fileno())
        fsync_directory(self._path.parent)

    def is_replaced(self, reported: Mapping[str, WriterCommits]) -> bool:
        """Whether a later move of this store is reported from another address."""
        others = self._elsewhere(reported)
        return any(one.cluster == self._cluster and one.moves > self.moves for one in others)

    def require_newest(self, db: sa.Connection, reported: Mapping[str, WriterCommits]) -> None:
        """Raise CannotOpenStore if the database lacks a move. A shared one has them all."""
        self.moves = db.execute(_READ, {"row": self._moves_row}).scalar() or 0
        if self.is_replaced(reported):
            raise self._stale(db)

    def _stale(self, db: sa.Connection) -> CannotOpenStore:
        return CannotOpenStore(
            f"{db.engine.url} is stale: {self._service} has since run elsewhere, on a copy of "
            f"it. Stop these services. To go on without the later changes, delete {self._path}"
        )

    def _locate(self, db: sa.Connection) -> None:
        own, url = self._writer, db.engine.url
        if not (own.is_leased or own.store_moves):
            return
        host = own.place if db.dialect.name == "sqlite" else url.host or url.query.get("host")
        self._leased_at = xxh3_64_intdigest(f"{host}:{url.port}/{url.database}".encode()) >> 1

    def _elsewhere(self, reported: Mapping[str, WriterCommits]) -> list[WriterCommits]:
        """The reports of those who had this writer's lease or store at another address."""
        own = self._writer
        return [
            one
            for place, one in reported.items()
            if place != own.place and one.leased_at not in {0, self._leased_at}
            if own.is_leased or (own.store_moves and one.store == self.store)
        ]

    def _relevant(
        self,
        db: sa.Connection,
        reported: Mapping[str, WriterCommits],
        former: str,
        *,
        is_empty: bool,
    ) -> list[WriterCommits]:
        """The reports that speak of this store. Other copies may have stores of their own."""
        own, is_shared = self._writer, db.dialect.name != "sqlite"
        return [
            one
            for place, one in reported.items()
            # If the file is this writer's, another writer at the same place is a clone.
            if (place == own.place and (one.writer == own.name or former != own.name))
            or (is_shared and one.store == self.store)
            or (is_empty and (is_shared or own.is_leased))
        ]

    def require(self, db: sa.Connection, commits: int) -> None:
        """Raise StoreWentBack unless a transaction sees this many commits."""
        if (self._execute(db, _READ).scalar() or 0) < commits:
            raise self.lost()

    def count(self, db: sa.Connection) -> None:
        """Count a transaction, and call `committed` after it. Raises StoreWentBack."""
        if not self._execute(db, _COUNT, known=self.commits, next=self.commits + 1).rowcount:
            raise self.lost()

    def committed(self, *, is_original: bool = True) -> None:
        """The database has acknowledged a counted transaction."""
        self.commits += 1
        if is_original and not self._writer.is_derived:
            self.original = self.commits
        self._save()

    def lost(self) -> StoreWentBack:
        """Remember a loss for the next start, and return its error."""
        self._is_lost = True
        self._save()
        return StoreWentBack(self._service)

    def close(self) -> None:
        self.buffered.release()
        self._map.close()
        self._file.close()

    def _execute(
        self, db: sa.Connection, sql: sa.TextClause, **values: int
    ) -> sa.CursorResult[Any]:
        try:
            return db.execute(sql, {"row": self.row, **values})
        except sa.exc.ProgrammingError as error:
            if is_missing_table(error):
                raise self.lost() from error
            raise

    def _save(self) -> None:
        saved = _FILE.pack(self._writer.name.encode(), self._cluster, self.commits, self._is_lost)
        os.pwrite(self._file.fileno(), saved, 0)


def _put(db: sa.Connection, row: str, seq: int) -> None:
    db.execute(_DELETE, {"row": row})
    db.execute(_INSERT, {"row": row, "seq": seq})
