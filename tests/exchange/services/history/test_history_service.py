"""The history service beside a node: rights, a full disk, a pruned log and kill -9."""

from __future__ import annotations

import asyncio
import signal
import sys

import pytest

from exchange.api.v1 import history_service_pb2 as pb
from exchange.client import ClientError
from exchange.feeds.market.candles import SECOND
from exchange.services.history import service
from exchange.services.runtime.history.files import LocalFiles, history_api
from tests import flow_replay, real_flow
from tests.exchange.services.history.expected_candles import aggregated, stored_candles
from tests.node_rig import send
from tests.service_rig import venue
from tests.waiting import eventually

DIES_MID_FILE = """
import os, signal
from cli.exchange import main
from exchange.services.history import writer
from exchange.services.runtime.history import files

writer.SEGMENT_BYTES = 1 << 20
write, seen = files.LocalFiles.write, set()

def die(fd):
    os.ftruncate(fd, os.fstat(fd).st_size // 2)
    os.kill(os.getpid(), signal.SIGKILL)

def dying(self, name, data):
    if name.startswith("candles"):
        seen.add(name)
        if len(seen) == 2:
            os.fsync = die
    write(self, name, data)

files.LocalFiles.write = dying
main()
"""


async def trade(v):
    await v.client("bob").submit_order("ABC", "sell", 9, "100")
    await v.client("alice").submit_order("ABC", "buy", 4, "100")


async def listed(client, table):
    api = await history_api(client)
    return (await api.ListHistoryFiles(pb.ListHistoryFilesRequest(table=table))).names


async def test_members_read_only_the_public_tables(tmp_path):
    async with venue(tmp_path, "history", secure=True) as v:
        alice = v.client("alice")
        [private] = await eventually(lambda: listed(v.admin, "orders"))
        assert await listed(alice, "trades")
        for table in ("orders", "events", "images"):
            with pytest.raises(ClientError) as refused:
                await listed(alice, table)
            assert refused.value.fault.code == "PERMISSION_DENIED"
        api = await history_api(alice)
        for name, code in ((private, "PERMISSION_DENIED"), (f"trades/../{private}", "NOT_FOUND")):
            with pytest.raises(ClientError) as refused:
                await anext(api.ReadHistoryFile(pb.ReadHistoryFileRequest(name=name)))
            assert refused.value.fault.code == code


async def test_a_full_disk_raises_an_alarm_and_loses_nothing(tmp_path, monkeypatch):
    def full(*_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(service, "RETRY_S", 0.05)
    async with venue(tmp_path, "history", config={"history": {"flush_s": 0.05}}) as v:
        ctx = v.context("history")
        with monkeypatch.context() as patch:
            patch.setattr(LocalFiles, "write", full)
            await trade(v)
            await v.caught_up()
            assert "No space left" in await eventually(lambda: ctx.alarms.get("store"))
        await eventually(lambda: not ctx.alarms)
        assert [row[5] for row in stored_candles(LocalFiles(ctx.data_dir), SECOND)] == [4]


@pytest.mark.parametrize(("running", "volume"), [(["history"], "4"), ([], "0")])
async def test_after_pruning_a_service_starts_from_history_or_a_snapshot(tmp_path, running, volume):
    async with venue(tmp_path, *running) as v:
        await trade(v)
        await v.client("bob").submit_order("ABC", "sell", 1, "101")
        if running:
            await eventually(lambda: listed(v.admin, "events"))
        await v.caught_up()
        log = v.node.core.feeds.history
        await log.settle()
        await log.forget_some(log.last_seq)
        assert log.first_seq > 20
        await v.start_services("marketdata", config={"data_dir": "late"})
        [found] = await v.admin.statistics("ABC")
        assert (found.day.volume, found.quote.ask_qty, found.quote.last_qty) == (volume, 5, 4)


async def test_a_host_with_an_empty_disk_gets_pruned_history_from_another(tmp_path):
    async with venue(tmp_path, "history") as v:
        await trade(v)
        await eventually(lambda: listed(v.admin, "trades"))
        await v.caught_up()
        # A new copy is ready once it is as far as this one's last heartbeat says.
        await v.host.shared.link.report()
        log = v.node.core.feeds.history
        await log.settle()
        await log.forget_some(log.last_seq)
        assert log.first_seq > 20
        rebuilt = await v.start_services("history", "marketdata", config={"data_dir": "rebuilt"})
        await v.stop("history")
        assert all(status.healthy for status in rebuilt.statuses())
        assert (await v.admin.statistics("ABC"))[0].day.volume == "4"
        await rebuilt.stop()
    first, second = (LocalFiles(tmp_path / name / "history") for name in ("services", "rebuilt"))
    (name,) = first.names("trades")
    assert second.read(name) == first.read(name)


@pytest.mark.parametrize("has_first_event", [True, False])
async def test_a_rebuilt_history_gets_what_follows_the_gaps_of_another(tmp_path, has_first_event):
    async def prune_events():
        log = v.node.core.feeds.history
        await log.settle()
        await log.forget_some(log.last_seq)

    async def trade_and_store():
        await trade(v)
        await v.caught_up()
        await listed(v.admin, "trades")

    async with venue(tmp_path, *["history"] * has_first_event) as v:
        if has_first_event:
            await trade_and_store()
        for _ in range(2):
            await v.host.stop()
            await trade(v)
            await prune_events()
            v.host = await v.start_services("history")
            await trade_and_store()
        await prune_events()
        rebuilt = await v.start_services("history", config={"data_dir": "rebuilt"})
        ctx = rebuilt.runners["history"].context
        await eventually(lambda: (ctx.seq or 0) >= v.context("history").seq)
        assert ctx.alarms["gap"] == v.context("history").alarms["gap"]
        assert rebuilt.runners["history"].error is None
        await rebuilt.stop()
    first, second = (LocalFiles(tmp_path / name / "history") for name in ("services", "rebuilt"))
    assert len(first.names("trades")) == 2 + has_first_event
    for table in "trades", "gaps":
        assert second.names(table) == first.names(table)
        assert list(map(second.read, first.names(table))) == list(
            map(first.read, first.names(table))
        )


@pytest.mark.timeout(600)
@pytest.mark.skipif(real_flow.recording() is None, reason="ob-analytics is not installed")
@pytest.mark.parametrize(
    "events",
    [
        pytest.param(40_000, marks=pytest.mark.slow),
        pytest.param(real_flow.EVENTS, marks=pytest.mark.long),
    ],
)
async def test_candles_of_the_recorded_flow_after_a_kill_in_mid_file(tmp_path, events):
    tape = real_flow.make_tape(real_flow.read_events(real_flow.recording(), events))
    files = LocalFiles(tmp_path / "own/history")
    async with venue(tmp_path, "marketdata", demo=False) as v:
        await v.admin.require_cash_accounts(False)  # the recording has no deposits
        await flow_replay.set_up(v.endpoint)
        for at in range(0, len(tape.commands), 200):
            await send(v.node, *(one.command() for one in tape.commands[at : at + 200]))
            await asyncio.sleep(0.01)
        line = "service", "run", "history", "--endpoints", v.endpoint, "--data", tmp_path / "own"
        writer = await asyncio.create_subprocess_exec(sys.executable, "-c", DIES_MID_FILE, *line)
        v.cleanup.callback(lambda: writer.returncode is None and writer.kill())
        assert await asyncio.wait_for(writer.wait(), 60) == -signal.SIGKILL
        assert (files.root / ".partial").stat().st_size
        host = await v.start_services("history", config={"data_dir": "own"})
        last_seq = v.node.core.last_seq
        await eventually(lambda: (host.runners["history"].context.seq or 0) >= last_seq)
        await listed(v.admin, "candles")
        await v.caught_up()
        trades = await v.admin.list_trades(real_flow.SYMBOL)
        live = await v.admin.candles(real_flow.SYMBOL, "1s")
    assert len(trades) == len(tape.content.trades)
    rows = [(t.trade_id, t.transact_time.ToNanoseconds(), t.price, t.qty) for t in trades]
    expected = aggregated(rows, SECOND)
    assert len(expected) > 1
    assert stored_candles(files, SECOND) == expected
    assert [
        (c.start_ns, c.open, c.high, c.low, c.close, int(c.volume), c.trade_count) for c in live
    ] == expected
