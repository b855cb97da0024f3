"""Trade over OUCH while the primary is killed, then hold the streams against the log."""

from __future__ import annotations

import asyncio
import itertools
import random
import re
from collections import Counter
from contextlib import AsyncExitStack, closing, suppress

import pytest

from chaos.checks.checker import Checker
from chaos.checks.journal_reader import entries
from chaos.clients.load import open_market
from chaos.rig.cluster import Cluster
from chaos.rig.process import NodeProcess
from exchange.client import AsyncClient
from exchange.model.enums import ExecType
from tests.ouch_rig import Ouch, cancel, decode, enter, replace
from tests.waiting import eventually

pytestmark = pytest.mark.slow


class Trader:
    """Resumes at its next sequence number and sends the unfinished round again."""

    def __init__(self, key, nodes, seed):
        self.login, self.nodes = (key.ouch_username, key.ouch_password), nodes
        self.chance = random.Random(seed)
        self.session, self.received, self.rounds, self.stops = "", [], 0, False
        self.round = self.draw()

    def draw(self):
        n, pick = self.rounds, self.chance.randrange
        orders = [
            enter(f"{n}.{i}", "BS"[pick(2)], pick(1, 50), 100 * pick(9995, 10_005))
            for i in range(5)
        ]
        changes = cancel(f"{n - 1}.0"), replace(f"{n}.1", f"r{n}", 60, 100_0000)
        return *orders, *changes, enter(f"end{n}", stock="NONE")

    async def run(self):
        for node in itertools.cycle(self.nodes):
            endpoint = re.findall(r"OUCH on (\S+)", node.last_output(1 << 20))[-1]
            position = {"session": self.session, "sequence": len(self.received) + 1}
            with suppress(OSError, EOFError):
                client = await Ouch.connect(endpoint, *self.login, **position)
                with closing(client):
                    if not client.rejected:
                        assert client.sequence == position["sequence"]
                        self.session, client.received = client.session, self.received
                        return await self.trade(client)
            await asyncio.sleep(0.05)
        return None

    async def trade(self, client):
        while not self.stops:
            client.send(*self.round)
            while (await client.next()).token != f"end{self.rounds}":
                pass
            self.rounds += 1
            self.round = self.draw()


def of_fact(fact):
    token, price = fact.cl_ord_id[12:], fact.price // 10**5
    return {
        ExecType.NEW: ("A", token, fact.leaves_qty, price, fact.order_id),
        ExecType.REPLACED: ("U", token, fact.leaves_qty, price, fact.order_id),
        ExecType.TRADE: ("E", token, fact.last_qty, fact.last_px // 10**5, fact.trade_id),
        ExecType.CANCELED: ("C", fact.orig_cl_ord_id[12:] or token, fact.order_qty - fact.cum_qty),
        ExecType.REJECTED: ("J", token),
    }.get(None if fact.poss_dup else fact.exec_type)


def of_message(message):
    fields = decode(message)._asdict()
    names = "kind", "token", "shares", "price", "reference", "match"
    return tuple(fields[name] for name in names if name in fields)


async def progress(traders):
    wanted = [one.rounds + 10 for one in traders]
    await eventually(lambda: all(x.rounds >= n for x, n in zip(traders, wanted, strict=True)))


@pytest.mark.parametrize("replicated", [False, True])
async def test_no_message_is_lost_repeated_or_changed(tmp_path, replicated):
    tables = {"ouch": {"listen": "auto"}}
    async with AsyncExitStack() as stack:
        if replicated:
            cluster = stack.enter_context(Cluster(tmp_path / "cluster", tables))
            stack.push_async_callback(cluster.close)
            cluster.start()
            nodes = [cluster.processes[name] for name in cluster.data_names]
        else:
            nodes = [NodeProcess(tmp_path, tables)]
            stack.callback(nodes[0].kill)
            nodes[0].start()

        async def primary():
            if replicated:
                return cluster.processes[(await cluster.wait_whole(120)).primary]
            return nodes[0]

        await primary()
        admin = AsyncClient([node.endpoint for node in nodes], operator="test", timeout=60)
        await open_market(await stack.enter_async_context(admin), "ab")
        traders = [Trader(await admin.create_api_key(member=name), nodes, name) for name in "ab"]
        for _ in range(2):
            victim = await primary()
            async with asyncio.TaskGroup() as group:
                for trader in traders:
                    trader.stops = False
                    group.create_task(trader.run())
                await progress(traders)
                victim.kill()
                victim.start()
                await progress(traders)
                for trader in traders:
                    trader.stops = True
        digest, last = await admin.digest(), await primary()
        last.stop()
        checker = Checker()
        checker.replay(entries(last.data_dir, 1, digest.log_index))
    checker.check_digest(digest.log_index, digest.state_digest, digest.events_digest)
    checker.compare_positions()
    assert checker.violations == []
    for name, trader in zip("ab", traders, strict=True):
        received = list(map(of_message, trader.received))
        logged = list(filter(None, map(of_fact, checker.executions(name, 1))))
        assert received == logged[: len(received)]
        assert {one[0] for one in received} == set("AUECJ")
        sent = Counter(f"{n}.{i}" for n in range(trader.rounds) for i in range(5))
        assert Counter(one[1] for one in received if one[0] == "A") == sent
