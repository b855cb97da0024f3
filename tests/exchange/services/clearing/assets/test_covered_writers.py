"""An adjustment overdraws no cash account that has written covered calls.

ABC is at 100 and XYZ at 25. Bob has only his cover. The values are worked by hand.
"""

from __future__ import annotations

from datetime import timedelta
from decimal import Decimal
from unittest import mock

import pytest

from exchange.client import ClientError
from exchange.client.messages import Instrument
from exchange.model.reject import RejectReason as R
from exchange.services.clearing.sender import EngineCommandSender
from tests.exchange.services.clearing.rig import open_desk
from tests.exchange.services.clearing.test_fences import holds, order, refuse_until
from tests.exchange.services.clearing.test_occ_adjustments import EXPIRY, covered_call, terms
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_risk_model import account
from tests.exchange.services.test_sharded import both

slow = pytest.mark.slow


async def covered_calls(desk, strike, count):
    await desk.option("C", strike)
    await account(desk, "alice", "cash", str(300 * count + 2000))
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100 * count)
    await desk.trade(f"alice bob {count} C 3")
    await desk.cash("bob", str(-300 * count - 1))


async def cash(desk, member):
    return (await holds(desk, member)).get("USD", 0)


@pytest.mark.parametrize(
    ("kind", "more", "strike", "kept", "passed_on"),
    [
        ("special_dividend", {"amount": "30"}, "20", 1999, 1001),
        pytest.param("merger", {"amount": "120"}, "100", 10_000, 2000, marks=slow),
        pytest.param(
            "merger",
            {"amount": "50", "ratio": "2", "new_symbol": "XYZ"},
            "20",
            1998,
            3002,
            marks=slow,
        ),
    ],
)
async def test_cash_above_the_strike_is_passed_on_when_it_arrives(
    desk, *, kind, more, strike, kept, passed_on
):
    await covered_call(desk, strike, "300")
    await desk.announce("ABC", kind, 9, pay_date="2040-01-12", **more)
    assert [await cash(desk, member) for member in ("alice", "bob")] == [0, 0]
    await lose_database(desk)
    await desk.go(12)
    assert [await cash(desk, member) for member in ("alice", "bob")] == [passed_on, kept]
    await desk.cash("bob", str(-kept))


@slow
async def test_a_writer_pays_what_it_can_at_once_and_cannot_spend_the_rest(desk):
    await covered_call(desk, "20", "300")
    await desk.cash("bob", "401")
    await desk.announce("ABC", "special_dividend", 9, amount="30", pay_date="2040-01-12")
    assert await cash(desk, "alice") == 401
    await desk.cash("bob", "700")
    with pytest.raises(ClientError, match="100 of 700 can be withdrawn; payable 600"):
        await desk.cash("bob", "-101")
    assert await order(desk, "bob", "buy 5 XYZ 25") == R.INSUFFICIENT_CASH


@slow
async def test_the_same_holds_in_the_expiry_delay(desk):
    await covered_call(desk, "20", "301")
    await desk.go(EXPIRY + timedelta(minutes=1))
    await desk.announce("ABC", "special_dividend", 19, amount="30", pay_date="2040-01-24")
    await desk.go(20)
    assert await holds(desk, "bob") == {"USD": 1}
    await desk.go(24)
    assert await holds(desk, "bob") == {"USD": 2000}
    assert await holds(desk, "alice") == {"ABC": 100, "USD": 1001}


@slow
async def test_what_is_deferred_follows_a_holder_to_its_successor(desk):
    await desk.admin.create_account("mm1", "client", independent=True)
    await desk.option("C", "20")
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.admin.adjust_cash("mm1", "client", "USD", "300", reason="wire")
    await desk.trade("mm1 bob 1 C 3", account="client")
    await desk.cash("bob", "-301")
    await desk.announce("ABC", "special_dividend", 9, amount="30", pay_date="2040-01-12")
    await desk.do("DeclareDefault", member="mm1", successor="mm2")
    await desk.go(12)
    assert await desk.balances("mm2") == {"C": "1", "USD": "1001"}


@pytest.mark.parametrize(
    ("kind", "more", "price"),
    [
        ("margin", {"amount": "30"}, "56"),  # 142 shares at 14
        ("cash", {"amount": "30"}, "69.99"),  # 100 shares at 0.01
        pytest.param("margin", {"amount": "10"}, "80", marks=slow),  # 100 shares at 10
    ],
)
async def test_an_adjustment_after_a_trade_of_the_day_changes_no_equity(desk, kind, more, price):
    async def equities():
        portfolios = [(await desk.admin.portfolios(member))[0] for member in ("alice", "bob")]
        return [Decimal(one.balances[0].equity) for one in portfolios]

    await desk.option("C", "20")
    await desk.admin.update_instrument(
        Instrument(symbol="C", reference_price=80 * 10**9), ["reference_price"]
    )
    await account(desk, "alice", "margin", "10000")
    await account(desk, "bob", kind, "2200")
    if kind == "cash":
        await desk.shares("bob", "ABC", 100)
    await desk.client("bob").submit_order("C", "sell", 1, "80")
    await desk.client("alice").submit_order("C", "buy", 1, "80")
    before = await equities()
    await desk.announce("ABC", "special_dividend", 9, pay_date="2040-01-12", **more)
    assert await equities() == before
    await desk.admin.close_session()
    assert (await desk.admin.get_instrument("C")).reference_price == Decimal(price) * 10**9


async def traded_above_its_reference(desk):
    await desk.option("C", "110")  # its reference price is 3
    await account(desk, "alice", "margin", "100000")
    await account(desk, "bob", "margin", "200000")
    await desk.trade("alice bob 100 C 6")


async def prices_of_c(desk):
    """In the engine, and in clearing."""
    (portfolio,) = await desk.admin.portfolios("bob")
    preview = await desk.call("PreviewDefault", member="bob", successor="mm1")
    (holding,) = portfolio.holdings
    return holding.mark_px / 10**9, preview.prices[0]


@pytest.mark.parametrize(("reference", "price"), [(3, 6), pytest.param(5, 5, marks=slow)])
async def test_new_terms_by_hand_change_the_price_only_with_a_new_one(desk, reference, price):
    await traded_above_its_reference(desk)
    terms = (await desk.admin.get_instrument("C")).option
    terms.strike_price += 10**7
    changed = Instrument(symbol="C", option=terms, reference_price=reference * 10**9)
    fields = ["option", "reference_price"]
    await desk.admin.update_instrument(changed, fields, confirm_far_price=True)
    assert await prices_of_c(desk) == (price, f"C={price}")


@slow
async def test_a_split_restates_the_price_to_what_was_the_reference(desk):
    await traded_above_its_reference(desk)
    await desk.announce("ABC", "split", 9, ratio="2:1")
    assert await prices_of_c(desk) == (3, "C=3")


@slow
async def test_a_bust_takes_back_a_price_from_before_a_special_dividend(desk):
    await traded_above_its_reference(desk)
    await desk.announce("ABC", "special_dividend", 9, pay_date="2040-01-12", amount="1")
    await desk.admin.bust_trade(1, "error")
    await desk.idle()
    await desk.shares("bob", "C", 1, "3")
    assert await prices_of_c(desk) == (3, "C=3")


async def test_rights_above_the_strike_are_passed_on(desk):
    await covered_call(desk, "20", "400")
    await desk.option("R", "20", contract_multiplier=1)
    await desk.announce("ABC", "rights", 9, ratio="1", new_symbol="R")  # 40 a right
    assert await terms(desk) == "100 ABC at 0.01"
    assert await holds(desk, "bob") == {"ABC": 100, "C": -1, "R": 49, "USD": 39}  # it owed 2,001
    assert await holds(desk, "alice") == {"C": 1, "R": 51, "USD": 61}


@slow
async def test_a_writer_cannot_sell_the_rights_with_which_it_has_to_pay(desk):
    await covered_call(desk, "20", "400")
    await desk.option("R", "20", contract_multiplier=1)
    await desk.announce("ABC", "rights", 10, ratio="1", new_symbol="R")
    transfer, held = EngineCommandSender.transfer, []

    async def before_a_stop(self, **terms):
        await transfer(self, **terms)
        held.append((await holds(desk, "bob")).get("R", 0))

    with mock.patch.object(EngineCommandSender, "transfer", before_a_stop):
        await desk.go(10)
    assert max(held) == 49
    assert await holds(desk, "bob") == {"ABC": 100, "C": -1, "R": 49, "USD": 39}


@slow
@pytest.mark.parametrize("method", ["ratio", "deliverable"])
async def test_a_fraction_comes_off_the_strike(desk, method):
    await desk.configure(option_adjustment=method)
    await covered_calls(desk, "40", 3)
    await desk.announce("ABC", "split", 9, ratio="1:15")
    assert await terms(desk) == "6 ABC at 500"  # 4,000 less 2/3 of 1,500
    assert await holds(desk, "bob") == {"ABC": 20, "C": -3}


@slow
@pytest.mark.parametrize("is_by_hand", [False, True])
async def test_a_fraction_above_the_strike_is_paid_in_the_shares_that_it_frees(desk, is_by_hand):
    await covered_calls(desk, "4", 3)
    if is_by_hand:
        await desk.admin.close_session("ABC")
        await desk.admin.split_instrument("ABC", 1, 15, "by hand")
        await desk.idle()
    else:
        await desk.announce("ABC", "split", 9, ratio="1:15")
    owed = 3 * (1000 - 400 + Decimal("0.06"))
    assert await holds(desk, "bob") == {"ABC": 18, "C": -3, "USD": 3000 - owed}
    assert await holds(desk, "alice") == {"ABC": 2, "C": 3, "USD": 2000 + owed - 3000}


@slow
async def test_a_low_strike_is_rounded_down_for_a_writer_without_cash(desk):
    await desk.option("C", "0.25", price_decimals=3)
    await account(desk, "bob", "cash", "1")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 1 C 3")
    await desk.cash("bob", "-301")
    await desk.announce("ABC", "split", 9, ratio="3:2")
    assert (await desk.admin.get_instrument("C")).option.strike_price == 166
    assert await holds(desk, "bob") == {"ABC": 150, "C": -1}


@slow
async def test_a_close_out_is_paid_in_the_acquirers_shares_on_another_shard(tmp_path):
    async with open_desk(tmp_path, start=both, each=["marketdata"]) as desk:
        await desk.configure(option_adjustment="ratio")
        await covered_call(desk, "90", "300")
        await desk.announce("ABC", "merger", 10, new_symbol="XYZ", ratio="4")
        await desk.go(10)
        assert await desk.balances("bob") == {"XYZ": "360"}
        assert await desk.balances("alice") == {"XYZ": "40"}


@slow
async def test_an_acquirers_shares_are_cover_from_their_delivery_on(desk):
    await covered_call(desk, "90")
    await desk.announce("ABC", "merger", 10, new_symbol="XYZ", ratio="4")
    await refuse_until(desk, "adjust_option", 10)
    assert await order(desk, "bob", "sell 400 XYZ 25") == R.AWAITS_CLEARING
    await desk.do("RetryClearingCommands")
    assert await holds(desk, "bob") == {"XYZ": 400, "C": -1}
