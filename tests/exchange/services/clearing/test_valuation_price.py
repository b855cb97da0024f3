"""Clearing pays at the valuation price, or waits for one. ABC's reference price is 100."""

from __future__ import annotations

from datetime import timedelta

import pytest

from exchange.client.messages import Mark
from exchange.model.units import DAY_NS
from tests.exchange.services.clearing.rig import january
from tests.service_rig import refusal
from tests.waiting import eventually

EXPIRY = january(9, 21)


async def mark(desk, price, valid_ns=7 * DAY_NS):
    await desk.admin.set_marks([Mark(symbol="ABC", mark_price=price)], valid_ns)
    await desk.idle()


async def alarm(desk, text):
    alarms = desk.venue.context("clearing").alarms
    await eventually(lambda: text in alarms.get("price", "") if text else not alarms.get("price"))


async def ten_calls(desk):
    await desk.option("C", "99", expiry_time=EXPIRY)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 10 C 0.01")


async def test_a_close_out_waits_after_a_single_print(desk):
    await desk.trade("alice bob 1000 ABC 100")
    await desk.trade("mm2 bob 1 ABC 85")
    await desk.do("DeclareDefault", member="alice", successor="mm1")
    await alarm(desk, "far from 100; state it with `exctl marks set ABC")
    assert await desk.balances("mm1") == {}
    await mark(desk, "98")
    assert await desk.balances("mm1") == {"ABC": "1000", "USD": "-98000"}
    await alarm(desk, "")


async def test_options_wait_for_a_final_price_while_their_underlying_is_stale(desk):
    await ten_calls(desk)
    await mark(desk, "104", 1)
    early = desk.of("alice").call("ExerciseOption", symbol="C", qty="1")
    assert await refusal(early) == "STALE_PRICE"
    await desk.go(10)
    await desk.venue.restart("clearing")
    await alarm(desk, "104 of ABC is stale; state it with `exctl clearing final-price ABC")
    assert await desk.balances("alice") == {"C": "10", "USD": "-10"}
    await desk.do("SetFinalPrice", symbol="ABC", price="101")
    assert await desk.balances("alice") == {"USD": "1990"}
    await alarm(desk, "")


@pytest.mark.parametrize(
    ("supplied", "qty", "cash"), [("", 9, "990"), ("", 10, "4990"), ("101", 10, "1990")]
)
async def test_an_auction_decides_unless_it_is_thin_or_a_mark_is_given(desk, supplied, qty, cash):
    await ten_calls(desk)
    if supplied:
        await mark(desk, supplied)
    await desk.go(EXPIRY + timedelta(minutes=1))
    await desk.admin.set_phase("ABC", "closing_auction")
    await desk.trade(f"mm1 mm2 {qty} ABC 104")
    await desk.admin.set_phase("ABC", "closed")
    await desk.go(10)
    assert await desk.balances("alice") == {"USD": cash}


async def test_a_fail_is_not_compensated_at_a_stale_price(desk):
    await desk.configure(compensation_days=1, default_cycle="T+0")
    await desk.trade("alice bob 10 ABC 100")
    await mark(desk, "90", 1)
    await desk.go(january(9, 16))
    await desk.go(11)
    await alarm(desk, "waits another day")
    await desk.refused("is stale; state a price", "CompensateFail", obligation_id=2)
    await mark(desk, "110")
    await desk.go(12)
    assert await desk.balances("alice") == {"USD": "210"}
    await alarm(desk, "")


async def test_a_dividend_comes_off_the_valuation_price(desk):
    await desk.admin.set_price_protection("ABC", 1000)
    await desk.client("bob").submit_order("ABC", "sell", 1, "108")
    await desk.client("alice").submit_order("ABC", "buy", 1, "108")
    await desk.announce("ABC", "cash_dividend", 9, amount="2")
    assert (await desk.admin.get_instrument("ABC")).reference_price == 99 * 10**9
