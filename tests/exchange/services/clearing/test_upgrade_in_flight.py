"""Rules version 12 begins while an expiry or action is under way. Values are worked by hand.

ABC is at 102 and XYZ at 25. Alice has one ABC, and two calls at 90 that cost 300 each and expire on
the 19th. One is settled in cash. Bob wrote them, and has 200 ABC.
"""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.assets.test_overtaken import call_in_the_money
from tests.exchange.services.clearing.test_fences import at, order, waits_for
from tests.exchange.services.clearing.test_outage import restart
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.waiting import eventually

pytestmark = pytest.mark.usefixtures("without_fences")
slow = pytest.mark.slow

ACTIONS = {
    "split": {"ratio": "2:1"},
    "special_dividend": {"amount": "20", "pay_date": "2040-01-23"},
    "merger": {"ratio": "4", "new_symbol": "XYZ"},
}
PRICES = {"": "ABC 102", "split": "ABC 51", "special_dividend": "ABC 82", "merger": "XYZ 25"}
RESULTS = {
    "": ({"ABC": "101", "USD": "-8400"}, {"ABC": "100", "USD": "8400"}),
    "split": ({"ABC": "202", "USD": "-8400"}, {"ABC": "200", "USD": "8400"}),
    "special_dividend": ({"ABC": "101", "USD": "-6380"}, {"ABC": "100", "USD": "10400"}),
    "merger": ({"XYZ": "404", "USD": "-8600"}, {"XYZ": "400", "USD": "8600"}),
}


async def begin(desk, kind):
    await desk.option("D", "90")
    await desk.configure(instruments={"D": {"cash_settled": True}})
    await desk.trade("alice bob 1 D 3")
    await call_in_the_money(desk)
    if kind:
        await desk.announce("ABC", kind, 18, **ACTIONS[kind])


async def check_result(desk, kind):
    """The books are right, also when rebuilt, and no fence or hold is left."""
    for day in (24, 25):  # the test's clock does not wake clearing
        await desk.go(day)
    for is_rebuilt in (False, True):
        if is_rebuilt:
            await lose_database(desk)
        await desk.reconcile()
        assert (await desk.balances("alice"), await desk.balances("bob")) == RESULTS[kind]
    await desk.cash("bob", "-1")
    assert not await order(desk, "mm1", f"buy 1 {PRICES[kind]}")


@pytest.mark.parametrize(
    ("kind", "upgraded_at"),
    [
        ("split", (18, 15)),
        ("", (19, 21, 10)),
        *(
            pytest.param(kind, moment, marks=slow)
            for kind in ACTIONS
            for moment in [(17, 15), (18, 16), (19, 21, 10), (20, 15)]
        ),
    ],
)
async def test_an_upgrade_while_clearing_is_down(desk, kind, upgraded_at):
    await begin(desk, kind)
    await desk.venue.stop("clearing")
    await at(desk, *upgraded_at)
    assert (await desk.admin.upgrade_rules()).changed
    await at(desk, 21)
    await restart(desk)
    await check_result(desk, kind)


async def test_an_upgrade_in_the_expiry_delay_fences_the_expiry(desk):
    await begin(desk, "")
    await at(desk, 19, 21, 10)
    await desk.admin.upgrade_rules()
    await desk.configure(call_minutes=30)  # returns after a whole round of clearing
    await desk.venue.stop("clearing")
    await at(desk, 20)
    await waits_for("the expiry of D", desk.shares("bob", "ABC", -200))
    await restart(desk)
    await check_result(desk, "")


@slow
@pytest.mark.parametrize(
    ("kind", "command"),
    [
        ("", "transfer"),
        ("", "retire"),
        ("split", "split"),
        ("split", "adjust_option"),
        ("special_dividend", "lower_bids"),
        ("special_dividend", "reprice_unless_stale"),
        ("special_dividend", "adjust_option"),
        ("merger", "retire"),
        ("merger", "transfer"),
        ("merger", "adjust_option"),
    ],
)
async def test_an_upgrade_between_two_commands_of_an_event(desk, kind, command):
    async def is_stuck():
        status = await desk.call("GetClearingStatus")
        return status.refused_commands and not status.queued_commands

    await begin(desk, kind)
    with mock.patch.object(EngineCommandSender, command, side_effect=ValueError("out of range")):
        await at(desk, 18 if kind else 20)
        await eventually(is_stuck)
        await desk.admin.upgrade_rules()
        await at(desk, 21)
        await eventually(is_stuck)
    await desk.do("RetryClearingCommands")
    await check_result(desk, kind)
