"""An old venue's nodes are destroyed and rebuilt in turn, and its first entries survive that."""

from __future__ import annotations

import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from chaos.rig.process import SERVE
from chaos.rig.site import LAYOUTS
from exchange.client import AsyncClient
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import restore_node, restore_point
from exchange.node.cluster import uncompared_log
from exchange.node.market import pruner
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import LocalFiles
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from replication.repair import segment_exports
from storage.archive import archived, scan_all
from storage.data_directory import DataDirectory
from storage.encryption.master_key import master_key
from storage.verify import verify
from tests.e2e import test_repair as processes
from tests.e2e.cluster_rig import clustered
from tests.e2e.test_retention import trade_in_stock
from tests.node_rig import trade
from tests.released_build import released_serve
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

NAMES = "n1", "n2", "n3"
KINDS, MODE = LAYOUTS["three-copies"]


@pytest.fixture(autouse=True)
def _small_steps(monkeypatch):
    monkeypatch.setattr(segment_exports, "PART_BYTES", 500)
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.1)
    monkeypatch.setattr(uncompared_log, "LOOK_PERIOD_S", 0.1)


def old_venue(path, kinds=KINDS, **retention):
    """Three encrypted nodes. Their logs reach back to the older of two snapshots."""
    master_key(key := str(path / "master.key")).generate()
    tables = {
        "retention": {"bytes": 1, **retention},
        "snapshots": {"keep": 2},
        "encryption": {"key": key},
    }
    return clustered(path, MODE, kinds=kinds, tables=tables)


async def grow_old(cluster):
    """Leave entries in each node's archive, and others before the newest snapshot in its log."""
    await cluster.in_sync(*NAMES)
    await trade_in_stock(cluster)
    for first_order in range(0, 60, 20):
        await trade(await cluster.primary(), first_order, 20)
        await cluster.level(*NAMES)
        for name in NAMES:
            await cluster.data(name).core.create_snapshot()
    await cluster.until(
        lambda: all(cluster.data(name).replicator.first_index > 40 for name in NAMES), "pruned logs"
    )


async def rebuild(cluster, name):
    await cluster.stop(name)
    shutil.rmtree(cluster.layout[name].config.parent / "data")
    await cluster.start(name)
    node = cluster.data(name)
    await cluster.until(lambda: node.replicator.first_index > 1 and node.is_open, "a snapshot")
    await cluster.in_sync(*NAMES)
    return node


async def rebuild_all(cluster):
    """As an operator would, who goes on to the next host once there is no alarm."""
    for name in NAMES:
        node = await rebuild(cluster, name)
        await cluster.until(lambda node=node: not node.core.alarms.texts, f"{name} without alarms")


async def assert_services_rebuild(cluster, path):
    """With empty data directories, and no other history to read from."""
    endpoints = [cluster.data(name).endpoint for name in NAMES]
    services = {name: load_service(name) for name in ("history", "orders", "clearing")}
    host = ServiceHost(make_plan(services, {"endpoints": endpoints, "data_dir": "services"}, path))
    last_seq = (await cluster.primary()).core.last_seq
    try:
        await host.start()
        await host.settle(TIMEOUT_S)
        runners = host.runners.values()
        await eventually(lambda: all((runner.context.seq or 0) >= last_seq for runner in runners))
        assert [alarm for status in host.statuses() for alarm in status.alarms] == []
    finally:
        await host.stop()
    history = HistoryArchive(LocalFiles(path / "services" / "history"))
    heads = [batch.head for batches in history.after(0) for batch in batches]
    assert heads[0].first_seq == 1
    assert heads[-1].last_seq >= last_seq


async def test_without_s3_the_log_can_be_replayed_and_restored_from_its_start(tmp_path):
    async with old_venue(tmp_path) as cluster:
        await grow_old(cluster)
        await rebuild_all(cluster)
        await assert_services_rebuild(cluster, tmp_path)
        directories = [Path(cluster.data(name).config.data_dir) for name in NAMES]
    key = str(tmp_path / "master.key")
    for name, directory in zip(NAMES, directories, strict=True):
        backup = create_backup(directory, tmp_path / f"backup-{name}")
        early = restore_point(backup, index=10)
        restored = restore_node(backup, tmp_path / name, early, cluster_id="restored", key=key)
        assert restored.log_index == 10


async def test_the_alarm_says_what_is_in_the_way_and_outlasts_a_restart(tmp_path, monkeypatch):
    async with old_venue(tmp_path) as cluster:
        await grow_old(cluster)
        oldest, ends = {}, []
        for name in "n2", "n3":
            _, last, path = archived(Path(cluster.data(name).config.data_dir, "archive"))[0]
            ends.append(last)  # they differ if an entry came between the nodes' snapshots
            oldest[path] = path.read_bytes()
            path.write_bytes(oldest[path][:-1])

        async def alarm_says(text):
            alarms = cluster.data("n1").core.alarms
            await eventually(lambda: text in alarms.text_of("archive"), lambda: alarms.texts)

        with monkeypatch.context() as full:
            full.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=1 << 30, free=0))
            await rebuild(cluster, "n1")
            await alarm_says("grow that disk")
        await cluster.stop("n1")
        await cluster.start("n1")
        await alarm_says(f"lacks entries 1 to {min(ends)}, and cannot copy from n2: ")
        path.write_bytes(oldest[path])
        await cluster.until(lambda: not cluster.data("n1").core.alarms.texts, "no alarm")
        assert archived(Path(cluster.data("n1").config.data_dir, "archive"))[0][0] == 1


async def test_entries_that_no_node_has_raise_no_alarm(tmp_path):
    async with old_venue(tmp_path) as cluster:
        await grow_old(cluster)
        for name in NAMES:
            shutil.rmtree(Path(cluster.data(name).config.data_dir, "archive"))
        node = await rebuild(cluster, "n1")
        await cluster.until(lambda: not node.core.alarms.texts, "no alarm")
        ((first, last, _),) = archived(Path(node.config.data_dir, "archive"))
        assert first == min(cluster.data(name).replicator.first_index for name in ("n2", "n3"))
        assert last == node.replicator.first_index - 1


async def test_a_node_that_was_away_beyond_retention_keeps_only_what_nobody_can_compare(tmp_path):
    async with old_venue(tmp_path) as cluster:
        await grow_old(cluster)
        directory = Path(cluster.data("n3").config.data_dir)
        for first_order, has_archive in (100, True), (200, False):
            await trade(await cluster.primary(), first_order - 2, 2)
            await cluster.level(*NAMES)
            last_index = cluster.data("n3").replicator.committed_index
            await cluster.stop("n3")
            await prune_past(cluster, last_index, first_order)
            for name in [] if has_archive else ["n1", "n2"]:
                shutil.rmtree(Path(cluster.data(name).config.data_dir, "archive"))
            await cluster.start("n3")
            await cluster.in_sync(*NAMES)
            assert cluster.data("n3").replicator.first_index > last_index
            assert bool(archived(directory / "quarantine")) != has_archive
        alarms = cluster.data("n3").core.alarms
        await eventually(lambda: "Otherwise delete those files" in alarms.text_of("uncompared"))
        for _, _, path in archived(directory / "quarantine"):
            path.unlink()
        await eventually(lambda: not alarms.text_of("uncompared"))


async def prune_past(cluster, index, first_order):
    """Trade without n3, until the others have pruned an entry."""
    others = "n1", "n2"
    await cluster.in_sync(*others)
    for first in first_order, first_order + 20:
        await trade(await cluster.primary(), first, 20)
        await cluster.level(*others)
        for name in others:
            await cluster.data(name).core.create_snapshot()
    await cluster.until(
        lambda: all(cluster.data(name).replicator.first_index > index + 5 for name in others),
        "pruned logs",
    )


async def test_the_only_whole_copy_is_kept_although_the_others_have_pruned_past_it(tmp_path):
    async with old_venue(tmp_path) as cluster:
        await cluster.in_sync(*NAMES)
        await trade_in_stock(cluster)
        directories = {name: Path(cluster.data(name).config.data_dir) for name in NAMES}
        for name in NAMES:
            await cluster.stop(name)
        for name in "n1", "n2":
            shutil.copytree(directories[name], tmp_path / f"disk-snapshot-{name}")
        await cluster.start()
        await cluster.in_sync(*NAMES)
        await trade(await cluster.primary(), 0, 10)
        await cluster.level(*NAMES)
        acknowledged = cluster.data("n3").replicator.committed_index
        for name in NAMES:
            await cluster.stop(name)
        for name in "n1", "n2":
            shutil.rmtree(directories[name])
            (tmp_path / f"disk-snapshot-{name}").rename(directories[name])
        await cluster.start("n1", "n2")
        await prune_past(cluster, acknowledged, 100)

        await cluster.start("n3")
        await cluster.until_fault("n3", "Keep this data directory")
        await cluster.stop("n3")
        cluster.faults["n3"].clear()
        alarms = (await cluster.primary()).core.alarms
        await eventually(lambda: alarms.text_of("LONGER_HISTORY_n3"))
    with DataDirectory.open(
        directories["n3"], create=False, key=str(tmp_path / "master.key")
    ) as data:
        assert (data.journal.first_index, data.journal.last_index >= acknowledged) == (1, True)


async def test_a_node_waits_for_the_upgrade_of_its_peers_and_goes_on_after_a_kill(tmp_path):
    tables = {"snapshots": {"keep": 1}, "retention": {"bytes": 1}}
    async with processes.traded(tmp_path, tables, serve=released_serve("0.4.0")) as cluster:
        rebuilt, peer = cluster.processes["n1"], cluster.processes["n2"]
        for first_order in 100, 110:  # a node prunes when it starts
            async with AsyncClient(peer.endpoint, operator="test", timeout=TIMEOUT_S) as client:
                await client.create_snapshot()
            await processes.trade(cluster.endpoints, range(first_order, first_order + 10))
            peer.stop()
            peer.start()
            await cluster.wait_whole()
            await processes.said(peer, "entries before")
        rebuilt.kill()
        rebuilt.set_data_aside()
        rebuilt.serve_with(SERVE)
        rebuilt.start()
        await processes.said(rebuilt, "n2: it is down, or runs release 0.4.0 or older")
        await cluster.wait_whole()
        await processes.trade(cluster.endpoints, [120])
        peer.stop()
        peer.serve_with(SERVE)
        peer.start()
        archive = rebuilt.data_dir / "archive"
        await eventually(lambda: archived(archive), every=0.005)
        rebuilt.kill_group()
        assert archived(archive)[0][0] > 1
        rebuilt.start()
        await processes.said(rebuilt, "alarm archive is over")
        rebuilt.stop()
    assert verify(rebuilt.data_dir).ok
    with DataDirectory.open(rebuilt.data_dir, create=False) as data:
        stop = data.journal.last_index + 1
        indexes = [index for index, _ in scan_all(data.journal, archive, 1, stop)]
    assert indexes == list(range(1, stop))
