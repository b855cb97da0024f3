"""What a cluster promises while its nodes come and go (in process, over real sockets and disks)."""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path

import msgspec
import pytest

from exchange.config.node_config import load_config
from exchange.errors import NotLeader, NotServing, OperatorFault, OutcomeUnknown
from exchange.model.batches.batch import Outcome
from exchange.model.command import RecordMembership
from exchange.model.wire.codec import command_records, decode_command, encode_command
from exchange.node.cluster import node as cluster_node
from exchange.node.cluster.node import ClusterNode
from exchange.node.composition import Node, build_node
from exchange.node.market.unanswered import failure_of
from exchange.sequencer.submission import Submission
from storage.segment import read_segment
from tests.e2e.cluster_rig import Cluster, clustered
from tests.node_rig import STOCK, send, trade
from tests.recorder import buy
from tests.waiting import TIMEOUT_S


@pytest.mark.promise("README.md", "Primary, standby and DR node reach the same state")
async def test_every_node_applies_the_same_and_dr_follows(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await trade(primary, 0, 20)
        await cluster.level("n1", "n2", "dr")
        await cluster.same_state("n1", "n2", "dr")
        other = cluster.other(primary)
        assert other.core.feeds.books.depth(1) == primary.core.feeds.books.depth(1)
        assert other.core.statistics.trades == primary.core.statistics.trades > 0
        with pytest.raises(NotLeader) as refused:
            await send(other, buy(1, "late", 20, 1000))
        assert refused.value.leader_id == primary.config.node_name
        assert refused.value.leader_endpoint == primary.endpoint
        rows = {row.name: row for row in primary.core.status()}
        assert rows[primary.config.node_name].role == "primary"
        assert {row.role for row in rows.values()} == {"primary", "standby", "arbiter", "dr"}
        assert cluster.data("dr").core.role == "dr"


@pytest.mark.promise("reference/cluster.md", "The standby takes over, and the old primary rejoins")
async def test_a_standby_takes_over_and_the_old_primary_comes_back(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        first = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(first, *STOCK)
        await trade(first, 0, 5)
        before = first.core.statistics.trades
        name = first.config.node_name
        await cluster.stop(name)
        began = cluster.clock.monotonic()
        second = await cluster.primary()
        assert cluster.clock.monotonic() - began < 3
        assert second.core.statistics.trades == before
        await trade(second, 5, 5)
        await cluster.start(name)
        await cluster.in_sync("n1", "n2")
        await trade(second, 10, 5)
        await cluster.level("n1", "n2", "dr")
        await cluster.same_state("n1", "n2", "dr")
        await cluster.until(lambda: cluster.data(name).core.role == "standby", "a standby again")


@pytest.mark.promise("reference/cluster.md", "A primary that is cut off acknowledges nothing")
@pytest.mark.slow
async def test_an_isolated_primary_refuses_and_its_tail_is_cut_off(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        old = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(old, *STOCK)
        await cluster.level("n1", "n2")
        name = old.config.node_name
        await asyncio.to_thread(old.links_endpoint.stop)
        # Admitted before the lease was found lost: past the check, as if it came a moment sooner.
        lost: asyncio.Future[Outcome] = asyncio.get_running_loop().create_future()
        body = encode_command(buy(1, "alone", 20, 1000))
        late = Submission(body, 1, lost.set_result, failure_of(lost))
        old.core._committer.submit(late)  # noqa: SLF001
        new = cluster.other(old)
        await cluster.until(lambda: new.core.leadership.may_trade, "the standby to take over")
        await cluster.until(lambda: not old.core.leadership.may_trade, "the lease to end")
        with pytest.raises(NotServing):
            await send(old, buy(1, "later", 20, 1000))
        with pytest.raises(NotServing):
            old.core.refuse_reads()
        assert not lost.done()
        await trade(new, 0, 3)
        await cluster.stop(name)
        with pytest.raises((OutcomeUnknown, NotServing)):
            await lost
        await cluster.start(name)
        await cluster.in_sync("n1", "n2")
        await cluster.level("n1", "n2")
        await cluster.same_state("n1", "n2")
        quarantine = Path(old.config.data_dir) / "quarantine"
        cut = [read_segment(file) for file in quarantine.iterdir()]
        assert sum(b"alone" in entry for one in cut for _, entry in one.entries) == 1


@pytest.mark.promise("reference/cluster.md", "A planned switch keeps both copies")
async def test_a_planned_switch_keeps_both_and_tells_sessions(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        first = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(first, *STOCK)
        await cluster.level("n1", "n2")
        await cluster.until(lambda: len(_memberships(first)) >= 2, "the changes in the log")
        lost = asyncio.ensure_future(first.core.leadership_lost())
        second = cluster.other(first)
        began = cluster.clock.monotonic()
        await first.steering.transfer("", "drill", validate_only=False)
        await cluster.until(lambda: second.core.leadership.may_trade, "the switch")
        assert cluster.clock.monotonic() - began < 2
        error = await asyncio.wait_for(lost, TIMEOUT_S)
        assert isinstance(error, NotLeader)
        assert error.leader_id in {"", second.config.node_name}
        await trade(second, 0, 3)
        await cluster.level("n1", "n2", "dr")
        assert set(second.steering.register().in_sync) == {"n1", "n2"}
        await cluster.until(lambda: len(_memberships(second)) >= 3, "the switch in the log")
        told = _memberships(second)
        assert [record.what for record in told[:2]] == [
            "took over",
            f"{second.config.node_name} joined",
        ]
        assert (told[2].primary, told[2].in_sync) == (second.config.node_name, "n1 n2")


def _memberships(node: ClusterNode) -> list[RecordMembership]:
    """The changes of the register that the log tells of."""
    return [
        command
        for _, entry in node.replicator.scan(1, node.replicator.committed_index + 1)
        for record in command_records(entry)
        if isinstance(command := decode_command(record), RecordMembership)
    ]


@pytest.mark.promise("reference/cluster.md", "Losing the arbiter causes no failover")
async def test_the_death_of_the_arbiter_harms_nobody(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await cluster.stop("arbiter")
        await trade(primary, 0, 3)
        await asyncio.sleep(1.5)  # the two voters that are left choose a leader of the register
        await cluster.until(lambda: primary.core.leadership.may_trade, "the lease to come back")
        await trade(primary, 3, 3)
        assert primary.core.epoch == 1


async def test_an_arbiter_whose_directory_is_gone_stops(tmp_path: Path) -> None:
    """Its votes reached a deleted file, and the next start would have given them anew."""
    async with clustered(tmp_path) as cluster:
        await cluster.primary()
        directory = Path(cluster.running["arbiter"].config.data_dir)
        await asyncio.to_thread(directory.rename, tmp_path / "elsewhere")
        await cluster.until_fault("arbiter", "register.log in it is gone")
        cluster.faults["arbiter"].clear()


async def test_all_nodes_stop_and_come_back_with_everything(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await trade(primary, 0, 5)
        trades = primary.core.statistics.trades
        tape = [tick.trade.trade_id for tick in await primary.core.feeds.trades.newest(1, 50)]
        for name in list(cluster.running):
            await cluster.stop(name)
        await cluster.start()
        primary = await cluster.primary()
        assert [t.trade.trade_id for t in await primary.core.feeds.trades.newest(1, 50)] == tape
        assert trades == len(tape)
        await cluster.in_sync("n1", "n2")
        await trade(primary, 5, 5)
        await cluster.level("n1", "n2", "dr")


@pytest.mark.slow
async def test_a_node_that_is_far_behind_takes_a_snapshot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_node, "SNAPSHOT_GAP_ENTRIES", 20)
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await cluster.level("dr")
        await cluster.stop("dr")
        await trade(primary, 0, 40)
        snapshot = await primary.core.create_snapshot()
        await trade(primary, 40, 5)
        await cluster.start("dr")
        dr = cluster.data("dr")
        await cluster.until(
            lambda: dr.is_open and dr.core.applied_index >= primary.core.applied_index, "dr level"
        )
        assert dr.replicator.first_index == snapshot.log_index + 1
        await cluster.same_state("dr", primary.config.node_name)
        assert dr.core.feeds.books.depth(1) == primary.core.feeds.books.depth(1)
        tape = await dr.core.feeds.trades.newest(1, 50)
        assert 0 < len(tape) < primary.core.statistics.trades
        await trade(primary, 45, 3)
        await cluster.level("dr")
        await cluster.stop("dr")
        await cluster.start("dr")
        await cluster.level("dr")
        await cluster.same_state("dr", primary.config.node_name)


@pytest.mark.promise("reference/cluster.md", "An emptied node catches up")
async def test_a_wiped_disk_under_an_old_name_leads_nothing_and_catches_up(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await trade(primary, 0, 3)
        standby = cluster.other(primary).config
        await cluster.stop(standby.node_name)
        shutil.rmtree(standby.data_dir)
        await cluster.start(standby.node_name)
        await cluster.in_sync("n1", "n2")
        await trade(primary, 3, 3)
        await cluster.level("n1", "n2")
        await cluster.same_state("n1", "n2")


async def test_a_second_node_under_a_name_is_refused(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        config = load_config(cluster.layout["n2"].config)
        assert config.cluster is not None
        twin = msgspec.structs.replace(
            config,
            data_dir=str(tmp_path / "twin"),
            listen="127.0.0.1:0",
            cluster=msgspec.structs.replace(config.cluster, peer_listen="127.0.0.1:0"),
        )
        node = build_node(twin, on_fault=cluster.faults["n2"].append)
        await node.start()
        try:
            await asyncio.sleep(1.5)
            rows = {row.name: row for row in node.core.status()}  # type: ignore[union-attr]
            assert rows["n2"].role == "joining"
            assert not rows["n1"].connected or not rows["n1"].in_sync
            await send(primary, *STOCK)
        finally:
            await node.stop()
        await cluster.in_sync("n1", "n2")
        await cluster.level("n1", "n2")


async def test_a_node_of_another_cluster_is_refused(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await cluster.stop("dr")
        config = load_config(cluster.layout["dr"].config)
        stranger = msgspec.structs.replace(
            config, data_dir=str(tmp_path / "stranger"), cluster_id="another"
        )
        node = build_node(stranger, on_fault=cluster.faults["dr"].append)
        await node.start()
        try:
            await send(primary, *STOCK)
            await asyncio.sleep(1.0)
            rows = {row.name: row for row in node.core.status()}  # type: ignore[union-attr]
            assert not rows["n1"].connected
            assert rows["n1"].alarms
            assert node.core.applied_index == 0  # type: ignore[union-attr]
        finally:
            await node.stop()


@pytest.mark.promise("reference/cluster.md", "`spare` uses the DR node")
async def test_with_spare_the_dr_node_takes_the_place_of_the_lost_copy(tmp_path: Path) -> None:
    async with clustered(tmp_path, "spare") as cluster:
        primary = await cluster.primary()
        name = primary.config.node_name
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        lost = cluster.other(primary).config.node_name
        await cluster.stop(lost)
        await cluster.in_sync(name, "dr")
        await cluster.until(lambda: primary.core.leadership.may_trade, "two copies that answer")
        await trade(primary, 0, 3)
        await cluster.start(lost)
        await cluster.in_sync("n1", "n2")
        await trade(primary, 3, 3)
        await cluster.same_state("n1", "n2", "dr")


@pytest.mark.promise("reference/cluster.md", "A fenced node stays out")
async def test_a_fenced_node_stays_out_until_it_is_let_in(tmp_path: Path) -> None:
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        other = cluster.other(primary)
        view = await primary.steering.fence(other.config.node_name, "its disk is suspected")
        assert set(view.in_sync) == {primary.config.node_name}
        await cluster.until(lambda: other.core.role == "fenced", "the fenced node to know")
        with pytest.raises(NotServing) as refused:
            other.core.refuse_reads()
        assert refused.value.reason == "NODE_FENCED"
        await trade(primary, 0, 3)
        await primary.steering.unfence(other.config.node_name, "the disk is sound")
        await cluster.in_sync("n1", "n2")
        await trade(primary, 3, 3)
        await cluster.same_state("n1", "n2")


async def test_a_directory_goes_from_one_node_to_a_cluster_and_not_back(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    config = load_config(cluster.layout["n2"].config)
    alone = msgspec.structs.replace(config, cluster=None)
    entries = 0
    for _ in range(3):
        node = Node(alone, on_fault=cluster.faults["n2"].append)
        await node.start()
        await node.core.submit(b"".join(map(encode_command, STOCK)), len(STOCK))
        entries = node.core.applied_index
        assert node.core.epoch > 0
        await node.stop()
    await cluster.start()
    try:
        primary = await cluster.primary()
        assert primary.config.node_name == "n2"  # the one with a history
        assert primary.core.epoch > 3
        await cluster.in_sync("n1", "n2")
        await cluster.same_state("n1", "n2", "dr")
        assert primary.core.applied_index > entries
    finally:
        for name in list(cluster.running):
            await cluster.stop(name)
    with pytest.raises(OperatorFault, match="belongs to a node of cluster"):
        await Node(alone, on_fault=cluster.faults["n2"].append).start()
    assert not any(cluster.faults.values()), cluster.faults
