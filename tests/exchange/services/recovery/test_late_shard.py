"""An event waits for the trades that its shard made before it went down. Values by hand."""

from __future__ import annotations

import shutil
from datetime import UTC, datetime, timedelta

import pytest

from exchange.client import instrument
from exchange.client.clearing_calls import Clearing
from exchange.model.store.namespaces import SYMBOLS
from tests.exchange.services.clearing.rig import Desk, january, set_clock
from tests.exchange.services.clearing.test_fences import holds
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_shards_in_an_outage import two_shards
from tests.exchange.services.recovery.test_merge_order import set_s2
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

slow = pytest.mark.slow
DIVIDEND = {"amount": "1", "pay_date": "2040-01-10"}


async def miss_a_trade(desk, trade, day):
    """A day comes while s2 is down, with a trade that clearing has not read."""
    await desk.whole_round()
    await desk.venue.stop("clearing")
    await desk.trade(trade)
    await stand_still(desk, day)


async def stand_still(desk, day):
    await desk.venue.stop_shard("s2")
    await desk.venue.restart("clearing")
    set_clock(desk.path, january(day))
    await desk.shards[0].admin.put_record("test", "clock", b"")
    alarms = desk.venue.context("clearing").alarms
    await eventually(lambda: "shard s2 is unavailable" in alarms.get("standstill", ""))


async def bring_back(desk, day):
    await set_s2(desk.venue, is_down=False)
    await desk.at(day)
    await desk.whole_round()


@slow
@pytest.mark.parametrize(
    ("kind", "terms", "held"),
    [
        ("cash_dividend", DIVIDEND, {"XYZ": 10, "USD": 760}),
        ("split", {"ratio": "2:1"}, {"XYZ": 20, "USD": 750}),
        ("merger", {"amount": "30", "pay_date": "2040-01-10"}, {"USD": 1050}),
    ],
)
async def test_an_action_counts_a_trade_that_is_read_late(tmp_path, kind, terms, held):
    async with two_shards(tmp_path) as desk:
        await desk.open_account("alice", "cash", 0, 1000)
        await desk.announce("XYZ", kind, 10, **terms)
        await miss_a_trade(desk, "alice mm1 10 XYZ 25", 11)
        await bring_back(desk, 11)
        assert await holds(desk.shards[1], "alice") == held

        entries = await desk.rows("ListClearingEntries")
        await lose_database(desk)
        assert await desk.rows("ListClearingEntries") == entries


async def test_an_expiry_counts_a_trade_that_is_read_late(tmp_path):
    async with two_shards(tmp_path) as desk:
        await desk.option("C", "20", underlying="XYZ")
        await desk.open_account("alice", "cash", 0, 3000)
        await miss_a_trade(desk, "alice mm1 1 C 3", 20)
        assert (await desk.call("GetClearingStatus")).business_date < "2040-01-20"
        hasty = Clearing(desk.venue.operator(timeout=1))
        # The client retries until its deadline, which can cut off the last attempt's answer.
        for _ in range(20):
            if (reason := await refusal(hasty.call("RunSettlement"))) != "OUTCOME_UNKNOWN":
                break
        assert reason == "SHARD_UNAVAILABLE"
        await bring_back(desk, 20)
        assert await holds(desk.shards[1], "alice") == {"XYZ": 100, "USD": 700}


@slow
async def test_a_symbol_with_an_unreadable_placement_counts_as_the_down_shards(tmp_path):
    async with two_shards(tmp_path) as desk:
        await desk.open_account("alice", "cash", 0, 1000)
        await desk.announce("XYZ", "cash_dividend", 10, **DIVIDEND)
        await desk.whole_round()
        await desk.venue.stop("clearing")
        await desk.trade("alice mm1 10 XYZ 25")
        home = desk.shards[0].admin
        await home.put_record(SYMBOLS, "XYZ", b"{")
        await stand_still(desk, 11)
        await home.put_record(SYMBOLS, "XYZ", b'{"shard": "s2"}')
        await bring_back(desk, 11)
        assert await holds(desk.shards[1], "alice") == {"XYZ": 10, "USD": 760}


@slow
@pytest.mark.parametrize("unread", ["trade", "listing", "arrival", "departure", "visit"])
async def test_a_coupon_counts_a_trade_that_is_read_late(tmp_path, unread):
    terms = {"face_value": 1000, "coupon": "6", "coupons_per_year": 2, "day_count": "thirty_360"}
    terms |= {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "reference_price": "100"}
    issue, expiry = (january(18).replace(year=year) for year in (2039, 2041))
    bond = instrument("BND", "bond", issue_time=issue, expiry_time=expiry, **terms)

    async def list_bond():
        await desk.admin.create_instrument(bond, shard="s1" if unread == "arrival" else "s2")
        await desk.admin.open_session("BND")

    async with two_shards(tmp_path) as desk:
        await desk.open_account("alice", "cash", 0, 2000)
        if unread not in {"listing", "visit"}:
            await list_bond()
        await desk.whole_round()
        await desk.venue.stop("clearing")
        if unread in {"listing", "visit"}:
            await list_bond()
        elif unread == "arrival":
            await desk.admin.move_symbol("BND", "s2")
        await desk.trade("alice mm1 1 BND 100")
        if unread in {"departure", "visit"}:
            await desk.admin.move_symbol("BND", "s1")
        await stand_still(desk, 20)
        await bring_back(desk, 20)
        assert "alice 30" in await desk.entries("coupon")


@slow
async def test_an_expiry_waits_for_an_exercise_that_the_shards_longer_delay_allows(tmp_path):
    async with two_shards(tmp_path) as desk:
        await desk.configure(expiry_delay_minutes=120)
        await desk.option("C", "20", underlying="XYZ")
        await desk.open_account("alice", "cash", 0, 9000)
        await desk.trade("alice mm1 2 C 3")
        await desk.go(19)
        await desk.whole_round()
        await set_s2(desk.venue, is_down=True)
        await desk.configure(expiry_delay_minutes=0)
        alice = Clearing(desk.venue.client("alice", timeout=1))
        assert await refusal(alice.call("ExerciseOption", symbol="C", qty="1")) == "OUTCOME_UNKNOWN"
        await desk.venue.stop("clearing")
        await desk.venue.start_shard("s2")
        await desk.at(19, 22)
        await desk.venue.restart("clearing")
        await desk.whole_round()
        await desk.whole_round()
        assert await holds(desk.shards[1], "alice") == {"XYZ": 200, "USD": 4400}


@slow
async def test_a_quiet_venue_stands_still_before_a_request_is_logged(tmp_path):
    async with sharded(tmp_path, "clearing") as v:
        desk = Desk(tmp_path, v.admin, v.client)
        expiry = datetime.now(UTC) + timedelta(seconds=6)
        await desk.option("C", "20", underlying="XYZ", expiry_time=expiry)
        await desk.whole_round()
        await v.stop_shard("s2")
        await eventually(lambda: "standstill" in v.context("clearing").alarms)
        assert "stands still" in (await desk.call("GetClearingStatus")).waits[0]
        await v.start_shard("s2")
        await eventually(lambda: "standstill" not in v.context("clearing").alarms)


@slow
async def test_books_that_are_lost_while_they_wait_count_the_trade_too(tmp_path):
    async with two_shards(tmp_path) as desk:
        await desk.open_account("alice", "cash", 0, 1000)
        await desk.announce("XYZ", "cash_dividend", 10, **DIVIDEND)
        await miss_a_trade(desk, "alice mm1 10 XYZ 25", 11)
        await desk.venue.stop("clearing")
        shutil.rmtree(tmp_path / "services/clearing")
        await desk.venue.start_shard("s2")
        await desk.venue.restart("clearing")
        await desk.at(11)
        await desk.whole_round()
        assert await holds(desk.shards[1], "alice") == {"XYZ": 10, "USD": 760}


@slow
async def test_an_event_of_another_shard_does_not_wait(tmp_path):
    async with two_shards(tmp_path) as desk:
        await desk.open_account("alice", "cash", 1000, 0)
        await desk.trade("alice mm1 10 ABC 100")
        await desk.announce("ABC", "cash_dividend", 10, **DIVIDEND)
        await desk.announce("XYZ", "split", 12, ratio="2:1")
        await set_s2(desk.venue, is_down=True)
        set_clock(tmp_path, january(11))
        await desk.shards[0].admin.put_record("test", "clock", b"")

        async def is_paid():
            return await holds(desk.shards[0], "alice") == {"ABC": 10, "USD": 10}

        await eventually(is_paid)
        await bring_back(desk, 11)
