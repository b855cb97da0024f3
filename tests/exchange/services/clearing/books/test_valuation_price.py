"""Clearing pays at the valuation price, or waits for one. ABC's reference price is 100."""

from __future__ import annotations

from datetime import timedelta

import pytest

from exchange.client.messages import Instrument, Mark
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


async def cross(desk, qty, price):
    """A trade under price protection, whose guard price moves in steps of 1 %."""
    await desk.client("bob").submit_order("ABC", "sell", qty, price)
    assert not (await desk.client("mm2").submit_order("ABC", "buy", qty, price)).is_rejected


async def quote(desk, bid, ask):
    await desk.client("mm2").submit_order("ABC", "buy", 100, bid)
    await desk.client("bob").submit_order("ABC", "sell", 100, ask)


async def pass_reviews(desk, count):
    for number in range(count):
        await desk.go(january(9, 16) + timedelta(seconds=1.5 * number))


@pytest.mark.parametrize("last_lot", ["108", "100", "95"])
async def test_an_option_does_not_expire_at_a_lagging_guard_price(desk, last_lot):
    await ten_calls(desk)
    await cross(desk, 500, "108")
    await cross(desk, 1, last_lot)
    await pass_reviews(desk, 1)
    await desk.venue.restart("clearing")
    await desk.go(10)
    assert await desk.balances("alice") == {"C": "10", "USD": "-10"}
    await alarm(desk, "lags behind trades at 108")
    await desk.do("SetFinalPrice", symbol="ABC", price="108")
    assert await desk.balances("alice") == {"USD": "8990"}


@pytest.mark.parametrize("price", [92, 100], ids=["the guard follows", "the trades return"])
@pytest.mark.usefixtures("without_fences")
async def test_a_close_out_goes_on_when_the_guard_price_meets_the_market(desk, price):
    await desk.shares("alice", "ABC", 1000)
    await cross(desk, 500, "92")
    await desk.do("DeclareDefault", member="alice", successor="mm1")
    assert await desk.balances("mm1") == {}
    await alarm(desk, "99 of ABC lags behind trades at 92")
    await (quote(desk, "91.99", "92.01") if price == 92 else cross(desk, 500, "100"))
    await pass_reviews(desk, 14)
    assert await desk.balances("mm1") == {"ABC": "1000", "USD": f"-{price}000"}
    await alarm(desk, "")


@pytest.mark.parametrize(("is_quoted", "cash"), [(False, "-990"), (True, "-920")])
async def test_neither_one_lot_nor_old_trades_block_a_close_out(desk, is_quoted, cash):
    await desk.shares("alice", "ABC", 10)
    await cross(desk, 500, "100")
    await cross(desk, 1, "92")
    if is_quoted:
        await quote(desk, "91.99", "92.01")
    await pass_reviews(desk, 14)
    await desk.do("DeclareDefault", member="alice", successor="mm1")
    assert await desk.balances("mm1") == {"ABC": "10", "USD": cash}


async def test_a_buy_in_waits_for_a_lagging_guard_price(desk):
    await desk.configure(buy_in_agent="mm1", buy_in_days=1, default_cycle="T+0")
    await desk.shares("mm1", "ABC", 500)
    await cross(desk, 500, "108")
    await desk.go(11)
    assert await desk.entries("buy-in") == []
    await alarm(desk, "waits another day, as the price 101 of ABC lags behind trades at 108")


@pytest.mark.usefixtures("without_fences")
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


async def valuation(desk):
    await desk.admin.put_record("test", "clock", b"")  # timers that are due fire before it
    (row,) = await desk.admin.valuations(["ABC"])
    return int(row.price), row.is_stale


@pytest.mark.parametrize("protection_bp", [0, 1000])
@pytest.mark.parametrize("day", ["quiet", "traded", "closed"])
async def test_a_stale_price_stays_stale_over_a_dividend(desk, day, protection_bp):
    await desk.admin.set_price_protection("ABC", protection_bp)
    await desk.shares("alice", "ABC", 10)
    if day != "quiet":
        await cross(desk, 5, "100")
    await mark(desk, "104", 1)
    await desk.announce("ABC", "cash_dividend", 10, amount="2")
    if day == "closed":
        await desk.admin.close_session()
    await desk.go(10)
    if day == "closed":
        assert await valuation(desk) == (102, True)
        await desk.venue.restart("clearing")
        await desk.admin.open_session()
        await desk.idle()
    assert await valuation(desk) == (102, True)
    await desk.refused("is stale", "DeclareDefault", member="alice", successor="mm1")
    await mark(desk, "90")
    await desk.do("DeclareDefault", member="alice", successor="mm1")
    assert await desk.balances("mm1") == {"ABC": "10", "USD": "-900"}


async def test_an_operator_approves_a_move_but_a_close_and_a_dividend_do_not(desk):
    async def prices():
        (row,) = await desk.admin.valuations(["ABC"])
        return row.price, row.lending_price

    await desk.admin.set_price_protection("ABC", 1000)
    await desk.admin.set_phase("ABC", "closing_auction")
    await cross(desk, 5, "300")
    await desk.admin.close_session()
    await desk.announce("ABC", "cash_dividend", 10, amount="2")
    await desk.go(january(10, 9))
    assert await prices() == ("298", "98")
    same = Instrument(symbol="ABC", reference_price=298 * 10**9)
    assert (await desk.admin.get_instrument("ABC")).reference_price == same.reference_price
    await desk.admin.update_instrument(same, ["reference_price"])
    assert await prices() == ("298", "")


async def test_a_stale_price_stays_stale_over_a_split_and_a_dividend(desk):
    await mark(desk, "104", 1)
    await desk.announce("ABC", "split", 10, ratio="2:1")
    await desk.announce("ABC", "cash_dividend", 10, amount="2")
    await desk.go(10)
    assert await valuation(desk) == (50, True)


async def test_a_mark_that_is_supplied_before_the_open_replaces_a_stale_price(desk):
    await mark(desk, "104", 1)
    await desk.admin.close_session()
    await desk.announce("ABC", "cash_dividend", 10, amount="2")
    await desk.go(10)
    await mark(desk, "90")
    await desk.admin.open_session()
    await desk.idle()
    assert await valuation(desk) == (90, False)
