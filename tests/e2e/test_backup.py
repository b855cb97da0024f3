"""Backups of running nodes, and what is restored from them."""

from __future__ import annotations

import asyncio
import json
import shutil
import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest

from chaos.checks.journal_reader import entries
from cli.local.cluster_files import read_nodes
from exchange.client import AsyncClient
from exchange.config.node_config import (
    EncryptionConfig,
    NodeConfig,
    RetentionConfig,
    SnapshotConfig,
)
from exchange.model.wire.codec import decode_entry_head
from exchange.node.backup.layout import Backup
from exchange.node.backup.restore import restore_point
from exchange.node.market import pruner
from storage.encryption.master_key import FileKey
from tests.cli.conftest import run
from tests.e2e.checked_load import check, exctl, load, progress
from tests.e2e.cluster_rig import clustered
from tests.node_rig import STOCK, running, send, trade
from tests.waiting import eventually


def settings(path, **more):
    return NodeConfig(data_dir=str(path), listen="127.0.0.1:0", **more)


def offline(*arguments, code=0):
    result = run("-o", "json", *map(str, arguments))
    assert result.exit_code == code, (result.stderr, result.exception)
    return result.stderr if code else json.loads(result.stdout)


def holding(directory, text):
    return [one for one in directory.rglob("*") if one.is_file() and text in one.read_bytes()]


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """A backup of a pruned node with a service, and the node's digest after each of four rounds."""
    root = tmp_path_factory.mktemp("saved")
    data, points = root / "data", []

    async def fill():
        async with running(settings(data)) as node:
            await send(node, *STOCK)
            for number in range(4):
                await trade(node, 3 * number)
                points.append((await node.core.digest(), node.core.last_seq))
                if number == 1:
                    await node.core.create_snapshot()

    asyncio.run(fill())
    assert offline("journal", "prune", "--data", data, "--yes")["entries"]
    (data / "services/books").mkdir(parents=True)
    with closing(sqlite3.connect(data / "services/books/books.db")) as database:
        database.executescript(
            "PRAGMA journal_mode=WAL; CREATE TABLE t(a); INSERT INTO t VALUES(1)"
        )
        database.execute("INSERT INTO t VALUES(2)")  # not committed
        offline("backup", "create", root / "backup", "--data", data)
    return SimpleNamespace(backup=root / "backup", data=data, points=points)


@pytest.mark.promise("reference/backup.md", "A restore gives the state at the chosen point")
@pytest.mark.parametrize("number", range(4))
async def test_a_restore_before_at_and_after_the_snapshot_trades_on(saved, tmp_path, number):
    digest, seq = saved.points[number]
    option = ("--to-seq", seq) if number > 1 else ("--to-index", digest.log_index)
    done = offline("backup", "restore", saved.backup, "--data", tmp_path, *option)
    assert (done["state_digest"], done["seq"]) == (digest.state_digest.hex(), seq)
    async with running(settings(tmp_path)) as node:
        await trade(node, 100)
        assert node.core.last_seq > seq


def test_a_seq_is_found_although_the_event_index_lacks_it(saved, monkeypatch):
    backup = Backup(saved.backup)
    monkeypatch.setattr(backup, "events", list)
    for digest, seq in saved.points:
        assert restore_point(backup, seq=seq) == digest.log_index


def test_a_time_selects_the_last_entry_up_to_it(saved):
    backup, time_ns = Backup(saved.backup), decode_entry_head(entries(saved.data, 5, 5)[0]).ts_ns
    assert [restore_point(backup, time_ns=time_ns + step) for step in (-1, 0)] == [4, 5]


def test_a_restore_warns_of_lost_revocations(saved, tmp_path):
    result = run("backup", "restore", str(saved.backup), "--data", str(tmp_path))
    assert "Repeat the revocations" in result.stderr


def test_an_open_service_database_is_restored_as_committed(saved, tmp_path):
    offline("backup", "restore", saved.backup, "--data", tmp_path)
    with closing(sqlite3.connect(tmp_path / "services/books/books.db")) as database:
        assert database.execute("SELECT a FROM t").fetchall() == [(1,)]


@pytest.mark.parametrize("damage", ["flip", "cut", "delete"])
def test_damage_to_any_file_is_refused_before_anything_is_written(saved, tmp_path, damage):
    copy = shutil.copytree(saved.backup, tmp_path / "copy")
    files = holding(copy, b"")
    assert len(files) >= 6
    for file in files:
        sound = file.read_bytes()
        half = len(sound) // 2
        flipped = sound[:half] + bytes([sound[half] ^ 1]) + sound[half + 1 :]
        file.write_bytes(flipped if damage == "flip" else sound[:half])
        if damage == "delete":
            file.unlink()
        assert file.name in offline("backup", "verify", copy, code=5)
        offline("backup", "restore", copy, "--data", tmp_path / "new", code=5)
        assert not (tmp_path / "new").exists()
        file.write_bytes(sound)


@pytest.mark.parametrize(
    "option", ["--to-seq=99999", "--to-index=99999", "--to-time=2001-01-01T00:00:00Z"]
)
def test_a_point_outside_the_backup_is_refused(saved, tmp_path, option):
    said = offline("backup", "restore", saved.backup, "--data", tmp_path / "new", option, code=1)
    assert option.partition("=")[2][:4] in said
    assert not (tmp_path / "new").exists()


@pytest.mark.promise("reference/backup.md", "A restore overwrites no data directory")
def test_nothing_is_overwritten(saved):
    for verb in ("create", "restore"):
        assert "not empty" in offline("backup", verb, saved.backup, "--data", saved.data, code=1)
    assert offline("backup", "verify", saved.backup)["ok"]


@pytest.mark.promise("venue/security.md", "An encrypted directory and its backup show no orders")
async def test_no_client_order_id_is_in_an_encrypted_directory_or_its_backup(tmp_path):
    data, backup, key, wrong = (tmp_path / name for name in ("data", "backup", "key", "wrong"))
    for one in (key, wrong):
        FileKey(str(one)).generate()
    async with running(settings(data)) as node, load(node.endpoint) as history:
        await node.core.create_snapshot()
    assert holding(data, b"trader-a-1")
    offline("journal", "prune", "--data", data, "--yes")
    offline("encryption", "enable", key, "--data", data)
    async with running(settings(data, encryption=EncryptionConfig(str(key)))) as node:
        async with AsyncClient(node.endpoint, member="trader-a") as client:
            await client.submit_order("ABC", "buy", 1, "99.00", cl_ord_id="trader-a-late")
        await node.core.create_snapshot()
        digest = await node.core.digest()
        await exctl("--endpoints", node.endpoint, "backup", "create", backup)
    restore = ("backup", "restore", backup, "--data", tmp_path / "new")
    assert "KEY_REQUIRED" in offline(*restore, code=1)
    assert "WRONG_KEY" in offline(*restore, "--encryption-key", wrong, code=1)
    offline(*restore, "--encryption-key", key)
    assert holding(tmp_path, b"trader-") == []
    assert not [one for one in holding(tmp_path, b"") if one.read_bytes()[:3] == b"\x1f\x8b\x08"]
    check(tmp_path / "new", digest, history.since(0))


@pytest.mark.promise("reference/backup.md", "A backup under load has every earlier order")
@pytest.mark.slow
@pytest.mark.timeout(300)
async def test_a_loaded_standby_restores_as_a_node_and_as_a_cluster(tmp_path):
    backup = tmp_path / "backup"
    async with clustered(tmp_path) as cluster:
        async with load(",".join(node.api for node in cluster.layout.values())) as history:
            standby = cluster.other(await cluster.primary())
            await standby.core.create_snapshot()
            await progress(history)
            before = history.since(0)
            await cluster.level(standby.config.node_name)
            await exctl("backup", "create", backup, "--data", standby.config.data_dir)
        for name in list(cluster.running):
            await cluster.stop(name)

        offline("backup", "restore", backup, "--data", tmp_path / "many", "--cluster", "--port", 0)
        cluster.layout = {node.name: node for node in read_nodes(tmp_path / "many")}
        await cluster.start()
        async with load(",".join(node.api for node in cluster.layout.values()), "cd") as later:
            await cluster.in_sync("n1", "n2")
        await cluster.same_state("n1", "n2", "dr")
        digest = await cluster.data("n2").core.digest()
    check(cluster.layout["n2"].data, digest, before + later.since(0))

    offline("backup", "restore", backup, "--data", tmp_path / "one")
    async with running(settings(tmp_path / "one")) as node:
        digest = await node.core.digest()
    check(tmp_path / "one", digest, before)


@pytest.mark.slow
async def test_a_backup_is_whole_while_the_node_snapshots_and_prunes(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.02)
    busy = {"retention": RetentionConfig(bytes=1), "snapshots": SnapshotConfig(20, keep=2)}
    async with running(settings(tmp_path / "data", **busy)) as node, load(node.endpoint) as history:
        await eventually(lambda: node.core.first_seq > 1)
        before = history.since(0)
        await exctl("backup", "create", tmp_path / "backup", "--data", tmp_path / "data")
    offline("backup", "restore", tmp_path / "backup", "--data", tmp_path / "new")
    async with running(settings(tmp_path / "new")) as node:
        digest = await node.core.digest()
    check(tmp_path / "new", digest, before)
