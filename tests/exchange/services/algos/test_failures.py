"""One parent over three venues, with a process lost each time that a child is on the wire."""

from __future__ import annotations

import asyncio
import signal
from contextlib import AsyncExitStack

import pytest
import tomli_w

from chaos.rig.cluster import Cluster
from cli.local.demo.starter_market import set_up
from cli.local.ports import free_port
from exchange.client import AsyncClient
from exchange.tcp_relay import TcpRelay, read_chunks
from tests.exchange.services.algos.rig import Algos, position, process, running_copies
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


class ChildTrap(TcpRelay):
    """A relay before a venue that can hold back the next child order.

    The future `trap` gets a function that delivers the child, and an event. Nothing else passes on
    that connection until the event is set.
    """

    trap = None

    def read_connection(self, from_client, from_target):
        is_free = asyncio.Event()
        is_free.set()

        async def requests():
            async for data in read_chunks(from_client):
                if not (self.trap and b"algo:" in data):
                    yield data
                    continue
                trap, self.trap = self.trap, None
                deliver, done = asyncio.Event(), asyncio.Event()
                is_free.clear()
                trap.set_result((deliver.set, done))
                await deliver.wait()
                yield data
                await done.wait()
                is_free.set()

        async def answers():
            async for data in read_chunks(from_target):
                await is_free.wait()
                yield data

        return requests(), answers()


async def holds(client, qty):
    async def reached():
        held = await position(client)
        assert held <= qty
        return held == qty

    await eventually(reached)


class World:
    async def start(self, stack, path):
        self.stack, self.path, self.port, enter = (
            stack,
            path,
            free_port(),
            stack.enter_async_context,
        )
        self.cluster = cluster = stack.enter_context(Cluster(path / "home"))
        stack.push_async_callback(cluster.close)
        cluster.start()
        self.start_east()
        west = await enter(venue(path, "fix"))
        self.primary = (await cluster.wait_whole(120)).primary
        self.admin = await enter(cluster.operator(60))
        places = {"lit": cluster.endpoints, "east": f"127.0.0.1:{self.port}", "west": west.endpoint}
        await set_up(self.admin)
        await set_up(await enter(AsyncClient(places["east"], operator="root", timeout=60)))
        self.bob, self.alice = [
            {
                name: await enter(AsyncClient(at, member=who, timeout=60))
                for name, at in places.items()
            }
            for who in ("bob", "alice")
        ]
        self.relays = {
            "east": await enter(ChildTrap(places["east"])),
            "west": await enter(ChildTrap(west.endpoints["fix"])),
        }
        (path / "key").write_text(":".join(await west.api_key("alice")))
        venues = [
            {"name": "east", "member": "alice"},
            {"name": "west", "protocol": "fix", "token_file": "key"},
        ]
        for entry in venues:
            entry["address"] = self.relays[entry["name"]].address
        (path / "algos.toml").write_text(
            tomli_w.dumps({"algos": {"venues": venues, "stale_ms": 2000}})
        )

    def start_east(self):
        options = "--single", "--no-services", "--no-demo-setup", "--port", self.port
        self.east = self.stack.enter_context(process("up", *options, "--data", self.path / "east"))

    def start_copy(self, name):
        endpoints = self.cluster.endpoints
        options = "--config", self.path / "algos.toml", "--data", self.path / name
        return self.stack.enter_context(
            process("service", "run", "algos", "--endpoints", endpoints, *options)
        )

    async def catch_child(self, name):
        trap = self.relays[name].trap = asyncio.Future()
        await self.bob[name].submit_order("ABC", "sell", 10, "100")
        return await asyncio.wait_for(trap, 90)


async def test_a_routed_parent_fills_exactly_through_kills(tmp_path):
    async with AsyncExitStack() as stack:
        w = World()
        await w.start(stack, tmp_path)
        first, home = w.start_copy("first"), w.alice["lit"]
        await eventually(lambda: running_copies(w.admin))
        second, algos = w.start_copy("second"), Algos(home)
        key = await algos.submit("twap", 100, duration="1h", interval="1h", limit="100")

        # The service dies after a FIX child has traded and before it hears so.
        deliver, done = await w.catch_child("west")
        deliver()
        await holds(w.alice["west"], 10)
        first.kill()
        done.set()
        await holds(home, 10)

        # A copy freezes with a child on the wire. Both come back after another has taken over.
        deliver, done = await w.catch_child("east")
        second.send_signal(signal.SIGSTOP)
        w.start_copy("third")
        await holds(home, 20)
        second.send_signal(signal.SIGCONT)
        deliver()
        done.set()

        # The primary dies before an away fill is booked.
        deliver, done = await w.catch_child("west")
        w.cluster.processes[w.primary].kill()
        deliver()
        done.set()
        await holds(home, 30)

        # A venue dies with an unreported fill. Only the other quantity may go elsewhere.
        deliver, done = await w.catch_child("east")
        deliver()
        await holds(w.alice["east"], 20)
        w.east.kill()
        await w.bob["lit"].submit_order("ABC", "sell", 1000, "100")
        await algos.until(key, filled_qty="90", working_qty="10")
        done.set()
        w.start_east()
        await algos.until(key, state="filled")

        assert {name: -await position(bob) for name, bob in w.bob.items()} == {
            "lit": 60,
            "east": 20,
            "west": 20,
        }
        assert await position(home) == 100
        assert (await home.portfolios())[0].balances[0].cash == "-10000"
        assert not await home.list_orders(live_only=True)
        accepted = [order for order in await w.alice["east"].list_orders() if order.order_id]
        assert len(accepted) == 2
