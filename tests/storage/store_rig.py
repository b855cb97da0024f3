"""Small stores whose flushes are recorded and skipped, and direct edits of their records."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from storage.data_directory import INDEX_DATABASES, LOG_DATABASES
from storage.env import open_environment
from storage.platform import open_files


def entries(first, last):
    """(index, entry) pairs of ten bytes each."""
    return [(index, b"entry %4d" % index) for index in range(first, last + 1)]


def overwrite(env, database, key, record):
    """Store a record unchecked; None deletes it."""
    with env.write() as txn:
        if record is None:
            txn.delete(key, db=env.database(database))
        else:
            txn.put(key, record, db=env.database(database))


def open_descriptors(folder):
    """The names of the files below a folder that this process has open."""
    targets = open_files(os.getpid())
    return sorted(path.name for path in targets if path.is_relative_to(folder.resolve()))


@pytest.fixture
def flushed(tmp_path, monkeypatch):
    """The test's own paths that Python code flushes, in order."""
    paths = []

    def flush(fd):
        if (path := Path(f"/proc/self/fd/{fd}").readlink()).is_relative_to(tmp_path):
            paths.append(path)

    for call in ("fsync", "fdatasync"):
        monkeypatch.setattr(os, call, flush)
    return paths


@pytest.fixture
def log_env(tmp_path, flushed):
    env = open_environment(tmp_path / "log", LOG_DATABASES, create=True, map_bytes=1 << 24)
    flushed.clear()
    yield env
    env.close()


@pytest.fixture
def index_env(tmp_path):
    env = open_environment(tmp_path / "index", INDEX_DATABASES, create=True, map_bytes=1 << 24)
    yield env
    env.close()


def write_snapshot(store, index, digest=bytes(16), payload=b"state", **options):
    return store.write(
        log_index=index, chain_digest=digest, state_digest=b"", next_event_seq=1, payload=payload,
        engine="test", **options,
    )  # fmt: skip
