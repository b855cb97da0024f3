"""Encrypt a stopped node's directory, and rotate its keys.

The stores are copied into new files, because LMDB's free pages and the write-ahead log keep old
bytes. Renaming the finished copy to `rewrite.ready` is the commit point: before it the directory
is as it was, after it only finishing is possible, and each step can be repeated.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from storage import log_table, meta
from storage.archive_gap import GAP
from storage.data_directory import (
    INDEX_DATABASES,
    LOG_DATABASES,
    archive_path,
    check_wal,
    environment_paths,
)
from storage.durable import DAMAGED, PARTIAL, fsync_directory, write_durably
from storage.encryption.cipher import Cipher
from storage.encryption.files import copy_file, decrypted
from storage.encryption.keyring import (
    KEYRING_FILE,
    REWRITE_READY,
    load_cipher,
    master_for,
    new_cipher,
    write_keyring,
)
from storage.env import LmdbEnv, open_environment
from storage.errors import EncryptionError
from storage.format import key_u64
from storage.journal import LmdbJournal
from storage.lock import DirectoryLock
from storage.marker import ENCRYPTED_VERSION, MARKER_FILE, Marker, read_marker, write_marker
from storage.presence import exists, glob
from storage.segment import ARCHIVE, QUARANTINE, read_segment

_STAGING: Final = "rewrite.partial"
_TRANSACTION_BYTES: Final = 16 << 20


def encrypt_directory(path: Path, source: str) -> None:
    """Encrypt a plain directory under a master key. Idempotent."""
    with _locked(path):
        if exists(path / REWRITE_READY):
            _finish(path, source)
        elif load_cipher(path, source) is None:
            _rewrite(path, None, new_cipher(path, source))


def rotate_keys(path: Path, new_source: str = "", *, rewrite: bool = False) -> None:
    """Add a data key and wrap all under the new master key; `rewrite` re-encrypts old data too."""
    with _locked(path):
        if exists(path / REWRITE_READY):
            _finish(path, new_source)
            return
        old = load_cipher(path)
        if old is None:
            raise EncryptionError(f"{path} is not encrypted; run `exctl encryption enable`")
        new = old.rotated(master_for(path, new_source) if new_source else old.master)
        if rewrite:
            _rewrite(path, old, new)
        else:
            write_keyring(path, new)


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    lock = DirectoryLock.acquire(path)
    try:
        yield
    finally:
        lock.release()


def _rewrite(path: Path, old: Cipher | None, new: Cipher) -> None:
    marker, staging = read_marker(path), path / _STAGING
    if marker is None:
        raise EncryptionError(f"{path} is not a data directory")
    for aside in (*glob(path, "index.aside-*"), *glob(path, f"*/*{DAMAGED}")):
        raise EncryptionError(f"{aside} would stay readable: delete it or move it away first")
    for gap in _segments(path, GAP):
        raise EncryptionError(f"{gap} cannot be rewritten: move it away first, and keep it")
    if marker.has_wal:
        check_wal(path)
    for segment in _segments(path, ARCHIVE, QUARANTINE):
        read_segment(segment, old)  # damage must show before the commit point
    shutil.rmtree(staging, ignore_errors=True)
    try:
        staging.mkdir(mode=0o750)
        for store, names in zip(
            environment_paths(path), (LOG_DATABASES, INDEX_DATABASES), strict=False
        ):
            with (
                closing(open_environment(store, names, cipher=old)) as source,
                closing(
                    open_environment(staging / store.name, names, create=True, cipher=new)
                ) as target,
            ):
                if names is LOG_DATABASES:
                    with closing(LmdbJournal(source)) as journal:
                        journal.settle()
                    LmdbJournal(target).close()  # creates the write-ahead log
                for name in names:
                    _copy(source, target, name)
            fsync_directory(staging / store.name)
        write_keyring(staging, new)
        write_marker(staging, Marker(ENCRYPTED_VERSION, marker.cluster_id))
        staging.rename(path / REWRITE_READY)
    finally:
        shutil.rmtree(staging, ignore_errors=True)
    fsync_directory(path)
    _finish(path, new.master.source)


def _copy(source: LmdbEnv, target: LmdbEnv, name: str) -> None:
    with source.read() as reading:
        cursor = reading.cursor(source.database(name))
        more = cursor.first()
        while more:
            size = 0
            with target.write() as writing:
                while more and size < _TRANSACTION_BYTES:
                    key, record = cursor.item()
                    record = _converted(source, target, name, key, record)
                    writing.put(key, record, append=True, db=target.database(name))
                    size += len(record)
                    more = cursor.next()


def _converted(source: LmdbEnv, target: LmdbEnv, name: str, key: bytes, record: bytes) -> bytes:
    index = key_u64(key)
    if name == meta.DATABASE or (name == log_table.DATABASE and not index):
        return record  # the node's identity and log positions are not encrypted
    if name == log_table.DATABASE:
        digest, entry = source.records.decode_log(record, index, source.file)
        return target.records.encode_log(index, digest, entry)
    body = source.records.unseal(name, key, record, file=source.file, name=f"key {key.hex()}")
    return target.records.seal(name, key, body)


def _finish(path: Path, source: str) -> None:
    ready = path / REWRITE_READY
    cipher = load_cipher(ready if exists(ready / KEYRING_FILE) else path, source)
    # The marker goes first, so that a release without encryption refuses the directory.
    for target in (path / MARKER_FILE, path / KEYRING_FILE):
        if exists(ready / target.name):
            (ready / target.name).rename(target)
            fsync_directory(path)
    for store in environment_paths(path)[:2]:
        # File by file: a store may be a link to another disk.
        for file in glob(ready / store.name, "*"):
            if file.stat().st_dev == store.stat().st_dev:
                file.rename(store / file.name)
            else:
                write_durably(store / file.name, decrypted(file, None))
        fsync_directory(store)
    for leftover in _segments(path, PARTIAL):
        leftover.unlink()
    for segment in _segments(path, ARCHIVE, QUARANTINE):
        copy_file(segment, segment, cipher, cipher)
    shutil.rmtree(ready)
    fsync_directory(path)


def _segments(path: Path, *suffixes: str) -> list[Path]:
    folders = archive_path(path), environment_paths(path)[2]
    return [file for one in folders for file in glob(one, "log-*") if file.suffix in suffixes]
