"""A host that is destroyed with its disk leaves a gap record, and a clean stop leaves none."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import sys
from contextlib import AsyncExitStack
from pathlib import Path
from unittest import mock

import pytest
from msgspec.structs import replace

from cli.local.cluster_files import DEMO_KINDS, lay_out
from cli.local.ports import free_port
from exchange.client import ClientError
from exchange.config.node_config import load_config
from exchange.errors import NotServing
from exchange.node_api.servicers.runtime import runtime_servicer
from exchange.rpc.access import access_log
from exchange.services.audit import recorder
from exchange.services.runtime.hosting import host
from tests.exchange.services.audit.rig import audit_records
from tests.exchange.services.fix.rig import Trader, gateway_process
from tests.service_rig import Venue, venue
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

SILENT_S = 4.0


async def gaps(client):
    return [record.detail for record in await audit_records(client, kinds=["gap"])]


class Hosts(Venue):
    """Two data nodes and an arbiter as processes, and copies of `audit` that share one store."""

    def __init__(self, path, cleanup):
        super().__init__(path, cleanup, secure=False)
        self.nodes = {
            node.name: node for node in lay_out(path / "cluster", 0, kinds=DEMO_KINDS[:3])
        }
        self.endpoint = f"{self.nodes['n1'].api},{self.nodes['n2'].api}"
        self.admin = self.operator()
        self.processes = {}

    def launch(self, name):
        command = [sys.executable, "-m", "cli.exchange", "serve", "--config"]
        process = subprocess.Popen([*command, self.nodes[name].config])
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)
        self.processes[name] = process

    async def shut_down(self, name):
        self.processes[name].terminate()
        assert await asyncio.to_thread(self.processes[name].wait) == 0

    def destroy(self, name):
        self.processes[name].kill()
        self.processes[name].wait()
        shutil.rmtree(Path(load_config(self.nodes[name].config).data_dir))

    async def start_audit(self, folder):
        shared = {"database": f"sqlite:///{self.path}/audit.sqlite", "key_file": "keys.json"}
        return await self.start_services("audit", config={"data_dir": folder, "audit": shared})

    async def has_read(self, name, runs):
        """Wait until the trail has the clock reading with which each run of a node begins."""

        async def has_all():
            try:
                records = await audit_records(self.admin, kinds=["clock"])
            except ClientError:  # the service is starting
                return False
            return sum(record.action == f"clock of {name}" for record in records) >= runs

        await eventually(has_all, every=0.2)


@pytest.fixture
async def hosts(tmp_path):
    async with AsyncExitStack() as cleanup:
        hosts = Hosts(tmp_path, cleanup)
        for name in hosts.nodes:
            hosts.launch(name)
        hosts.host = await hosts.start_audit("first")
        for name in ("n1", "n2"):
            await hosts.has_read(name, runs=1)
        roles = {node.role: node.name for node in hosts.host.shared.link.nodes}
        hosts.primary, hosts.follower = roles["primary"], roles["standby"]
        yield hosts


@pytest.mark.parametrize("is_rebuilt", [False, True])
async def test_a_node_destroyed_with_the_active_audit_leaves_a_record(
    hosts, monkeypatch, is_rebuilt
):
    name = hosts.follower
    monkeypatch.setattr(recorder, "SILENT_S", 1000 if is_rebuilt else SILENT_S)
    await hosts.host.stop()
    hosts.destroy(name)
    successor = await hosts.start_audit("second")
    if is_rebuilt:
        hosts.launch(name)
        await hosts.has_read(name, runs=2)
    (detail,) = await eventually(lambda: gaps(hosts.admin), seconds=5 * SILENT_S, every=0.2)
    assert f"node {name} " in detail
    assert successor.runners["audit"].status().healthy
    await successor.stop()
    await hosts.start_audit("second")
    await asyncio.sleep(1.5 * SILENT_S)
    assert await gaps(hosts.admin) == [detail]


@pytest.mark.parametrize("role", ["primary", "follower"])
async def test_a_host_that_is_shut_down_for_long_leaves_no_record(hosts, monkeypatch, role):
    name = getattr(hosts, role)
    monkeypatch.setattr(recorder, "SILENT_S", SILENT_S)
    await hosts.start_audit("second")
    await asyncio.gather(hosts.host.stop(), hosts.shut_down(name))
    await asyncio.sleep(2 * SILENT_S)
    hosts.launch(name)
    await hosts.has_read(name, runs=2)
    assert await gaps(hosts.admin) == []


async def test_a_node_that_refuses_calls_for_a_while_records_no_loss(tmp_path, lease_clock):
    async with venue(tmp_path, "audit", demo=False) as v:
        stopping = await v.start_services("backup", config={"data_dir": "stopping"})
        running = await v.start_services("backup", config={"data_dir": "running"})
        no_lease = NotServing("NO_LEASE", "another node is lost")
        with mock.patch.object(v.node.core.leadership, "refuse_reads", side_effect=no_lease):
            await eventually(lambda: not running.shared.link.connected)
            stop = asyncio.create_task(stopping.stop())
            lease_clock.advance(runtime_servicer.SILENT_S)
            await asyncio.sleep(0.5)
        await stop
        for _ in range(2 * int(runtime_servicer.LOST_S)):
            lease_clock.advance(1)
            await asyncio.sleep(0.05)
            await asyncio.gather(running.shared.link.report(), v.host.shared.link.report())
        assert await gaps(v.admin) == []


async def test_a_restart_of_the_whole_venue_leaves_no_record(tmp_path):
    for _ in range(2):
        async with venue(tmp_path, "audit", "fix", demo=False) as v:
            assert await gaps(v.admin) == []


@pytest.mark.parametrize("is_damaged", [False, True])
async def test_a_node_carries_unread_events_over_a_clean_stop(tmp_path, is_damaged):
    async with venue(tmp_path, "audit") as v:
        assert await gaps(v.admin) == []
        await v.host.stop()
        await v.client("alice").submit_order("ABC", "buy", "1", "99")
        await v.stop_node()
        carried = tmp_path / "node/access.carried"
        assert b"alice" not in carried.read_bytes()
        if is_damaged:
            carried.write_bytes(carried.read_bytes()[:5])
        await v.start_node(replace(v.node.config, listen=v.endpoint))
        v.host = await v.start_services("audit")
        *_, order = await audit_records(v.admin, kinds=["accepted"])
        assert order.principal == ("" if is_damaged else "alice")
        assert len(await gaps(v.admin)) == is_damaged


async def test_events_that_audit_took_with_it_leave_a_record(tmp_path):
    async with venue(tmp_path, "audit") as v:
        assert await gaps(v.admin) == []
        await v.stop("audit")
        shutil.copytree(tmp_path / "services/audit", tmp_path / "stored/audit")
        await v.restart("audit")
        await v.client("alice").submit_order("ABC", "buy", "1", "99")
        assert await gaps(v.admin) == []
        await v.host.stop()
        await v.restart_node()
        v.host = await v.start_services("audit", config={"data_dir": "stored"})
        assert any("were read but not stored" in detail for detail in await gaps(v.admin))


@pytest.mark.parametrize("does_node_restart", [False, True])
async def test_a_destroyed_gateway_leaves_one_record(tmp_path, monkeypatch, does_node_restart):
    async def is_listed():
        return "fix" in {row.name for row in await v.admin.services()}

    async with venue(tmp_path, "audit", demo=False) as v:
        stopped = await v.start_services("backup", config={"data_dir": "stopped"})
        await stopped.stop()
        async with gateway_process(tmp_path / "fix", v.endpoint, free_port()):
            await eventually(is_listed)
        shutil.rmtree(tmp_path / "fix")
        monkeypatch.setattr(runtime_servicer, "LOST_S", SILENT_S)
        if does_node_restart:
            await asyncio.sleep(SILENT_S)
            await v.restart_node()
            await eventually(v.admin.services)
        else:
            monkeypatch.setattr(runtime_servicer, "SILENT_S", SILENT_S)
        await eventually(lambda: gaps(v.admin), seconds=5 * SILENT_S, every=0.2)
        await asyncio.sleep(2)
        (detail,) = await gaps(v.admin)
        assert "fix" in detail
        assert "backup" not in detail
        assert v.host.runners["audit"].status().healthy


async def test_a_login_does_not_wait_for_the_next_report(tmp_path, monkeypatch):
    monkeypatch.setattr(host, "REPORT_S", TIMEOUT_S)
    async with venue(tmp_path, "audit", "fix") as v:
        await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        (login,) = await eventually(lambda: audit_records(v.admin, kinds=["login"]), seconds=10)
        assert login.action == "FIX Logon"


async def test_the_alarm_of_an_overflow_ends(tmp_path, monkeypatch):
    monkeypatch.setattr(access_log, "EVENTS_MAX", 4)
    async with venue(tmp_path, "audit") as v:
        status = v.host.runners["audit"].status
        await eventually(lambda: "overflowed" in str(status().alarms))
        monkeypatch.setattr(recorder, "ALARM_S", 0)
        await eventually(lambda: status().healthy, seconds=10)
        assert "--kind gap" in str(status().notices)
