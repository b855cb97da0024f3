"""What one order and one subscriber cost in CPU time, memory, disk and network: sizing.md.

The load is that of `venue`, on four nodes whose links and APIs pass a relay that counts bytes.
Each service has a process of its own. No figure is a wall-clock time.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import ExitStack

import psutil
import uvloop

from chaos.day.venue import ServiceProcess
from chaos.rig.cluster import Cluster
from chaos.rig.network import CLIENTS
from chaos.rig.site import loopback
from cli.local.demo.starter_market import equity
from cli.local.ports import free_port
from exchange.client import AsyncClient
from exchange.feeds.index.event_index import SETTLE_PERIOD_S
from exchange.model.batches.event_columns import columns
from exchange.model.event import Accepted, Trade
from exchange.rpc.access.call_limits.open_files import raise_open_files
from tests.bench import web_bench
from tests.bench.load_client import Load, run_load
from tests.bench.pipeline_bench import load_of
from tests.bench.served_node import MEMBERS, set_up
from tests.bench.venue_bench import INSTRUMENTS, set_up_venue

SERVICES = ("marketdata", "itch", "history", "audit", "surveillance", "clearing")
PATIENCE_S = 600


def usage(process):
    """Totals of one process. Memory leaves out mapped files, which the kernel can drop."""
    found = psutil.Process(process.pid)
    memory = found.memory_info()
    files = (path.stat() for path in process.data_dir.rglob("*") if "snapshot" not in str(path))
    return Counter(
        cpu=1e6 * sum(found.cpu_times()),
        memory=memory.rss - memory.shared,
        written=found.io_counters().write_chars,
        stored=sum(512 * one.st_blocks for one in files),
    )


async def until(condition):
    async with asyncio.timeout(PATIENCE_S):
        while not await condition():  # noqa: ASYNC110 - other processes
            await asyncio.sleep(0.5)


class Rig:
    def __init__(self, report, cluster, directory):
        self.report, self.cluster, self.directory = report, cluster, directory
        self.seed = self.sent = 0

    async def start(self):
        self.cluster.start()
        view = await self.cluster.wait_whole(PATIENCE_S)
        (standby,) = set(self.cluster.data_names) - {view.primary}
        self.names = {"primary": view.primary, "standby": standby, "dr": "dr"}
        self.nodes = {role: self.cluster.processes[name] for role, name in self.names.items()}
        self.front = self.cluster.network.front(view.primary, self.nodes["primary"].endpoint)
        await set_up(self.cluster.endpoints)
        await set_up_venue(self.nodes["primary"].endpoint)
        async with self.cluster.operator(PATIENCE_S) as operator:
            await operator.create_instrument(equity("XYZ", "25"))
            await operator.open_session("XYZ")

    def service(self, stack, name, **settings):
        settings["endpoints"] = self.cluster.endpoints
        process = ServiceProcess(self.directory / name, [name], settings)
        stack.callback(process.kill)
        process.start()
        return process

    async def caught_up(self, services):
        async with self.cluster.operator(PATIENCE_S) as operator:
            last = (await operator.status()).last_seq

            async def done():
                nodes = (await self.cluster.look()).nodes
                applied = {nodes[n].applied_seq if n in nodes else n for n in self.names.values()}
                ready = {
                    one.name
                    for one in await operator.services()
                    if one.state == "running" and (not one.HasField("seq") or one.seq >= last)
                }
                return len(applied) == 1 and ready >= set(services)

            await until(done)
        await asyncio.sleep(SETTLE_PERIOD_S)  # the event index is written later

    async def cost(self, load, processes, services=()):
        """What each process uses per order, and the bytes per order on each link."""
        self.seed += len(MEMBERS)
        load = load._replace(seed=self.seed, instruments=INSTRUMENTS)
        await self.caught_up(services)
        before = {name: usage(one) for name, one in processes.items()}
        carried = self.cluster.network.carried()
        (run,) = await asyncio.to_thread(run_load, self.front, load)
        await self.caught_up(services)
        spent = {name: usage(one) - before[name] for name, one in processes.items()}
        self.sent += run.orders
        spent["links"] = self.cluster.network.carried() - carried
        return {
            name: Counter({key: value / run.orders for key, value in used.items()})
            for name, used in spent.items()
        }

    def note(self, name, value, unit):
        self.report.value(f"sizing.{name}", [value], unit)

    async def services(self, names, orders):
        ports = {key: f"127.0.0.1:{free_port()}" for key in ("replay_listen", "snapshot_listen")}
        with ExitStack() as stack:
            processes = {name: self.service(stack, name, itch=ports) for name in names}
            spent = await self.cost(load_of(1000, orders), processes, names)
            for name, process in processes.items():
                self.note(f"{name}.cpu_per_order", spent[name]["cpu"], "us")
                self.note(f"{name}.stored_per_order", spent[name]["stored"], "bytes")
                self.note(f"{name}.memory", usage(process)["memory"] / 1e6, "MB")

    async def orders(self, load):
        spent = await self.cost(load, self.nodes)
        name, primary, links = f"n{load.size}", self.names["primary"], spent["links"]
        for role in self.nodes:
            self.note(f"{name}.{role}.cpu_per_order", spent[role]["cpu"], "us")
        for key in "written", "stored":
            self.note(f"{name}.{key}_per_order", spent["standby"][key], "bytes")
        self.note(f"{name}.request_per_order", links[CLIENTS, primary], "bytes")
        self.note(f"{name}.answer_per_order", links[primary, CLIENTS], "bytes")
        self.note(f"{name}.replication_per_order", links[primary, self.names["standby"]], "bytes")
        return spent

    async def readers(self, load, unread):
        spent = await self.cost(load._replace(readers=len(MEMBERS)), self.nodes)
        out = self.names["primary"], CLIENTS
        self.note("streams.cpu_per_order", spent["primary"]["cpu"] - unread["primary"]["cpu"], "us")
        self.note("streams.sent_per_order", spent["links"][out] - unread["links"][out], "bytes")

    async def events(self):
        async with self.cluster.operator(PATIENCE_S) as operator:
            last = (await operator.status()).last_seq
        carried, orders, trades = self.cluster.network.carried(), 0, 0
        async with (
            AsyncClient(self.front, operator="bench", timeout=PATIENCE_S) as client,
            client.events(after=0) as pages,
        ):
            async for batches, position in pages:
                orders += len(columns(batches, Accepted, "seq")["seq"])
                trades += len(columns(batches, Trade, "seq")["seq"])
                if position.seq >= last:
                    break
        sent = (self.cluster.network.carried() - carried)[self.names["primary"], CLIENTS]
        self.note("events.sent_per_order", sent / orders, "bytes")
        self.note("events.per_order", last / orders, "ratio")
        self.note("trades.per_order", trades / orders, "ratio")

    async def websockets(self, count, updates):
        port, counts = free_port(), web_bench.counts

        async def reached(key, least):
            async def done():
                assert not counts["failures"], counts
                return counts[key] >= least

            await until(done)

        with ExitStack() as stack:
            web = self.service(stack, "web", web={"listen": f"127.0.0.1:{port}"})
            await self.caught_up(["web"])
            async with AsyncClient(self.cluster.endpoints, member="m1") as client:
                counts.clear()
                empty = usage(web)
                sockets = [web_bench.Subscriber() for _ in range(count)]
                await web_bench.connected(port, sockets)
                await reached("snapshots", count)
                before, received = usage(web), counts.copy()
                mover = asyncio.create_task(web_bench.move_book(client))
                await reached("updates", count * updates)
                after, received = usage(web), counts - received
                mover.cancel()
                for one in sockets:
                    one.transport.close()
        self.note("websocket.process_memory", empty["memory"] / 1e6, "MB")
        self.note("websocket.memory_per_client", (after - empty)["memory"] / count, "bytes")
        self.note("websocket.cpu_per_connect", (before - empty)["cpu"] / count, "us")
        self.note("websocket.cpu_per_update", (after - before)["cpu"] / received["updates"], "us")
        self.note("websocket.sent_per_update", received["bytes"] / received["updates"], "bytes")


async def measure(rig, quick):
    scale = 20 if quick else 1
    try:
        await rig.start()
        empty = usage(rig.nodes["primary"])
        await rig.websockets(2000 // scale, 40 // scale)
        await rig.services(SERVICES[:1] if quick else SERVICES, 160_000 // scale)
        batched = load_of(1000, 160_000 // scale)
        await rig.readers(batched, await rig.orders(batched))
        if not quick:
            await rig.orders(load_of(100, 80_000))
            await rig.orders(Load(1, 400, 1))
        await rig.events()
        grown = usage(rig.nodes["primary"]) - empty
        rig.note("node.memory", empty["memory"] / 1e6, "MB")
        rig.note("node.memory_per_order", grown["memory"] / rig.sent, "bytes")
    finally:
        await rig.cluster.close()


def bench_sizing(report, directory, *, quick):
    """`sizing.*`."""
    raise_open_files()
    site = loopback(directory / "sizing", relayed=True)._replace(tables_of=lambda _: {})
    with Cluster(directory / "sizing", site=site) as cluster:
        rig = Rig(report, cluster, directory / "sizing-services")
        uvloop.run(measure(rig, quick))
