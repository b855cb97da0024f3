"""Hedge mode and the minimum order value in the futures API of the Binance dialect."""

from __future__ import annotations

import json
from functools import partial

import pytest

from exchange.client.messages import Instrument
from tests.binance_rig import ETH, ETH_PERP, futures_venue
from tests.exchange.services.web.binance.test_binance_futures import event, numbers, user_stream
from tests.perpetual_rig import set_index
from tests.web_rig import pick


@pytest.fixture
async def rig(tmp_path):
    """The trader is in hedge mode with 2000 USDT in the wallet. An order must be worth 20."""
    async with futures_venue(tmp_path) as running:
        least = Instrument(symbol=ETH_PERP, min_order_notional="20")
        await running.admin.update_instrument(least, ["min_order_notional"])
        await running.caught_up()
        await running.trader.transfer(2000)
        assert (await switch(running.trader, "true"))["code"] == 200
        yield running


async def switch(key, dual):
    return await key.post("positionSide/dual", dualSidePosition=dual)


async def open_both(rig):
    """A long of 1 from 3000, and a short of 0.4 from 2990."""
    await rig.dealer.limit("SELL", 1, 3000)
    await rig.dealer.limit("BUY", "0.4", 2990)
    order = {"symbol": ETH, "type": "MARKET"}
    batch = [
        order | {"side": "BUY", "positionSide": "LONG", "quantity": "1"},
        order | {"side": "SELL", "positionSide": "SHORT", "quantity": "0.4"},
    ]
    return await rig.trader.post("batchOrders", batchOrders=json.dumps(batch))


async def sides(key, names, path="/fapi/v2/positionRisk"):
    return {x["positionSide"]: numbers(x, names) for x in await key.get(path, symbol=ETH)}


async def test_a_bot_opens_and_closes_both_sides(rig):
    trader, socket = rig.trader, await user_stream(rig.trader)
    assert await trader.get("positionSide/dual") == {"dualSidePosition": True}
    assert await sides(trader, "positionAmt") == {"LONG": [0], "SHORT": [0]}
    assert (await switch(trader, "true"))["code"] == -4059
    bid = await trader.limit("BUY", 1, 2900, positionSide="LONG")
    assert (await switch(trader, "false"))["code"] == -4067
    await trader.delete("order", symbol=ETH, orderId=bid["orderId"])

    opened = [pick(x, "status positionSide reduceOnly") for x in await open_both(rig)]
    assert opened == [["FILLED", "LONG", False], ["FILLED", "SHORT", False]]
    held = await sides(trader, "positionAmt entryPrice unRealizedProfit", "/fapi/v3/positionRisk")
    assert held == {"LONG": [1, 3000, 0], "SHORT": [-0.4, 2990, -4]}
    assert (await event(socket, "ORDER_TRADE_UPDATE", x="TRADE", S="SELL"))["ps"] == "SHORT"
    update = await socket.next(lambda x: "a" in x and all(float(p["pa"]) for p in x["a"]["P"]))
    assert [(x["ps"], float(x["pa"])) for x in update["a"]["P"]] == [("LONG", 1), ("SHORT", -0.4)]
    account = await trader.get("/fapi/v2/account")
    assert account["dualSidePosition"]
    assert numbers(account, "totalInitialMargin totalMaintMargin") == [840, 16.8]  # of 4,200
    assert len(await trader.get("symbolConfig", symbol=ETH)) == 1
    (ranks,) = await trader.get("adlQuantile")
    assert ranks["adlQuantile"] == {"LONG": 4, "SHORT": 4, "HEDGE": 0}
    assert (await switch(trader, "false"))["code"] == -4068

    stop = {"symbol": ETH, "type": "STOP_MARKET", "workingType": "MARK_PRICE"}
    stop |= {"closePosition": "true", "side": "BUY", "positionSide": "SHORT"}
    assert (await trader.post("algoOrder", triggerPrice=3020, **stop))["positionSide"] == "SHORT"
    await rig.dealer.limit("SELL", 5, 3030)
    await set_index(rig.admin, "3020", ETH_PERP)
    fill = await event(socket, "ORDER_TRADE_UPDATE", x="TRADE", cp=True)
    assert (fill["ps"], numbers(fill, "l rp")) == ("SHORT", [0.4, -16])
    await rig.dealer.limit("BUY", 1, 3010)
    order = {"symbol": ETH_PERP, "side": "SELL", "quantity": "1", "price": "3010"}
    rest = await rig.http(token=f"{trader.key}:{trader.secret}")
    await rest.post("/orders", order | {"positionSide": "LONG"}, status=201)
    assert (await event(socket, "ORDER_TRADE_UPDATE", x="TRADE", R=True))["ps"] == "LONG"
    await rig.caught_up()
    fills = await trader.get("userTrades", symbol=ETH)
    assert [x["positionSide"] for x in fills] == ["LONG", "SHORT", "SHORT", "LONG"]
    assert (await switch(trader, "false"))["code"] == 200
    assert await sides(trader, "positionAmt") == {"BOTH": [0]}


async def test_refusals_and_an_isolated_side_that_is_liquidated(rig):
    trader, socket = rig.trader, await user_stream(rig.trader)
    post, bid = partial(trader.post, symbol=ETH), partial(trader.limit, "BUY", "0.1", 2900)
    await post("marginType", marginType="ISOLATED")
    await open_both(rig)
    stop = partial(post, "algoOrder", type="STOP_MARKET", triggerPrice=3100, closePosition="true")
    for code, text, answer in [
        (-4061, "hedge mode", await bid()),
        (-4061, "LONG or SHORT", await bid("order/test")),
        (-4061, "'UP'", await bid(positionSide="UP")),
        (-4061, "position side", await post("positionMargin", amount=1, type=1)),
        (-1106, "reduceOnly", await bid(positionSide="SHORT", reduceOnly="true")),
        (-1014, "opens the LONG", await stop(side="BUY", positionSide="LONG")),
        (-2022, "larger than", await trader.limit("BUY", "0.5", 2900, positionSide="SHORT")),
        (-4164, "20 USDT", await trader.limit("BUY", "0.006", 2900, positionSide="LONG")),
    ]:
        assert (answer["code"], text in answer["msg"]) == (code, True), answer
    assert (await trader.limit("BUY", "0.006", 2900, positionSide="SHORT"))["reduceOnly"]
    await trader.delete("allOpenOrders", symbol=ETH)
    (listed,) = (x for x in (await trader.get("exchangeInfo"))["symbols"] if x["symbol"] == ETH)
    assert {"filterType": "MIN_NOTIONAL", "notional": "20"} in listed["filters"]

    await post("positionMargin", amount=50, type=1, positionSide="SHORT")
    # A fifth of 3,000. A fifth of 1,196, with a loss of 4 against the mark, and the 50.
    assert await sides(trader, "isolatedWallet") == {"LONG": [600], "SHORT": [293.2]}
    await set_index(rig.admin, "2450", ETH_PERP)
    (called,) = (await socket.next(lambda x: x["e"] == "MARGIN_CALL"))["p"]
    assert pick(called, "ps mt") == ["LONG", "ISOLATED"]
    await rig.dealer.limit("BUY", 1, 2405)
    await set_index(rig.admin, "2405", ETH_PERP)
    assert (await event(socket, "ORDER_TRADE_UPDATE", o="LIQUIDATION"))["ps"] == "LONG"
    assert await sides(trader, "positionAmt") == {"LONG": [0], "SHORT": [-0.4]}
    await rig.caught_up()
    assert (await trader.get("userTrades", symbol=ETH))[-1]["positionSide"] == "LONG"
