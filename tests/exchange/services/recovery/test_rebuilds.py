"""Stores are rebuilt from the nodes' archive, and one with a gap is never healthy."""

from __future__ import annotations

import shutil

import pytest

from storage.archive import archived
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.recovery.records import (
    SOURCES,
    check_agreement,
    in_engine,
    notices,
    trades,
)
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.slow
DERIVED = ("history", "clearing", "marketdata", "surveillance", "identity", "orders")


async def prune(v):
    """Returns the trades, which the node then lists no more."""
    made = await in_engine(v)
    await v.prune()
    return made


def with_gaps(v):
    return {one.name for one in v.host.statuses() if "pruned" in " ".join(one.alarms)}


async def test_lost_stores_are_rebuilt_from_the_archive_across_a_fork(tmp_path):
    async with venue(tmp_path) as v:
        await trades(v, 2, 1)
        point = v.fork_point()
        await trades(v, 1, 2)
        await v.fork(point)
        await trades(v, 1, 3)
        pruned = await prune(v)
        await trades(v, 1, 4)
        v.host = await v.start_services(*SOURCES, config={"data_dir": "new"})
        await v.caught_up()
        await check_agreement(v, 4, pruned=pruned)
        await exctl(v, "audit", "key", "--out", keys := tmp_path / "keys")
        await exctl(v, "audit", "check", "--key", keys)


async def test_a_gap_is_an_alarm_until_the_archive_is_back_and_the_store_rebuilt(
    tmp_path, monkeypatch
):
    archive, elsewhere = tmp_path / "node/archive", tmp_path / "elsewhere"
    async with venue(tmp_path) as v:
        await trades(v, 2, 1)
        pruned = await prune(v)
        archive.rename(elsewhere)
        for _start in range(2):
            await v.host.stop()
            v.host = await v.start_services(*DERIVED)
            await eventually(lambda: with_gaps(v) == {*DERIVED})
        await trades(v, 1, 2)
        with monkeypatch.context() as terminal:
            terminal.setenv("FORCE_COLOR", "1")
            terminal.setenv("TERM", "xterm")
            refused = await exctl(v, "service", "rebuild", "clearing", "--yes", code=2)
        assert "rebuilding clearing" in refused  # the progress bar
        assert "keeps its state" in refused
        assert not notices(v, "clearing")
        archive.symlink_to(elsewhere)
        for name in DERIVED:
            await exctl(v, "service", "rebuild", name, "--yes")
        await check_agreement(v, 3, DERIVED[:3], pruned=pruned)
        assert "from a backup" in await exctl(v, "service", "rebuild", "audit", "--yes", code=2)
        assert "not running" in await exctl(v, "service", "rebuild", "itch", "--yes", code=2)


async def test_a_damaged_segment_is_a_failure_and_not_a_gap(tmp_path):
    async with venue(tmp_path) as v:
        await trades(v, 1, 1)
        pruned = await prune(v)
        [(_, _, segment)] = archived(tmp_path / "node/archive")
        content = segment.read_bytes()
        segment.chmod(0o600)
        segment.write_bytes(content[:-9])
        v.host = await v.start_services("marketdata", config={"data_dir": "new"})
        runner = v.host.runners["marketdata"]
        assert segment.name in str(runner.error)
        segment.write_bytes(content)
        await eventually(lambda: runner.context.state == "running")
        runner.error = None
        await check_agreement(v, 1, ["marketdata"], pruned=pruned)


async def test_the_runbook_for_a_full_disk_leaves_working_services(tmp_path):
    async with venue(tmp_path, *SOURCES) as v:
        await exctl(v, "clearing", "configure", "penalty_bp=1")
        await trades(v, 2, 1)
        await v.host.stop()
        await trades(v, 1, 2)
        pruned = await prune(v)
        archive = tmp_path / "node/archive"
        archive.symlink_to(shutil.move(archive, tmp_path / "larger-disk"))
        v.host = await v.start_services(*SOURCES)
        await v.caught_up()
        await check_agreement(v, 3, pruned=pruned)
        await exctl(v, "clearing", "reconcile")
