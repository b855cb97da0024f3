"""Actions and expiries that fall due together, as after an outage, keep their order."""

from __future__ import annotations

import pytest

from tests.exchange.services.clearing.assets.test_overtaken import call_in_the_money
from tests.exchange.services.clearing.rig import january, set_clock
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_risk_model import account

SPLIT, DIVIDEND = {"kind": "split", "ratio": "2:1"}, {"kind": "cash_dividend", "amount": "1"}
SPECIAL = {"kind": "special_dividend", "amount": "20"}
MERGER = {"symbol": "XYZ", "kind": "merger", "ratio": "1:4", "new_symbol": "ABC"}
ON_TIME_OR_LATE = [pytest.param(False, marks=pytest.mark.slow), True]


async def catch_up(desk):
    """Returns alice's balances. The test's clock does not wake clearing, so time moves twice."""
    await desk.go(27)
    await desk.go(30)
    balances = await desk.balances("alice")
    await lose_database(desk)
    await desk.idle()
    assert await desk.balances("alice") == balances
    return balances


async def run(desk, actions, is_late):
    for day, terms in actions:
        await desk.announce(**{"symbol": "ABC", **terms}, ex=day)
    for day in () if is_late else sorted({day for day, _ in actions}):
        await desk.go(day)
    return await catch_up(desk)


@pytest.mark.parametrize("is_late", ON_TIME_OR_LATE)
@pytest.mark.parametrize(
    ("actions", "holder"),
    [
        ([(19, SPLIT)], {"ABC": "202", "USD": "-9300"}),
        ([(18, SPECIAL)], {"ABC": "101", "USD": "-7280"}),
        ([(18, {"kind": "write_off"})], {"USD": "-300"}),
        ([(18, {"kind": "merger", "amount": "120"})], {"USD": "2820"}),
        (
            [(18, {"kind": "merger", "ratio": "4", "new_symbol": "XYZ"})],
            {"XYZ": "404", "USD": "-9300"},
        ),
        ([(18, SPLIT), (18, DIVIDEND)], {"ABC": "202", "USD": "-9298"}),
        ([(18, SPLIT), (23, DIVIDEND)], {"ABC": "202", "USD": "-9098"}),
    ],
)
async def test_an_expiry_keeps_its_place_among_actions(desk, actions, holder, is_late):
    await call_in_the_money(desk)  # it expires on the 19th
    assert await run(desk, actions, is_late) == holder


@pytest.mark.parametrize("is_late", ON_TIME_OR_LATE)
@pytest.mark.parametrize(
    ("actions", "cash"),
    [
        ([(18, SPECIAL)], "920"),
        ([(18, SPLIT), (18, DIVIDEND)], "702"),
        ([(18, {"kind": "spin_off", "ratio": "1", "new_symbol": "XYZ"})], "900"),
    ],
)
async def test_cash_is_paid_by_the_adjusted_price(desk, actions, cash, is_late):
    await call_in_the_money(desk)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    assert (await run(desk, actions, is_late))["USD"] == cash


@pytest.mark.parametrize(
    ("ratio", "holder"),
    [((2, 1), {"ABC": "202", "USD": "-9098"}), ((1, 2), {"ABC": "50", "USD": "-9148"})],
)
async def test_a_split_within_the_expiry_delay_comes_first_and_a_dividend_last(desk, ratio, holder):
    await call_in_the_money(desk)
    await desk.announce("ABC", ex=23, **DIVIDEND)
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(19, 21).replace(minute=10))
    await desk.admin.close_session("ABC")
    await desk.admin.split_instrument("ABC", *ratio, "by hand")
    set_clock(desk.path, january(24))
    await desk.venue.restart("clearing")
    assert await catch_up(desk) == holder


@pytest.mark.parametrize(
    ("actions", "holder"),
    [
        ([(20, {"kind": "write_off"})], {"USD": "-300"}),
        ([(20, SPLIT), (20, DIVIDEND)], {"ABC": "202", "USD": "-9298"}),
    ],
)
@pytest.mark.parametrize("is_late", ON_TIME_OR_LATE)
async def test_an_ex_date_within_the_delay_precedes_the_settlement(desk, actions, holder, is_late):
    await call_in_the_money(desk)
    await desk.configure(expiry_delay_minutes=1200)
    assert await run(desk, actions, is_late) == holder


async def test_an_action_goes_ex_as_soon_as_the_price_before_it_is_confirmed(desk):
    await call_in_the_money(desk)
    await desk.configure(expiry_delay_minutes=1200)
    await desk.announce("ABC", ex=20, **DIVIDEND)
    await desk.venue.stop("clearing")
    await desk.admin.close_session("ABC")
    await desk.admin.split_instrument("ABC", 2, 1, "by hand")
    set_clock(desk.path, january(20, 14))
    await desk.venue.restart("clearing")
    await desk.go(20)
    await desk.go(january(20, 16))
    assert "announced" not in [one.status for one in await desk.rows("ListCorporateActions")]


@pytest.mark.parametrize("later", ["auction", "bust"])
@pytest.mark.usefixtures("without_fences")
async def test_nothing_after_the_delay_changes_what_cash_is_paid(desk, later):
    """Nor does a split that rounds the multiplier from 12.5 to 12."""
    await call_in_the_money(desk)
    await desk.shares("alice", "ABC", -1)
    await desk.configure(expiry_delay_minutes=720, instruments={"C": {"cash_settled": True}})
    if later == "bust":
        await desk.announce("ABC", ex=20, **DIVIDEND)
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(19, 22))
    await desk.admin.close_session("ABC")
    if later == "auction":
        await desk.admin.split_instrument("ABC", 1, 8, "by hand")
    set_clock(desk.path, january(20))
    if later == "auction":
        await desk.admin.open_session("ABC")
        await desk.admin.set_phase("ABC", "closing_auction")
        await desk.trade("mm1 mm2 200 ABC 820")
        await desk.admin.set_phase("ABC", "closed")
    else:
        await desk.admin.bust_trade(2, "error")
    await desk.venue.restart("clearing")
    assert await catch_up(desk) == {"USD": "900"}


@pytest.mark.parametrize("price", ["fixed", "stated", "auction", "busted auction", "unfunded"])
@pytest.mark.parametrize(
    ("kind", "strike", "cash"),
    [
        ("call", "90", "1300"),
        pytest.param("put", "114", "1300", marks=pytest.mark.slow),
        pytest.param("call", "110", "100", marks=pytest.mark.slow),
    ],
)
async def test_a_rounded_multiplier_is_paid_for_once(desk, kind, strike, cash, price):
    await desk.option("C", strike, kind)
    await desk.configure(instruments={"C": {"cash_settled": price != "unfunded"}})
    await account(desk, "alice", "cash", "400")
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 1 ABC 102")
    await desk.go(january(19, 21).replace(minute=10))
    await desk.announce("ABC", "split", 19, ratio="1:3")
    if price == "stated":
        await desk.do("SetFinalPrice", symbol="C", price="306")
    elif "auction" in price:
        await desk.admin.set_phase("ABC", "closing_auction")
        await desk.trade("mm1 mm2 200 ABC 306")
        await desk.admin.set_phase("ABC", "closed")
    if "busted" in price:
        await desk.admin.bust_trade(3, "error")
    await desk.go(20)
    assert await desk.balances("alice") == {"USD": cash}


@pytest.mark.usefixtures("without_fences")
async def test_later_trades_of_an_acquirer_do_not_set_the_price(desk):
    await call_in_the_money(desk)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.announce("ABC", "merger", 18, ratio="4", new_symbol="XYZ")
    await desk.venue.stop("clearing")
    set_clock(desk.path, january(23))
    await desk.trade("mm1 mm2 1 XYZ 26")
    await desk.venue.restart("clearing")
    assert await catch_up(desk) == {"XYZ": "4", "USD": "900"}  # 100 * (102 - 90) - 300


@pytest.mark.parametrize(("ratios", "price"), [([(1, 2)], "210"), ([(2, 1), (2, 1)], "26")])
@pytest.mark.usefixtures("without_fences")
async def test_trades_after_a_late_expiry_do_not_change_its_price(desk, ratios, price):
    await call_in_the_money(desk)
    await desk.shares("alice", "ABC", -1)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.venue.stop("clearing")
    await desk.admin.close_session("ABC")
    for ratio in ratios:
        await desk.admin.split_instrument("ABC", *ratio, "by hand")
    set_clock(desk.path, january(20))
    await desk.admin.open_session("ABC")
    await desk.trade(f"mm1 mm2 1 ABC {price}")
    await desk.venue.restart("clearing")
    assert await catch_up(desk) == {"USD": "900"}


@pytest.mark.parametrize("is_late", ON_TIME_OR_LATE)
@pytest.mark.parametrize(
    ("actions", "holder"),
    [
        ([(11, MERGER), (10, DIVIDEND), (10, SPLIT)], {"ABC": "25"}),
        ([(10, DIVIDEND), (10, SPLIT), (10, MERGER)], {"ABC": "25"}),
        ([(10, MERGER), (11, DIVIDEND)], {"ABC": "25", "USD": "25"}),
    ],
)
async def test_a_merger_keeps_its_place_among_the_acquirers_actions(desk, actions, holder, is_late):
    await desk.shares("alice", "XYZ", 100)
    assert await run(desk, actions, is_late) == holder


@pytest.mark.parametrize(
    "actions",
    [
        [{"kind": "split", "ratio": "1:3"}],
        *(
            pytest.param(actions, marks=pytest.mark.slow)
            for actions in (
                [SPLIT, SPECIAL],
                [{"kind": "split", "ratio": "1:200"}],
                [SPECIAL],
                [DIVIDEND],
                [{"kind": "merger", "ratio": "2:1", "new_symbol": "XYZ"}],
            )
        ),
    ],
)
@pytest.mark.parametrize(
    ("kind", "strike", "cash"),
    [
        ("put", "114", "600"),
        pytest.param("call", "90", "1200", marks=pytest.mark.slow),
        pytest.param("put", "103", "-300", marks=pytest.mark.slow),
    ],
)
async def test_a_stated_price_keeps_its_value_through_actions(desk, kind, strike, cash, actions):
    await desk.option("C", strike, kind)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 1 ABC 102")
    await desk.go(january(19, 21).replace(minute=10))
    await desk.do("SetFinalPrice", symbol="C", price="105")
    held = await run(desk, [(19, terms) for terms in actions], is_late=True)
    assert list(held) == ["USD"]
    assert float(held["USD"]) == pytest.approx(int(cash), abs=1e-7)  # a price has nine decimals


@pytest.mark.slow
@pytest.mark.parametrize(
    ("strike", "ratio", "holder"),
    [("100", "1:3", {"ABC": "33", "USD": "-10199.98"}), ("110", "1:200", {"USD": "-300"})],
)
async def test_an_expired_option_is_not_adjusted_at_its_last_premium(desk, strike, ratio, holder):
    await desk.option("C", strike, "call")
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 1 ABC 100.02")
    await desk.go(january(19, 21).replace(minute=10))
    assert await run(desk, [(19, {"kind": "split", "ratio": ratio})], is_late=True) == holder


@pytest.mark.slow
async def test_a_live_option_is_closed_out_at_the_market_despite_a_stated_price(desk):
    await desk.option("C", "100")
    await desk.trade("alice bob 1 C 3")
    await desk.trade("mm1 mm2 1 ABC 104")
    await desk.do("SetFinalPrice", symbol="C", price="99")
    split = {"kind": "split", "ratio": "1:200"}
    assert await run(desk, [(18, split)], is_late=False) == {"USD": "100"}
