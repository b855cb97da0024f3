"""A rebuilt node gets its peers' events, so members that were away get their fills from it."""

from __future__ import annotations

import asyncio
import subprocess
import sys

import pytest

from chaos.rig.cluster import Cluster
from chaos.rig.process import SERVE
from chaos.rig.site import loopback
from exchange.client import AsyncClient, SeqNotAvailableError, UnavailableError
from exchange.errors import NotServing
from exchange.feeds.readers.subscription import HistoryGone
from exchange.node.market import pruner
from exchange.node.repair import event_fill
from replication.repair import event_exports
from storage.verify import verify
from tests.e2e import test_repair as processes
from tests.e2e.test_rebuilt_archive import KINDS, NAMES, grow_old, old_venue, rebuild
from tests.node_rig import trade
from tests.ouch_rig import OuchClient, enter
from tests.released_build import released_serve
from tests.tidy_source import ROOT
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

FILLS = 10


@pytest.fixture(autouse=True)
def _prompt_pruning(monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.05)


async def snapshot(process):
    """Take one of all that the node has."""
    async with AsyncClient(process.endpoint, operator="test", timeout=TIMEOUT_S) as client:
        await client.create_snapshot()


async def transfer(cluster, *arguments):
    """Run `exctl cluster transfer`; what it warns of."""
    command = [sys.executable, "-m", "cli.exctl", "--endpoints", cluster.endpoints]
    command += ["cluster", "transfer", *arguments, "--reason", "test"]
    done = await asyncio.to_thread(
        subprocess.run, command, cwd=ROOT, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return done.stderr


def serve_with(*statements):
    """The command of a node in which some module constants differ."""
    imports = "from exchange.node.cluster import node; from exchange.node.repair import event_fill"
    main = "import sys; from cli.exchange import main; sys.exit(main())"
    return (sys.executable, "-c", "; ".join((imports, *statements, main)), *SERVE[1:])


@pytest.mark.promise(
    "trading/ouch.md", "Members that were away get their fills from a rebuilt node"
)
async def test_members_that_were_away_wait_for_a_rebuilt_primary_and_miss_nothing(tmp_path):
    by_snapshot = "node.SNAPSHOT_GAP_ENTRIES = 5"
    site = loopback(tmp_path, relayed=False, kinds=KINDS)
    with Cluster(tmp_path, site=site, serve=serve_with(by_snapshot)) as cluster:
        ouch = cluster.listen_on("ouch.listen")
        for process in cluster.processes.values():
            process.keys["ouch.cancel_on_disconnect"] = False
        cluster.start()
        primary, rebuilt, other = await processes.roles(cluster)
        await processes.trade(cluster.endpoints, [0])
        away = await OuchClient.connect(ouch[primary.node.name], "alice")
        away.send(*(enter(f"o{number}", "B", 1) for number in range(FILLS)))
        await eventually_received(away, "A")
        away.close()
        async with cluster.operator(TIMEOUT_S) as operator:
            await operator.create_member("bob")
        async with AsyncClient(cluster.endpoints, member="bob", timeout=TIMEOUT_S) as bob:
            for _ in range(FILLS):
                await bob.submit_order("ABC", "sell", "1", "100.00")
        await snapshot(primary)

        rebuilt.kill()
        rebuilt.set_data_aside()
        rebuilt.serve_with(serve_with(by_snapshot, "event_fill.SPARE_BYTES = 1 << 60"))
        rebuilt.start()
        await processes.said(rebuilt, "cannot copy them")
        await processes.said(primary, f"{rebuilt.node.name} joined")
        assert await transfer(cluster) == ""
        assert (await cluster.wait_primary()).primary == other.node.name
        assert "is shorter than its peers'" in await transfer(cluster, rebuilt.node.name)

        async def resume():
            position = {"session": away.session, "sequence": len(away.received) + 1}
            client = await OuchClient.connect(ouch[rebuilt.node.name])
            await client.log_in("alice", **position)
            return client

        async with AsyncClient(rebuilt.endpoint, member="alice", timeout=1) as alice:
            await eventually_led_by(cluster, rebuilt)
            with pytest.raises(UnavailableError, match="is copying the events before"):
                await anext(alice.execution_pages(1))
        early = await resume()
        assert early.rejected == "S"
        assert "is copying the events before" in await early.farewell()

        rebuilt.kill()
        rebuilt.serve_with(SERVE)
        rebuilt.start()
        await cluster.wait_whole()
        await eventually(lambda: has_no_alarm(rebuilt))
        if (await cluster.wait_whole()).primary != rebuilt.node.name:
            assert await transfer(cluster, rebuilt.node.name) == ""
        await eventually_led_by(cluster, rebuilt)
        back = await resume()
        fills = [(message[0], message.token) for message in await back.take(FILLS)]
        assert fills == [("E", f"o{number}") for number in range(FILLS)]
        assert back.sequence == len(away.received) + 1
        back.close()
        assert len(await processes.reported(rebuilt.endpoint)) == 1 + 2 * FILLS
        await cluster.close()
        rebuilt.stop()
    assert verify(rebuilt.data_dir).ok


async def eventually_received(client, kind):
    count = 0
    while count < FILLS:
        count += (await client.next())[0] == kind


async def own_status(process):
    async with AsyncClient(
        process.endpoint, operator="test", timeout=TIMEOUT_S, followers=True
    ) as client:
        return (await client.status()).nodes[0]


async def has_no_alarm(process):
    return not (await own_status(process)).alarms


async def eventually_led_by(cluster, process):
    async def leads():
        return (await cluster.wait_primary()).primary == process.node.name

    await eventually(leads)


async def test_retention_keeps_on_a_rebuilt_node_what_it_keeps_on_its_peers(tmp_path, monkeypatch):
    """Their limit is so low that only their snapshots keep events. Two are rebuilt in turn."""
    monkeypatch.setattr(event_exports, "PAGE_BYTES", 500)
    async with old_venue(tmp_path) as cluster:

        def first_seqs():
            return {cluster.data(name).core.first_seq for name in NAMES}

        await grow_old(cluster)
        await cluster.until(lambda: len(first_seqs()) == 1, "pruned events")
        (first_seq,) = first_seqs()
        for name in "n2", "n3":
            node = await rebuild(cluster, name)
            await cluster.until(lambda node=node: not node.core.alarms.texts, "no alarm")
            await node._host._pruner.prune()  # noqa: SLF001
            assert first_seqs() == {first_seq}

        copied_to = (await cluster.primary()).core.last_seq
        for first_order in 60, 80:
            await trade(await cluster.primary(), first_order, 20)
            await cluster.level(*NAMES)
            for name in NAMES:
                await cluster.data(name).core.create_snapshot()
        await cluster.until(lambda: min(first_seqs()) > copied_to, "pruned copies")
        assert [cluster.data(name).core.alarms.text_of("events") for name in NAMES] == [""] * 3


async def test_readers_wait_for_the_only_copy_of_events_until_it_is_given_up(tmp_path, monkeypatch):
    """Nodes n2 and n3 are rebuilt and copy nothing. Then n1 goes down."""
    async with old_venue(tmp_path) as cluster:
        await grow_old(cluster)
        await cluster.until(lambda: cluster.data("n1").core.first_seq > 1, "pruned events")
        with monkeypatch.context() as full:
            full.setattr(event_fill, "SPARE_BYTES", 1 << 60)
            full.setattr(event_fill, "SETTLED_S", 0.05)
            for name in "n2", "n3":
                alarms = (await rebuild(cluster, name)).core.alarms
                await eventually(lambda alarms=alarms: "cannot copy" in alarms.text_of("events"))
            await cluster.stop("n1")
        await cluster.in_sync("n2", "n3")
        core = (await cluster.primary()).core
        first_seq = min(cluster.data(name).core.first_seq for name in ("n2", "n3"))
        lacking_seq = first_seq - 1
        async with AsyncClient(cluster.leading().endpoint, operator="test") as client:
            await client.fence_node("n1", reason="an upgrade")
            with pytest.raises(NotServing, match="is copying the events before"):
                core.feeds.history.refuse_start(lacking_seq)
            advice = f"`exctl record put history.given_up {first_seq} REASON`"
            await eventually(lambda: advice in core.alarms.text_of("events"))
            await client.put_record("history.given_up", str(first_seq), b"n1's disk is lost")
        await eventually(lambda: not core.alarms.text_of("events"), lambda: core.alarms.texts)
        with pytest.raises(HistoryGone):
            core.feeds.history.refuse_start(lacking_seq)


async def test_a_node_that_has_what_retention_keeps_waits_for_no_peer_that_is_down(tmp_path):
    kinds = (*KINDS, ("dr", "dr"))
    async with old_venue(tmp_path, kinds) as cluster:
        await grow_old(cluster)
        await cluster.until(lambda: cluster.data("n1").core.first_seq > 1, "pruned events")
        await cluster.until(lambda: cluster.data("n3").core.first_seq > 1, "pruned events")
        await cluster.stop("dr")
        node = await rebuild(cluster, "n2")
        await cluster.until(lambda: node._events.floor.seq > 1, "a floor")  # noqa: SLF001
        for name in "n3", "n1", "n2":
            await cluster.stop(name)
        await cluster.start("n2")
        with pytest.raises(HistoryGone):
            cluster.data("n2").core.feeds.history.refuse_start(1)


async def test_a_node_copies_once_its_peer_is_upgraded(tmp_path):
    tables = {"snapshots": {"keep": 2}, "retention": {"bytes": 1}}
    async with processes.traded(tmp_path, tables, serve=released_serve("0.5.0")) as cluster:
        rebuilt, peer = cluster.processes["n1"], cluster.processes["n2"]
        for first_order in 100, 110:
            await eventually(cluster.is_level)
            await snapshot(peer)
            await processes.trade(cluster.endpoints, range(first_order, first_order + 10))
        peer.stop()
        peer.start()  # a node prunes when it starts
        await cluster.wait_whole()
        await processes.said(peer, "entries before")
        rebuilt.kill()
        rebuilt.set_data_aside()
        rebuilt.serve_with(SERVE)
        rebuilt.start()
        await processes.said(rebuilt, "took over a snapshot")
        await cluster.wait_whole()
        await processes.trade(cluster.endpoints, [120])
        await eventually(lambda: has_no_alarm(rebuilt))
        kept_from = await oldest_seq(peer)
        with pytest.raises(UnavailableError, match="is copying the events before"):
            await first_page(rebuilt, kept_from, timeout_s=1)
        await processes.said(rebuilt, "it is down, or runs release 0.5.0 or older")

        for name, first_seq in ("n2", kept_from), ("dr", 1):  # The DR node has pruned nothing.
            cluster.processes[name].stop()
            cluster.processes[name].serve_with(SERVE)
            cluster.processes[name].start()
            assert await first_page(rebuilt, first_seq)
        await eventually(lambda: has_no_alarm(rebuilt))


async def first_page(process, seq, timeout_s=TIMEOUT_S):
    async with AsyncClient(
        process.endpoint, operator="test", timeout=timeout_s, followers=True
    ) as client:
        return await anext(client.execution_pages(seq, member="alice"))


async def oldest_seq(process):
    with pytest.raises(SeqNotAvailableError) as refusal:
        await first_page(process, 1)
    return refusal.value.oldest_seq
