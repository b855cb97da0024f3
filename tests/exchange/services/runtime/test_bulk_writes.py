"""The page size of a store, and the syncs of the history's folders."""

from __future__ import annotations

import shutil

import pytest

from exchange.services.runtime.history import files
from exchange.services.runtime.state import bulk
from exchange.services.runtime.state.store import Store, sqlite_url


async def sizes_of(path, page_bytes):
    """The bytes of a page, and of the log at a checkpoint."""

    def read(db):
        bulk.expect_many_rows(db)
        page = db.exec_driver_sql("PRAGMA page_size").scalar_one()
        return page, page * db.exec_driver_sql("PRAGMA wal_autocheckpoint").scalar_one()

    store = Store("own", sqlite_url(path), page_bytes=page_bytes)
    try:
        await store.migrate([])
        return await store.write(read)
    finally:
        await store.close()


@pytest.mark.parametrize(("first", "later"), [(4096, 16_384), (16_384, 4096)])
async def test_a_store_keeps_its_first_page_size_and_the_size_of_its_log(tmp_path, first, later):
    for page_bytes in (first, later):
        assert await sizes_of(tmp_path / "own.sqlite", page_bytes) == (first, 32 << 20)


def test_a_history_folder_is_made_durable_once_each_time_that_it_is_created(tmp_path, monkeypatch):
    synced = []
    monkeypatch.setattr(files, "fsync_directory", synced.append)
    store = files.LocalFiles(tmp_path)
    parents = [tmp_path / "trades", tmp_path]
    for seq in (1, 2):
        store.write(files.file_name("trades", seq, 0), b"data")
    assert synced == parents
    shutil.rmtree(tmp_path / "trades")
    store.write(files.file_name("trades", 3, 0), b"data")
    assert synced == parents * 2
