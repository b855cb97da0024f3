"""A split reaches the engine before a delivery that clearing has booked in the old shares."""

from __future__ import annotations

import pytest

from tests.exchange.services.clearing.rig import january, set_clock
from tests.exchange.services.clearing.test_recovery import lose_database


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


async def test_an_outage_spans_an_ex_date_and_an_expiry(desk):
    await call_in_the_money(desk)
    await desk.announce("ABC", "split", 19, ratio="2:1")
    await desk.go(20)  # the books see both before they send anything
    assert await desk.balances("alice") == {"ABC": "202", "USD": "-9300"}
    assert await desk.balances("bob") == {"ABC": "200", "USD": "9300"}


async def test_an_acquirer_splits_on_the_day_of_the_merger(desk):
    await desk.shares("alice", "XYZ", 100)
    await desk.announce("XYZ", "merger", 10, ratio="1:4", new_symbol="ABC")
    await desk.announce("ABC", "split", 10, ratio="2:1")
    await desk.go(10)
    assert await desk.balances("alice") == {"ABC": "50"}
    assert await desk.lots("alice") == ["ABC 50 9000"]
