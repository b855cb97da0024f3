"""A market goes on when the rules change: its state is kept, and no entry is replayed."""

from __future__ import annotations

from pathlib import Path

import pytest

from exchange.config.node_config import NodeConfig
from exchange.engine.port import PositionView
from exchange.model.versions.engine_version import ENGINE_VERSION
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import earliest_index
from exchange.node.data.open_data import ENGINE_VERSION_KEY, open_data
from exchange.node.data.rules_migration import MigrationResult, upgrade
from storage.data_directory import DataDirectory
from storage.errors import ForeignDataError
from storage.format import payload_digest
from storage.verify import verify
from tests.golden.golden_file import GOLDEN
from tests.node_rig import STOCK, running, send, trade

FORMER = b"2"
NOTE = "exchange.node.data.rules_migration.note_own_rules"


def config(tmp_path: Path) -> NodeConfig:
    return NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0")


def grow_old(tmp_path: Path) -> None:
    """Say that the log of a directory was written under other rules."""
    with DataDirectory.open(tmp_path / "data", create=False) as data:
        data.meta.put_many({ENGINE_VERSION_KEY: FORMER})


async def fill(tmp_path: Path, *, snapshot: bool = True) -> list[PositionView]:
    """A market with trades, stopped after a snapshot of its last entry; positions of account 1."""
    async with running(config(tmp_path)) as node:
        await send(node, *STOCK)
        await trade(node)
        if snapshot:
            await node.core.create_snapshot()
        return await node.core.query(lambda engine: engine.positions(1))


async def test_the_market_goes_on_where_it_was(tmp_path: Path) -> None:
    positions = await fill(tmp_path)
    assert positions
    grow_old(tmp_path)
    with pytest.raises(ForeignDataError, match="exctl journal upgrade"):
        open_data(config(tmp_path))

    with DataDirectory.open(tmp_path / "data", create=False) as data:
        last = data.journal.last_index
        assert upgrade(data) == MigrationResult(FORMER.decode(), last)
        assert upgrade(data) == MigrationResult(str(ENGINE_VERSION), 0)
        assert data.events.first_seq == 1
    report = verify(tmp_path / "data")
    assert report.ok, report.faults
    assert earliest_index(create_backup(tmp_path / "data", tmp_path / "backup")) == last

    async with running(config(tmp_path)) as node:
        assert await node.core.query(lambda engine: engine.positions(1)) == positions
        assert node.core.first_seq == 1  # members read on where they were
        await trade(node, first=9)


@pytest.mark.parametrize("cut_off_at", ["storage.snapshots.encode_manifest", NOTE, ""])
async def test_a_snapshot_of_the_former_format_is_taken_over(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cut_off_at: str
) -> None:
    """Also where the process was killed on the way. Of its log only the last index matters."""
    former = (GOLDEN / "snapshots" / "format-1.snapshot").read_bytes()
    with DataDirectory.open(tmp_path / "data", create=True, cluster_id="c") as data:
        data.meta.put_many({ENGINE_VERSION_KEY: b"5"})
        data.journal.append([(index, b"an entry") for index in range(1, 206)])
        data.snapshots.write(
            log_index=205,
            chain_digest=data.journal.last_chain_digest,
            state_digest=payload_digest(former),
            next_event_seq=1274,
            payload=former,
            engine="native",
        )
        if cut_off_at:
            with monkeypatch.context() as cut:
                cut.setattr(cut_off_at, _end)
                with pytest.raises(KeyboardInterrupt):
                    upgrade(data)
        assert upgrade(data) == MigrationResult("5", 0 if cut_off_at else 205)
        assert upgrade(data) == MigrationResult(str(ENGINE_VERSION), 0)
    async with running(config(tmp_path)) as node:
        positions = await node.core.query(lambda engine: engine.positions(1))
        assert [view.qty for view in positions] == [1155, 275, 90, 800, 60]


def _end(_: object) -> None:
    raise KeyboardInterrupt


async def test_what_came_after_the_snapshot_is_not_thrown_away(tmp_path: Path) -> None:
    """It would be lost: these rules would make another state of it. The refusal changes nothing."""
    await fill(tmp_path)
    async with running(config(tmp_path)) as node:
        await trade(node, first=9)
    grow_old(tmp_path)
    with (
        DataDirectory.open(tmp_path / "data", create=False) as data,
        pytest.raises(ForeignDataError, match=r"snapshot is of entry \d+,.*ends at \d+.*create"),
    ):
        upgrade(data)
    with pytest.raises(ForeignDataError, match="engine version 2"):
        open_data(config(tmp_path))


async def test_a_snapshot_of_another_layout_is_refused(tmp_path: Path) -> None:
    await fill(tmp_path, snapshot=False)
    grow_old(tmp_path)
    with DataDirectory.open(tmp_path / "data", create=False) as data:
        data.snapshots.write(
            log_index=data.journal.last_index,
            chain_digest=data.journal.last_chain_digest,
            state_digest=bytes(16),
            next_event_seq=data.events.last_seq + 1,
            payload=b"a state, told otherwise",
            engine="reference",
        )
        with pytest.raises(ForeignDataError, match="cannot read its snapshot"):
            upgrade(data)
        assert data.journal.first_index == 1
