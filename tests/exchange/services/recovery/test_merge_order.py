"""Rebuilt clearing books merge the shards' logs in the recorded order, and repeat no command."""

from __future__ import annotations

import asyncio
import shutil
from contextlib import asynccontextmanager
from functools import partial
from unittest.mock import AsyncMock

import pytest

from exchange.client import AsyncClient
from exchange.model.store.namespaces import CLEARING_ORDER
from exchange.services.clearing.sender import EngineCommandSender
from exchange.services.runtime.hosting.runner import ServiceRunner
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.clearing.rig import january, open_desk, set_clock
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


@asynccontextmanager
async def brokerage(path):
    """Ann pays her broker 1 USD for each trade."""
    async with open_desk(path, start=sharded, edition="0.3") as desk:
        desk.client = lambda member: desk.venue.client(member, routed=True)
        await desk.admin.create_account("alice", "ann")
        await desk.configure(commissions={"alice": {"minimum": 1}})
        yield desk


async def cash(desk):
    (held,) = await desk.admin.portfolios("alice", "ann")
    return held.balances[0].cash


async def set_s2(v, *, is_down):
    await (v.stop_shard if is_down else v.start_shard)("s2")
    await eventually(lambda: v.context("clearing").shards[1].is_down == is_down)


async def read_s2_late(desk, day):
    await set_s2(desk.venue, is_down=True)
    await desk.venue.restart("clearing")
    await desk.go(day)
    await set_s2(desk.venue, is_down=False)
    await desk.idle()


async def forget_order(desk):
    """Make it a log of release 0.4."""
    for record in await desk.admin.list_records(CLEARING_ORDER):
        await desk.admin.delete_record(CLEARING_ORDER, record.key)


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_rebuild_books_late_events_where_the_former_books_did(tmp_path, restarts):
    async with brokerage(tmp_path) as desk:
        v = desk.venue
        await v.stop("clearing")
        for day in (9, 10):
            set_clock(tmp_path, january(day, 16))
            await desk.trade("alice bob 1 XYZ 20", "ann")
        await set_s2(v, is_down=True)
        await v.restart("clearing")
        await desk.go(11)
        if restarts:
            await v.stop("clearing")
        await set_s2(v, is_down=False)
        if restarts:
            await v.restart("clearing")
        await desk.go(12)
        entries = await desk.rows("ListClearingEntries")
        await lose_database(desk)
        assert await desk.rows("ListClearingEntries") == entries
        assert await cash(desk) == "-42"
        assert len(await desk.admin.list_records(CLEARING_ORDER)) == 1


async def test_a_database_that_is_lost_during_an_outage_is_rebuilt_in_the_same_order(tmp_path):
    async with brokerage(tmp_path) as desk:
        v = desk.venue
        await v.stop("clearing")
        await desk.trade("alice bob 1 XYZ 20", "ann")
        await desk.trade("alice bob 1 ABC 100", "ann")
        await set_s2(v, is_down=True)
        await v.restart("clearing")
        await desk.go(10)
        await v.stop("clearing")
        shutil.rmtree(tmp_path / "services/clearing")
        await v.start_shard("s2")
        await v.restart("clearing")
        await desk.go(11)
        assert not (await desk.call("GetClearingStatus")).refused_commands
        assert await cash(desk) == "-122"
        await desk.reconcile()


@pytest.mark.parametrize("later_trades", [0, 1])
async def test_a_commission_that_an_outage_delayed_is_charged_once(tmp_path, later_trades):
    async with brokerage(tmp_path) as desk:
        await desk.venue.stop("clearing")
        await desk.trade("alice bob 1 XYZ 20", "ann")
        await read_s2_late(desk, 10)
        for _ in range(later_trades):
            await desk.trade("alice bob 1 XYZ 20", "ann")
        await desk.go(11)
        assert await cash(desk) == (paid := str(-21 * (1 + later_trades)))
        await forget_order(desk)
        await exctl(desk.venue, "service", "rebuild", "clearing", "--yes")
        await desk.idle()
        assert await cash(desk) == paid


async def test_payments_that_were_made_as_one_sum_are_held(tmp_path):
    async with brokerage(tmp_path) as desk:
        v = desk.venue
        await v.stop("clearing")
        for day in (9, 10):
            set_clock(tmp_path, january(day, 16))
            await desk.trade("alice bob 1 XYZ 20", "ann")
        await read_s2_late(desk, 11)
        await desk.go(12)
        await forget_order(desk)
        await v.stop("clearing")
        shutil.rmtree(tmp_path / "services/clearing")
        await v.restart("clearing")
        held = (await desk.call("GetClearingStatus")).refused_commands
        assert (len(held), await cash(desk)) == (4, "-42")
        assert "commission 2040-01-11" in str(held)
        for account, amount in (("ann", "2"), ("alice", "-2")):
            await desk.admin.adjust_cash("alice", account, "USD", amount, reason="reversal")
        await desk.do("RetryClearingCommands")
        assert await cash(desk) == "-42"


async def test_a_lost_database_is_not_rebuilt_without_a_shard(tmp_path):
    async with brokerage(tmp_path) as desk:
        v = desk.venue
        await desk.trade("alice bob 1 XYZ 20", "ann")
        await desk.go(10)
        await v.stop("clearing")
        shutil.rmtree(tmp_path / "services/clearing")
        await set_s2(v, is_down=True)
        v.host.runners["clearing"] = ServiceRunner("clearing", v.host.shared)
        await asyncio.sleep(2)  # in which it must not book the home shard alone
        await set_s2(v, is_down=False)
        await v.rewound()
        await desk.idle()
        await desk.go(11)
        assert await cash(desk) == "-21"


async def test_a_command_that_an_outage_put_off_to_another_date_is_recognised(
    tmp_path, monkeypatch
):
    apply, unsent = AsyncClient.apply_ex_date, []

    async def stall(_, *arguments, **terms):
        unsent.append(partial(apply, desk.admin, *arguments, **terms))
        await asyncio.Event().wait()

    async with brokerage(tmp_path) as desk:
        v = desk.venue
        await desk.option("XYZC", "20", underlying="XYZ")
        monkeypatch.setattr(AsyncClient, "apply_ex_date", stall)
        action = {"symbol": "XYZ", "kind": "split", "ex_date": "2040-01-09", "ratio": "2:1"}
        await desk.call("AnnounceCorporateAction", action=action)
        (split,) = await eventually(lambda: unsent)
        await v.stop("clearing")
        await split()
        await set_s2(v, is_down=True)
        set_clock(tmp_path, january(10))
        await v.restart("clearing")
        await desk.call("GetClearingStatus")
        await set_s2(v, is_down=False)
        await v.restart("clearing")
        await desk.idle()
        monkeypatch.setattr(EngineCommandSender, "adjust_option", again := AsyncMock())
        await forget_order(desk)
        await exctl(v, "service", "rebuild", "clearing", "--yes")
        status = await desk.call("GetClearingStatus")
        assert (status.queued_commands, again.call_count) == (0, 0)
