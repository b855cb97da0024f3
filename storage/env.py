"""LMDB environment wrapper with explicit options and transaction context managers.

Translates LMDB errors, maintains the commit mark and rejects all writes after a disk fault. It does
not interpret records.

Threads: a write transaction belongs to the thread that began it; the log environment has one
writer thread. Readers may be in any thread; each takes its own short read transaction, because
a long one stops LMDB from reusing pages and the file grows. Not usable across `fork()`.

Options, and why

    sync=True          commit returns after fdatasync of the pages: an acknowledgement is durable
    metasync=True      and after the meta page is on disk too: the last commit cannot be undone
    writemap=False     the map is read-only: a stray write in the process cannot damage the file
    map_async=False    has no meaning without writemap; written out so that nobody adds it
    map_size           twice the disk: address space, not room on it. Growing it later needs a
                       stop of all transactions, so the disk is always full first, and that has an
                       alarm (`map_bytes_for`)
    lock=True          readers register, so pages they use are not reused
    subdir=True        data.mdb and lock.mdb in a directory of their own
    readahead=True     replay and catch-up read in order
    meminit=True       no old heap contents in unused parts of pages
    max_readers=126    LMDB's default; threads of one node and a few offline readers
    max_spare_txns=1   a read transaction is kept for reuse; py-lmdb keeps no more than one
    lib_version=0      LMDB 0.9, the on-disk format that storage.pages reads
"""

from __future__ import annotations

import os
import resource
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Final, Literal

import lmdb

from storage.commit_mark import CommitMark, check_mark, read_mark
from storage.encryption.cipher import Cipher
from storage.encryption.keyring import load_cipher, refuse_unfinished_rewrite
from storage.encryption.records import EncryptedRecords, PlainRecords
from storage.errors import (
    DAMAGED_PAGE,
    CorruptionError,
    DiskFaultError,
    OutOfResourcesError,
    StorageError,
)
from storage.page_layout import KeyRange, LayoutError, PageLayout
from storage.pages import DATA_FILE, quick_check, way_out
from storage.presence import exists

MAP_BYTES_LEAST: Final = 64 * 1024**3
MAP_BYTES_MOST: Final = 8 * 1024**4
"""Cap for file systems that report huge sizes; a process has 128 TiB of address space."""

MAP_BYTES_HALVED_MIN: Final = 256 << 20
LIVE_ATTEMPTS: Final = 4
LIVE_PAUSE_S: Final = 0.02

CHECK_LASTS_S: Final = 1.0
"""Pages that were checked this recently are taken to be in memory, out of the disk's reach."""

_CHECKS_KEPT: Final = 32

_CORRUPT_ACTION: Final = "Refused. Run `exctl journal verify`. {}"
_CORRUPT_ERRORS: Final = (
    LayoutError,
    lmdb.BadTxnError,  # how LMDB reports some of the pages that it rejects
    lmdb.BadDbiError,  # the record of a named database is not found; no handle is ever closed
    lmdb.NotFoundError,  # py-lmdb returns a value for an absent or present key of the caller's
    lmdb.KeyExistsError,
    lmdb.CursorFullError,
    lmdb.CorruptedError,
    lmdb.PageNotFoundError,
    lmdb.PageFullError,
    lmdb.InvalidError,
    lmdb.VersionMismatchError,
    lmdb.IncompatibleError,
)
"""How a damaged page shows as an exception. It can also fail an assertion of LMDB, which aborts the
process, or crash it: see `storage.child` and `exchange.node.repair.restart`."""


class LmdbEnv:
    """One open LMDB environment and its named databases."""

    def __init__(
        self,
        raw: lmdb.Environment,
        path: Path,
        names: Sequence[str],
        *,
        readonly: bool,
        cipher: Cipher | None = None,
        create: bool = True,
    ) -> None:
        """Wrap an open environment; use `open_environment`."""
        self.raw = raw
        self.path = path
        self.readonly = readonly
        self.cipher = cipher
        self.records = EncryptedRecords(cipher) if cipher else PlainRecords()
        self.is_pinned = False
        """If set, all reads share one transaction, giving a single reader a consistent view."""
        self.pinned: lmdb.Transaction[bytes] | None = None
        self.file = str(path / DATA_FILE)
        self.page_damage = ""
        """The last error that a damaged page has caused. Only a salvage repairs such a page."""
        self._mark: CommitMark | None = None
        self._fault: DiskFaultError | None = None
        create &= not readonly  # a database with a damaged name must not come back empty
        self._databases = {name: raw.open_db(name.encode(), create=create) for name in names}
        self._checked_at: dict[KeyRange, float] = {}
        self._page_bytes = raw.stat()["psize"]
        self._data_file = (path / DATA_FILE).open("rb", buffering=0)

    def database(self, name: str) -> lmdb._Database:
        """Return the handle of a database named at opening."""
        return self._databases[name]

    def read(self) -> ReadTransaction:
        """Return a read transaction for a `with` statement; keep it short.

        Raises CorruptionError when LMDB meets a damaged page.
        """
        return ReadTransaction(self)

    def write(self, *ranges: KeyRange) -> WriteTransaction:
        """Return a write transaction for a `with` statement.

        Leaving the block commits (durable when `with` is left); an exception in the block aborts,
        and nothing of it is visible.

        Args:
            ranges: the keys to be written. Their pages are checked first, so that damage in them
                does not spread.

        Raises:
            DiskFaultError: the write or an earlier one failed. The caller must stop the process.
            CorruptionError: a page is damaged; nothing is written.
        """
        return WriteTransaction(self, ranges)

    def check_layout(self, commit: int, ranges: Sequence[KeyRange]) -> None:
        """Check the pages of those keys, within a transaction that began after `commit`."""
        now = time.monotonic()
        recent = {keys: at for keys, at in self._checked_at.items() if now - at < CHECK_LASTS_S}
        if due := [keys for keys in ranges if not any(one.covers(keys) for one in recent)]:
            PageLayout(self._data_file.fileno(), self._page_bytes, commit).check(due)
            newest = [*recent.items(), *((keys, now) for keys in due)][-_CHECKS_KEPT:]
            self._checked_at = dict(newest)  # replaced whole, because other threads read it

    def sync(self) -> None:
        """Flush data and meta page. Raises DiskFaultError."""
        self.refuse_after_fault()
        try:
            self.raw.sync(force=True)
        except (lmdb.Error, OSError) as error:
            raise self.fault(error) from error

    def entries(self, name: str) -> int:
        """Return the number of records in a database."""
        with self.read() as txn:
            return txn.stat(self._databases[name])["entries"]

    def used_bytes(self, name: str) -> int:
        """Return the bytes of the pages that a database uses."""
        with self.read() as txn:
            stat = txn.stat(self._databases[name])
        pages = stat["branch_pages"] + stat["leaf_pages"] + stat["overflow_pages"]
        return stat["psize"] * pages

    def room_bytes(self) -> int:
        """Return the map size minus the bytes that the databases use."""
        return self.raw.info()["map_size"] - sum(map(self.used_bytes, self._databases))

    def has_readers(self) -> bool:
        """Return whether a read transaction is open, in whatever process."""
        _, *readers = self.raw.readers().splitlines()  # a line each: pid, thread, commit or "-"
        return any(reader.split()[-1] != "-" for reader in readers)

    def keep_mark(self) -> None:
        """Start to keep the commit mark beside the data file (`storage.commit_mark`)."""
        self._mark = CommitMark(self.path)

    def note_commit(self, txn_id: int) -> None:
        """Note in the mark that commit `txn_id` is durable. Raises DiskFaultError."""
        if self._mark is None:
            return
        try:
            self._mark.note(txn_id)
        except OSError as error:
            raise self.fault(error) from error

    def refuse_after_fault(self) -> None:
        """Raise DiskFaultError if an earlier write failed."""
        if self._fault is not None:
            raise DiskFaultError(self.path, f"an earlier write failed ({self._fault.what})")

    def fault(self, error: BaseException) -> StorageError:
        """Translate a write error. Unless it is corruption, all later writes are rejected."""
        if isinstance(error, _CORRUPT_ERRORS):
            return self.corrupt(error)
        what = f"{type(error).__name__}: {error}"
        if isinstance(error, lmdb.MapFullError):
            what += f" (the configuration bounds this file: `{self.path.name}_map_bytes`)"
        self._fault = DiskFaultError(self.path, what)
        return self._fault

    def corrupt(self, error: BaseException) -> CorruptionError:
        """Translate an LMDB error into a CorruptionError with recovery advice."""
        what = (
            self.note_page_damage(str(error)) if isinstance(error, _CORRUPT_ERRORS) else str(error)
        )
        action = _CORRUPT_ACTION.format(way_out(self.path))
        return CorruptionError(self.file, "", "", what=what, action=action)

    def note_page_damage(self, what: str) -> str:
        """Record that a page is damaged, and return the `what` for the error."""
        self.page_damage = f"{self.file}: {what}"
        return f"{what} {DAMAGED_PAGE}"

    def close(self) -> None:
        """Close; no transaction may be open."""
        self.raw.close()
        self._data_file.close()
        if self._mark is not None:
            self._mark.close()
            self._mark = None


class ReadTransaction:
    """Context manager of one read transaction; see `LmdbEnv.read`."""

    __slots__ = ("_env", "_txn")

    def __init__(self, env: LmdbEnv) -> None:
        self._env = env
        self._txn: lmdb.Transaction[bytes] | None = None

    def __enter__(self) -> lmdb.Transaction[bytes]:
        try:
            if self._env.is_pinned:
                self._env.pinned = self._env.pinned or self._env.raw.begin()
                return self._env.pinned
            self._txn = self._env.raw.begin()
        except lmdb.ReadersFullError as error:
            if self._env.raw.reader_check():
                return self.__enter__()
            raise _readers_full(self._env.path) from error
        except lmdb.Error as error:
            raise self._env.corrupt(error) from error
        return self._txn

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> Literal[False]:
        if self._txn is not None:
            self._txn.abort()
            self._txn = None
        if isinstance(error, (lmdb.Error, LayoutError)):
            raise self._env.corrupt(error) from error
        return False


class WriteTransaction:
    """Context manager of one write transaction; see `LmdbEnv.write`."""

    __slots__ = ("_env", "_ranges", "_txn")

    def __init__(self, env: LmdbEnv, ranges: Sequence[KeyRange] = ()) -> None:
        self._env = env
        self._ranges = ranges
        self._txn: lmdb.Transaction[bytes] | None = None

    def __enter__(self) -> lmdb.Transaction[bytes]:
        self._env.refuse_after_fault()
        try:
            with ExitStack() as on_error:
                self._txn = self._env.raw.begin(write=True)
                on_error.callback(self._txn.abort)
                if self._ranges:
                    self._env.check_layout(self._txn.id() - 1, self._ranges)
                on_error.pop_all()
        except (lmdb.Error, LayoutError, OSError) as error:
            raise self._env.fault(error) from error
        return self._txn

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> Literal[False]:
        txn = self._txn
        if txn is None:
            return False
        self._txn = None
        if error is not None:
            txn.abort()
            if isinstance(error, (lmdb.Error, LayoutError, OSError)):
                raise self._env.fault(error) from error
            return False
        try:
            txn_id = txn.id()
            txn.commit()
        except (lmdb.Error, OSError, MemoryError) as failure:
            raise self._env.fault(failure) from failure
        self._env.note_commit(txn_id)
        return False


def open_environment(
    path: Path,
    databases: Sequence[str],
    *,
    create: bool = False,
    readonly: bool = False,
    map_bytes: int | None = None,
    cipher: Cipher | None = None,
) -> LmdbEnv:
    """Open the environment in the directory `path`, after checking that its file is sound.

    Args:
        path: directory of the environment; made when `create`.
        databases: names of all databases in it.
        create: allow a new, empty environment; without it a missing file is corruption.
        readonly: for offline readers, also while a node runs; changes nothing.
        map_bytes: upper bound of the file; a write beyond it is a DiskFaultError. None = more than
            the disk has.
        cipher: None = that of the data directory, if it is encrypted.

    Raises:
        CorruptionError: meta pages, length or commit mark are wrong, or a database is missing.
        StorageError: the operating system or LMDB refuses to open it.
    """
    refuse_unfinished_rewrite(path.parent)
    cipher = cipher or load_cipher(path.parent)
    fresh = create and not exists(path / DATA_FILE)
    if fresh:
        path.mkdir(mode=0o750, exist_ok=True)
    else:
        check_soundness(path, live=readonly)
    action = _CORRUPT_ACTION.format(way_out(path))
    try:
        raw = _map(path, map_bytes, len(databases), readonly=readonly, fresh=fresh)
    except _CORRUPT_ERRORS as error:
        what = str(error)
        raise CorruptionError(str(path), "", "", what=what, action=action) from error
    except (lmdb.Error, OSError) as error:
        raise StorageError(f"cannot open the LMDB environment {path}: {error}") from error
    try:
        env = LmdbEnv(raw, path, databases, readonly=readonly, cipher=cipher, create=create)
    except CorruptionError:
        raw.close()
        raise
    except lmdb.Error as error:
        raw.close()
        if isinstance(error, lmdb.ReadersFullError):
            raise _readers_full(path) from error
        what = f"a database is missing or damaged: {error}"
        raise CorruptionError(str(path), "", "", what=what, action=action) from error
    if not readonly:
        raw.reader_check()
        env.keep_mark()
    return env


def _map(
    path: Path, map_bytes: int | None, max_dbs: int, *, readonly: bool, fresh: bool
) -> lmdb.Environment:
    """Open LMDB, halving a default map size until it fits the address space."""
    size = map_bytes or map_bytes_for(path)
    while True:
        try:
            return lmdb.Environment(
                os.fspath(path),
                map_size=size,
                subdir=True,
                readonly=readonly,
                metasync=True,
                sync=True,
                map_async=False,
                mode=0o640,
                create=fresh,
                readahead=True,
                writemap=False,
                meminit=True,
                max_readers=126,
                max_dbs=max_dbs,
                max_spare_txns=1,
                lock=True,
                lib_version=0,
            )
        except lmdb.ReadersFullError as error:
            raise _readers_full(path) from error
        except lmdb.MemoryError as error:
            if map_bytes or size < MAP_BYTES_HALVED_MIN:
                raise OutOfResourcesError(
                    f"{path}: cannot map {size} bytes; raise `ulimit -v`, or lower "
                    "log_map_bytes and index_map_bytes"
                ) from error
            size //= 2


def _readers_full(path: Path) -> OutOfResourcesError:
    return OutOfResourcesError(f"{path}: all reader slots are in use; try again in a few seconds")


def map_bytes_for(path: Path) -> int:
    """Return the default map size: twice the disk, within address space limits. Raises OSError."""
    disk = os.statvfs(path)
    limit, _ = resource.getrlimit(resource.RLIMIT_AS)
    share = MAP_BYTES_MOST if limit == resource.RLIM_INFINITY else limit // 8  # engines map too
    return min(max(MAP_BYTES_LEAST, 2 * disk.f_blocks * disk.f_frsize), MAP_BYTES_MOST, share)


def check_soundness(path: Path, *, live: bool = False) -> None:
    """Check meta pages, length and commit mark of the environment in `path`, without LMDB.

    Args:
        path: directory of the environment.
        live: a node may be writing the very page that is read; a failed check is retried a few
            times, since damage stays and a half-written page does not.

    Raises:
        CorruptionError: one of them is wrong, or they do not fit each other.
    """
    for _ in range(LIVE_ATTEMPTS if live else 0):
        try:
            return _check_once(path)
        except CorruptionError:
            time.sleep(LIVE_PAUSE_S)
    return _check_once(path)


def _check_once(path: Path) -> None:
    mark = read_mark(path)  # read first, so that a concurrent commit cannot put the mark ahead
    newest, older = quick_check(path)
    if mark is not None:
        check_mark(path, mark, newest, older)
