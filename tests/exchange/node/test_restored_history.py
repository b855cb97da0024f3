"""A restored node forks its history: nothing is issued twice, and readers get an error (R17)."""

from __future__ import annotations

import pytest

from exchange.client import AsyncClient, HistoryDivergedError
from exchange.config.node_config import NodeConfig
from exchange.model.command import Resume
from exchange.model.enums import Phase
from exchange.node.backup.create import create_backup
from exchange.node.backup.layout import Backup
from exchange.node.backup.restore import restore_node
from tests.node_rig import STOCK, running, send, trade


def _config(path):
    return NodeConfig(data_dir=str(path), listen="127.0.0.1:0")


def _restore(backup, path, *, halted=False):
    last = backup.manifest.last_index
    restore_node(backup, path, last, cluster_id=path.name, key="", halted=halted)
    return _config(path)


async def _trade_ids(node):
    return [tick.trade.trade_id for tick in await node.core.feeds.trades.newest(1, 100)]


@pytest.fixture
async def lost(tmp_path):
    """A backup with five trades, and the last event of a market that had four more."""
    async with running(_config(tmp_path / "old")) as node:
        await send(node, *STOCK)
        await trade(node, 0, 3)
    backup = create_backup(tmp_path / "old", tmp_path / "backup")
    async with running(_config(tmp_path / "old")) as node:
        await trade(node, 3, 3)
        return backup, node.core.last_seq


@pytest.mark.promise("reference/backup.md", "Clients learn of the fork")
async def test_a_reader_of_the_lost_tail_learns_the_fork_however_far_the_log_grows(tmp_path, lost):
    backup, lost_seq = lost
    async with running(_restore(backup, tmp_path / "new")) as node:
        await trade(node, 10, 6)
        (fork,) = node.core.feeds.history.forks
        async with (
            AsyncClient([node.endpoint], member="m1") as member,
            AsyncClient([node.endpoint]) as client,
        ):
            for stream in (
                client.events(after=lost_seq),
                member.executions(start_seq=lost_seq + 1),
                client.trades("ABC", start_seq=lost_seq + 1),
            ):
                with pytest.raises(HistoryDivergedError) as raised:
                    async with stream:
                        await anext(stream)
                assert (raised.value.fork_seq, raised.value.first_seq) == (
                    fork.fork_seq,
                    fork.first_seq,
                )
            async with client.events(after=fork.fork_seq) as pages:
                first = await anext(batch async for page in pages for batch in page.batches)
            assert (first.fork, first.previous_seq) == (fork, fork.fork_seq)
            async with client.trades("ABC", start_seq=1) as trades:
                seen = [(await anext(trades)).trade_id for _ in range(6)]
            assert seen == [1, 2, 3, 4, 5, fork.first_id]


@pytest.mark.promise("reference/backup.md", "No trade id is issued twice")
async def test_two_restores_of_one_backup_share_no_id(tmp_path, lost):
    found = []
    for name in ("first", "second"):
        async with running(_restore(lost[0], tmp_path / name)) as node:
            await trade(node, 10, 2)
            found.append([one for one in await _trade_ids(node) if one > 5])
    assert 9 < min(found[0]) <= max(found[0]) < min(found[1])


async def test_a_forked_node_restarts_is_backed_up_and_busts_an_older_trade(tmp_path, lost):
    config = _restore(lost[0], tmp_path / "new")
    async with running(config) as node:
        await trade(node, 10, 2)
        before = await _trade_ids(node)
    async with running(config) as node:
        assert (await _trade_ids(node), len(node.core.feeds.history.forks)) == (before, 1)
    create_backup(tmp_path / "new", tmp_path / "again")
    async with running(_restore(Backup(tmp_path / "again"), tmp_path / "newer")) as node:
        assert (await _trade_ids(node), len(node.core.feeds.history.forks)) == (before, 2)
        async with AsyncClient([node.endpoint]) as operator:
            for trade_id in (2, before[0]):
                await operator.bust_trade(trade_id, reason="an error")
        (held,) = await node.core.query(lambda engine: engine.positions(1))
        assert held.qty == 5 * 15 - 5 - 15


async def test_a_halted_start_stays_halted_until_an_operator_resumes(tmp_path, lost):
    config = _restore(lost[0], tmp_path / "new", halted=True)

    async def phase(node):
        return await node.core.query(lambda engine: engine.instrument(1).phase)

    async with running(config) as node:
        assert await phase(node) == Phase.HALTED
        await send(node, Resume(0, 0, 1, "go", "op", "checked"))
    async with running(config) as node:
        assert await phase(node) == Phase.CONTINUOUS
