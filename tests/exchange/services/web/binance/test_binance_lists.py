"""Order lists that cannot be placed whole, and what a cancel of all orders says about them."""

from __future__ import annotations

import math

import pytest

from exchange.client import instrument
from exchange.client.messages import MemberLimits
from exchange.services.web.problems import Problem
from exchange.services.web.trading import list_entry, orders
from exchange.services.web.trading.older_rules import order_lists as lists
from tests.binance_rig import ETH, crypto_venue
from tests.exchange.services.web.binance.test_binance_orders import ENTRY, OCO
from tests.waiting import eventually
from tests.web_rig import pick

OTO = ENTRY | {"pendingType": "LIMIT", "pendingPrice": 3060, "pendingTimeInForce": "GTC"}
OTOCO = ENTRY | {"pendingAboveType": "LIMIT_MAKER", "pendingAbovePrice": 3060}
OTOCO |= {"pendingBelowType": "STOP_LOSS", "pendingBelowStopPrice": 2900}


@pytest.fixture
async def rig(tmp_path, monkeypatch):
    monkeypatch.setattr(lists, "RECHECK_S", 0.02)
    monkeypatch.setattr(lists, "ABANDONED_S", math.inf)
    async with crypto_venue(tmp_path) as running:
        await running.admin.set_member_limits("trader", MemberLimits())
        yield running


async def test_a_list_that_would_fail_after_its_entry_has_traded_is_refused_before(rig):
    trader = rig.trader
    await rig.dealer.limit("SELL", 5, 2990)
    await trader.limit("BUY", 1, 2800, newClientOrderId="taken")
    stop = ENTRY | {"pendingType": "STOP_LOSS"}
    for terms, message in (
        (OTO | {"pendingClientOrderId": "taken"}, "Duplicate order sent."),
        (stop | {"pendingStopPrice": 2990}, "Order would trigger immediately."),
        (
            stop | {"workingPrice": 3100, "pendingStopPrice": 3050},
            "Order would trigger immediately.",
        ),
        (
            ENTRY | {"pendingType": "TAKE_PROFIT", "pendingStopPrice": 2980},
            "Order would trigger immediately.",
        ),
    ):
        assert pick(await trader.post("orderList/oto", **terms), "code msg") == [-2010, message]
    assert await trader.get("myTrades", symbol=ETH) == []

    missed = OTO | {"workingPrice": 2980, "workingTimeInForce": "IOC"}
    ended = await trader.post("orderList/oto", **missed)
    assert (ended["listOrderStatus"], ended["orderReports"][0]["status"]) == ("ALL_DONE", "EXPIRED")

    # The same name and exit with another entry is a new list, and gets an exit of its own.
    for price in (2990, 2991):
        placed = await trader.post(
            "orderList/oto", **OTO | {"workingPrice": price}, listClientOrderId="again"
        )
        assert [row["status"] for row in placed["orderReports"]] == ["FILLED", "NEW"]
        await rig.dealer.delete("openOrders", symbol=ETH)
        assert (await rig.dealer.limit("BUY", 1, 3060))["status"] == "FILLED"
        await rig.dealer.limit("SELL", 1, 2990)
    assert await rig.admin.list_records(lists.NAMESPACE) == []


async def cut_short(rig, monkeypatch, key, path, terms):
    """Lose the list's second order. Nothing takes the list over before `finished`."""
    send = orders.send_order

    async def first_only(call, pair, command, **options):
        if command.terms.parent_cl_ord_id or command.terms.oco_cl_ord_id:
            raise Problem(503, "OUTCOME_UNKNOWN", "lost")
        return await send(call, pair, command, **options)

    monkeypatch.setattr(lists, "ABANDONED_S", math.inf)
    with monkeypatch.context() as patch:
        patch.setattr(orders, "send_order", first_only)
        assert (await key.post(path, **terms))["code"] == -1007


async def finished(rig, monkeypatch):
    await rig.caught_up()
    monkeypatch.setattr(lists, "ABANDONED_S", 0)
    await eventually(lambda: not rig.context("web").records.count(lists.NAMESPACE))


async def test_a_list_that_was_cut_short_is_finished_or_withdrawn(rig, monkeypatch, caplog):
    monkeypatch.setattr(list_entry, "RULES_11", 99)  # as before `cluster upgrade`
    await rig.admin.create_user("ivy", "investor", member="trader")
    ivy = await rig.key("", user="ivy", allowed_networks=["127.0.0.1/32"])

    async def open_orders():
        return [pick(row, "type side origQty") for row in await ivy.get("openOrders")]

    await cut_short(rig, monkeypatch, ivy, "orderList/oco", OCO)
    await ivy.delete("openOrders", symbol=ETH)
    await finished(rig, monkeypatch)
    assert await open_orders() == []

    with monkeypatch.context() as patch:
        patch.setattr(lists, "LEGS_WITHIN_S", -1)
        await cut_short(rig, monkeypatch, ivy, "orderList/oto", OTO | {"listClientOrderId": "old"})
        await finished(rig, monkeypatch)
    assert await open_orders() == []
    assert "order list 'old' of trader is incomplete" in caplog.text

    await rig.dealer.limit("SELL", 1, 2990)
    await cut_short(rig, monkeypatch, ivy, "orderList/otoco", OTOCO)
    assert (await ivy.balances())["ETH"] == ("11.00000000", "0.00000000")
    await rig.restart("web")
    await finished(rig, monkeypatch)
    exits = await rig.admin.list_orders(member="trader", live_only=True)
    assert [(row.price, row.terms.stop_price, row.leaves_qty) for row in exits] == [
        (0, 2900 * 10**9, 10**8),
        (3060 * 10**9, 0, 10**8),
    ]


async def test_a_cancel_of_all_orders_returns_their_terms_and_lists(rig):
    trader = rig.trader
    placed = await trader.post("orderList/oco", **OCO)
    await trader.limit("BUY", 2, 2900, icebergQty=1, selfTradePreventionMode="EXPIRE_BOTH")

    single, both = await trader.delete("openOrders", symbol=ETH)

    assert pick(single, "icebergQty selfTradePreventionMode") == ["1.00000000", "EXPIRE_BOTH"]
    assert pick(both, "listOrderStatus orders") == ["ALL_DONE", placed["orders"]]
    assert sorted(pick(row, "stopPrice status") for row in both["orderReports"]) == [
        ["0.00000000", "CANCELED"],
        ["2950.00000000", "CANCELED"],
    ]


async def test_a_list_meets_the_static_band_except_in_an_ipo(rig):
    terms = {"tick_size": "0.01", "reference_price": "3000", "static_band_bp": 100}
    await rig.admin.create_instrument(
        instrument("NEW-USDT", "crypto", currency="USDT", base_asset="NEW", mic="XLOC", **terms)
    )
    order = OTO | {"symbol": "NEWUSDT"}
    assert "PERCENT_PRICE" in (await rig.trader.post("orderList/oto", **order))["msg"]
    await rig.admin.start_ipo("NEW-USDT")
    placed = await rig.trader.post("orderList/oto", **order)
    assert placed.get("listOrderStatus") == "EXECUTING", placed
