"""Order lists at the limits of an account, in both engines."""

from __future__ import annotations

from exchange.model.money.risk import MemberLimits
from exchange.model.money.risk_command import SetMemberLimits
from tests.exchange.sim.test_perpetuals import open_longs


def bracket(name):
    leaves = {"side": "sell", "qty": 10, "parent": name}
    return (
        {"side": "buy", "qty": 10, "price": 100, "cl_ord_id": name},
        leaves | {"stop_price": 97, "cl_ord_id": f"{name}-stop"},
        leaves | {"price": 103, "oco": f"{name}-stop"},
    )


def test_a_bracket_needs_room_for_all_three_orders_in_a_perpetual(market):
    open_longs(market, ["ann"])
    market.deposit("cy", 50_000)
    market.move_margin("cy", "PERP", 50_000)
    grid = [market.submit("cy", "PERP", "buy", 1, 90).order_id for _ in range(199)]
    offer = market.submit("bob", "PERP", "sell", 9, 100)
    for name in ("a", "b"):
        refused = market.submit_list("cy", "PERP", *bracket(name))
        assert (refused.reason, len(refused.events)) == ("LIMIT_REACHED", 3)
        market.cancel("cy", grid.pop())
    placed = market.submit_list("cy", "PERP", *bracket("c"))
    assert placed.order_id == offer.order_id + 1
    assert [one.qty for one in placed.orders if one.member == "cy"] == [10, 9, 9]


def test_two_limits_of_an_oco_in_a_perpetual_need_margin_for_both(market):
    open_longs(market, ["ann"])
    market.deposit("cy", 150)
    market.move_margin("cy", "PERP", 150)
    bid = {"side": "buy", "qty": 10, "price": 99}  # 99 of margin
    refused = market.submit_list("cy", "PERP", bid | {"cl_ord_id": "a"}, bid | {"oco": "a"})
    assert refused.reason == "INSUFFICIENT_MARGIN"


def test_each_order_takes_a_rate_token(market):
    market.add_instrument("LST")
    limits = MemberLimits(market.member_id("cy"), order_rate=1, order_burst=5)
    market.apply(SetMemberLimits(limits, "", "op"))
    reasons = [market.submit_list("cy", "LST", *bracket(name)).reason for name in "ab"]
    assert reasons == ["", "ORDER_RATE_EXCEEDED"]
    assert not market.submit_list("cy", "LST", *bracket("c")[:2]).reason


def test_a_limit_becomes_a_market_order_only_if_the_account_can_pay(market):
    market.add_instrument("LST")
    market.set_limits("cy", account_type="cash")
    market.deposit("cy", 950)
    market.submit("bob", "LST", "sell", 10, 100)
    bid = market.submit("cy", "LST", "buy", 10, 90).order_id
    assert market.replace("cy", bid, order_type="market").reason == "INSUFFICIENT_CASH"
    assert market.replace("cy", bid, 9, order_type="market", tif="fok").order.status == "filled"
    assert market.cash("cy") == 50


def test_a_day_exit_that_is_forgotten_as_the_day_ends(market):
    market.add_instrument("LST")
    market.submit("cy", "LST", "buy", 10, 100, "gtc", cl_ord_id="entry")
    market.submit("cy", "LST", "sell", 10, 103, parent="entry")
    market.advance("1h")
    assert [one.status for one in market.end_day().orders] == ["expired"]
