"""Voters in three regions, 50 ms apart each way: any one region can vanish without an operator.

Each data region has a node and a service process. PostgreSQL stands for a database that survives
the loss of a region, and is reached without delay. A lost region goes silent; nothing is reset.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, suppress
from itertools import count

import aiohttp
import psycopg
import pytest

from chaos.day.venue import ServiceProcess
from chaos.rig.cluster import Cluster
from chaos.rig.network import CLIENTS
from chaos.rig.site import loopback
from cli.local.ports import free_ports
from exchange.client import AsyncClient, instrument
from tests.conformance.postgres import postgres
from tests.exchange.services.fix.rig import Trader
from tests.waiting import eventually

ONE_WAY_MS = 50
RECOVERY_S = 60


class Region(ServiceProcess):
    def __init__(self, directory, endpoints, database):
        self.fix, self.web = (f"127.0.0.1:{port}" for port in free_ports(2))
        settings = {
            "endpoints": endpoints,
            "fix": {"listen": self.fix, "database": database},
            "web": {"listen": self.web},
            "clearing": {"database": database},
        }
        super().__init__(directory, ("fix", "web", "orders", "clearing"), settings)


class Regions:
    """The venue, and a member who never stops sending orders."""

    async def start(self, path, cleanup):
        self.database = cleanup.enter_context(postgres())
        site = loopback(path / "nodes", relayed=True)
        self.network = site.network
        serving = [node for node in site.nodes if node.kind == "data"]
        fronts = {node.name: site.network.front(node.name, node.api) for node in serving}
        self.cluster = cleanup.enter_context(
            Cluster(path / "nodes", site=site._replace(fronts=fronts))
        )
        cleanup.push_async_callback(self.cluster.close)
        self.network.delay(ONE_WAY_MS)
        self.cluster.start()
        await self.cluster.wait_whole()
        endpoints, enter = ",".join(fronts.values()), cleanup.enter_async_context
        self.admin = await enter(AsyncClient(endpoints, operator="root", timeout=RECOVERY_S))
        self.bob = await enter(AsyncClient(endpoints, member="bob", timeout=RECOVERY_S))
        stock = instrument("ABC", "equity", currency="USD", mic="XLCK", tick_size="0.01")
        await self.admin.create_instrument(stock)
        for name in ("alice", "bob"):
            await self.admin.create_member(name)
        await self.admin.open_session()
        made = await self.admin.create_api_key(member="alice")
        self.key = made.key, made.secret
        self.http = await enter(
            aiohttp.ClientSession(headers={"Authorization": f"Bearer {':'.join(self.key)}"})
        )
        self.services = {name: Region(path / name, endpoints, self.database) for name in fronts}
        for process in self.services.values():
            cleanup.callback(process.kill)
        self.fix, self.acknowledged = Trader("", self.key), []

    async def heal(self, first):
        """Bring everything back, with the active clearing copy in the region `first`."""
        self.network.heal()
        self.network.delay(ONE_WAY_MS)
        self.cluster.start()
        await self.cluster.wait_whole()
        for name in sorted(self.services, key=lambda name: name != first):
            if not (process := self.services[name]).is_running:
                process.start()
            await eventually(lambda process=process: self._is_up(process))

    async def _is_up(self, process):
        states = [one.state for one in await self.admin.services() if one.pid == process.pid]
        return len(states) == len(process.names) and set(states) <= {"running", "standby"}

    def lose(self, name):
        self.network.part([name], [CLIENTS, *(one for one in self.network.names if one != name)])
        self.cluster.processes[name].pause()
        if name in self.services:
            self.services[name].pause()

    def power_off(self, name):
        for processes in (self.cluster.processes, self.services):
            if name in processes:
                processes[name].kill()

    async def keep_ordering(self):
        for number in count():
            await self.bob.submit_order("ABC", "buy", 1, "1", cl_ord_id=f"steady-{number}")
            self.acknowledged.append(f"steady-{number}")

    async def log_on(self, region):
        self.fix.address = region.fix
        with suppress(ConnectionError):
            return await self.fix.logon()
        return None

    async def order_by_rest(self, region, name):
        body = {"symbol": "ABC", "side": "BUY", "quantity": 1, "price": 1, "clientOrderId": name}
        async with self.http.post(f"http://{region.web}/api/v1/orders", json=body) as response:
            assert response.status in {200, 201, 503}, await response.text()
            return response.ok

    def cleared_seq(self):
        with psycopg.connect(self.database) as db:
            return db.execute(
                "SELECT seq FROM service_state WHERE service = 'clearing'"
            ).fetchone()[0]


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "roles",
    [
        pytest.param(["primary"], marks=pytest.mark.slow, id="primary"),
        pytest.param(["standby", "arbiter", "primary"], marks=pytest.mark.long, id="each"),
    ],
)
async def test_a_region_can_be_lost(tmp_path, roles):
    async with AsyncExitStack() as cleanup:
        v = Regions()
        await v.start(tmp_path, cleanup)
        await v.heal((await v.cluster.wait_whole()).primary)
        steady = asyncio.create_task(v.keep_ordering())
        cleanup.callback(steady.cancel)
        for role in roles:
            primary = (await v.cluster.wait_whole()).primary
            (standby,) = set(v.services) - {primary}
            lost = {"primary": primary, "standby": standby}.get(role, role)
            near, far = (
                v.services.get(lost, v.services[primary]),
                v.services[standby if lost == primary else primary],
            )
            await eventually(lambda near=near: v.log_on(near))
            await v.fix.ask(f"35=D|11={role}|55=ABC|54=2|38=1|40=2|44=100", "150=0")
            began = asyncio.get_running_loop().time()

            v.lose(lost)
            v.fix.connection.transport.abort()
            async with asyncio.timeout(RECOVERY_S):
                traded = await v.bob.submit_order("ABC", "buy", 1, "100")
                times = {"grpc": asyncio.get_running_loop().time() - began}
                await eventually(lambda far=far, role=role: v.order_by_rest(far, f"rest-{role}"))
                times["web"] = asyncio.get_running_loop().time() - began
                await eventually(lambda far=far: v.log_on(far))
                await v.fix.expect(f"11={role}|150=F|39=2")
                await v.fix.ask(f"35=D|11=after-{role}|55=ABC|54=1|38=1|40=2|44=1", "150=0")
                times["fix"] = asyncio.get_running_loop().time() - began
                seq = traded.reports[-1].exec_id
                await eventually(lambda seq=seq: v.cleared_seq() >= seq)
                times["clearing"] = asyncio.get_running_loop().time() - began
            print(role, {name: round(seconds, 1) for name, seconds in times.items()})  # noqa: T201

            v.acknowledged += [f"rest-{role}", f"after-{role}"]
            await v.fix.logout()
            v.power_off(lost)
            await v.heal(primary)
        assert not steady.done(), steady.exception()
        acknowledged = list(v.acknowledged)
        live = [order.cl_ord_id for order in await v.admin.list_orders(live_only=True)]
        assert len(live) == len(set(live))
        assert set(acknowledged) <= set(live)
        assert sum(name.startswith("steady") for name in acknowledged) > 3
