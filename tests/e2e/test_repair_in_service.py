"""A venue goes on trading through restarts for repair, and past an old entry without a copy."""

from __future__ import annotations

import re

import pytest

from chaos.rig.pruned_node import PRUNED_NODE
from chaos.rig.site import LAYOUTS, loopback
from exchange.api.v1.runtime_service_pb2 import SubscribeEventsRequest
from exchange.client import AsyncClient
from exchange.config.node_config import RetentionConfig
from exchange.errors import ClientFault
from exchange.node.archive_replay import ArchiveReplays
from storage.verify import verify
from tests.e2e.checked_load import exctl
from tests.e2e.test_repair import (
    ORDERS,
    QUICK_SCRUB,
    checkpointed,
    flip,
    flip_events,
    kill_all,
    roles,
    said,
    trade,
    traded,
)

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]


@pytest.mark.parametrize(("layout", "mode"), [("three-copies", "pause"), ("arbiter", "spare")])
async def test_every_node_restarts_for_its_repair_without_a_pause(tmp_path, layout, mode):
    site = loopback(tmp_path / "cluster", relayed=False, kinds=LAYOUTS[layout][0])
    async with traded(tmp_path, QUICK_SCRUB, site=site, on_single_copy=mode) as cluster:
        await roles(cluster)
        for process in cluster.processes.values():
            process.stop()
        copies = [cluster.processes[one] for one in cluster.log_names]
        flips = list(map(flip_events, copies))
        cluster.start()
        await roles(cluster)

        def copy_alarms():
            logs = "".join(process.last_output(10**6) for process in copies)
            return logs.count("one copy of the log"), logs.count("in-sync set is silent")

        before = copy_alarms()
        for damage in flips:
            damage()
        for process in copies:
            await said(process, "its events are rebuilt")
        await roles(cluster)
        await trade(cluster.endpoints, [ORDERS])
        assert copy_alarms() == before


async def test_a_standby_repairs_a_page_on_which_lmdb_aborts_its_pruning(tmp_path):
    tables = {"snapshots": {"keep": 1}, "retention": {"bytes": 1}}
    async with traded(tmp_path, tables, serve=PRUNED_NODE) as cluster:
        await trade(cluster.endpoints, range(ORDERS, 3 * ORDERS))
        await roles(cluster)
        await kill_all(cluster)
        (record,) = {checkpointed(cluster.processes[one], ORDERS) for one in cluster.data_names}
        cluster.start()
        _, standby = await roles(cluster)
        with (standby.data_dir / "log/data.mdb").open("r+b") as file:
            content = file.read()
            for found in re.finditer(re.escape(record), content):
                file.seek(found.start() // 4096 * 4096)
                file.write(bytes(4096))
        async with AsyncClient(standby.endpoint, operator="test", followers=True) as client:
            await client.create_snapshot()
        await said(standby, "Assertion 'IS_LEAF(mp)' failed")
        await said(standby, "entries before 3")
        assert (standby.data_dir / "log/data.mdb.damaged").exists()
        assert "alarm retention" not in standby.last_output(10**6)
        await roles(cluster)
        await trade(cluster.endpoints, [3 * ORDERS])
        standby.stop()
        assert verify(standby.data_dir).ok


async def test_an_operator_lets_retention_pass_an_entry_without_a_copy(tmp_path):
    tables = {"snapshots": {"keep": 1}, "retention": {"bytes": 1}}
    async with traded(tmp_path, tables, serve=PRUNED_NODE) as cluster:
        await roles(cluster)
        await kill_all(cluster)
        copies = [cluster.processes[one] for one in cluster.log_names]
        records = [checkpointed(process, 20) for process in copies]
        cluster.start()
        primary, _ = await roles(cluster)
        for process, record in zip(copies, records, strict=True):
            flip(process.data_dir / "log/data.mdb", record)
        async with AsyncClient(primary.endpoint, operator="test") as client:
            await client.create_snapshot()
        await said(primary, "--skip-damaged")
        primary.stop()
        primary.start()  # its log now begins with the damaged entry
        await roles(cluster)
        primary.stop()
        data = primary.data_dir
        done = await exctl("journal", "prune", "--data", data, "--skip-damaged", "--yes")
        assert (done["damaged"], done["first_index"]) == ([20], 22)
        assert verify(data).ok
        with pytest.raises(ClientFault, match="entry 20 was damaged and set aside"):
            await anext(ArchiveReplays(data, RetentionConfig()).pages(SubscribeEventsRequest()))
        primary.start()
        await said(primary, "entries before 1")
        await roles(cluster)
        await trade(cluster.endpoints, [ORDERS])
