"""R20: an outage of clearing refuses requests, and changes no result. Values are worked by hand."""

from __future__ import annotations

from contextlib import ExitStack
from decimal import Decimal
from unittest import mock

import pytest

from exchange.client import ClientError
from exchange.client.away_fill import AwayFill
from exchange.client.messages import AccountLimits, Instrument, Mark
from exchange.client.rejections import explain_shortfall
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import EX_DATES
from exchange.rpc.catalogue import request_for
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.assets.test_overtaken import call_in_the_money
from tests.exchange.services.clearing.rig import january, set_clock
from tests.exchange.services.clearing.test_outage import restart
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_risk_model import account, exercise, owed
from tests.service_rig import refusal
from tests.waiting import eventually


async def at(desk, day, hour=15, minute=0):
    """Move the clock while clearing is down."""
    set_clock(desk.path, january(day, hour).replace(minute=minute))
    await desk.admin.put_record("test", "clock", b"")


async def holds(desk, member, name=""):
    (held,) = await desk.admin.portfolios(member, account=name or member)
    found = {row.currency: Decimal(row.cash) for row in held.balances}
    found |= {row.symbol: row.qty for row in held.holdings}
    return {unit: amount for unit, amount in found.items() if amount}


async def order(desk, member, text, **more):
    side, qty, symbol, price = text.split()
    return (await desk.client(member).submit_order(symbol, side, qty, price, **more)).reject_reason


async def waits_for(event, request):
    with pytest.raises(ClientError, match=f"{event} is due") as refused:
        await request
    assert refused.value.reason == "AWAITS_CLEARING"


async def refuse_until(desk, action, day):
    """Let time pass while one kind of clearing's commands is refused."""

    async def is_stuck():
        status = await desk.call("GetClearingStatus")
        return status.refused_commands and not status.queued_commands

    with mock.patch.object(EngineCommandSender, action, side_effect=ValueError("out of range")):
        await at(desk, day)
        await eventually(is_stuck)


@pytest.mark.promise(
    "back-office/outages.md", "What an expiry has taken cannot be spent on its shard"
)
async def test_what_an_expiry_has_taken_cannot_be_spent(desk, monkeypatch):
    monkeypatch.setattr("exchange.node.market.fence_watch.PERIOD_S", 0.01)
    await desk.option("P", "110", "put")
    await desk.option("C", "90")
    await account(desk, "alice", "cash", "300")
    await account(desk, "bob", "cash", "9300")
    for symbol in ("ABC", "XYZ"):
        await desk.shares("alice", symbol, 100)
    await desk.trade("alice mm1 1 P 3")
    await desk.trade("bob mm1 1 C 3")
    assert not await order(desk, "bob", "buy 100 XYZ 24", tif="GTC")
    await desk.venue.stop("clearing")
    await at(desk, 19, 21, 32)

    assert await order(desk, "alice", "sell 100 ABC 100") == R.AWAITS_CLEARING
    await waits_for("the expiry of C", desk.cash("bob", "-9000"))
    assert not await order(desk, "mm2", "sell 100 XYZ 24", tif="IOC")
    await desk.trade("mm2 alice 100 XYZ 25")

    async def alarms():
        return " ".join((await desk.admin.status()).nodes[0].alarms)

    await eventually(alarms)
    assert "clearing has yet to apply the expiry of C" in await alarms()
    await restart(desk)
    assert await holds(desk, "alice") == {"USD": 13_500}
    assert await holds(desk, "bob") == {"ABC": 100}
    await desk.cash("alice", "-13500")


async def test_a_call_that_expired_worthless_liquidates_nothing(desk):
    await desk.option("C", "105")
    await account(desk, "bob", "margin", "1")
    await desk.shares("bob", "XYZ", 1400)
    await desk.trade("mm1 bob 10 C 3")
    await desk.venue.stop("clearing")
    await at(desk, 20, 14)
    await order(desk, "mm2", "buy 5000 XYZ 24.50")
    await desk.trade("mm1 mm2 1000 ABC 118")
    for moment in ((14, 1), (15, 5), (15, 10)):
        await at(desk, 20, *moment)
    await restart(desk)
    assert await holds(desk, "bob") == {"USD": 3001, "XYZ": 1400}


async def test_a_dividend_fences_a_short_but_not_a_paid_for_holding(desk):
    await account(desk, "bob", "margin", "50000")
    await account(desk, "alice", "cash", "100001")
    await desk.trade("alice bob 1000 ABC 100")
    await desk.announce("ABC", "special_dividend", 10, amount="40", pay_date="2040-01-12")
    day_ns = 24 * 3600 * 10**9
    await desk.admin.set_marks([Mark(symbol="ABC", mark_price="100")], day_ns // 2)
    await desk.venue.stop("clearing")
    await at(desk, 10)

    event, mark = "the corporate action on ABC", Mark(symbol="ABC", mark_price="61")
    await waits_for(event, desk.cash("bob", "-1"))
    await waits_for(event, desk.admin.set_marks([mark], day_ns))
    await waits_for(event, desk.admin.resume("why", symbol="ABC"))
    await desk.admin.set_marks([mark, Mark(symbol="XYZ", mark_price="26")], day_ns)
    await desk.cash("alice", "-1")
    await restart(desk)
    assert await refusal(desk.cash("bob", "-20001")) == "INSUFFICIENT_BALANCE"
    await desk.cash("bob", "-20000")


async def test_deliveries_wait_for_a_split_a_coupon_and_a_maturity(desk):
    await desk.bond(january(12, 0))
    await desk.shares("alice", "BND", 10)
    await desk.shares("alice", "XYZ", 2500)
    await desk.announce("XYZ", "split", 10, ratio="1:25")
    await desk.venue.stop("clearing")
    await at(desk, 11)
    await waits_for("the corporate action on XYZ", desk.shares("alice", "XYZ", -2500))
    await waits_for("the corporate action on XYZ", desk.shares("bob", "XYZ", 100))
    await waits_for("the coupon of BND", desk.shares("alice", "BND", -10))
    await at(desk, 12)
    await waits_for("the expiry of BND", desk.shares("alice", "BND", -10))
    await restart(desk)
    assert await holds(desk, "alice") == {"USD": 10_300, "XYZ": 100}


@pytest.mark.parametrize(
    ("kind", "terms", "gain"),
    [("split", {"ratio": "2:1"}, 900), ("merger", {"ratio": "4", "new_symbol": "XYZ"}, 700)],
)
async def test_an_action_and_an_expiry_use_the_prices_of_their_due_times(desk, kind, terms, gain):
    await desk.option("C", "90")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 100 ABC 102")
    await desk.announce("ABC", kind, 18, **terms)
    await desk.refused("state its final price after that", "SetFinalPrice", symbol="C", price="51")
    await desk.venue.stop("clearing")
    await at(desk, 23)
    repriced = Instrument(symbol="ABC", reference_price=52 * 10**9)
    await waits_for("on ABC", desk.admin.update_instrument(repriced, ["reference_price"]))
    await desk.trade("mm1 mm2 100 XYZ 26")
    await restart(desk)
    await lose_database(desk)
    assert await holds(desk, "alice") == {"USD": gain}


async def test_an_expiry_takes_its_price_after_an_action_that_has_waited(desk):
    await desk.option("C", "90")
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 1 C 3")
    dividend = {"symbol": "ABC", "kind": "cash_dividend", "amount": "4", "ex_date": "2040-01-18"}
    with mock.patch.object(
        EngineCommandSender, "hold_ex_date", side_effect=ValueError("out of range")
    ):
        await desk.call("AnnounceCorporateAction", action=dividend)
        await refuse_until(desk, "hold_ex_date", 20)
    await desk.do("RetryClearingCommands")
    await desk.go(21)
    assert await holds(desk, "alice") == {"USD": -300 + 600}


async def test_options_wait_for_their_terms_after_a_split_by_hand(desk):
    await desk.option("C", "90")
    await desk.trade("alice bob 1 C 3")
    await desk.venue.stop("clearing")
    await desk.admin.close_session("ABC")
    await desk.admin.apply_ex_date("ABC", "by hand", ratio=(2, 1))
    await desk.admin.open_session("ABC")
    assert await order(desk, "mm1", "buy 1 C 3", tif="IOC") == R.INSTRUMENT_HALTED
    await restart(desk)
    assert (await holds(desk, "alice"))["C"] == 2
    assert not await order(desk, "mm1", "buy 1 C 3", tif="IOC")


async def test_a_refused_delivery_keeps_its_fence_and_the_split_behind_it(desk):
    await call_in_the_money(desk)
    await desk.announce("ABC", "split", 20, ratio="1:3")
    await desk.option("LATER", "20", underlying="XYZ", expiry_time=january(26))
    await desk.trade("alice mm1 1 LATER 3")
    await refuse_until(desk, "transfer", 20)
    await waits_for("on ABC", exercise(desk, "alice", "LATER"))
    assert await holds(desk, "bob") == {"USD": 300, "ABC": 200, "C": -1}
    assert await refusal(desk.cash("bob", "-1")) == "AWAITS_CLEARING"
    await desk.do("RetryClearingCommands")
    assert await holds(desk, "bob") == {"USD": 9402, "ABC": 33}
    await desk.cash("bob", "-1")


async def test_no_account_waits_for_the_indices_of_a_merger(desk):
    await desk.shares("bob", "ABC", 100)
    await desk.announce("ABC", "merger", 10, ratio="4", new_symbol="XYZ")
    await refuse_until(desk, "merge_indices", 10)
    await desk.shares("bob", "XYZ", -400)
    await desk.do("RetryClearingCommands")
    assert await holds(desk, "bob") == {}


async def test_the_hold_for_an_action_of_today_does_not_date_from_midnight(desk):
    action = {"symbol": "ABC", "kind": "split", "ex_date": "today", "ratio": "2:1"}
    with mock.patch.object(EngineCommandSender, "split", side_effect=ValueError("out of range")):
        await desk.call("AnnounceCorporateAction", action=action)
        await refuse_until(desk, "split", 9)
    (hold,) = await desk.admin.list_records(EX_DATES)
    await desk.do("RetryClearingCommands")
    assert int(hold.value) > (january(9).timestamp() - 60) * 10**9


async def test_interest_that_the_engine_has_refused_keeps_its_fence(desk):
    await desk.configure(
        interest={"USD": {"debit_bp": 900}}, default_cycle="immediate", hold_unsettled=False
    )
    await account(desk, "bob", "margin", "100000")
    await desk.trade("bob mm1 2000 ABC 100")
    await refuse_until(desk, "declare_owed", 10)
    await desk.call("SetClearingRules", rules_json="{}")  # it waits for a round
    await waits_for("the daily interest on loans", desk.cash("bob", "-1"))
    await desk.do("RetryClearingCommands")


async def test_a_retired_option_stops_no_later_split(desk):
    await desk.option("C", "110", expiry_time=january(9, 21))
    await desk.shares("bob", "ABC", 100)
    for day in range(10, 15):
        await desk.announce("ABC", "split", day, ratio="103:100")
    await desk.go(15)
    assert (await holds(desk, "bob"))["ABC"] == 115


async def test_an_abandoned_option_gets_nothing_for_a_rounded_multiplier(desk):
    await desk.option("C", "90")
    await desk.trade("alice bob 1 C 3")
    await desk.go(january(19, 21).replace(minute=10))
    await desk.announce("ABC", "split", 19, ratio="1:3")
    await desk.of("alice").call("ExerciseOption", symbol="C", qty="1", abandon=True)
    await desk.go(20)
    assert await holds(desk, "alice") == {"USD": -300}


async def test_what_an_exercise_delivers_stays_until_clearing_has_set_its_holds(desk):
    await desk.configure(hold_unsettled=True)
    await desk.option("C", "90")
    await account(desk, "alice", "cash", "9400")
    await account(desk, "bob", "cash", "100")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 3")
    await desk.go(12)
    await desk.whole_round()
    await desk.venue.stop("clearing")
    await desk.admin.call(
        request_for(
            "ApplyExercise", symbol="C", qty=1, member="alice", account="alice", reason="by phone"
        )
    )
    assert await refusal(desk.cash("bob", "-9000")) == "INSUFFICIENT_BALANCE"
    assert await refusal(desk.shares("alice", "ABC", -100)) == "INSUFFICIENT_BALANCE"

    await desk.venue.restart("clearing")
    await desk.whole_round()
    await desk.cash("bob", "-400")  # the deposit and the premium
    await desk.cash("alice", "-100")
    assert await refusal(desk.cash("bob", "-1")) == "INSUFFICIENT_BALANCE"
    assert await refusal(desk.shares("alice", "ABC", -100)) == "INSUFFICIENT_BALANCE"


async def test_an_exercise_in_cash_takes_the_writers_shares_at_once(desk):
    await desk.option("C", "90")
    await account(desk, "alice", "cash", "300")
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 3")
    await desk.cash("bob", "-301")
    await desk.venue.stop("clearing")
    await desk.admin.apply_exercise("alice", "alice", "C", 1, reason="why", cash_settled=True)
    assert (await holds(desk, "alice"), await holds(desk, "bob")) == ({"ABC": 10}, {"ABC": 90})
    await restart(desk)


async def test_a_commission_counts_from_the_order_on(desk):
    async def wire(amount):
        await desk.admin.adjust_cash("alice", "client", "USD", amount, reason="wire")

    await desk.configure(commissions={"alice": {"bp": 50}})
    await desk.venue.stop("clearing")
    await desk.admin.create_account("alice", "client")
    await wire("100499")
    assert await order(desk, "alice", "buy 1000 ABC 100", account="client") == R.INSUFFICIENT_CASH
    await wire("1")
    assert not await order(desk, "alice", "buy 1000 ABC 100", account="client")
    assert await refusal(wire("-1")) == "INSUFFICIENT_BALANCE"
    await order(desk, "mm1", "sell 1000 ABC 100")
    assert await refusal(wire("-1")) == "INSUFFICIENT_BALANCE"
    await at(desk, 10)
    await order(desk, "mm1", "buy 10 ABC 100")
    await order(desk, "alice", "sell 10 ABC 100", account="client")
    await restart(desk)
    assert await holds(desk, "alice", "client") == {"USD": 1000, "ABC": 990}
    assert await owed(desk) == ["alice -5"]
    await desk.go(11)
    assert (await owed(desk), await holds(desk, "alice")) == ([], {"USD": 505})


async def test_interest_on_a_loan_counts_from_each_midnight_on(desk):
    await desk.configure(
        interest={"USD": {"debit_bp": 900}}, default_cycle="immediate", hold_unsettled=False
    )
    await account(desk, "bob", "margin", "100000")
    await desk.trade("bob mm1 2000 ABC 100")
    await desk.venue.stop("clearing")
    await at(desk, 23)
    await desk.trade("mm1 bob 2000 ABC 100")
    await waits_for("the daily interest on loans", desk.cash("bob", "-100000"))
    await restart(desk)

    async def is_counted():
        return await refusal(desk.cash("bob", "-99651")) == "INSUFFICIENT_BALANCE"

    await eventually(is_counted)
    await desk.cash("bob", "-99650")
    await desk.go(january(1).replace(month=2))
    assert (await holds(desk, "bob"), await owed(desk)) == ({}, [])


@pytest.mark.promise(
    "back-office/outages.md",
    "An account in debt sells beyond its protection price only if its equity covers the loss",
)
async def test_an_account_in_debt_cannot_give_its_shares_away(desk):
    await account(desk, "bob", "cash", "10000")
    await order(desk, "mm1", "sell 100 ABC 100")
    await order(desk, "bob", "buy 100 ABC 100")
    assert not await order(desk, "bob", "sell 50 ABC 1")
    legs = [
        {"member": "bob", "account": "bob", "asset": "USD", "amount": "-10000"},
        {"asset": "USD", "amount": "10000"},
    ]
    await desk.admin.transfer(legs, "recall", allow_overdraft=True)
    assert await order(desk, "bob", "sell 50 ABC 1") == R.PRICE_OUT_OF_BAND
    await order(desk, "alice", "buy 100 ABC 1")
    assert await holds(desk, "bob") == {"USD": -10_000, "ABC": 100}
    assert not await order(desk, "bob", "sell 50 ABC 99")


async def test_a_margin_account_cannot_withdraw_what_it_has_to_pay(desk):
    await desk.bond(january(12, 0).replace(month=4))
    await account(desk, "bob", "margin", "2000")
    await desk.shares("bob", "XYZ", 1000)
    await desk.whole_round()
    await desk.venue.stop("clearing")
    await desk.trade("bob mm1 1 BND 100")
    assert await refusal(desk.cash("bob", "-970")) == "INSUFFICIENT_BALANCE"
    await desk.cash("bob", "-969")  # 31/30 of a coupon of 30 stays
    await restart(desk)
    assert await owed(desk) == []


async def test_the_reserve_for_accrued_interest_liquidates_nobody(desk):
    await desk.bond(january(8, 0).replace(month=7))
    await account(desk, "bob", "margin", "5310")
    await desk.whole_round()
    await desk.venue.stop("clearing")
    await desk.trade("bob mm1 10 BND 100")
    await order(desk, "mm2", "buy 100 BND 64")
    day_ns = 24 * 3600 * 10**9
    await desk.admin.set_marks([Mark(symbol="BND", mark_price="64")], day_ns)
    for moment in ((15, 1), (16, 5), (16, 10)):  # equity is 1,710 less 310; 1,600 must stay
        await at(desk, 9, *moment)
    assert (await desk.admin.portfolios("bob"))[0].balances[0].HasField("call_deadline")
    await restart(desk)
    assert (await holds(desk, "bob"))["BND"] == 10


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_resting_buy_gives_way_to_a_stated_final_price(desk, is_killed):
    await desk.option("C", "105")
    await account(desk, "bob", "cash", "10800")
    await desk.trade("bob mm1 1 C 3")
    assert not await order(desk, "bob", "buy 100 XYZ 24", tif="GTC")
    submit = Bookkeeper.submit

    async def logged_last(keeper, request):
        """Nothing that the service does after this reaches the engine."""
        stack.enter_context(mock.patch("exchange.services.clearing.due_records.write"))
        return await submit(keeper, request)

    with ExitStack() as stack:
        if is_killed:
            stack.enter_context(mock.patch.object(Bookkeeper, "submit", logged_last))
        await desk.call("SetFinalPrice", symbol="C", price="107")
        await desk.venue.stop("clearing")
    await at(desk, 19, 21, 32)
    await order(desk, "mm2", "sell 100 XYZ 24", tif="IOC")
    await restart(desk)
    assert await holds(desk, "bob") == {"ABC": 100}


async def client_account(desk, cash, **terms):
    await desk.configure(commissions={"alice": terms})
    await desk.admin.create_account("alice", "client")
    await desk.admin.adjust_cash("alice", "client", "USD", cash, reason="wire")


async def test_a_commission_is_debited_and_released_in_one_command(desk):
    await client_account(desk, "2000", bp=50)
    await order(desk, "mm1", "sell 10 ABC 100")
    await order(desk, "alice", "buy 10 ABC 100", account="client")
    with mock.patch.object(
        EngineCommandSender, "release_commissions", side_effect=ValueError("unused")
    ):
        await desk.go(10)
    assert await owed(desk) == []
    assert await holds(desk, "alice", "client") == {"USD": 995, "ABC": 10}


async def test_a_carried_order_accrues_one_minimum_a_day_in_an_outage(desk):
    await client_account(desk, "2000", minimum=7, per="order")
    await desk.venue.stop("clearing")
    await order(desk, "alice", "buy 10 ABC 100", account="client", tif="GTC")
    for expected in ("alice -7", "alice -14"):
        for _ in range(2):
            await order(desk, "mm1", "sell 1 ABC 100")
        assert await owed(desk) == [expected]
        await desk.admin.close_session()
        await at(desk, 10)
        await desk.admin.open_session()
    await restart(desk)
    assert await holds(desk, "alice", "client") == {"USD": 1586, "ABC": 4}


async def test_a_broker_waits_for_the_commission_that_its_client_cannot_pay(desk):
    await client_account(desk, "310", minimum=10)
    for _ in range(3):
        await order(desk, "mm1", "sell 1 ABC 100")
    await order(desk, "alice", "buy 3 ABC 100", account="client")
    await desk.go(10)
    assert await holds(desk, "alice", "client") == {"ABC": 3}
    assert (await holds(desk, "alice"), await owed(desk)) == ({"USD": 10}, ["alice -20"])
    why = await explain_shortfall(desk.admin, "alice", "client", "ABC", Decimal(3))
    assert why.endswith("until it has deposited the 20 USD that it owes")
    await desk.admin.adjust_cash("alice", "client", "USD", "25", reason="wire")
    await desk.go(11)
    assert (await holds(desk, "alice"), await owed(desk)) == ({"USD": 30}, [])


async def test_a_margin_account_pays_its_broker_no_more_than_its_equity(desk):
    await client_account(desk, "200", minimum=80)
    limits = AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
    await desk.admin.set_account_limits("alice", "client", limits)
    for _ in range(3):
        await order(desk, "mm1", "sell 1 ABC 100")
    await order(desk, "alice", "buy 3 ABC 100", account="client")
    await desk.go(10)
    assert (await holds(desk, "alice"), await owed(desk)) == ({"USD": 200}, ["alice -40"])


async def test_a_deficit_lowers_the_commissions_of_all_currencies_once(desk):
    await desk.add("EURUSD", "crypto", "1", base_asset="EUR")
    await desk.add("E", "equity", "100", currency="EUR")
    await client_account(desk, "120", minimum=80)
    await desk.admin.set_account_limits("alice", "client", AccountLimits())
    for symbol in ("ABC", "E"):
        await desk.trade(f"alice mm1 1 {symbol} 100", "client")
    limits = AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
    await desk.admin.set_account_limits("alice", "client", limits)
    await desk.do("RunSettlement")
    assert await holds(desk, "alice") == {"EUR": 40, "USD": 80}


async def test_orders_accrue_their_minimum_again_at_a_midnight_within_the_trading_day(desk):
    await desk.configure(zone="America/New_York")
    await client_account(desk, "2000", minimum=7, per="order")
    await desk.venue.stop("clearing")
    await order(desk, "alice", "buy 10 ABC 100", account="client", tif="GTC")
    for day, hour, expected in (9, 16, "-7"), (10, 4, "-7"), (10, 5, "-14"), (10, 6, "-14"):
        set_clock(desk.path, january(day, hour).replace(minute=1))
        await order(desk, "mm1", "sell 1 ABC 100")
        assert await owed(desk) == [f"alice {expected}"]
    await restart(desk)
    await desk.go(11)
    assert await holds(desk, "alice", "client") == {"USD": 1586, "ABC": 4}


async def test_proceeds_stay_until_the_loan_that_they_repay_has_borne_its_last_interest(desk):
    rules = '{"interest": {"USD": {"debit_bp": 3600}}, "default_cycle": "T+1"}'
    assert "hold_unsettled is now on" in await desk.do("SetClearingRules", rules_json=rules)
    await account(desk, "bob", "margin", "10000")
    await desk.shares("mm1", "ABC", 200)
    await desk.cash("mm1", "20000")
    await desk.trade("bob mm1 200 ABC 100")
    await desk.go(11)
    await desk.trade("mm1 bob 200 ABC 100")
    assert await refusal(desk.cash("bob", "-9980")) in {"INSUFFICIENT_BALANCE", "AWAITS_CLEARING"}
    await desk.go(13)
    assert await owed(desk) == ["bob -20"]  # the nights after the 10th and the 11th


async def test_a_stated_hold_wins_over_the_edition(desk):
    await desk.configure(hold_unsettled=False)
    rules = '{"interest": {"USD": {"debit_bp": 3600}}}'
    assert await desk.do("SetClearingRules", rules_json=rules) == "rules changed"


async def test_a_futures_last_payment_earns_interest_from_its_due_day(desk):
    await desk.configure(interest={"USD": {"credit_bp": 3600}})
    await desk.add("FUT", "future", "200", contract_multiplier=1000, expiry_time=january(30, 21))
    await desk.trade("alice bob 1 FUT 200")
    await desk.call("SetFinalPrice", symbol="FUT", price="210")
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(2).replace(month=2))
    await desk.admin.close_session()
    await restart(desk)
    assert await holds(desk, "alice") == {"USD": 10_020}  # 10 a day on January 30 and 31


async def test_unsettled_shares_cannot_be_delivered(desk):
    await desk.configure(hold_unsettled=True)
    await desk.shares("alice", "ABC", 5)
    await desk.shares("bob", "ABC", 20)
    await desk.trade("alice bob 10 ABC 100")
    await desk.configure(hold_unsettled=True)  # it waits for a round
    with pytest.raises(ClientError, match="the purchase has not settled"):
        await desk.shares("alice", "ABC", -6)
    await desk.venue.stop("clearing")
    await desk.trade("alice bob 10 ABC 100")
    with pytest.raises(ClientError, match="clearing has yet to see"):
        await desk.shares("alice", "ABC", -6)
    await desk.shares("alice", "ABC", -5)
    await restart(desk)
    await desk.go(12)
    await desk.configure(hold_unsettled=True)
    await desk.shares("alice", "ABC", -20)


@pytest.mark.parametrize(("day", "cash"), [(9, -980), (10, -1000)])
async def test_a_fill_at_another_venue_is_entitled_by_its_own_time(desk, day, cash):
    await desk.announce("ABC", "cash_dividend", 10, amount="2", pay_date="2040-01-10")
    await desk.announce("ABC", "split", 11, ratio="2:1")
    await desk.go(11)
    time_ms = str(int(january(day).timestamp()) * 1000)
    fill = AwayFill("east", "buy", "20", "ABC", "1000", "USD", "0", time_ms)
    whose = {"member": "alice", "account": "alice"}
    legs = [
        {"symbol": "ABC", "qty": 20, **whose},
        {"symbol": "ABC", "qty": -20},
        {"asset": "USD", "amount": "-1000", **whose},
        {"asset": "USD", "amount": "1000"},
    ]
    await desk.admin.transfer(legs, fill.reason(), allow_overdraft=True, request_id="algo:1")
    await desk.reconcile()
    assert await holds(desk, "alice") == {"USD": cash, "ABC": 20}
