"""With `fsync`, the commit of a FIX message returns only when a power cut cannot lose it."""

from __future__ import annotations

import sqlite3
from contextlib import AsyncExitStack, closing

import pytest

from exchange.files.live_copy import read_tree
from exchange.services.fix import buffered_store, redo_log
from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.fix.store import MIGRATIONS, SessionStore
from exchange.services.runtime.state.store import Store
from tests.exchange.services.fix.test_store import send
from tests.storage.failing_flushes import needs_failing_flushes, thread_with_failing_flushes
from tests.storage.flushed_files import flushed_files

HALF_BYTES = 4096


@pytest.fixture
async def start(tmp_path, monkeypatch):
    """Opens the store of a folder: the default one, or that of `fix.database`."""
    for module in (redo_log, buffered_store):
        monkeypatch.setattr(module, "FILE_BYTES", HALF_BYTES)

    async def opened(folder, *, fsync, has_redo_log=True):
        folder.mkdir(exist_ok=True)
        database = Store("fix", f"sqlite:///{folder}/store.sqlite")
        stack.push_async_callback(database.close)
        await database.migrate(MIGRATIONS)
        if has_redo_log:
            store = BufferedStore(database.engine, folder, fsync=fsync)
        else:
            store = SessionStore(database.engine, fsync=fsync)
        return stack.enter_context(closing(store))

    async with AsyncExitStack() as stack:
        yield opened


def new_session(store):
    store.create("A", "alice", "FIX.4.4", 0)
    return store.open("A")


@pytest.mark.parametrize("is_on_at_start", [True, False], ids=["at the start", "by an edition"])
async def test_a_message_in_the_redo_log_survives_a_power_cut(start, tmp_path, is_on_at_start):
    live = tmp_path / "live"
    with flushed_files() as disk:
        store = await start(live, fsync=is_on_at_start)
        journal = new_session(store)
        if not is_on_at_start:
            store.set_fsync(fsync=True)
        send(journal, 3)
        files = {name: b"".join(parts) for name, parts in read_tree("", live)}
        files[redo_log.WAL_NAME] = disk.after_power_cut(live / redo_log.WAL_NAME)
    (tmp_path / "copy").mkdir()
    for name, content in files.items():
        (tmp_path / "copy" / name).write_bytes(content)

    recovered = await start(tmp_path / "copy", fsync=False)

    assert list(recovered.open("A").kept(1, 9)) == [(1, "m1"), (2, "m2"), (3, "m3")]


@needs_failing_flushes
@pytest.mark.parametrize("has_redo_log", [False, True], ids=["fix.database", "past the redo log"])
async def test_a_commit_to_the_database_fails_with_its_flush(start, tmp_path, has_redo_log):
    store = await start(tmp_path / "live", fsync=False, has_redo_log=has_redo_log)
    journal = new_session(store)

    def send_a_long_message():
        journal.log("event", "x" * HALF_BYTES)
        send(journal, 1)

    send_a_long_message()
    with thread_with_failing_flushes() as thread:
        thread.submit(send_a_long_message).result()  # without `fsync`, it needs no flush
        store.set_fsync(fsync=True)
        send_a_long_message()
        with pytest.raises(sqlite3.OperationalError) as failure:
            thread.submit(send_a_long_message).result()

    assert failure.value.sqlite_errorname == "SQLITE_IOERR_FSYNC"
