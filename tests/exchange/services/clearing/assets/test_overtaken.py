"""A split reaches the engine before a delivery that clearing has booked in the old shares."""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.rig import january, set_clock
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.waiting import eventually


async def call_in_the_money(desk):
    """At expiry alice has 101 shares and -9,300 USD, and bob has 100 shares and 9,300 USD."""
    await desk.option("C", "90")
    await desk.shares("alice", "ABC", 1)
    await desk.shares("bob", "ABC", 200)
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 1 ABC 102")
    await desk.idle()


@pytest.mark.parametrize(
    ("ratio", "holder", "writer", "lots"),
    [
        ((2, 1), ("202", "-9300"), ("200", "9300"), ["2", "200"]),
        ((3, 2), ("151", "-9266"), ("150", "9300"), ["1", "150"]),
        ((1, 3), ("33", "-9096"), ("33", "9402"), ["33"]),
    ],
)
@pytest.mark.usefixtures("without_fences")
async def test_a_split_by_hand_converts_what_expired_in_an_outage(
    desk, ratio, holder, writer, lots
):
    await call_in_the_money(desk)
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(20))
    await desk.admin.close_session("ABC")
    await desk.admin.split_instrument("ABC", *ratio, "by hand")
    await desk.venue.restart("clearing")
    for is_rebuilt in (False, True):
        if is_rebuilt:
            await lose_database(desk)
        await desk.reconcile()
        for member, (shares, cash) in (("alice", holder), ("bob", writer)):
            assert await desk.balances(member) == {"ABC": shares, "USD": cash}
        assert await desk.lots("alice", "qty") == lots


@pytest.mark.usefixtures("without_fences")
async def test_the_conversion_waits_for_a_refused_delivery(desk):
    async def refused(count):
        return len((await desk.call("GetClearingStatus")).refused_commands) == count

    await call_in_the_money(desk)
    with mock.patch.object(EngineCommandSender, "transfer", side_effect=ValueError("out of range")):
        set_clock(desk.path, january(20))
        await desk.admin.close_session("ABC")
        await eventually(lambda: refused(1))
    await desk.admin.split_instrument("ABC", 1, 3, "by hand")
    await eventually(lambda: refused(2))
    assert all(one.qty >= 0 for one in await desk.client("alice").positions())
    await desk.do("RetryClearingCommands")
    assert await desk.balances("alice") == {"ABC": "33", "USD": "-9096"}


async def test_no_fence_stops_a_split_by_hand_of_an_acquirer(desk):
    await desk.shares("alice", "XYZ", 100)
    await desk.announce("XYZ", "merger", 10, ratio="1:4", new_symbol="ABC")
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(10))
    await desk.admin.close_session("ABC")
    await desk.admin.split_instrument("ABC", 3, 2, "by hand")
    await desk.venue.restart("clearing")
    await desk.reconcile()
    assert await desk.balances("alice") == {"ABC": "37", "USD": "33.33"}  # 37.5 at 66.67


async def test_an_acquirer_splits_on_the_day_of_the_merger(desk):
    await desk.shares("alice", "XYZ", 100)
    await desk.announce("XYZ", "merger", 10, ratio="1:4", new_symbol="ABC")
    await desk.announce("ABC", "split", 10, ratio="2:1")
    await desk.go(10)
    assert await desk.balances("alice") == {"ABC": "50"}
    assert await desk.lots("alice") == ["ABC 50 9000"]
