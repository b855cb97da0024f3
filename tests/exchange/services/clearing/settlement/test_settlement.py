"""Cycles, netting, fails and the external depository."""

from __future__ import annotations

import pytest

from exchange.api.v1.risk_service_pb2 import AccountLimits
from exchange.client.messages import FeeSchedule
from tests.exchange.services.clearing.rig import confirmation, january, status_advice
from tests.service_rig import refusal


async def test_trades_are_netted_and_settle_on_their_business_day(desk):
    await desk.configure(holidays=["2040-01-10"], instruments={"XYZ": {"cycle": "t1"}})
    await desk.shares("bob", "ABC", 100)
    for trade in (
        "alice bob 10 ABC 100",
        "mm1 alice 4 ABC 101.5",
        "mm1 mm2 1 XYZ 25",
        "alice bob 0.5 BTC-USD 60000",
    ):
        await desk.trade(trade)
    assert await desk.obligations(
        "member net_qty net_amount settlement_date status", page_size=2
    ) == [
        "alice 6 -594 2040-01-12 provisional",
        "bob -10 1000 2040-01-12 provisional",
        "mm1 4 -406 2040-01-12 provisional",
        "mm1 1 -25 2040-01-11 provisional",
        "mm2 -1 25 2040-01-11 provisional",
    ]
    await desk.go(12)
    assert await desk.balances("alice", "settled") == {"BTC-USD": "0.5", "USD": "-30000"}
    await desk.admin.close_session()
    assert await desk.balances("alice", "settled") == {
        "ABC": "6",
        "BTC-USD": "0.5",
        "USD": "-30594",
    }


@pytest.mark.slow
async def test_the_mic_selects_the_calendar(desk):
    await desk.add("NY", "equity", "10", mic="XNYS")
    await desk.go(13)
    await desk.trade("alice bob 1 NY 10")
    assert await desk.obligations("settlement_date") == ["2040-01-18"] * 2


async def test_unsettled_proceeds_cannot_be_withdrawn(desk):
    await desk.configure(hold_unsettled=True)
    await desk.shares("bob", "ABC", 10)
    await desk.admin.set_withdrawal_hold("bob", "USD", "5")
    await desk.trade("alice bob 10 ABC 100")
    await desk.idle()
    assert await refusal(desk.cash("bob", "-1")) == "INSUFFICIENT_BALANCE"
    await desk.go(12)
    await desk.cash("bob", "-995")
    assert await refusal(desk.cash("bob", "-1")) == "INSUFFICIENT_BALANCE"


async def test_a_correction_adjusts_and_a_late_bust_reverses(desk):
    await desk.shares("bob", "ABC", 10)
    await desk.trade("alice bob 10 ABC 100")
    await desk.admin.correct_trade(1, "typo", price="99", qty=8)
    assert await desk.obligations() == ["alice ABC 8 -792", "bob ABC -8 792"]
    await desk.go(12)
    await desk.admin.bust_trade(1, "error")
    assert await desk.obligations() == ["alice ABC -8 792", "bob ABC 8 -792"]
    assert await desk.do("RunSettlement") == "2 settled, 0 failing, 0 pending"
    assert await desk.lots("bob") == ["ABC 10 900"]


async def test_a_fail_settles_partly_ages_is_bought_in_and_compensated(desk):
    await desk.configure(penalty_bp=10, buy_in_agent="mm1", buy_in_days=1, compensation_days=2)
    await desk.shares("bob", "ABC", 4)
    await desk.shares("mm1", "ABC", 5)
    await desk.trade("alice bob 10 ABC 100")
    await desk.go(12)
    assert await desk.obligations("net_qty net_amount age reason") == [
        "6 -600 1 awaits delivery",
        "-6 600 1 lacks securities",
    ]
    assert await desk.entries("penalty") == ["alice 0.6", "bob -0.6"]
    await desk.go(14)
    assert await desk.obligations("status", status="closed") == ["compensated"] * 2
    assert await desk.balances("mm1") == {"USD": "550"}
    assert await desk.balances("alice", "settled") == {"ABC": "9", "USD": "-888.7"}
    assert await desk.balances("bob", "settled") == {"USD": "338.7"}


async def test_opposite_fails_pair_off(desk):
    await desk.trade("alice bob 10 ABC 100")
    await desk.go(10)
    await desk.trade("bob alice 10 ABC 101")
    await desk.go(13)
    assert await desk.obligations() == []
    assert await desk.balances("alice", "settled") == {"USD": "10"}


async def test_a_cash_account_receives_only_what_it_pays_for(desk):
    await desk.configure(securities_lending=True)
    await desk.cash("alice", "350")
    await desk.trade("alice bob 10 ABC 100")
    await desk.admin.set_account_limits(
        "alice", "alice", AccountLimits(account_type="ACCOUNT_TYPE_CASH")
    )
    await desk.go(12)
    assert await desk.obligations("member net_qty reason") == ["alice 7 lacks cash"]


async def test_only_a_matching_confirmation_moves_money(desk):
    rpc = "SubmitDepositoryMessage"
    await desk.configure(depository="external")
    await desk.trade("alice bob 10 ABC 100")
    await desk.go(10)
    part = confirmation(1, 4, -400)
    await desk.refused("early confirmation", rpc, content=part)
    await desk.go(11)
    for _ in range(2):
        assert await desk.do(rpc, content=part, request_id="r") == "instruction 1: partly settled"
    rest = confirmation(1, 6, -600, "C2")
    for problem, content in {
        "duplicate confirmation 'C1'": part,
        "unknown instruction 9": confirmation(9, 4, -400),
        "SttldQty: '7'": confirmation(1, 7, -700, "C2"),
        "SttldQty: '-6'": confirmation(1, -6, -600, "C2"),
        "SttldAmt: '-599.99'": confirmation(1, 6, -599.99, "C2"),
        "Ccy: 'EUR'": rest.replace(b"USD", b"EUR"),
        "FinInstrmId: 'XYZ'": rest.replace(b"ABC", b"XYZ"),
        "malformed XML": rest[:-9],
        "DOCTYPE": rest.replace(b"?>", b'?><!DOCTYPE d [<!ENTITY e "6">]>').replace(
            b">6<", b">&e;<"
        ),
        "expected one sese": b"<a/>",
    }.items():
        await desk.refused(problem, rpc, content=content)
    assert await desk.balances("alice", "settled") == {"ABC": "4", "USD": "-400"}
    assert await desk.do(rpc, content=rest) == "instruction 1: settled"
    await desk.refused("late message", rpc, content=confirmation(1, 6, -600, "C3"))
    await desk.do(rpc, content=status_advice(2))
    assert await desk.obligations("member reason") == ["bob lacks securities"]


async def test_the_rounding_of_an_instruction_is_booked(desk):
    await desk.configure(depository="external")
    await desk.add("FINE", "equity", "1", tick_size="0.001")
    await desk.trade("alice bob 1 FINE 1.004")
    await desk.go(11)
    await desk.do("SubmitDepositoryMessage", content=confirmation(1, 1, -1, symbol="FINE"))
    assert await desk.entries("rounding") == ["rounding 0.004", "depository -0.004"]


async def test_shares_and_a_bond_that_are_read_in_one_page_are_netted_alike(desk):
    await desk.admin.set_fee_schedule(FeeSchedule(maker_ppm=1000, taker_ppm=2000))
    await desk.bond(january(11).replace(month=7))  # a coupon date is the settlement date
    for symbol in ("ABC", "BND"):
        await desk.admin.set_price_protection(symbol, 0)
    await desk.venue.stop("clearing")
    for trade in ("alice bob 10 ABC 100", "mm1 mm2 1 BND 99", "alice bob 5 ABC 102"):
        await desk.trade(trade)

    await desk.venue.restart("clearing")

    assert await desk.obligations(symbol="ABC") == ["alice ABC 15 -1510", "bob ABC -15 1510"]
    assert await desk.balances("alice", "settled") == {"USD": "-3.02"}
    assert await desk.balances("bob", "settled") == {"USD": "-1.51"}
    assert len(await desk.rows("ListClearedTrades", member="alice")) == 2
