"""A service whose database, disk or process fails is reported, and stops no other."""

from __future__ import annotations

import asyncio
import errno
import threading
import time
from contextlib import closing

import aiohttp
import pytest
import sqlalchemy as sa

from cli.local.ports import free_ports
from exchange.api.v1 import runtime_service_pb2
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.errors import OperatorFault
from exchange.node_api.servicers.runtime import runtime_servicer
from exchange.services.runtime import Service
from exchange.services.runtime.hosting import process
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.hosting.progress import ProgressWatch
from exchange.services.runtime.hosting.readiness import Readiness
from exchange.services.runtime.settings import make_plan
from exchange.services.runtime.state.store_errors import CannotOpenStore
from exchange.tcp_relay import TcpRelay, read_chunks
from tests.conformance.postgres import postgres
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.runtime.test_runtime import create_tape, cross, idle
from tests.service_rig import venue
from tests.waiting import eventually


class DatabaseRelay(TcpRelay):
    """A relay before a database. `freeze` silences the open connections, and new ones work."""

    def __init__(self, url):
        self._url = sa.make_url(url)
        super().__init__(f"127.0.0.1:{self._url.port}")
        self.requests.read = self.answers.read = self._read_until_frozen
        self._freezes = 0

    @property
    def url(self):
        return str(self._url.set(port=int(self.address.rpartition(":")[2])))

    def freeze(self):
        self._freezes += 1

    async def _read_until_frozen(self, reader):
        freezes_at_start = self._freezes
        async for data in read_chunks(reader):
            if self._freezes == freezes_at_start:
                yield data
        if self._freezes != freezes_at_start:
            await asyncio.Future()  # The end of the connection does not pass either.


@pytest.fixture(scope="module")
def database():
    with postgres() as url:
        yield url


@pytest.fixture
def relay(database):
    """It runs on a thread of its own, because a database call can block the test's event loop."""
    relay = DatabaseRelay(database)
    with closing(asyncio.new_event_loop()) as loop:
        loop.run_until_complete(relay.listen())
        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        yield relay
        asyncio.run_coroutine_threadsafe(relay.close(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()


def recorder(url, before_commit=lambda: None):
    async def run(ctx):
        await ctx.lease()
        store = await ctx.open_store([create_tape], url)
        ctx.ready()
        async for page in ctx.events(store.position):
            await store.write(lambda _: before_commit(), position=page.position)

    return Service(run)


@pytest.mark.slow
async def test_a_standby_takes_over_from_a_copy_whose_database_is_silent(tmp_path, database, relay):
    is_armed, config = False, {"database_timeout_s": 2}

    def freeze_while_holding_locks():
        if is_armed:
            relay.freeze()

    first = recorder(relay.url, freeze_while_holding_locks)
    async with venue(tmp_path, config=config, s=first) as v:
        second = await v.start_services(config={"data_dir": "second"}, s=recorder(database))
        await v.caught_up()
        old, is_armed = v.context("s"), True
        await cross(v)

        await eventually(lambda: old.state == "failed")
        assert "did not answer within 2 s" in old.alarms["failed"]
        standby, seq = second.runners["s"], v.node.core.last_seq
        await eventually(lambda: any(one.position.seq >= seq for one in standby.context.stores))
        await v.stop("s")
        v.host.runners["s"].error = None


@pytest.mark.slow
async def test_a_silent_fix_database_blocks_the_process_only_once(tmp_path, relay):
    config = {"fix": {"database": relay.url, "listen": f"127.0.0.1:{free_ports(1)[0]}"}}
    async with venue(tmp_path, "fix", config=config) as v:
        key, old = await v.api_key("alice"), v.context("fix")
        traders = [await Trader(v.endpoints["fix"], key, f"A{n}").logon() for n in range(3)]
        relay.freeze()
        for trader in traders:
            trader.send("35=D|11=a|55=ABC|54=1|38=1|40=2|44=90")
        for trader in traders:
            await trader.ended()

        assert "did not answer within 2 s" in old.alarms["failed"]
        await eventually(lambda: v.context("fix") is not old and v.host.runners["fix"].is_ready)
        await (await Trader(v.endpoints["fix"], key, "B").logon()).logout()
        v.host.runners["fix"].error = None


async def test_health_follows_what_is_stored(tmp_path):
    may_commit, address = threading.Event(), f"127.0.0.1:{free_ports(1)[0]}"
    may_commit.set()
    config = {"database_timeout_s": 0.1, "metrics_listen": address}
    service = recorder("", lambda: may_commit.wait(60))
    async with venue(tmp_path, demo=False, config=config, s=service) as v:
        await v.caught_up()
        may_commit.clear()
        await v.admin.create_member("late")
        await eventually(lambda: "database write" in str(v.host.statuses()[0].alarms))
        await v.host.settle(0)
        (status,) = await v.admin.services()
        async with aiohttp.request("GET", f"http://{address}/healthz") as response:
            assert (response.status, status.healthy, status.lag_events > 0) == (503, False, True)
        may_commit.set()
        await eventually(lambda: v.host.statuses()[0].healthy)


def test_only_waiting_events_make_a_stall():
    watch = ProgressWatch()
    readings = [(5, 5, 0), (5, 5, 100), (5, 9, 101), (5, 9, 110), (6, 9, 111), (None, 9, 200)]
    assert [watch.stalled_s(*reading) for reading in readings] == [0, 0, 0, 9, 0, 0]


@pytest.mark.parametrize("last", [(5, 9, 6), (9, 9, 5)], ids=["stores", "catches up"])
def test_a_restart_after_a_database_failure_is_unhealthy_until_it(last):
    watch = ProgressWatch(after_store_failure=True)
    readings = [(None, 0, 0), (5, 9, 5), (7, 9, 5), last, (5, 20, last[2])]
    assert [watch.is_in_doubt(*one) for one in readings] == [False, True, True, False, False]


async def test_a_dead_database_and_a_full_disk_stop_no_other_service(tmp_path, monkeypatch):
    async def without_database(ctx):
        await ctx.open_store([], f"sqlite:///{tmp_path}/unmounted/db")

    def disk_full(*_):
        attempts.append(time.monotonic())
        raise OSError(errno.ENOSPC, "No space left on device")

    attempts, lines = [], []
    monkeypatch.setattr(process, "replace_text", disk_full)
    monkeypatch.setattr(process, "WATCH_S", 0.01)
    monkeypatch.setattr(process, "gc", type("Gc", (), {"freeze": int, "set_threshold": int}))
    async with venue(tmp_path, demo=False) as v:

        def run(directory, **services):
            table = {"endpoints": v.endpoint, "data_dir": directory}
            plan = make_plan(services, table, tmp_path)
            host, file = ServiceHost(plan), process.EndpointsFile(tmp_path / "endpoints")
            v.cleanup.push_async_callback(host.stop)
            work = process._run(host, file, Readiness(plan), lines.extend, supervised=False)  # noqa: SLF001
            return host, asyncio.create_task(work)

        host, work = run("both", broken=Service(without_database), fine=Service(idle))
        await eventually(lambda: len(attempts) > 2 or work.done())
        assert not work.done()
        assert host.runners["fine"].is_ready
        assert isinstance(host.runners["broken"].error, CannotOpenStore)
        assert any("alarm on service broken: cannot open" in line for line in lines)
        work.cancel()
        with pytest.raises(OperatorFault, match="cannot open"):
            await run("alone", broken=Service(without_database))[1]


async def test_a_consumer_that_nobody_runs_is_absent(tmp_path, monkeypatch):
    async with venue(tmp_path, demo=False) as v:
        host = await v.start_services(config={"data_dir": "own"}, audit=recorder(""))
        await eventually(lambda: runtime_servicer.consumer_positions(v.node.core.directory.records))
        assert [one.state for one in await v.admin.services(absent=True)] == ["running"]
        await host.stop()
        monkeypatch.setattr(runtime_servicer, "START_S", 0)

        (row,) = await v.admin.services(absent=True)
        assert (row.name, row.state, row.healthy) == ("audit", "absent", False)
        assert "exctl service forget audit" in row.alarms[0]
        assert await v.admin.services() == []
        await v.admin.delete_record("runtime.consumer", "audit")
        await v.admin.put_record("runtime.consumer", "nightly-job", b"1")
        assert await v.admin.services(absent=True) == []


async def test_an_expected_service_is_absent_in_the_metrics(tmp_path, monkeypatch):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    node = {"expected_services": ("fix", "s"), "metrics_listen": address}
    async with venue(tmp_path, demo=False, node=node) as v:
        covering = runtime_service_pb2.HeartbeatRequest(instance="home", covering=["s"])
        await v.admin.api(RuntimeServiceStub).Heartbeat(covering)
        monkeypatch.setattr(runtime_servicer, "START_S", 0)
        async with aiohttp.request("GET", f"http://{address}/metrics") as response:
            lines = (await response.text()).splitlines()
        absent = [line for line in lines if line.startswith("exchange_service_absent")]
        assert absent == ['exchange_service_absent{service="fix"} 1.0']
        assert (await v.admin.status()).nodes[0].healthy
