"""The FIX redo log, commit counts and feed checkpoints that a release left behind at kill -9."""

from __future__ import annotations

import json
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.runtime.folding.image_parts import PartKind
from exchange.services.runtime.state.commit_count import CommitCount, Loss, Writer
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreWentBack
from storage.data_directory import DataDirectory
from tests.compatibility.visitor import FEEDS, SQL_STORES, adopt_stores, extract, part_kinds

HERE = Path(__file__).parent
each_release = pytest.mark.parametrize("release", ["0.4.0", "0.5.0"])


def query(folder, service, sql):
    """Run a statement directly on a service's database."""
    path = folder / "data/services" / service / "store.sqlite"
    with closing(sqlite3.connect(path)) as db, db:
        return db.execute(sql).fetchall()


def last_report_of(folder):
    return json.loads((folder / "notes.json").read_text())["fix_last_report"]


@pytest.fixture
async def open_store(release, tmp_path):
    """Unpack the killed venue. Gives a function that returns a service's store and its loss."""
    extract(HERE / release / "killed.tar.xz", tmp_path)
    adopt_stores(tmp_path / "data")
    with DataDirectory.open(tmp_path / "data", create=False) as data:
        cluster_id = data.marker.cluster_id
    writer = Writer("upgraded", "here", cluster_id, is_leased=False, is_derived=False)
    stores = []

    async def open_store(service):
        folder = tmp_path / "data/services" / service
        store = Store(service, f"sqlite:///{folder}/store.sqlite")
        stores.append(store)
        count = CommitCount(service, writer, folder.with_suffix(".commits"))
        return store, await store.count_commits(count, {})

    yield open_store
    for store in stores:
        await store.close()
        store.commits.close()


@each_release
@pytest.mark.parametrize("shape", ["killed", "encrypted", "sharded"])
def test_the_recorded_fix_database_lacks_reports_that_the_client_received(release, shape, tmp_path):
    extract(HERE / release / f"{shape}.tar.xz", tmp_path)
    ((next_out,),) = query(tmp_path, "fix", "SELECT next_out FROM fix_sessions")

    assert next_out <= last_report_of(tmp_path)


@each_release
async def test_the_redo_log_gives_those_reports_back(open_store, tmp_path):
    store, _ = await open_store("fix")
    folder = tmp_path / "data/services/fix"
    last_report = last_report_of(tmp_path)
    with closing(BufferedStore(store.engine, folder, fsync=False, commits=store.commits)) as fix:
        journal = fix.open("MM2")
        ((_, frame),) = journal.kept(last_report, last_report)

    assert journal.next_out == last_report + 1
    assert {"35=8", "150=F", "11=last", "32=1"} <= set(frame.split("\x01"))


@each_release
async def test_the_commit_count_notices_a_missing_redo_log(open_store, tmp_path):
    store, _ = await open_store("fix")
    folder = tmp_path / "data/services/fix"
    for path in folder.glob("redo-*"):
        path.unlink()

    with pytest.raises(StoreWentBack):
        BufferedStore(store.engine, folder, fsync=False, commits=store.commits)


@pytest.mark.parametrize("release", ["0.4.0"])
@pytest.mark.parametrize("at", [15, 22, 500, -1], ids=["seed", "size", "middle", "last"])
async def test_damage_in_the_redo_log_is_noticed_without_the_count(open_store, tmp_path, at):
    store, _ = await open_store("fix")
    store.commits.buffered[0] = 0  # as after a power cut
    folder = tmp_path / "data/services/fix"
    path = max(folder.glob("redo-*"), key=lambda one: one.stat().st_size)
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)

    with pytest.raises(StoreWentBack):
        BufferedStore(store.engine, folder, fsync=False, commits=store.commits)


@pytest.mark.parametrize("release", ["0.5.0"])
@pytest.mark.parametrize("find", [bytes.index, bytes.rindex], ids=["first", "last"])
async def test_damage_in_a_redo_log_of_version_2_is_noticed_too(open_store, tmp_path, find):
    store, _ = await open_store("fix")
    store.commits.buffered[0] = 0
    folder = tmp_path / "data/services/fix"
    content = (folder / "redo-log").read_bytes()
    at = find(content, b"11=last")
    (folder / "redo-log").write_bytes(content[:at] + b"0" + content[at + 1 :])

    with pytest.raises(StoreWentBack):
        BufferedStore(store.engine, folder, fsync=False, commits=store.commits)


@each_release
async def test_the_commit_counts_agree_with_their_stores(open_store):
    for service in SQL_STORES.split():
        _, loss = await open_store(service)
        assert loss is None, service


@each_release
async def test_the_commit_counts_notice_stores_that_went_back(open_store, tmp_path):
    for service in SQL_STORES.split():
        # By two, because the file may be one commit behind its store.
        query(tmp_path, service, "UPDATE service_state SET seq = seq - 2 WHERE service LIKE '%#_%'")
        _, loss = await open_store(service)
        assert loss is Loss.WENT_BACK, service


@pytest.mark.parametrize("release", ["0.5.0"])
async def test_a_copy_of_a_killed_store_is_noticed(open_store, tmp_path):
    folder = tmp_path / "data/services/funding"
    shutil.copytree(folder.rename(tmp_path / "original"), folder)
    _, loss = await open_store("funding")

    assert loss is Loss.COPIED_OPEN


def test_the_recorded_feeds_have_checkpoints_in_parts(tmp_path):
    """test_venues.py opens them. ITCH keeps no price levels."""
    extract(HERE / "0.5.0/killed.tar.xz", tmp_path, ".sqlite")
    tape, feed = (tmp_path / "data/services" / path for path in FEEDS)

    assert part_kinds(tape) == {PartKind.ORDERS, PartKind.LEVELS, PartKind.BATCHES}
    assert part_kinds(feed) == {PartKind.ORDERS, PartKind.BATCHES}
    for path in (tape, feed):
        with closing(sqlite3.connect(path)) as db:
            assert db.execute("PRAGMA user_version").fetchall() == [(2,)]
