"""What the engine holds back while the clearing service is down."""

from __future__ import annotations

import pytest
from grpc import StatusCode

from exchange.client import ClientError, OverloadedError
from exchange.client.errors import Fault
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market.active_rules import ActiveRules
from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.rig import january, open_desk, set_clock
from tests.exchange.services.clearing.test_risk_model import account, money, owed
from tests.service_rig import refusal
from tests.waiting import eventually


async def bid(desk, symbol, price):
    return (await desk.client("alice").submit_order(symbol, "buy", 1, price)).reject_reason


async def stop_after(desk, key):
    records = desk.venue.context("clearing").records
    await eventually(lambda: records.get(CLEARING_PROGRESS, key))
    await desk.venue.stop("clearing")


async def restart(desk):
    await desk.venue.restart("clearing")
    await desk.idle()


async def test_the_market_opens_without_a_share_until_that_is_split(desk):
    bob = desk.client("bob")
    await bob.submit_order("ABC", "sell", 10, "100", tif="GTC", cl_ord_id="s")
    await desk.client("alice").submit_order("ABC", "buy", 4, "100")
    await desk.announce("ABC", "split", 10, ratio="2:1")
    await desk.admin.close_session()
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(10))
    with pytest.raises(ClientError, match="a corporate action is due"):
        await desk.admin.open_session("ABC")
    await desk.admin.open_session()
    assert await bid(desk, "ABC", "100") == R.INSTRUMENT_HALTED
    assert not await bid(desk, "XYZ", "25")
    await restart(desk)
    assert not await bid(desk, "ABC", "50")
    order = await bob.get_order("s")
    assert (order.order_qty, order.cum_qty, order.avg_px) == (20, 9, 50 * 10**9)


async def test_a_dividend_holds_a_share_and_a_canceled_one_does_not(desk):
    for symbol in ("XYZ", "ABC"):
        await desk.announce(symbol, "cash_dividend", 10, amount="1")
    await desk.do("CancelCorporateAction", action_id=1)
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(10))
    assert await bid(desk, "ABC", "100") == R.INSTRUMENT_HALTED
    assert not await bid(desk, "XYZ", "25")
    await restart(desk)
    assert not await bid(desk, "ABC", "99")


async def test_an_announcement_warns_unless_the_engine_has_its_ex_date(desk, monkeypatch):
    async def overloaded(*_, **__):
        raise OverloadedError(Fault(StatusCode.RESOURCE_EXHAUSTED, "QUEUE_FULL", "full", True))

    async def split(symbol, day):
        action = {"symbol": symbol, "kind": "split", "ratio": "2:1", "ex_date": f"2040-01-{day}"}
        return (await desk.call("AnnounceCorporateAction", action=action)).summary

    assert "halt" not in await split("ABC", 12)
    monkeypatch.setattr(EngineCommandSender, "hold_ex_date", overloaded)
    assert "halt" not in await split("ABC", 13)
    assert "halt ABC yourself" in await split("ABC", 11)
    assert "halt XYZ yourself" in await split("xyz", 10)


async def test_proceeds_that_clearing_has_not_seen_cannot_be_withdrawn(desk):
    await desk.cash("bob", "50")
    await desk.configure(hold_unsettled=True)
    await stop_after(desk, "held_through")
    await desk.trade("alice bob 10 ABC 100")
    with pytest.raises(ClientError, match="clearing has yet to see"):
        await desk.cash("bob", "-51")
    await desk.cash("bob", "-50")
    await restart(desk)
    assert await refusal(desk.cash("bob", "-1")) == "INSUFFICIENT_BALANCE"
    await desk.configure(hold_unsettled=False)
    records = desk.venue.context("clearing").records
    await eventually(lambda: not records.get(CLEARING_PROGRESS, "held_through"))
    await desk.cash("bob", "-1000")


@pytest.mark.parametrize(
    ("kind", "terms", "price", "held"),
    [
        ("split", {"ratio": "2:1"}, 50, {"ABC": "20"}),
        (
            "cash_dividend",
            {"amount": "1", "pay_date": "2040-01-12"},
            99,
            {"ABC": "10", "USD": "10"},
        ),
    ],
)
async def test_an_action_announced_under_rules_10_is_held_after_the_upgrade(
    tmp_path, monkeypatch, *, kind, terms, price, held
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    async with open_desk(tmp_path, edition=None) as desk:
        await desk.shares("bob", "ABC", 10)
        await desk.announce("ABC", kind, 10, **terms)
        assert (await desk.admin.upgrade_rules()).changed
        await desk.idle()
        await desk.venue.stop("clearing")
        set_clock(desk.path, january(10))
        assert await bid(desk, "ABC", "100") == R.INSTRUMENT_HALTED
        await restart(desk)
        assert not await bid(desk, "ABC", str(price))
        assert (await desk.admin.get_instrument("ABC")).reference_price == price * 10**9
        await desk.go(12)
        assert await desk.balances("bob") == held


@pytest.mark.parametrize("loses_a_trade", [False, True])
async def test_settled_cash_can_be_withdrawn_after_a_fork_without_a_new_trade(desk, loses_a_trade):
    await desk.cash("bob", "50")
    await desk.configure(hold_unsettled=True)
    await desk.trade("alice bob 10 ABC 100")

    def held_through():
        record = desk.venue.context("clearing").records.get(CLEARING_PROGRESS, "held_through")
        return int(record.value) if record else 0

    await eventually(lambda: held_through() == 1)
    point = desk.venue.fork_point()
    if loses_a_trade:
        await desk.trade("alice bob 5 ABC 100")
        await eventually(lambda: held_through() == 2)
    await desk.venue.fork(point)
    await desk.venue.rewound()
    await eventually(lambda: held_through() > 2)  # trade ids have jumped
    assert await refusal(desk.cash("bob", "-51")) == "INSUFFICIENT_BALANCE"
    await desk.cash("bob", "-50")
    assert await money(desk, "bob", "cash withdrawable") == "1000 0"


@pytest.mark.parametrize(("coupon_day", "left"), [(13, "1.33"), (11, "31")])
async def test_accrued_interest_stays_reserved_until_it_is_debited(desk, coupon_day, left):
    """A coupon is 30, so 31 are reserved. On the 11th, 178 days have accrued, or none."""
    await desk.bond(january(coupon_day).replace(month=7))
    await account(desk, "alice", "cash", "1020.99")
    await stop_after(desk, "interest")
    assert await bid(desk, "BND", "99") == R.INSUFFICIENT_CASH
    await desk.cash("alice", "0.01")
    await desk.trade("alice bob 1 BND 99")
    assert await money(desk, "alice", "cash withdrawable") == "31 0"
    assert await bid(desk, "XYZ", "25") == R.INSUFFICIENT_CASH
    await restart(desk)
    assert await money(desk, "alice", "cash withdrawable") == f"{left} {left}"
    assert await owed(desk) == []
