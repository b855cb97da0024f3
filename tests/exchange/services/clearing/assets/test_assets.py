"""Corporate actions, options, futures and bonds."""

from __future__ import annotations

import time

import pytest

from exchange.client import instrument
from exchange.model.enums import InstrumentStatus
from tests.exchange.services.clearing.rig import Desk, january, lines, open_desk
from tests.service_rig import refusal, venue
from tests.waiting import eventually


async def test_a_dividend_goes_to_cum_buyers_and_is_owed_by_shorts(desk):
    await desk.shares("mm1", "ABC", 1)
    await desk.trade("alice bob 3 ABC 100")
    await desk.client("mm2").submit_order("ABC", "buy", 1, "99", tif="gtc", cl_ord_id="bid")
    await desk.announce("ABC", "cash dividend", 10, amount="0.125", pay_date="2040-01-13")
    await desk.go(12)
    assert (await desk.admin.get_instrument("ABC")).reference_price == 99_870_000_000
    assert (await desk.admin.cancel_all("count")).canceled_count == 1
    assert (await desk.client("mm2").get_order(cl_ord_id="bid")).price == 98_870_000_000
    await desk.trade("mm2 alice 3 ABC 99")
    assert lines(await desk.rows("ListEntitlements"), "qty claim_qty") == ["3 3", "-3 -3", "1 0"]
    await desk.go(13)
    assert await desk.entries("dividend") == [
        "alice 0.38",
        "bob -0.38",
        "mm1 0.12",
        "rounding 0.005",
        "issuers -0.125",
    ]


async def test_a_reverse_split_adjusts_obligations_lots_and_options(desk):
    await desk.configure(option_adjustment="ratio")
    await desk.option("C", "100")
    await desk.shares("bob", "ABC", 10)
    for trade in ("alice bob 5 ABC 100", "mm1 bob 5 ABC 100", "mm1 mm2 1 C 3"):
        await desk.trade(trade)
    await desk.announce("ABC", "split", 10, ratio="1-for-3")
    await desk.go(10)
    assert await desk.obligations("net_qty net_amount", symbol="ABC") == [
        "1 -500",
        "-3 1000",
        "1 -500",
    ]
    assert await desk.balances("alice") == {"ABC": "1", "USD": "-300"}
    assert await desk.lots("alice") == ["ABC 1 300"]
    option = await desk.admin.get_instrument("C")
    assert (option.contract_multiplier, option.option.strike_price) == (33, 300 * 10**9)
    assert await desk.entries("equalisation") == ["mm1 3", "mm2 -3"]
    await desk.go(12)
    assert await desk.obligations() == []


async def test_a_stock_dividend_adjusts_open_orders(desk):
    await desk.client("alice").submit_order("ABC", "buy", 25, "99", tif="gtc", cl_ord_id="bid")
    await desk.announce("ABC", "stock_dividend", 10, ratio="1:10")
    await desk.go(10)
    order = await desk.client("alice").get_order(cl_ord_id="bid")
    assert (order.leaves_qty, order.price) == (27, 90 * 10**9)


async def test_cash_in_lieu_of_a_split_is_rounded(desk):
    await desk.shares("alice", "ABC", 3)
    await desk.announce("ABC", "split", 9, ratio="3:2", ex_date="Today")
    assert await desk.balances("alice") == {"ABC": "4", "USD": "33.33"}
    assert await desk.entries("cash in lieu") == ["alice 33.33", "rounding 0.003333333333333333"]


async def test_actions_of_one_day_apply_in_order(desk):
    await desk.configure(instruments={"ABC": {"cycle": 1}})
    await desk.shares("bob", "ABC", 100)
    await desk.announce("ABC", "stock_dividend", 10, ratio="1:4")
    await desk.announce("ABC", "symbol_change", 10, new_symbol="new")
    await desk.announce("ABC", "special_dividend", 10, amount="8")
    await desk.go(10)
    assert await desk.balances("bob") == {"NEW": "125", "USD": "1000"}
    assert (await desk.admin.get_instrument("NEW")).reference_price == 72 * 10**9
    await desk.trade("alice bob 1 NEW 72")
    assert await desk.obligations("symbol settlement_date") == ["NEW 2040-01-11"] * 2


async def test_a_refused_command_is_reported_and_can_be_retried(desk):
    await desk.announce("ABC", "symbol_change", 10, new_symbol="NEW")
    await desk.admin.rename_instrument("XYZ", "NEW")
    with pytest.raises(AssertionError, match="symbol_change of ABC"):
        await desk.go(10)
    await eventually(lambda: "refused" in desk.venue.context("clearing").alarms)
    await desk.admin.rename_instrument("NEW", "XYZ")
    await desk.do("RetryClearingCommands")
    assert lines(await desk.rows("ListCorporateActions"), "status") == ["completed"]


async def test_a_merger_converts_everything_and_indices_keep_their_value(tmp_path):
    async with open_desk(tmp_path, "marketdata") as desk:
        await desk.option("C", "20", underlying="XYZ")
        await desk.trade("alice bob 12 XYZ 25")
        await desk.trade("mm1 mm2 1 ABC 100")
        await desk.venue.caught_up()
        await desk.admin.define_index("ALL", {"ABC": 10, "XYZ": 40}, base_value=1000)
        await desk.announce("XYZ", "merger", 10, ratio="1:5", amount="5", new_symbol="ABC")
        await desk.announce("ABC", "cash_dividend", 11, amount="10")
        await desk.go(10)
        assert await desk.obligations(member="alice") == ["alice ABC 2 -300"]
        option = await desk.admin.get_instrument("C")
        assert (option.option.underlying, option.contract_multiplier) == ("ABC", 20)
        await desk.go(11)
        assert await desk.balances("bob") == {"ABC": "-2", "USD": "200"}
        assert await desk.lots("alice") == ["ABC 2 200"]
        await desk.venue.caught_up()
        (index,) = await desk.admin.indices()
        assert (float(index.value), float(index.divisor)) == (1000, 1.62)
        assert (await desk.admin.candles("ABC", "1d", adjusted=True))[0].close == 90 * 10**9


async def test_a_cash_merger_settles_options_at_the_deal_price(desk):
    await desk.option("C", "100")
    await desk.trade("mm1 mm2 1 C 3")
    await desk.trade("alice bob 2 ABC 100")
    await desk.announce("ABC", "merger", 10, amount="120")
    await desk.go(10)
    await desk.go(12)
    assert await desk.balances("alice", "settled") == {"USD": "40"}
    assert await desk.balances("mm1", "settled") == {"USD": "1700"}
    assert await desk.lots("bob", "pnl", closed=True) == ["-40"]


async def test_exercise_assignment_and_expiry(desk):
    await desk.option("C", "95")
    await desk.option("P", "90", "put", style="european")
    await desk.configure(instruments={"P": {"cash_settled": True}}, securities_lending=True)
    for trade in ("alice bob 4 C 6", "alice mm1 2 C 6", "mm2 bob 1 P 1"):
        await desk.trade(trade)
    alice, rpc = desk.of("alice"), "ExerciseOption"
    await alice.call(rpc, symbol="C", qty="3")
    assert await desk.obligations(symbol="ABC") == [
        "alice ABC 300 -28500",
        "bob ABC -200 19000",
        "mm1 ABC -100 9500",
    ]
    assert await refusal(alice.call(rpc, symbol="C", qty="4")) == "INVALID_FIELD"
    assert await refusal(desk.of("mm2").call(rpc, symbol="P", qty="1")) == "FAILED_PRECONDITION"
    await alice.call(rpc, symbol="C", qty="2", abandon=True)
    await desk.do("SetFinalPrice", symbol="P", price="87.5")
    await desk.go(20)
    assert await desk.balances("alice") == {"ABC": "400", "USD": "-41600"}
    assert await desk.balances("mm2") == {"USD": "150"}


async def test_a_future_and_its_option_settle_at_the_final_price(desk):
    await desk.add(
        "F", "future", "5", contract_multiplier=100, min_price="-50", expiry_time=january(12)
    )
    await desk.option("P", "4", "put", underlying="F")
    await desk.trade("alice bob 2 F 5")
    await desk.trade("mm1 mm2 2 P 1")
    await desk.of("mm1").call("ExerciseOption", symbol="P", qty="1")
    await desk.do("SetFinalPrice", symbol="F", price="-3")
    await desk.go(20)
    assert await desk.balances("alice") == {"USD": "-1600"}
    assert await desk.lots("alice", "pnl", closed=True) == ["-1600"]
    assert await desk.balances("mm1") == {"USD": "1200"}


async def test_a_bond_accrues_pays_coupons_and_is_redeemed(desk):
    await desk.bond(january(12).replace(month=7))
    await desk.shares("bob", "BND", 10)
    await desk.trade("alice bob 6 BND 99")
    assert await desk.obligations(member="alice") == ["alice BND 6 -6119"]  # 179 days at 1 a day
    await desk.go(11)
    await desk.trade("mm1 bob 3 BND 99")  # settles after the coupon
    await desk.go(12)
    assert await desk.entries("coupon") == ["alice 180", "bob 120", "issuers -300"]
    await desk.go(january(13).replace(month=7))
    assert await desk.balances("mm1", "settled") == {"USD": "119.5"}


@pytest.mark.slow
async def test_time_passes_on_an_idle_venue(tmp_path):
    async with venue(tmp_path, "clearing") as rig:
        desk = Desk(tmp_path, rig.admin, rig.client)
        await desk.configure(expiry_delay_minutes=0)
        future = instrument(
            "F",
            "future",
            currency="USD",
            mic="XLOC",
            tick_size="1",
            expiry_time=time.time_ns() + 3 * 10**9,
        )
        await rig.admin.create_instrument(future)
        context = rig.context("clearing")
        await context.sync()
        await eventually(
            lambda: context.directory.instrument_by_symbol("F").status == InstrumentStatus.RETIRED
        )
