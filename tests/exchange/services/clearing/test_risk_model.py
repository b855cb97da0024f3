"""Clearing and the engine share one risk model: amounts owed, exercise, margin and marks."""

from __future__ import annotations

import asyncio
import json
from unittest import mock

import pytest

from exchange.client import ClientError
from exchange.client.messages import AccountLimits, MarginTerms, Mark, RunawayLimits
from exchange.model.reject import RejectReason
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.clearing.notices import NoticeQueues
from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.service_rig import refusal
from tests.waiting import eventually


async def account(desk, member, kind, cash):
    limits = AccountLimits(account_type=f"ACCOUNT_TYPE_{kind.upper()}")
    await desk.admin.set_account_limits(member, member, limits)
    await desk.cash(member, cash)


async def money(desk, member, names="cash equity"):
    return lines((await desk.admin.portfolios(member))[0].balances, names)[0]


async def owed(desk):
    return lines(await desk.admin.amounts_owed(), "member amount")


async def exercise(desk, member, symbol, qty="1", **more):
    return (await desk.of(member).call("ExerciseOption", symbol=symbol, qty=qty, **more)).summary


async def margins(desk):
    return lines(await desk.rows("ListExposures"), "member scenario_loss requirement")


async def test_a_dividend_counts_from_its_ex_date(desk):
    for member in ("alice", "bob"):
        await account(desk, member, "margin", "5000")
    await desk.trade("alice bob 100 ABC 100")
    await desk.admin.close_session("ABC")
    await desk.announce("ABC", "special_dividend", 9, amount="35", pay_date="2040-01-20")
    await desk.admin.open_session("ABC")
    await desk.trade("mm1 mm2 1 ABC 65")
    await desk.go(january(9, 16))
    assert await owed(desk) == ["alice 3500", "bob -3500"]
    assert (await money(desk, "alice"), await money(desk, "bob")) == ("-5000 5000", "15000 5000")
    assert not (await desk.admin.portfolios("alice"))[0].balances[0].HasField("call_deadline")
    assert await refusal(desk.cash("bob", "-8500")) == "INSUFFICIENT_BALANCE"
    await lose_database(desk)
    await desk.go(20)
    assert await owed(desk) == []
    assert (await money(desk, "alice"), await money(desk, "bob")) == ("-1500 5000", "11500 5000")


async def test_amounts_owed_are_rounded_and_follow_a_bust(desk):
    await desk.trade("alice bob 3 ABC 100")
    await desk.trade("alice mm1 1 ABC 100")
    await desk.announce("ABC", "cash_dividend", 9, amount="0.125", pay_date="2040-01-13")
    assert await owed(desk) == ["alice 0.5", "bob -0.38", "mm1 -0.12"]
    await desk.admin.bust_trade(1, "error")
    await desk.idle()
    assert await owed(desk) == ["alice 0.12", "mm1 -0.12"]
    await desk.configure(decimals={"USD": 0})  # nothing is left to pay
    await desk.go(13)
    assert await owed(desk) == []


async def test_a_coupon_and_merger_cash_are_owed_until_they_are_paid(desk):
    await desk.bond(january(13).replace(month=7))
    await desk.trade("alice bob 2 BND 99")
    await desk.trade("mm1 mm2 2 XYZ 25")
    await desk.announce("XYZ", "merger", 10, amount="30", pay_date="2040-01-13")
    await desk.go(10)
    assert await owed(desk) == ["mm1 60", "mm2 -60"]
    await desk.go(11)  # trades now settle on the coupon date
    assert await owed(desk) == ["alice 60", "bob -60", "mm1 60", "mm2 -60"]
    await desk.go(13)
    assert await owed(desk) == []
    assert await desk.entries("coupon") == ["alice 60", "bob -60"]


async def test_the_engine_refuses_an_exercise_that_is_not_funded(desk):
    await desk.option("C", "20", underlying="XYZ")
    await desk.option("P", "30", "put", underlying="XYZ")
    await account(desk, "alice", "cash", "1000")
    await desk.trade("alice mm1 1 C 5")
    await desk.trade("alice mm1 1 P 5")
    with pytest.raises(ClientError, match=r"2,?000") as caught:
        await exercise(desk, "alice", "C", request_id="first")
    assert caught.value.reason == "INSUFFICIENT_CASH"
    assert await refusal(exercise(desk, "alice", "P")) == "INSUFFICIENT_POSITION"
    await desk.cash("alice", "2000")
    assert await refusal(exercise(desk, "alice", "C", request_id="first")) == "INSUFFICIENT_CASH"
    await desk.client("alice").submit_order("C", "sell", 1, "6")
    assert await refusal(exercise(desk, "alice", "C")) == "INSUFFICIENT_POSITION"
    await desk.admin.cancel_all("make room")
    twice = (exercise(desk, "alice", "C", request_id="second") for _ in range(2))
    assert await asyncio.gather(*twice) == ["exercised 1 C"] * 2
    await lose_database(desk)
    assert await exercise(desk, "alice", "C", request_id="second") == "exercised 1 C"
    assert await desk.balances("alice") == {"P": "1", "XYZ": "100"}
    assert await desk.obligations(symbol="XYZ") == ["alice XYZ 100 -2000", "mm1 XYZ -100 2000"]


async def test_an_operators_exercise_is_booked_too(desk):
    await desk.option("C", "95")
    await desk.trade("alice bob 2 C 6")
    await desk.admin.apply_exercise("alice", "alice", "C", 1, reason="phone", cash_settled=True)
    assert await desk.balances("bob") == {"C": "-1", "USD": "700"}
    assert await desk.lots("alice", "pnl", closed=True) == ["-100"]


async def test_expiry_settles_in_cash_what_a_cash_account_cannot_fund(desk):
    await desk.option("C", "95")
    await desk.option("P", "110", "put")
    await account(desk, "alice", "cash", "12200")
    await account(desk, "bob", "cash", "1100")
    for trade in ("alice mm1 3 C 6", "bob mm2 1 P 11"):
        await desk.trade(trade)
    await desk.go(20)
    assert await desk.balances("alice") == {"ABC": "100", "USD": "1900"}
    assert await desk.balances("mm1") == {"ABC": "-100", "USD": "10300"}
    assert await desk.balances("bob") == {"USD": "1000"}


async def test_a_special_dividend_keeps_a_call_covered(desk):
    await desk.option("C", "105")
    await desk.announce("ABC", "special_dividend", 10, amount="35")
    await desk.go(10)
    option = await desk.admin.get_instrument("C")
    assert (option.contract_multiplier, option.option.strike_price) == (100, 70 * 10**9)


async def test_clearing_margin_follows_the_engines_strategies_and_marks(desk):
    await desk.configure(instruments={name: {"cycle": "immediate"} for name in ("ABC", "XYZ")})
    await desk.option("C", "110")
    await desk.shares("mm1", "ABC", 100)
    await desk.trade("alice bob 1 C 3")
    await desk.trade("alice mm1 1 C 3")
    await desk.do("RunSettlement", through_date="2040-01-10")
    # Paid in full; 20 % of 100 less 10 out of the money; covered.
    assert await margins(desk) == ["alice 600 0", "bob 1000 1300", "mm1 0 300"]
    await desk.admin.set_marks([Mark(symbol="ABC", mark_price="150")], 3600 * 10**9)
    assert (await margins(desk))[1] == "bob 3000 7000"  # never below the intrinsic value


async def test_clearing_margin_follows_instrument_terms_and_calendar_spreads(desk):
    for symbol in ("F1", "F2"):
        await desk.add(symbol, "future", "50")
    terms = {"initial_amount": "11", "maintenance_amount": "10", "spread_group": "F1"}
    spread = {"spread_initial_amount": "3", "spread_maintenance_amount": "2"}
    await desk.admin.set_margin_terms(
        [MarginTerms(symbol="F1", **terms, **spread), MarginTerms(symbol="F2", **terms)]
    )
    await desk.trade("alice bob 5 F1 50")
    await desk.trade("mm1 alice 5 F2 50")
    assert await margins(desk) == ["alice 10 10", "bob 50 50", "mm1 50 50"]


async def test_model_prices_are_supplied_to_the_engine(tmp_path):
    async with open_desk(tmp_path, config={"clearing": {"option_marks_s": 0.05}}) as desk:
        await desk.option("C", "100", expiry_time=january(8).replace(year=2041))
        await desk.admin.set_margin_terms([MarginTerms(symbol="ABC", scan_bp=1500)])

        async def supplied():
            return [row for row in await desk.admin.marks(["C"]) if row.scenarios]

        (row,) = await eventually(supplied)
        # At the money for a year at 30 %: 100 * (2 * N(0.15) - 1).
        assert float(row.current_mark) == pytest.approx(11.92, abs=0.01)
        prices = [*map(float, row.scenarios)]
        assert prices == sorted(prices)
        assert prices[4] < float(row.mark_price) < prices[5]


async def test_an_upgrade_declares_what_is_already_owed(old_desk):
    desk = old_desk
    await desk.option("C", "95")
    await desk.trade("alice bob 10 ABC 100")
    await desk.trade("mm1 mm2 1 C 6")
    await desk.announce("ABC", "special_dividend", 9, amount="20", pay_date="2040-01-13")
    assert (await desk.admin.get_instrument("C")).contract_multiplier == 125
    assert await exercise(desk, "mm1", "C") == "exercised 1 C"
    assert await owed(desk) == []
    await desk.admin.upgrade_rules()
    await desk.idle()
    assert await owed(desk) == ["alice 200", "bob -200"]
    await lose_database(desk)
    await desk.go(13)
    assert await owed(desk) == []
    assert await desk.entries("dividend") == ["alice 200", "bob -200"]


async def test_members_are_told_of_forced_orders_and_runaway_limits(tmp_path, monkeypatch):
    monkeypatch.setattr(NoticeQueues, "start", lambda *_: None)  # the notices stay in their queue
    config = {
        "smtp": {"host": "127.0.0.1", "security": "none", "sender": "ccp@venue.test"},
        "notify": [{"member": "alice", "email": "ops@alice.test"}],
    }
    async with open_desk(tmp_path, config={"clearing": config}) as desk:
        await account(desk, "alice", "margin", "5000")
        await desk.trade("alice bob 100 ABC 100")
        await desk.trade("mm1 mm2 1000 ABC 66")
        await desk.client("mm1").submit_order("ABC", "buy", 100, "66")
        for hour in (16, 18):
            await desk.go(january(9, hour))
        limits = RunawayLimits(member="alice", window_ns=3600 * 10**9, max_executions=1)
        await desk.admin.set_runaway_limits(limits)
        await desk.trade("mm2 alice 1 ABC 66.5")
        await desk.idle()
        rows = await desk.venue.context("clearing").stores[0].rows(NOTICES.select())
    notices = {one["type"]: one["data"] for one in (json.loads(row.body) for row in rows)}
    forced, tripped = notices["account_margin.forced_order"], notices["runaway.tripped"]
    assert (forced["symbol"], forced["equity"], forced["requirement"]) == ("ABC", "1600", "1650")
    assert (tripped["measure"], tripped["limit"]) == ("executions", "1")


@pytest.mark.parametrize(
    ("kind", "is_cash_settled", "deposit", "holder", "writer"),
    [
        ("cash", True, "101", {"ABC": "13", "USD": "61"}, {"ABC": "87", "USD": "40"}),
        ("margin", True, "1", {"ABC": "13", "USD": "-39"}, {"ABC": "87", "USD": "40"}),
        ("cash", False, "101", {"ABC": "13", "USD": "61"}, {"ABC": "87", "USD": "40"}),
        ("cash", False, "1", {"ABC": "12", "USD": "1"}, {"ABC": "88"}),
    ],
)
async def test_a_covered_writer_without_cash_pays_in_shares(
    desk, *, kind, is_cash_settled, deposit, holder, writer
):
    """The call is worth 1,300, and its writer has only the premium of 1."""
    await desk.option("C", "90", expiry_time=january(9, 21))
    await desk.configure(instruments={"C": {"cash_settled": is_cash_settled}})
    await account(desk, "alice", kind, deposit)
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 0.01")
    await desk.cash("bob", "-1")
    await desk.trade("mm1 mm2 1 ABC 103")
    await desk.go(10)
    assert (await desk.balances("alice"), await desk.balances("bob")) == (holder, writer)


@pytest.mark.parametrize(
    ("deposit", "holder", "writer"),
    [
        ("102", {"ABC": "13", "USD": "61"}, {"ABC": "187", "USD": "42"}),
        ("2", {"ABC": "12", "USD": "3"}, {"ABC": "188"}),
    ],
)
async def test_an_early_exercise_in_cash_overdraws_no_covered_writer(desk, deposit, holder, writer):
    await desk.option("C", "90")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await account(desk, "alice", "cash", deposit)
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 200)
    await desk.trade("alice bob 2 C 0.01")
    await desk.trade("mm1 mm2 1 ABC 103")
    await exercise(desk, "alice", "C")
    await desk.idle()
    await lose_database(desk)
    assert await desk.balances("bob") == writer | {"C": "-1"}
    assert await desk.balances("alice") == holder | {"C": "1"}
    await exercise(desk, "alice", "C")
    await desk.idle()
    assert float(await money(desk, "bob", "cash")) >= 0
    await desk.reconcile()


async def covered_call_in_cash(desk):
    await desk.option("C", "90")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await account(desk, "alice", "cash", "101")
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 0.01")
    await desk.trade("mm1 mm2 1 ABC 103")


@pytest.mark.usefixtures("without_fences")
async def test_a_holder_cannot_spend_what_pays_for_the_writers_shares(desk):
    await covered_call_in_cash(desk)

    async def hang(**_):
        await asyncio.Event().wait()

    with mock.patch.object(EngineCommandSender, "transfer", side_effect=hang) as transfer:
        call = asyncio.create_task(exercise(desk, "alice", "C"))
        await eventually(lambda: transfer.called)
        call.cancel()
        await desk.venue.stop("clearing")
    withdrawal = desk.admin.adjust_cash("alice", "alice", "USD", "-100", reason="withdrawal")
    assert await refusal(withdrawal) == "INSUFFICIENT_BALANCE"
    order = await desk.client("alice").submit_order("ABC", "buy", 1, "103")
    assert order.reject_reason == RejectReason.INSUFFICIENT_CASH
    await desk.venue.restart("clearing")
    await desk.idle()
    assert await money(desk, "alice", "cash withdrawable") == "61 61"
    await desk.reconcile()


@pytest.mark.usefixtures("without_fences")
async def test_no_cash_stays_reserved_after_an_exercise_or_its_refusal(desk):
    await covered_call_in_cash(desk)
    await desk.client("alice").submit_order("C", "sell", 1, "13")
    assert await refusal(exercise(desk, "alice", "C")) == "INSUFFICIENT_POSITION"
    await desk.idle()
    assert await owed(desk) == []
    await desk.admin.cancel_all("test", symbol="C")
    await exercise(desk, "alice", "C")
    assert await money(desk, "alice", "cash withdrawable") == "61 61"
    await lose_database(desk)
    assert await owed(desk) == []
    await desk.reconcile()
