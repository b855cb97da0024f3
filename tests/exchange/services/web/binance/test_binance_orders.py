"""Orders in the Binance dialect. Codes and fields are those of Binance's spot API documents."""

from __future__ import annotations

import time

import pytest

from exchange.client.messages import AccountLimits, Instrument, MemberLimits
from tests.binance_rig import ETH, crypto_venue
from tests.web_rig import pick

SELL = {"symbol": ETH, "side": "SELL", "quantity": 1}
OCO = SELL | {"aboveType": "LIMIT_MAKER", "abovePrice": 3050}
OCO |= {"belowType": "STOP_LOSS", "belowStopPrice": 2950}
ENTRY = {"symbol": ETH, "workingType": "LIMIT", "workingSide": "BUY", "workingPrice": 2990}
ENTRY |= {"workingQuantity": 1, "workingTimeInForce": "GTC"}
ENTRY |= {"pendingSide": "SELL", "pendingQuantity": 1}


@pytest.fixture
async def rig(tmp_path):
    async with crypto_venue(tmp_path) as running:
        await running.admin.set_member_limits("trader", MemberLimits())
        yield running


async def test_a_client_id_is_free_once_its_order_has_ended(rig):
    trader, named = rig.trader, {"newClientOrderId": "level-1"}
    assert (await trader.limit("SELL", 12, 3100, **named))["code"] == -2010
    await rig.admin.adjust_cash("trader", "trader", "ETH", "5", reason="deposit")
    first = await trader.limit("SELL", 12, 3100, **named)
    assert (await trader.limit("SELL", 12, 3100, **named))["orderId"] == first["orderId"]
    assert (await trader.limit("SELL", 1, 3100, **named))["msg"] == "Duplicate order sent."

    ids = {"symbol": ETH, "origClientOrderId": "level-1", "newClientOrderId": "undo"}
    canceled = await trader.delete("order", **ids)
    assert pick(canceled, "clientOrderId origClientOrderId") == ["undo", "level-1"]
    second = await trader.limit("SELL", 12, 3100, **named)
    assert second["orderId"] > first["orderId"]
    assert (await trader.delete("order", **ids))["orderId"] == second["orderId"]

    await rig.dealer.limit("SELL", 5, 3001)
    filled = await trader.limit("BUY", 1, 3001, **named)
    retry = await trader.limit("BUY", 1, 3001, **named)
    assert pick(retry, "orderId status") == [filled["orderId"], "FILLED"]
    other = await trader.limit("BUY", 2, 3001, **named)
    found = await trader.get("order", symbol=ETH, origClientOrderId="level-1")
    assert pick(found, "orderId executedQty") == [other["orderId"], "2.00000000"]
    assert pick(await trader.order(first["orderId"]), "clientOrderId status") == [
        "level-1",
        "CANCELED",
    ]
    assert (await trader.balances())["ETH"] == ("18.00000000", "0.00000000")


async def test_a_stop_that_the_market_has_passed_is_refused_unless_it_is_a_retry(rig):
    trader, dealer = rig.trader, rig.dealer
    await dealer.limit("BUY", 9, 2900)
    for kind, price in (("STOP_LOSS", 3300), ("STOP_LOSS", 3000), ("TAKE_PROFIT", 2950)):
        refused = await trader.post("order", **SELL, type=kind, stopPrice=price)
        assert pick(refused, "code msg") == [-2010, "Order would trigger immediately."]
    stop = SELL | {"type": "STOP_LOSS", "stopPrice": 2950, "newClientOrderId": "stop"}
    placed = await trader.post("order", **stop)
    assert pick(placed, "status workingTime") == ["NEW", -1]

    await trader.limit("SELL", 1, 2900)

    assert pick(await trader.post("order", **stop), "orderId status") == [
        placed["orderId"],
        "FILLED",
    ]
    retry = await trader.post("order", **stop)
    assert (retry["transactTime"], retry["fills"]) == (placed["transactTime"], [])
    gone = (await trader.limit("SELL", 1, 3100))["orderId"]
    replaced = await trader.post("order/cancelReplace", **stop, cancelOrderId=gone)
    assert replaced["newOrderResponse"]["orderId"] == placed["orderId"]
    assert (await trader.balances())["ETH"][0] == "8.00000000"


async def test_the_whole_balance_buys(rig):
    await rig.dealer.limit("SELL", 100, 3000)

    order = await rig.trader.post(
        "order", symbol=ETH, side="BUY", type="MARKET", quoteOrderQty=100_000
    )

    assert pick(order, "status executedQty") == ["FILLED", "33.31660000"]
    assert (await rig.trader.balances())["USDT"] == ("0.22510000", "0.00000000")


async def test_cancel_replace_and_amend(rig):
    trader, old = rig.trader, (await rig.trader.limit("BUY", 2, 2900))["orderId"]
    await rig.dealer.limit("BUY", 1, 2900)

    async def replace(number, price, quantity=1, mode="STOP_ON_FAILURE"):
        more = {"cancelOrderId": number, "cancelReplaceMode": mode}
        answer = await trader.limit("BUY", quantity, price, "order/cancelReplace", **more)
        results = pick(answer.get("data", answer), "cancelResult newOrderResult")
        return trader.status, answer.get("code"), *results

    for price, quantity in (("2901.005", 1), (2901, "0.00015"), (2901, "0.001")):
        refused = await trader.limit(
            "BUY", quantity, price, "order/cancelReplace", cancelOrderId=old
        )
        assert refused["code"] == -1013
    amend = {"symbol": ETH, "orderId": old, "newClientOrderId": "less"}
    assert (await trader.put("order/amend/keepPriority", **amend, newQty=3))["code"] == -2038
    amended = (await trader.put("order/amend/keepPriority", **amend, newQty=1))["amendedOrder"]
    assert pick(amended, "orderId clientOrderId qty") == [old, "less", "1.00000000"]
    await rig.admin.adjust_cash("dealer", "dealer", "ETH", "1", reason="deposit")
    await rig.dealer.limit("SELL", 1, 2900)
    assert (await trader.order(old))["status"] == "FILLED"  # it was still ahead of the dealer's bid

    assert await replace(old, 2901) == (400, -2022, "FAILURE", "NOT_ATTEMPTED")
    assert await replace(old, 2901, mode="ALLOW_FAILURE") == (409, -2021, "FAILURE", "SUCCESS")
    (new,) = await trader.get("openOrders")
    only = {"symbol": ETH, "orderId": new["orderId"], "cancelRestrictions": "ONLY_PARTIALLY_FILLED"}
    assert (await trader.delete("order", **only))["code"] == -2011
    assert await replace(new["orderId"], 2902) == (200, None, "SUCCESS", "SUCCESS")
    (new,) = await trader.get("openOrders")
    assert await replace(new["orderId"], 2903, 49) == (409, -2021, "SUCCESS", "FAILURE")


async def test_bad_input_gets_its_code(rig):
    trader = rig.trader
    await rig.admin.update_instrument(
        Instrument(symbol="ETH-USDT", static_band_bp=2000), ["static_band_bp"]
    )
    await rig.caught_up()
    live = (await trader.limit("BUY", 1, 2900))["orderId"]
    for path in ("order", "order/test"):
        for code, terms in (
            (-1111, {"quantity": "1.123456789"}),
            (-1115, {"timeInForce": "DAY"}),
            (-1116, {"type": "BEST"}),
            (-1117, {"side": "UP"}),
            (-1102, {"price": None}),
            (-1102, {"timeInForce": None}),
            (-1106, {"stopPrice": 2800}),
            (-1100, {"price": "cheap"}),
            (-1100, {"quantity": -1}),
            (-1013, {"quantity": 0}),
            (-1013, {"price": 2000}),
            (-1013, {"icebergQty": "0.0001"}),
            (-1104, {"colour": "red"}),
            (-1121, {"symbol": "ETHEUR"}),
            (-1134, {"strategyType": 7}),
            (-1021, {"timestamp": 1000}),
            (-1102, {"recvWindow": 60_001}),
        ):
            answer = await trader.limit(
                **{"side": "BUY", "quantity": 1, "price": 2900} | terms, path=path
            )
            assert (answer.get("code"), trader.status) == (code, 400), (path, terms, answer)
    for code, answer in (
        (-2011, await trader.delete("order", symbol=ETH, orderId=10**9)),
        (-2013, await trader.order(10**9)),
        (-2039, await trader.delete("order", symbol=ETH, orderId=live, origClientOrderId="other")),
        (-1145, await trader.delete("order", symbol=ETH, orderId=live, cancelRestrictions="ANY")),
        (-1120, await trader.get("klines", symbol=ETH, interval="7m")),
        (-1130, await trader.get("klines", symbol=ETH, interval="1d", timeZone="15")),
        (-1220, await trader.get("depth", symbol=ETH, symbolStatus="HALT")),
        (-1194, await trader.get("time", {"X-MBX-TIME-UNIT": "HOUR"})),
        (-1020, await trader.get("/sapi/v1/capital/no-such-call")),
        (-1020, await trader.post("sor/order")),
        (-1020, await trader.put("ping")),
        (-1165, await trader.post("orderList/oco", **OCO | {"side": "BUY"})),
        (-1102, await trader.post("orderList/oco", **OCO | {"abovePrice": None})),
        (-1116, await trader.post("orderList/oco", **OCO | {"aboveType": "BEST"})),
        (-2010, await trader.post("orderList/oco", **OCO | {"belowStopPrice": 3060})),
        (-1014, await trader.post("orderList/oto", **ENTRY, pendingType="MARKET")),
    ):
        assert answer.get("code") == code, answer
    assert await trader.limit("BUY", 1, 2900, "order/test") == {}
    assert [row["orderId"] for row in await trader.get("openOrders")] == [live]
    (info,) = (await trader.get("exchangeInfo", symbol=ETH))["symbols"]
    assert pick(info["filters"][-1], "filterType multiplierUp multiplierDown") == [
        "PERCENT_PRICE",
        "1.2",
        "0.8",
    ]
    micros = {"X-MBX-TIME-UNIT": "microsecond"}
    now = time.time_ns() // 1000
    assert (await trader.get("account", micros, timestamp=now))["updateTime"] >= now


async def test_an_oco_is_placed_found_and_canceled_as_one(rig):
    await rig.admin.create_user("ivy", "investor", member="trader")  # no order session, own ids
    trader, named = (
        await rig.key("", user="ivy"),
        OCO | {"listClientOrderId": "exit", "aboveStrategyId": 7},
    )
    socket = await trader.socket()
    await socket.ask("userDataStream.subscribe.signature", **trader.signed())
    first = await trader.post("orderList/oco", **named)
    number, (stop, limit) = first["orderListId"], first["orderReports"]
    assert pick(limit, "type orderListId strategyId") == ["LIMIT_MAKER", number, 7]
    assert (await trader.balances())["ETH"] == ("9.00000000", "1.00000000")
    assert len((await socket.event("listStatus", g=number, L="EXECUTING", C="exit"))["O"]) == 2
    assert (await trader.post("orderList/oco", **named))["orders"] == first["orders"]
    assert (await trader.post("orderList/oco", **named | {"quantity": 2}))["code"] == -2010
    assert [row["orders"] for row in await trader.get("openOrderList")] == [first["orders"]]

    assert (await trader.delete("order", symbol=ETH, orderId=limit["orderId"]))[
        "status"
    ] == "CANCELED"
    assert (await trader.order(stop["orderId"]))["status"] == "CANCELED"
    await socket.event("listStatus", g=number, L="ALL_DONE")

    second = await trader.post("orderList/oco", **named)
    await rig.dealer.limit("BUY", 1, 3050)
    retry = await trader.post("orderList/oco", **named)
    assert retry["orderListId"] == second["orderListId"] != number
    assert [row["status"] for row in retry["orderReports"]] == ["EXPIRED", "FILLED"]
    found = await trader.get("orderList", origClientOrderId="exit")
    assert pick(found, "orders listOrderStatus") == [second["orders"], "ALL_DONE"]
    assert (await trader.get("myTrades", symbol=ETH))[0]["orderListId"] == second["orderListId"]

    await rig.dealer.limit("BUY", 1, 3050)
    assert (await trader.post("orderList/oco", **OCO))[
        "msg"
    ] == "Order would immediately match and take."
    assert await trader.get("openOrders") == []
    former = SELL | {"price": 3100, "stopPrice": 2950, "stopLimitPrice": 2940}
    third = await trader.post("order/oco", **former, stopLimitTimeInForce="GTC")
    canceled = await trader.delete("orderList", symbol=ETH, orderListId=third["orderListId"])
    assert [row["type"] for row in canceled["orderReports"]] == ["STOP_LOSS_LIMIT", "LIMIT_MAKER"]
    for query, wanted in (({"limit": 1}, third), ({"fromId": number + 1, "limit": 1}, second)):
        assert [row["orders"] for row in await trader.get("allOrderList", **query)] == [
            wanted["orders"]
        ]


async def test_the_exits_of_an_otoco_wait_for_its_entry(rig):
    trader, dealer = rig.trader, rig.dealer
    await rig.admin.set_account_limits(
        "trader", "trader", AccountLimits(account_type="ACCOUNT_TYPE_CASH")
    )
    exits = {"pendingAboveType": "TAKE_PROFIT", "pendingAboveStopPrice": 3100}
    exits |= {"pendingBelowType": "STOP_LOSS", "pendingBelowStopPrice": 2950}
    placed = await trader.post("orderList/otoco", **ENTRY, **exits)
    assert [row["status"] for row in placed["orderReports"]] == [
        "NEW",
        "PENDING_NEW",
        "PENDING_NEW",
    ]

    await dealer.limit("SELL", 1, 2990)
    assert [row["orders"] for row in await trader.get("openOrderList")] == [placed["orders"]]
    await dealer.limit("BUY", 2, 3100)
    await trader.limit("SELL", 1, 3100)

    statuses = [(await trader.order(row["orderId"]))["status"] for row in placed["orders"]]
    assert statuses == ["FILLED", "EXPIRED", "FILLED"]
    assert (await trader.balances())["ETH"] == ("9.00000000", "0.00000000")
    single = await trader.post(
        "orderList/oto", **ENTRY, pendingType="LIMIT_MAKER", pendingPrice=3200
    )
    await trader.delete("order", symbol=ETH, orderId=single["orders"][1]["orderId"])
    assert await trader.get("openOrders") == []
