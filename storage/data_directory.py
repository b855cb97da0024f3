"""The data directory of one node: identity, lock, layout, and the stores in it.

Checks the directory's identity, locks it and opens its stores.

    DIR/LOCKSTEP       marker: format version, cluster id (storage.marker)
    DIR/lock           pid and flock of the process that has it open (storage.lock)
    DIR/log/           LMDB environment: databases log, meta; commit-mark, wal, wal-sectors
    DIR/index/         LMDB environment: databases snapshots, snapshot_chunks, events,
                       event_index; commit-mark
    DIR/quarantine/    entries removed from the log (storage.segment)
    DIR/archive/       old parts of the log (storage.archive); made when there is one
    DIR/keyring        wrapped data keys, if it is encrypted (storage.encryption)
    DIR/ballast        space reserved for starting on a full disk (storage.disk_room)

Creation writes `LOCKSTEP.creating`, creates the environments, then renames the file to `LOCKSTEP`.
The marker therefore proves that creation finished, so a file missing later was lost. If only
`LOCKSTEP.creating` exists, creation was interrupted and starts over.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from storage import events, log_table, meta, snapshots
from storage.child import page_damage_in
from storage.disk_room import free_bytes, take_in_ballast, throw_off_ballast
from storage.durable import fsync_directory, make_directory, write_durably
from storage.encryption.cipher import Cipher
from storage.encryption.keyring import (
    KEYRING_FILE,
    load_cipher,
    new_cipher,
    read_keyring,
    refuse_unfinished_rewrite,
    write_keyring,
)
from storage.env import LmdbEnv, open_environment
from storage.errors import (
    CorruptionError,
    DataDirectoryAccessError,
    EncryptionError,
    ForeignDataError,
    StorageError,
)
from storage.events import LmdbEventStore
from storage.free_pages import give_back
from storage.journal import LmdbJournal
from storage.lock import LOCK_FILE, DirectoryLock
from storage.marker import (
    ENCRYPTED_VERSION,
    FORMAT_VERSION,
    MARKER_FILE,
    Marker,
    read_marker,
    write_marker,
)
from storage.meta import LmdbMeta
from storage.pages import DERIVED
from storage.presence import exists
from storage.snapshots import LmdbSnapshotStore
from storage.wal import WAL_FILE, read_wal
from storage.wal_format import Lap
from storage.wal_scan import WAL_ACTION

LOG_DATABASES: Final = (log_table.DATABASE, meta.DATABASE)
INDEX_DATABASES: Final = (
    snapshots.DATABASE,
    snapshots.CHUNK_DATABASE,
    events.DATABASE,
    events.INDEX_DATABASE,
)

CREATING_FILE: Final = f"{MARKER_FILE}.creating"
_LOG, _INDEX, _QUARANTINE, _ARCHIVE = "log", DERIVED, "quarantine", "archive"
_NOT_DATA: Final = frozenset({LOCK_FILE, f"{CREATING_FILE}.partial", "lost+found"})


class DataDirectory:
    """An open data directory, held by this process until `close`.

    Attributes:
        path: the directory.
        marker: its identity.
        journal, meta: stores of the log environment; one writer thread.
        snapshots, events: stores of the index environment.
        quarantine_path: where removed tails go.
        archive_path: where old parts of the log go.
    """

    def __init__(
        self, path: Path, marker: Marker, lock: DirectoryLock, *, envs: tuple[LmdbEnv, LmdbEnv]
    ) -> None:
        """Open the stores in two open environments; use `open`."""
        self.path = path
        self.marker = marker
        self.quarantine_path = path / _QUARANTINE
        self.archive_path = archive_path(path)
        self._lock = lock
        self._envs = envs
        self._noted_damage = ""
        log_env, index_env = envs
        self.meta = LmdbMeta(log_env)
        self.meta.items()  # a value with a damaged key would pass for one that was never stored
        self.snapshots = LmdbSnapshotStore(index_env)
        self.events = LmdbEventStore(index_env)
        self.journal = LmdbJournal(log_env)

    @classmethod
    def open(
        cls,
        path: Path,
        *,
        create: bool,
        cluster_id: str = "",
        log_map_bytes: int | None = None,
        index_map_bytes: int | None = None,
        key: str = "",
    ) -> DataDirectory:
        """Open and exclusively lock the data directory `path`.

        Checked before anything is trusted: marker, lock, meta pages, length and commit mark of both
        data files, the last entries of the log. `storage.verify` checks every byte.

        Args:
            path: the directory; made, with its parents, when `create` and absent or empty.
            create: allow a new one.
            cluster_id: written into a new one; an existing one must have the same. "" = any.
            log_map_bytes: upper bound of the log's file; None = the disk is the bound.
            index_map_bytes: upper bound of the index's file.
            key: path or PKCS#11 URI of the master key; a new directory is encrypted with it.
                "" = plain if new, else the key that the directory recorded.

        Raises:
            ForeignDataError: not ours, absent without `create`, other format, other cluster.
            EncryptionError: the key is wrong or out of reach; nothing was changed.
            DataDirectoryBusyError: another process has it open; named by pid.
            DataDirectoryAccessError: the operating system refuses.
            CorruptionError: something in it is damaged or missing.
        """
        try:
            marker = _identify(path, cluster_id, create=create)
            _unlock(path, marker, key)  # before the lock file is touched
            lock = DirectoryLock.acquire(path)
        except OSError as error:
            raise DataDirectoryAccessError(path, str(error)) from error
        opened: list[LmdbEnv] = []
        try:
            throw_off_ballast(path)
            if marker is None:  # recheck under the lock: another process may have created it
                marker = _identify(path, cluster_id, create=create) or _make(path, cluster_id, key)
            cipher, keyring = _unlock(path, marker, key), read_keyring(path)
            if cipher and keyring and keyring.master_key != cipher.master.source:
                write_keyring(path, cipher)  # the key moved; offline tools look for it here
            if marker.has_wal:
                check_wal(path)
            for name, databases, map_bytes in (
                (_LOG, LOG_DATABASES, log_map_bytes),
                (_INDEX, INDEX_DATABASES, index_map_bytes),
            ):
                opened.append(
                    open_environment(path / name, databases, map_bytes=map_bytes, cipher=cipher)
                )
            directory = cls(path, marker, lock, envs=(opened[0], opened[1]))
            if not marker.has_wal:  # upgrade from format 1: the journal just created the WAL
                directory.marker = Marker(FORMAT_VERSION, marker.cluster_id)
                write_marker(path, directory.marker)
            return directory
        except (StorageError, OSError) as error:
            for env in opened:
                env.close()
            lock.release()
            if isinstance(error, OSError):
                raise DataDirectoryAccessError(path, str(error)) from error
            raise

    def close(self) -> None:
        """Close the stores and release the lock; no thread may use them afterwards."""
        self.journal.close()
        for env in self._envs:
            env.close()
        self._lock.release()

    @property
    def page_damage(self) -> str:
        """The error of a read or write that met a damaged page; "" if there is none."""
        log_env, index_env = self._envs
        return log_env.page_damage or index_env.page_damage or self._noted_damage

    def note_page_damage(self, what: str) -> None:
        """Record damage that only a salvage repairs, as when a child has met it. Any thread."""
        self._noted_damage = what

    def note_failed_child(self, errors: str, status: int = 0) -> None:
        """Record the damaged page that a child has met, if any; see `page_damage_in`."""
        if damage := page_damage_in(errors, status):
            self.note_page_damage(damage)

    def log_bytes(self) -> int:
        """Return the bytes used by the log, its events and the event index."""
        log_env, _ = self._envs
        return log_env.used_bytes(log_table.DATABASE) + self.event_bytes()

    def event_bytes(self) -> int:
        """Return the bytes used by the events and their index."""
        _, index_env = self._envs
        return sum(map(index_env.used_bytes, (events.DATABASE, events.INDEX_DATABASE)))

    def give_back(self) -> None:
        """Return free pages to the file system, skipping environments with active readers.

        For offline use only: no other thread may write. Raises OSError.
        """
        for env in self._envs:
            if not env.has_readers():
                give_back(env.path)

    def clear_dead_readers(self) -> None:
        """Free the slots of readers that died, which would keep pages from being reused."""
        for env in self._envs:
            env.raw.reader_check()

    def free_bytes(self) -> int:
        """Return the writable bytes left, limited by free disk space and both LMDB map sizes.

        Raises OSError; FileNotFoundError if the directory was moved or deleted.
        """
        rooms = (env.room_bytes() for env in self._envs)
        free = min(free_bytes(self.path / MARKER_FILE), *rooms)
        return max(free, 0)  # a map size may be set below current usage

    def take_in_ballast(self, reserve: int) -> None:
        """Allocate the ballast file if `reserve` plus twice the ballast size is free.

        Raises OSError.
        """
        take_in_ballast(self.path, reserve)

    def __enter__(self) -> Self:
        """Return itself; leaving the block closes it."""
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()


def environment_paths(path: Path) -> tuple[Path, Path, Path]:
    """Return the log environment, the index environment and the quarantine of a directory."""
    return path / _LOG, path / _INDEX, path / _QUARANTINE


def check_wal(path: Path, read: Callable[[Path], Lap] = read_wal) -> None:
    """Check that a directory's write-ahead log exists and is readable.

    Args:
        path: the directory.
        read: `read_live` while a node may have it open.

    Raises CorruptionError: otherwise entries held only in the WAL would be lost silently.
    """
    file = path / _LOG / WAL_FILE
    if not read(file).number:
        what = "it is not there" if not exists(file) else "no lap of it can be read"
        raise CorruptionError(str(file), "", "", what=what, action=WAL_ACTION)


def check_identity(path: Path, cluster_id: str, key: str) -> None:
    """Refuse a foreign directory or a wrong key as `open` does, but let damage pass."""
    with suppress(CorruptionError):
        _unlock(path, _identify(path, cluster_id, create=False), key)


def archive_path(path: Path) -> Path:
    """Return the archive directory of the data directory `path`."""
    return path / _ARCHIVE


def _identify(path: Path, cluster_id: str, *, create: bool) -> Marker | None:
    """Return the validated marker, or None if the directory is new and `create` is set."""
    marker = read_marker(path)
    if marker is not None:
        if cluster_id and marker.cluster_id != cluster_id:
            raise ForeignDataError(
                path,
                f"it belongs to cluster {marker.cluster_id!r}, this node to {cluster_id!r}",
                "Point the node at its own directory, or correct its cluster id.",
            )
        return marker
    names = {entry.name for entry in path.iterdir()} if exists(path) else set()
    names.discard("services.toml")  # users write it before the first `exchange up`
    if names - _NOT_DATA and CREATING_FILE not in names:
        raise ForeignDataError(
            path,
            f"it is not empty and has no {MARKER_FILE} file, so it is not a data directory",
            "Choose an empty or a new directory; nothing was changed in this one.",
        )
    if not create:
        raise ForeignDataError(
            path,
            "there is no data directory here",
            "Check the path, or create one with `exchange up`.",
        )
    make_directory(path, 0o750)
    return None


def _unlock(path: Path, marker: Marker | None, key: str) -> Cipher | None:
    if marker is None:
        return new_cipher(path, key) if key else None
    refuse_unfinished_rewrite(path)
    cipher = load_cipher(path, key)
    if key and cipher is None:
        raise EncryptionError(
            f"NOT_ENCRYPTED: a key is configured but {path} is plain. Run "
            f"`exctl encryption enable --data {path} '{key}'` first."
        )
    return cipher


def _make(path: Path, cluster_id: str, key: str) -> Marker:
    marker = Marker(ENCRYPTED_VERSION if key else FORMAT_VERSION, cluster_id)
    write_durably(path / CREATING_FILE, marker.encode())
    cipher = new_cipher(path, key) if key else None
    (path / KEYRING_FILE).unlink(missing_ok=True)
    if cipher:
        write_keyring(path, cipher)
    for name, databases in ((_LOG, LOG_DATABASES), (_INDEX, INDEX_DATABASES)):
        if exists(path / name):
            shutil.rmtree(path / name)  # left by an interrupted creation
        env = open_environment(path / name, databases, create=True, cipher=cipher)
        if name == _LOG:
            LmdbJournal(env).close()
        env.close()
        fsync_directory(path / name)
    (path / _QUARANTINE).mkdir(mode=0o750, exist_ok=True)
    (path / CREATING_FILE).rename(path / MARKER_FILE)
    fsync_directory(path)
    fsync_directory(path.parent)
    return marker
