"""All threads that touch the native loop at once, in a cluster with TLS. For the sanitizers too."""

from __future__ import annotations

import asyncio
import gc
import itertools
import random
import ssl
import time
from collections import Counter
from contextlib import AsyncExitStack, closing, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec import structs

from cli.local.demo.starter_market import set_up
from exchange.client import AsyncClient, Tls
from exchange.config.cluster_config import ClusterTimings
from exchange.config.node_config import LimitsConfig, OuchConfig, TlsConfig, load_config
from exchange.native.loop import why_unavailable
from exchange.node_api.ouch import loan
from exchange.sequencer import committer
from storage.platform import monotonic_ns
from tests.e2e import cluster_rig
from tests.ouch_rig import OuchClient, cancel, decode, enter, login, ouch_endpoint, replace
from tests.waiting import eventually

# ruff: noqa: SLF001 - the seam between the two paths is not public
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built"),
]
PATIENT = ClusterTimings(10, 10_000, 9_000, 10_000, 20_000, 60_000)
"""Many heartbeats, and no failover however slow a sanitizer makes the nodes."""


def with_ouch(path):
    config = load_config(path)
    return structs.replace(
        config,
        cluster=structs.replace(config.cluster, timings=PATIENT),
        tls=TlsConfig(config.cluster.tls.cert, config.cluster.tls.key),
        ouch=OuchConfig("127.0.0.1:0"),
        limits=LimitsConfig(member_rate=10**6),
    )


class Trader:
    """Sometimes hangs up with orders in flight, resumes, and sends them again."""

    def __init__(self, name, endpoint, tls, chance):
        self.name, self.endpoint, self.tls, self.chance = name, endpoint, tls, chance
        self.session, self.received, self.rounds, self.stops = "", [], 0, False

    async def connect(self, sequence):
        client = await OuchClient.connect(self.endpoint, tls=self.tls)
        client.send(login(self.name, "", sequence, self.session))
        kind, payload = await client.packet()
        if kind != b"A":
            raise ConnectionAbortedError(await client.farewell())
        assert int(payload[10:]) == sequence
        self.session = payload[:10].decode()
        return client

    def script(self):
        n = self.rounds
        orders = [enter(f"{n}.{i}", "BS"[(n + i) % 2], 9 + i, 100_0000 + 100 * i) for i in range(3)]
        changes = cancel(f"{n}.0", n % 20 == 0), replace(f"{n}.1", f"r{n}", 30, 100_0000)
        return *orders, *changes, enter(f"end{n}", stock="NONE")

    async def run(self):
        while not self.stops:
            try:
                with closing(await self.connect(len(self.received) + 1)) as client:
                    client.received = self.received
                    await self.trade(client)
            except ConnectionAbortedError as error:
                if "lost contact with its peers" not in str(error):  # while the link is broken
                    raise

    async def trade(self, client):
        while not self.stops:
            client.send(*self.script())
            if self.chance.random() < 0.02:
                return
            while (await client.next())[1] != f"end{self.rounds}":
                pass
            self.rounds += 1

    async def check(self):
        accepted = [one.token for one in map(decode, self.received) if one.kind == "A"]
        sent = [f"{n}.{i}" for n in range(self.rounds + 1) for i in range(3)]
        assert accepted == sent[: max(len(accepted), 3 * self.rounds)]
        with closing(await self.connect(1)) as again:
            await again.take(len(self.received))
        assert again.received == self.received, "Python's replay has the same bytes"


class Disturbances:
    """Each is true if it met a running loop."""

    ALL = ("recall", "end_grant", "end_standbys_grant", "query", "submit", "break_link")

    def __init__(self, primary, standby, admin, chance):
        self.core, self.standby, self.admin, self.chance = primary.core, standby, admin, chance
        self.native, self.numbers = primary.core.native, itertools.count()

    async def recall(self):
        if lent := list(self.native._lent.values()):
            self.chance.choice(lent).recall()
        return lent

    async def end_grant(self):
        if lent := list(self.native._lent):
            await asyncio.to_thread(self.native._granted.loop.end, "test")
        return lent

    async def end_standbys_grant(self):
        if machine := self.standby.replicator._replica.grantor._machine:
            await asyncio.to_thread(machine.end, "test")
        return machine

    async def query(self):
        """The pause holds the loop up, so that the replica's tick reads the links."""
        pause_s = self.chance.choice([0, 0.03])
        await self.core.query(lambda engine: (engine.snapshot(), time.sleep(pause_s)))
        await self.admin.status()
        return self.core.latencies and self.native._lent

    async def submit(self):
        """A new member recalls all sessions; a checkpoint only passes through the queue."""
        if lent := list(self.native._lent.values()):
            await self.chance.choice(lent)._stream.save()
            await self.admin.create_member(f"m{next(self.numbers)}")
        return lent

    async def break_link(self):
        if is_lent := self.standby.replicator.is_granted and self.native.is_serving:
            link = self.standby._endpoint_links._peers[self.core.node_name]
            generation = link.state().generation
            link.close("test")
            await eventually(lambda: link.state().generation > generation)
            await eventually(lambda: self.core.leadership.may_trade)
        return is_lent


def open_descriptors():
    gc.collect()
    count = 0
    for path in list(Path("/proc/self/fd").iterdir()):
        with suppress(FileNotFoundError):
            count += str(path.readlink()).startswith(("socket:", "anon_inode:"))
    return count


@pytest.mark.timeout(600)
@pytest.mark.parametrize("times", [3, 60])
async def test_random_hand_overs_lose_and_double_nothing(tmp_path, monkeypatch, seed, times):
    real = SimpleNamespace(monotonic_ns=monotonic_ns, monotonic=time.monotonic)
    monkeypatch.setattr(cluster_rig, "Clock", lambda **_: real)
    monkeypatch.setattr(cluster_rig, "load_config", with_ouch)
    monkeypatch.setattr(loan, "PAUSE_S_MAX", loan.PAUSE_S)
    monkeypatch.setattr(committer, "RETRY_S", 0.002)
    chance = random.Random(seed)
    async with AsyncExitStack() as stack:
        cluster = await stack.enter_async_context(cluster_rig.clustered(tmp_path))
        await cluster.in_sync("n1", "n2")
        primary = await cluster.primary()
        ca = await asyncio.to_thread(Path(primary.config.cluster.tls.ca).read_bytes)
        admin = AsyncClient(primary.endpoint, tls=Tls(ca), operator="test", timeout=60)
        await set_up(await stack.enter_async_context(admin))
        endpoint, tls = await ouch_endpoint(admin), ssl.create_default_context(cadata=ca.decode())
        traders = [Trader(name, endpoint, tls, chance) for name in ("alice", "bob")]
        disturb = Disturbances(primary, cluster.other(primary), admin, chance)
        left = Counter(dict.fromkeys(Disturbances.ALL, times) | {"break_link": times // 3})
        descriptors = open_descriptors()

        async with asyncio.TaskGroup() as group:
            for trader in traders:
                group.create_task(trader.run())
            while names := list(left.elements()):
                await asyncio.sleep(chance.random() / 20)
                name = chance.choice(names)
                left[name] -= bool(await getattr(disturb, name)())
            for trader in traders:
                trader.stops = True

        for trader in traders:
            await trader.check()
        await cluster.same_state("n1", "n2")
        assert primary.core.commands_by_path["native"] > 10 * times
        await eventually(lambda: open_descriptors() < descriptors + 20, every=1)
