"""Price scales, cash amounts and fees over REST."""

from __future__ import annotations

import pytest

from exchange.client import instrument
from exchange.client.messages import FeeSchedule
from tests.web_rig import pick


async def test_cash_amounts_fees_and_brackets(rig, alice, bob):
    await rig.admin.set_fee_schedule(FeeSchedule(taker_ppm=1000))
    await bob.order("SELL", 100, 100)
    await alice.order("BUY", 5, 90, clientOrderId="entry")

    bought = await alice.order("BUY", None, orderType="MARKET", cashAmount="350")
    exit_order = await alice.order("SELL", 5, 110, parentClientOrderId="entry")

    assert pick(bought["fills"][0], "quantity fee feeCurrency") == ["3", "0.3", "USD"]
    assert exit_order["status"] == "SUSPENDED"


@pytest.mark.parametrize(
    ("price", "scale"),
    [
        ("123456789.123456789", {"tick_size": "0.000000001"}),
        ("0.000000000007", {"tick_size": "0.000000000001", "price_decimals": 12}),
        ("-37.63", {"tick_size": "0.01", "min_price": "-1000"}),
    ],
)
async def test_json_numbers_are_exact_on_every_price_scale(rig, alice, bob, price, scale):
    await rig.admin.create_instrument(
        instrument("A/B", "future", currency="USD", mic="XLOC", **scale)
    )
    await rig.admin.open_session("A/B")
    body = f'\ufeff{{"symbol": "A/B", "side": "BUY", "quantity": 2e0, "price": {price}}}'

    assert (await alice.post("/orders", data=body, status=201))["price"] == price
    await alice.patch("/orders/1", {"quantity": 3, "price": price})
    await bob.order("SELL", 1, price, symbol="A/B")
    await rig.caught_up()
    assert (await alice.get("/market-data/order-book/A/B"))["bids"] == [[price, "2"]]
    (candle,) = (await alice.get("/market-data/candles/A%2FB"))["candles"]
    assert pick(candle, "close turnover") == [price, price]
