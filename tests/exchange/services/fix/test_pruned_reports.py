"""Reports that the primary no longer has come from another node, or else a News names the gap."""

from __future__ import annotations

from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from cli.local.demo.starter_market import set_up
from exchange.client import AsyncClient
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.services.runtime.cluster import connections
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from tests.e2e.cluster_rig import clustered
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import select_edition
from tests.waiting import TIMEOUT_S, eventually

pytestmark = pytest.mark.slow


@asynccontextmanager
async def three_missed_fills(path):
    """Yields the cluster, the gateway's runner, its offline client and the fills' events."""
    async with clustered(path) as cluster, AsyncExitStack() as cleanup:
        await cluster.in_sync("n1", "n2")
        endpoints = [cluster.data(name).endpoint for name in ("n1", "n2")]
        admin, bob = [
            await cleanup.enter_async_context(AsyncClient(endpoints, timeout=TIMEOUT_S, **who))
            for who in ({"operator": "root"}, {"member": "bob"})
        ]
        await set_up(admin)
        await select_edition(admin, NEWEST_EDITION)
        table = {"endpoints": endpoints, "data_dir": "services"}
        host = ServiceHost(make_plan({"fix": load_service("fix")}, table, path))
        cleanup.push_async_callback(host.stop)
        await host.start()
        await host.settle(TIMEOUT_S)
        key = await admin.create_api_key(member="alice")
        fix = await Trader(host.endpoints["fix"], (key.key, key.secret)).logon()
        await fix.ask("35=D|55=ABC|54=1|40=2|38=10|44=100|11=a", "150=0")
        await fix.logout()
        core, starts = (await cluster.primary()).core, []
        for qty in 1, 2, 3:
            core.catch_up()
            starts.append(core.last_seq + 1)
            await bob.submit_order("ABC", "sell", qty, "100")
        core.catch_up()
        await cluster.level("n1", "n2")
        await host.runners["fix"].context.sync()
        yield cluster, host.runners["fix"], fix, starts


async def forget(node, before_seq):
    history = node.core.feeds.history
    await eventually(lambda: history.last_seq >= before_seq)
    await history.settle()
    node._events.floor.raise_to(before_seq)  # noqa: SLF001 - else it would wait for a copy
    while await history.forget_some(before_seq):
        pass
    return history.first_seq


async def test_the_standby_has_what_the_primary_lacks(tmp_path):
    async with three_missed_fills(tmp_path) as (cluster, _, fix, starts):
        assert await forget(await cluster.primary(), starts[2]) > starts[1]
        await fix.logon()
        for qty in 1, 2, 3:
            await fix.expect(f"150=F|32={qty}")
        await fix.expect_nothing_more()


async def test_it_waits_for_a_standby_that_is_copying_what_the_primary_lacks(tmp_path, monkeypatch):
    """The copy outlasts the timeout of the gateway's client."""
    attempts = []

    def connect(*arguments, **options):
        if options.get("followers"):
            attempts.append(options)
            options["timeout"] = 2
        return AsyncClient(*arguments, **options)

    async with three_missed_fills(tmp_path) as (cluster, _, fix, starts):
        primary = await cluster.primary()
        await forget(primary, starts[2])
        history = cluster.other(primary).core.feeds.history
        await eventually(lambda: history.last_seq >= starts[2])
        await history.settle()
        batches = history.read_from(1, 1 << 30)
        first_seq = await forget(cluster.other(primary), starts[2])
        history.expect = lambda _: 1
        monkeypatch.setattr(connections, "AsyncClient", connect)
        await fix.logon()
        await eventually(lambda: len(attempts) > 2)  # Two tasks read at a logon.
        await history.add_older([one.raw for one in batches if one.head.first_seq < first_seq], {})
        for qty in 1, 2, 3:
            await fix.expect(f"150=F|32={qty}")
        await fix.expect_nothing_more()


async def test_the_news_names_only_what_no_node_has(tmp_path):
    async with three_missed_fills(tmp_path) as (cluster, gateway, fix, starts):
        primary = await cluster.primary()
        await forget(primary, starts[2])
        oldest_seq = await forget(cluster.other(primary), starts[1])
        text = (await (await fix.logon()).expect("35=B|148=Reports may be missing"))[58]
        for qty in 2, 3:
            await fix.expect(f"150=F|32={qty}")
        await fix.expect_nothing_more()

        first, last = (int(pair.split("=")[1]) for pair in text.split()[-2:])
        assert first <= starts[0] < last == oldest_seq - 1
        assert "OrderMassStatusRequest" in text
        assert "order history" in text
        await eventually(lambda: "may have missed reports" in str(gateway.status().notices))
