"""Count a store's commits inside and outside it, to detect a database that went back in time.

Each data directory has its own counter row, so one writer's commits cannot hide another's loss.
The outside copies are written after the commit. They may lag, and so never cause a false alarm.
"""

from __future__ import annotations

import os
import secrets
import struct
from collections.abc import Mapping
from pathlib import Path

import msgspec
import sqlalchemy as sa
from xxhash import xxh3_64_intdigest

from exchange.services.runtime.state.store_errors import StoreWentBack

_FILE = struct.Struct("<8sQQ?")  # writer, store, commits, whether a loss is still to be handled
_ROWS = sa.text("SELECT service, seq FROM service_state")
_READ = sa.text("SELECT seq FROM service_state WHERE service = :row")
_COUNT = sa.text("UPDATE service_state SET seq = :next WHERE service = :row AND seq >= :known")
_DELETE = sa.text("DELETE FROM service_state WHERE service = :row")
_INSERT = sa.text("INSERT INTO service_state VALUES (:row, 0, :seq, 0)")


class Count(msgspec.Struct, frozen=True):
    """One writer's commits. `store` is another for a new database, and for a restored venue."""

    store: int
    commits: int


class CommitCount:
    """The counter of one service in one data directory. Raises OSError for its file."""

    def __init__(self, service: str, writer: str, cluster_id: str, path: Path) -> None:
        self.row = f"{service}#{writer}"
        self.store = self.commits = 0
        self._service, self._writer, self._cluster_id = service, writer, cluster_id
        self._is_lost = False
        self._file = os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+b", 0)

    def load(self, db: sa.Connection, reported: Mapping[str, Count]) -> bool:
        """Whether the database lacks commits that the file or a writer's report knows of.

        Each loss is found once. Call `committed` after this transaction.
        """
        rows: dict[str, int] = {row.service: row.seq for row in db.execute(_ROWS)}
        prefix = f"{self._service}#"
        if prefix not in rows:
            _put(db, prefix, rows.setdefault(prefix, secrets.randbits(62)))
        self.store = xxh3_64_intdigest(self._cluster_id.encode(), rows[prefix]) >> 1
        known = {name: one.commits for name, one in reported.items() if one.store == self.store}
        saved = os.pread(self._file.fileno(), _FILE.size, 0).ljust(_FILE.size, b"\0")
        former, store, commits, went_back = _FILE.unpack(saved)
        if store == self.store:  # a moved directory has another writer's file
            known[former.decode()] = max(known.get(former.decode(), 0), commits)
        for writer, count in known.items():
            # Not the writer's own row: if that one still runs, it must notice the loss too.
            handled = f"{prefix}{writer}.lost"
            if count > max(rows.get(prefix + writer, 0), rows.get(handled, 0)):
                _put(db, handled, count)
                went_back = True
        self.commits = max(known.get(self._writer, 0), rows.get(self.row, 0))
        _put(db, self.row, self.commits + 1)
        return bool(went_back)

    def require(self, db: sa.Connection, commits: int) -> None:
        """Raise StoreWentBack unless a transaction sees this many commits."""
        if (db.scalar(_READ, {"row": self.row}) or 0) < commits:
            raise self.lost()

    def count(self, db: sa.Connection) -> None:
        """Count a transaction, and call `committed` after it. Raises StoreWentBack."""
        values = {"row": self.row, "known": self.commits, "next": self.commits + 1}
        if not db.execute(_COUNT, values).rowcount:
            raise self.lost()

    def committed(self) -> None:
        """The database has acknowledged a counted transaction."""
        self.commits += 1
        self._save()

    def lost(self) -> StoreWentBack:
        """Remember a loss for the next start, and return its error."""
        self._is_lost = True
        self._save()
        return StoreWentBack(self._service)

    def close(self) -> None:
        """Close the file."""
        self._file.close()

    def _save(self) -> None:
        saved = _FILE.pack(self._writer.encode(), self.store, self.commits, self._is_lost)
        os.pwrite(self._file.fileno(), saved, 0)


def _put(db: sa.Connection, row: str, seq: int) -> None:
    db.execute(_DELETE, {"row": row})
    db.execute(_INSERT, {"row": row, "seq": seq})
