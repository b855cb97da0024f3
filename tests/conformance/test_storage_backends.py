"""The archive on SeaweedFS, and the master key in SoftHSM."""

from __future__ import annotations

import asyncio
import subprocess

import psycopg
import pytest

from exchange.api.v1.runtime_service_pb2 import SubscribeEventsRequest
from exchange.config.node_config import EncryptionConfig, RetentionConfig
from exchange.node.archive_replay import ArchiveReplays
from exchange.node.market import pruner
from storage.archive import archived
from tests.conformance.judges import program
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.conformance.softhsm import softhsm
from tests.e2e.checked_load import check, load, progress
from tests.e2e.test_backup import holding, offline, settings
from tests.e2e.test_rebuilt_archive import (
    assert_services_rebuild,
    grow_old,
    old_venue,
    rebuild_all,
)
from tests.node_rig import running
from tests.waiting import eventually

pytestmark = pytest.mark.conformance


async def test_segments_move_to_s3_after_an_outage_and_replay_when_fetched(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.2)
    data, key = tmp_path / "data", tmp_path / "key"
    offline("encryption", "keygen", key)
    with seaweed(tmp_path / "s3") as s3:
        url = f"s3://{s3.bucket}/log"
        limits = RetentionConfig(
            bytes=1, archive_url=url, archive_endpoint=s3.endpoint, archive_region=s3.region
        )
        config = settings(data, retention=limits, encryption=EncryptionConfig(str(key)))
        async with running(config) as node:
            with monkeypatch.context() as outage:
                outage.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
                async with load(node.endpoint) as history:
                    await node.core.create_snapshot()
                    await progress(history)
                await eventually(lambda: url in node.core.alarms.text_of("retention"))
                assert archived(data / "archive")
            await eventually(lambda: not node.core.alarms.text_of("retention"))
            assert not archived(data / "archive")
            digest = await node.core.digest()
        where = ("--s3-endpoint", s3.endpoint, "--s3-region", s3.region)
        first = offline("archive", "list", url, *where)["segments"][0]
        offline("archive", "fetch", url, data / "archive", *where)
        check(data, digest, history.since(0))

        stray = offline("archive", "fetch", url, tmp_path / "out", "--to", 1, *where)["segments"]
        assert "KEY_REQUIRED" in offline("journal", "dump", stray[0]["path"], code=1)
        monkeypatch.setenv("LOCKSTEP_ENCRYPTION_KEY", str(key))
        assert offline("journal", "dump", stray[0]["path"])["commands"][0]["log_index"] == 1
        s3.client().put_object(Bucket=s3.bucket, Key=first["key"], Body=b"damaged")
        assert "checksum" in offline("archive", "fetch", url, tmp_path / "out", *where, code=5)


async def test_a_restored_node_replays_the_archive_of_its_former_cluster_id(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.2)
    data, backup, new = (tmp_path / name for name in ("data", "backup", "new"))
    with seaweed(tmp_path / "s3") as s3:
        where = {"archive_endpoint": s3.endpoint, "archive_region": s3.region}
        limits = RetentionConfig(bytes=1, archive_url=f"s3://{s3.bucket}/log", **where)
        async with running(settings(data, retention=limits)) as node:
            async with load(node.endpoint) as history:
                await node.core.create_snapshot()
                await progress(history)
            await eventually(lambda: node.core.first_seq > 1 and not archived(data / "archive"))
        offline("backup", "create", backup, "--data", data)
        offline("backup", "restore", backup, "--data", new)

        async def replayed(path):
            return [x async for x in ArchiveReplays(path, limits).pages(SubscribeEventsRequest())]

        assert await replayed(new) == await replayed(data) != []


@pytest.mark.timeout(600)
async def test_entries_that_are_not_on_s3_yet_survive_the_rebuild_of_every_node(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.2)
    with seaweed(tmp_path / "s3") as s3:
        url = f"s3://{s3.bucket}/log"
        async with old_venue(tmp_path, archive_url=url, archive_endpoint=s3.endpoint) as cluster:
            await grow_old(cluster)
            await rebuild_all(cluster)
            await assert_services_rebuild(cluster, tmp_path)


async def test_a_node_runs_rotates_and_restores_with_its_key_in_a_token(tmp_path):
    data, backup = tmp_path / "data", tmp_path / "backup"
    with softhsm(tmp_path / "hsm") as token:
        old, new = token.uri("old"), token.uri("new")
        for key in (old, new):
            offline("encryption", "keygen", key)
        assert "already" in offline("encryption", "keygen", old, code=1)
        async with running(settings(data, encryption=EncryptionConfig(old))) as node:
            async with load(node.endpoint) as history:
                await node.core.create_snapshot()
            digest = await node.core.digest()
        offline("encryption", "rotate", new, "--data", data)
        assert offline("journal", "verify", "--data", data)["ok"]
        offline("backup", "create", backup, "--data", data)
        assert "WRONG_KEY" in offline("backup", "verify", backup, "--encryption-key", old, code=1)
        offline("backup", "restore", backup, "--data", tmp_path / "new", "--encryption-key", new)
        check(tmp_path / "new", digest, history.since(0))
        assert holding(tmp_path, b"trader-") == []
        token.pin_file.write_text("000000")
        assert "PinIncorrect" in offline("journal", "verify", "--data", data, code=1)


@pytest.mark.covers("postgresql")
async def test_a_service_database_on_postgresql_is_in_the_backup(tmp_path):
    data, backup, new = (tmp_path / name for name in ("data", "backup", "new"))
    async with running(settings(data)):
        pass
    with postgres() as url, psycopg.connect(url, autocommit=True) as database:
        (data / "services.toml").write_text(f'[books]\ndatabase = "{url}"\n')
        database.execute("CREATE TABLE books AS SELECT 7 AS a")
        offline("backup", "create", backup, "--data", data)
        database.execute("DROP TABLE books")
        offline("backup", "restore", backup, "--data", new)
        command = [program("pg_restore"), "--dbname", url, new / "services/books/store.pgdump"]
        await asyncio.to_thread(subprocess.run, command, check=True)
        assert database.execute("SELECT a FROM books").fetchall() == [(7,)]
    assert not (new / "services.toml").exists()
    assert "books.database" in offline(
        "backup", "create", tmp_path / "none", "--data", data, code=1
    )
    assert not (tmp_path / "none").exists()
