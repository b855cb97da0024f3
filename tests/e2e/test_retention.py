"""Nodes whose log is pruned while they trade: nothing is lost, and nobody is told half a story."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.exctl import main as exctl
from exchange.client import AsyncClient, SeqNotAvailableError
from exchange.config.node_config import NodeConfig, RetentionConfig, SnapshotConfig
from exchange.engine.build import build_engine
from exchange.feeds.index.event_index import EventIndex
from exchange.model.wire.codec import encode_command
from exchange.node.composition import Node
from exchange.node.market import pruner
from replication.local_log import LocalLog
from storage.archive import scan_all
from storage.data_directory import DataDirectory
from storage.verify import verify
from tests.e2e.cluster_rig import Cluster, clustered
from tests.node_rig import STOCK, running, send, trade
from tests.waiting import TIMEOUT_S, eventually

LEAST = RetentionConfig(bytes=1)
"""Only what recovery may need."""


@pytest.fixture(autouse=True)
def _often(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.02)


def settings(path: Path) -> NodeConfig:
    """A node that keeps as little as it may."""
    return NodeConfig(
        data_dir=str(path),
        listen="127.0.0.1:0",
        retention=LEAST,
        snapshots=SnapshotConfig(every_commands=100, keep=2),
    )


async def pruned(node: Node, beyond: int) -> int:
    """Wait until the events begin after a seq; where they begin."""

    def is_pruned() -> bool:
        if node.core.first_seq > beyond:
            return True
        assert not node.core.alarms.texts, node.core.alarms.texts
        return False

    await eventually(is_pruned, lambda: f"events from {node.core.first_seq} on are kept")
    return node.core.first_seq


async def test_a_node_is_pruned_while_it_trades_and_starts_again(tmp_path: Path) -> None:
    """Archive and log together replay to the very state; who asks for older events is told so."""
    path = tmp_path / "data"
    async with running(settings(path)) as node:
        await send(node, *STOCK)
        await trade(node, 0, 200)
        oldest = await pruned(node, 1)
        async with AsyncClient(node.endpoint, member="m1", operator="op") as client:
            with pytest.raises(SeqNotAvailableError, match="seq 1 is not available"):
                async for _ in client.executions(1):
                    pass
            with pytest.raises(SeqNotAvailableError):
                async for _ in client.trades("ABC", 1):
                    pass
            assert (await client.status()).first_seq >= oldest
            told = await client.compare_digests(1, node.core.last_seq)
            assert told.oldest_seq >= oldest
            assert len(await client.list_trades("ABC", limit=1000)) < node.core.statistics.trades
            assert await client.ledger_entries("m1", "m1")
        # `oldest` may be from the middle of a prune, so a later event does not prove a second one.
        traded = node.core.last_seq
        await trade(node, 200, 200)
        async with asyncio.timeout(TIMEOUT_S):
            while node.core.first_seq <= traded:  # a busy machine takes fewer snapshots
                assert not node.core.alarms.texts, node.core.alarms.texts
                await trade(node, 1000 + node.core.applied_index, 1)
    async with running(settings(path)) as node:
        assert node.recovery is not None
        assert node.recovery.snapshot_index > 0
        await trade(node, 400, 10)
        digest = await node.core.digest()
    report = verify(path)
    assert report.ok, report.faults
    assert int(report.facts["archive_files"]) >= 2
    with DataDirectory.open(path, create=False) as data:
        assert data.journal.first_index > 100
        engine = build_engine("reference")
        for _, entry in scan_all(data.journal, data.archive_path, 1, digest.log_index + 1):
            engine.apply(entry)
    assert (engine.applied_index, engine.digest()) == (digest.log_index, digest.state_digest)


async def test_an_archive_that_cannot_be_written_is_an_alarm_and_nothing_goes(
    tmp_path: Path,
) -> None:
    """The market goes on with its whole log, and so does retention once there is a way."""
    path = tmp_path / "data"
    async with running(settings(path)) as node:
        in_the_way = path / "archive"
        in_the_way.write_text("a file")
        await send(node, *STOCK)
        await trade(node, 0, 100)
        async with asyncio.timeout(TIMEOUT_S):
            while not node.core.alarms.texts:
                await trade(node, node.core.applied_index, 1)
        assert "[retention]" in node.core.alarms.texts[0]
        assert "archive" in node.core.alarms.texts[0]
        assert node.core.first_seq == 1
        in_the_way.unlink()
        async with asyncio.timeout(TIMEOUT_S):
            while node.core.alarms.texts:
                await trade(node, node.core.applied_index, 1)
        assert await pruned(node, 1) > 1


@pytest.mark.slow
async def test_a_follower_that_holds_the_log_up_is_an_alarm(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A dr node on a link that is too slow, say: the disk would fill without a word why."""
    async with running(settings(tmp_path / "data")) as node:
        with monkeypatch.context() as held:
            held.setattr(LocalLog, "delete_prefix", lambda *_: None)
            await send(node, *STOCK)
            await trade(node, 0, 200)
            async with asyncio.timeout(TIMEOUT_S):
                while not node.core.alarms.texts:
                    await trade(node, node.core.applied_index, 1)
            assert "still has to be sent entry 1" in node.core.alarms.texts[0]
        async with asyncio.timeout(TIMEOUT_S):
            while node.core.alarms.texts:
                await trade(node, node.core.applied_index, 1)
        assert await pruned(node, 1) > 1


@pytest.fixture
def pruning_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its nodes keep as little as they may."""
    lay_out = Cluster.__init__

    def with_retention(self: Cluster, path: Path, mode: str = "continue") -> None:
        lay_out(self, path, mode)
        for node in self.layout.values():
            with node.config.open("a") as file:
                file.write("\n[retention]\nbytes = 1\n[snapshots]\nkeep = 1\n")

    monkeypatch.setattr(Cluster, "__init__", with_retention)


@pytest.mark.usefixtures("pruning_cluster")
async def test_a_node_that_fell_behind_a_pruned_log_takes_a_snapshot(tmp_path: Path) -> None:
    """Linked followers get what they lack from the log; nodes with different beginnings agree."""
    async with clustered(tmp_path) as cluster:
        primary = await cluster.primary()
        name = primary.config.node_name
        await cluster.in_sync("n1", "n2")
        await trade_in_stock(cluster)
        await cluster.level("n1", "n2", "dr")
        await cluster.stop("dr")
        await trade(primary, 0, 60)
        snapshot = await primary.core.create_snapshot()
        await trade(primary, 60, 5)
        await cluster.until(
            lambda: primary.replicator.first_index == snapshot.log_index + 1, "a pruned log"
        )
        other = cluster.other(primary)
        assert other.replicator.first_index == 1  # it has no snapshot of its own yet
        await cluster.until(lambda: primary.core.first_seq > 1, "pruned events")
        command = f"-o json --timeout {TIMEOUT_S} digest --diff {primary.endpoint} {other.endpoint}"
        compared = await asyncio.to_thread(CliRunner().invoke, exctl, command)
        assert compared.exit_code == 0, (compared.output, compared.exception)
        assert json.loads(compared.stdout)["kind"] == "none"

        await cluster.start("dr")
        dr = cluster.data("dr")
        await cluster.until(lambda: dr.is_open and dr.core.applied_index > 60, "dr level")
        assert dr.replicator.first_index == snapshot.log_index + 1
        await trade(primary, 65, 5)
        await cluster.level("n1", "n2", "dr")
        await cluster.same_state("n1", "n2", "dr")

        await cluster.stop(name)
        await cluster.until(lambda: other.core.leadership.may_trade, "the standby to take over")
        await trade(other, 70, 5)
        await cluster.start(name)
        await cluster.in_sync("n1", "n2")
        await cluster.level("n1", "n2", "dr")
        await cluster.same_state("n1", "n2", "dr")


async def test_a_digest_of_events_that_are_pruned_meanwhile_covers_the_rest(tmp_path, monkeypatch):
    async with running(NodeConfig(str(tmp_path), listen="127.0.0.1:0")) as node:
        await node.core.submit(b"".join(encode_command(c) for c in STOCK), len(STOCK))
        await trade(node, 0, 10)
        loop, last, read_from = asyncio.get_running_loop(), node.core.last_seq, EventIndex.read_from

        def prune_and_read(history, seq):
            asyncio.run_coroutine_threadsafe(history.forget_some(last // 2), loop).result()
            return read_from(history, seq)

        with monkeypatch.context() as patch:
            patch.setattr(EventIndex, "read_from", prune_and_read)
            found = await node.core.events_range(1, last)
        assert 1 < found.oldest_seq <= last // 2
        assert found == await node.core.events_range(found.oldest_seq, last)


async def trade_in_stock(cluster: Cluster) -> None:
    primary = await cluster.primary()
    await primary.core.submit(b"".join(encode_command(c) for c in STOCK), len(STOCK))
