"""The futures API of the Binance dialect."""

from __future__ import annotations

import asyncio
import json
import re
from functools import partial
from pathlib import Path

import aiohttp
import pytest

from exchange.api.v1.market_product_service_pb2 import CANDLE_BASIS_MARK
from exchange.services.web.binance.endpoints import ENDPOINTS
from tests.binance_rig import ETH, ETH_PERP, Key, futures_venue
from tests.perpetual_rig import list_perpetual, set_index, set_terms, trade
from tests.shard_rig import sharded
from tests.waiting import TIMEOUT_S
from tests.web_rig import pick


@pytest.fixture
async def rig(tmp_path):
    """The trader has 1000 USDT in the wallet before fees, and is long 1 ETH from 3000."""
    async with futures_venue(tmp_path) as running:
        await running.trader.transfer(1000)
        await running.dealer.limit("SELL", 2, 3000)
        assert (await running.trader.limit("BUY", 1, 3000))["status"] == "FILLED"
        yield running


def numbers(document, names):
    return list(map(float, pick(document, names)))


async def user_stream(key, path="listenKey"):
    return await key.socket(f"/private/ws?listenKey={(await key.post(path))['listenKey']}")


async def event(socket, kind, **values):
    """The body of the next event with these values."""
    part = "a" if kind == "ACCOUNT_UPDATE" else "o"
    return (await socket.next(lambda x: x["e"] == kind and values.items() <= x[part].items()))[part]


async def test_spot_and_futures_share_a_name_and_nothing_else(rig):
    trader = rig.trader
    spot, futures = await user_stream(trader, "/api/v3/userDataStream"), await user_stream(trader)
    ours = await trader.limit("BUY", "0.1", 2900)
    theirs = await trader.limit("BUY", "0.1", 2800, "/api/v3/order")
    assert (await spot.next(lambda x: x["e"] == "executionReport"))["i"] == theirs["orderId"]
    assert (await event(futures, "ORDER_TRADE_UPDATE"))["i"] == ours["orderId"]
    for root, own, other in (("/fapi/v1", ours, theirs), ("/api/v3", theirs, ours)):
        assert [x["orderId"] for x in await trader.get(f"{root}/openOrders")] == [own["orderId"]]
        refused = await trader.delete(f"{root}/order", symbol=ETH, orderId=other["orderId"])
        assert refused["code"] == -2011
        names = [row["symbol"] for row in (await trader.get(f"{root}/exchangeInfo"))["symbols"]]
        assert names == ["BTCUSDT", ETH, *["ETHBTC"] * (own is theirs)]
        assert {row["symbol"] for row in await trader.get(f"{root}/ticker/24hr")} <= set(names)
    assert (await trader.limit("BUY", 1, 2800, "/api/v3/order", symbol=ETH_PERP))["code"] == -1121

    await trader.delete("/api/v3/openOrders", symbol=ETH)
    moved = await trader.transfer(100, "UMFUTURE_MAIN")
    (row,) = (await trader.get("/sapi/v1/asset/transfer", type="UMFUTURE_MAIN"))["rows"]
    assert pick(row, "tranId amount") == [moved["tranId"], "100"]
    (wallet,) = (await event(futures, "ACCOUNT_UPDATE", m="WITHDRAW"))["B"]
    assert numbers(wallet, "wb bc") == [898.5, -100]
    balances = await trader.balances()
    assert set(balances) == {"BTC", "ETH", "USDT"}
    assert balances["USDT"] == ("99100.00000000", "0.00000000")
    assert await trader.delete("listenKey") == {}
    assert (await trader.put("listenKey"))["code"] == -1125
    await trader.delete("allOpenOrders", symbol=ETH)
    assert float((await spot.next(lambda x: x["e"] == "balanceUpdate"))["d"]) == 100


async def test_a_stop_survives_cancel_all_and_closes_a_position_that_has_grown(rig):
    trader, socket = rig.trader, await user_stream(rig.trader)
    terms = {"symbol": ETH, "side": "SELL", "type": "STOP_MARKET", "triggerPrice": 2950}
    terms |= {"closePosition": "true", "workingType": "MARK_PRICE", "clientAlgoId": "exit"}
    stop = await trader.post("algoOrder", **terms)
    assert pick(stop, "algoStatus closePosition") == ["NEW", True]
    await trader.limit("BUY", "0.5", 3000)
    await trader.limit("BUY", "0.01", 2000, newClientOrderId="bid")
    for price in (2001, 2002):
        change = {"side": "BUY", "quantity": "0.02", "price": price, "origClientOrderId": "bid"}
        assert (await trader.put("order", symbol=ETH, **change))["clientOrderId"] == "bid"
        assert float((await event(socket, "ORDER_TRADE_UPDATE", x="AMENDMENT"))["p"]) == price
    await trader.delete("allOpenOrders", symbol=ETH)
    assert (await event(socket, "ORDER_TRADE_UPDATE", x="CANCELED"))["c"] == "bid"

    await rig.dealer.limit("BUY", 5, 2940)
    await set_index(rig.admin, "2950", ETH_PERP)
    for status in ("NEW", "TRIGGERED", "FINISHED"):
        assert (await event(socket, "ALGO_UPDATE"))["X"] == status
    assert float((await event(socket, "ORDER_TRADE_UPDATE", c="exit", x="NEW"))["q"]) == 1.5
    assert numbers(await event(socket, "ORDER_TRADE_UPDATE", c="exit"), "l L rp") == [
        1.5,
        2940,
        -90,
    ]
    retried = await trader.post("algoOrder", **terms)
    assert pick(retried, "algoId algoStatus") == [stop["algoId"], "FINISHED"]
    assert (await trader.order(retried["actualOrderId"]))["status"] == "FILLED"
    assert await trader.get("/fapi/v3/positionRisk") == []


@pytest.mark.slow
async def test_exits_placed_with_the_entry(tmp_path):
    async with futures_venue(tmp_path) as rig:
        trader, dealer, socket = rig.trader, rig.dealer, await user_stream(rig.trader)
        await trader.transfer(1000)
        sell = partial(trader.post, "algoOrder", symbol=ETH, side="SELL")
        loss = {"type": "STOP_MARKET", "triggerPrice": 2900, "priceProtect": "TRUE"}
        loss |= {"closePosition": "true", "clientAlgoId": "loss"}
        trail = {"type": "TRAILING_STOP_MARKET", "callbackRate": 1, "activatePrice": 3050}
        trail |= {"quantity": 1, "reduceOnly": "true", "clientAlgoId": "trail"}
        placed = [await sell(**loss), await sell(**trail)]
        assert (placed[0]["priceProtect"], float(placed[1]["activatePrice"])) == (True, 3050)

        for price in (3000, 3100):
            await trader.limit("BUY", "0.5", price)
            assert (await dealer.limit("SELL", "0.5", price))["status"] == "FILLED"
        retried = [await sell(**loss), await sell(**trail)]
        assert [x.get("algoId") for x in retried] == [x["algoId"] for x in placed], retried
        assert numbers(retried[1], "activatePrice triggerPrice") == [3050, 3069]
        await dealer.limit("BUY", 1, 3069)
        await trader.limit("SELL", "0.1", 3069)

        fill = await event(socket, "ORDER_TRADE_UPDATE", c="trail", x="TRADE")
        assert numbers(fill, "l L") == [0.9, 3069]
        for status in ("NEW", "EXPIRED"):
            assert pick(await event(socket, "ALGO_UPDATE", caid="loss"), "X pP") == [status, True]


async def test_market_streams_and_deleveraging(rig):
    dealer = rig.dealer
    names = "ethusdt@depth@500ms/ethusdt@depth5/ethusdt@bookTicker/!markPrice@arr@1s"
    names += "/!bookTicker/ethusdt_perpetual@continuousKline_1d/ethusdt@forceOrder/!forceOrder@arr"
    socket, own = await dealer.socket(f"/public/stream?streams={names}"), await user_stream(dealer)

    async def data(name):
        return (await socket.next(lambda one: one["stream"].endswith(name)))["data"]

    assert (await data("depth5"))["a"] == [["3000.00000000", "1.00000000"]]
    assert pick(await data("@bookTicker"), "e s") == ["bookTicker", ETH]
    assert {(await data("!bookTicker"))["s"] for _ in range(2)} == {"BTCUSDT", ETH}
    assert pick(await data("1d"), "e ps ct") == ["continuous_kline", ETH, "PERPETUAL"]
    assert [pick(x, "s p") for x in await data("1s")] == [[ETH, "3000.00000000"]]
    snapshot = await dealer.get("depth", symbol=ETH)
    await dealer.limit("SELL", 1, 3001)
    while (first := await data("500ms"))["u"] <= snapshot["lastUpdateId"]:
        pass
    assert first["U"] <= snapshot["lastUpdateId"]
    await dealer.limit("SELL", 1, 3002)
    assert (await data("500ms"))["pu"] == first["u"]
    (tiers,) = await dealer.get("leverageBracket", symbol=ETH)
    assert [row["cum"] for row in tiers["brackets"]] == [0, 50, 1300]

    await set_terms(rig.admin, ETH_PERP, backstop_ns=10**9)
    await set_index(rig.admin, "1990", ETH_PERP)
    fill = await event(own, "ORDER_TRADE_UPDATE", c="adl_autoclose", x="TRADE")
    assert [x["orderId"] for x in await dealer.get("forceOrders", autoCloseType="ADL")] == [
        fill["i"]
    ]
    marks = [x.get("forced") for x in await dealer.get("userTrades", symbol=ETH)]
    assert (fill["forced"], marks) == ("ADL", [None, "ADL"])
    for path in ("trades", "aggTrades"):
        (only,) = await dealer.get(path, symbol=ETH, limit=1)
        assert "3000.00000000" in only.values()
    await set_index(rig.admin, "2000.004", ETH_PERP)  # the mark is rounded to the tick
    marks = partial(rig.admin.candles, ETH_PERP, basis=CANDLE_BASIS_MARK)
    async with asyncio.timeout(TIMEOUT_S):
        while sum(x.trade_count for x in await marks()) < 3:
            await rig.caught_up()
    for kind, field, close in (("mark", "symbol", 2000), ("index", "pair", 2000.004)):
        rows = await dealer.get(f"{kind}PriceKlines", interval="1d", **{field: ETH})
        low = min(float(row[3]) for row in rows)
        assert (float(rows[0][1]), low, float(rows[-1][4])) == (3000, 1990, close)
    for name in ("@forceOrder", "!forceOrder@arr"):
        order = (await data(name))["o"]
        assert pick(order, "s S X") + numbers(order, "z ap") == [ETH, "SELL", "FILLED", 1, 1990]
    assert float((await rig.trader.get("/fapi/v3/account"))["totalWalletBalance"]) == 0
    assert sum(float(row["income"]) for row in await rig.trader.get("income")) == 0


@pytest.mark.slow
async def test_a_margin_call_has_binances_fields(rig):
    socket = await user_stream(rig.trader)
    await rig.trader.transfer(1)
    await event(socket, "ACCOUNT_UPDATE")
    await set_index(rig.admin, "2050", ETH_PERP)
    call = await socket.next(lambda x: x["e"] == "MARGIN_CALL")
    (row,) = call["p"]
    assert (set(call), float(call["cw"]), len(row)) == ({"e", "E", "cw", "p"}, 999.5, 8)
    assert pick(row, "s ps mt") == [ETH, "BOTH", "CROSSED"]
    assert numbers(row, "pa iw mp up mm") == [1, 0, 2050, -950, 8.2]


async def test_a_countdown_cancels_only_the_own_orders_in_the_book(rig):
    trader, socket = rig.trader, await user_stream(rig.trader)
    countdown = partial(trader.post, "countdownCancelAll", symbol=ETH)
    bid = await trader.limit("BUY", "0.1", 2900)
    stop = {"side": "SELL", "type": "STOP_MARKET", "triggerPrice": 2800, "closePosition": "true"}
    await trader.post("algoOrder", symbol=ETH, **stop)
    for wait in ("0", "86400000", "0", "86400000"):
        assert await countdown(countdownTime=wait) == {"symbol": ETH, "countdownTime": wait}
        record = await rig.admin.get_record("web.countdown", "trader trader 5")
        assert (record is None) == (wait == "0")
    await rig.dealer.post("countdownCancelAll", symbol=ETH, countdownTime=86_400_000)
    await countdown(countdownTime=1)
    assert (await event(socket, "ORDER_TRADE_UPDATE", x="CANCELED"))["i"] == bid["orderId"]
    assert len(await trader.get("openAlgoOrders")) == len(await rig.dealer.get("openOrders")) == 1


async def test_income_names_its_transfer_or_trade(rig):
    trader = rig.trader
    moved = await asyncio.gather(*(trader.transfer(5, clientTranId=n) for n in range(4)))
    rows = await trader.get("income", incomeType="TRANSFER")
    assert sorted(x["tranId"] for x in moved) == [x["tranId"] for x in rows[1:]]
    await rig.dealer.limit("BUY", 1, 2990)
    await trader.limit("SELL", 1, 2990)
    await rig.admin.correct_trade(2, "wrong price", price="2995")
    rows = await trader.get("income", incomeType="REALIZED_PNL")
    assert sum(float(x["income"]) for x in rows if x["tradeId"] == "2") == -5


async def test_refusals_have_the_codes_of_the_futures_api(rig):
    trader = rig.trader
    post, bid = partial(trader.post, symbol=ETH), partial(trader.limit, "BUY", "0.1")
    stop = partial(post, "algoOrder", side="SELL", type="STOP_MARKET", quantity=1)
    for code, text, answer in [
        (-1121, "ETHBTC", await bid(1, symbol="ETHBTC")),
        (-4061, "hedge", await bid(2900, positionSide="LONG")),
        (-4120, "algoOrder", await bid(2900, type="STOP", stopPrice=1)),
        (-4014, "tick", await bid("2900.0001")),
        (-5022, "POST_ONLY", await bid(3000, timeInForce="GTX")),
        (-1102, "goodTillDate", await bid(2900, timeInForce="GTD")),
        (-2022, "REDUCE_ONLY", await bid(2900, reduceOnly="True")),
        (-1020, "QUEUE", await bid(2900, priceMatch="QUEUE")),
        (-2019, "USDT", await trader.limit("BUY", 5, 2900)),
        (-2021, "3000", await stop(triggerPrice=3001, workingType="MARK_PRICE")),
        (-1102, "triggerPrice", await stop()),
        (-2021, "3000", await stop(type="TRAILING_STOP_MARKET", callbackRate=1, activatePrice=9)),
        (-1106, "activatePrice", await stop(triggerPrice=2900, activatePrice=3100)),
        (-2022, "REDUCE_ONLY", await stop(side="BUY", triggerPrice=3100, reduceOnly="true")),
        (-4028, "125", await post("leverage", leverage=126)),
        (-2019, "USDT", await post("leverage", leverage=1)),
        (-4046, "margin type", await post("marginType", marginType="CROSSED")),
        (-4068, "ETH-PERP", await trader.post("positionSide/dual", dualSidePosition="true")),
        (-1102, "countdownTime", await post("countdownCancelAll")),
        (-1130, "JSON array", await trader.post("batchOrders", batchOrders="[1")),
        (-5013, "398.5", await trader.transfer(399, "UMFUTURE_MAIN")),
        (-1100, "-5", await trader.transfer(-5)),
        (-1130, "ETH", await trader.transfer(1, asset="ETH")),
        (-1020, "MAIN_MARGIN", await trader.transfer(1, "MAIN_MARGIN")),
    ]:
        assert (answer.get("code"), text in str(answer)) == (code, True), answer
    order = {"symbol": ETH, "side": "BUY", "type": "LIMIT", "quantity": "0.1"}
    batch = json.dumps([order, order | {"price": 2900}])
    refused, placed = await trader.post("batchOrders", batchOrders=batch)
    assert (refused["code"], placed["status"]) == (-1102, "NEW")


@pytest.mark.slow
async def test_wallets_on_two_shards_and_a_stream_across_a_restart(tmp_path):
    config = {"web": {"listen": "127.0.0.1:0"}}
    async with sharded(tmp_path, "web", "shards", config=config, demo=False) as v:
        for name in ("alice", "bob"):
            await v.admin.create_member(name)
            await v.admin.adjust_cash(name, name, "USD", "1000", reason="deposit")
        for symbol, shard in (("X-PERP", "s1"), ("Y-PERP", "s2")):
            await list_perpetual(v.admin, symbol, shard=shard, fund="bob")
        await v.client("bob").move_margin("Y-PERP", "500")
        await v.restart("web")  # it now learns the perpetuals from snapshots
        session = await v.cleanup.enter_async_context(aiohttp.ClientSession(v.endpoints["http"]))
        alice = Key(session, *await v.api_key("alice"))
        assert "X-PERP or Y-PERP" in (await alice.transfer(100, asset="USD"))["msg"]
        for name in ("XUSD", "YUSD") * 2:
            assert (await alice.transfer(100, asset="USD", toSymbol=name, clientTranId=name))[
                "tranId"
            ]
        (held,) = await v.admin.pinned("s1").portfolios("alice")
        assert held.balances[0].withdrawable == "800"
        socket = await user_stream(alice, "/fapi/v1/listenKey")
        await trade(v.client("alice"), v.client("bob"), 2, "100", "Y-PERP")
        await v.stop_shard("s2")
        await v.start_shard("s2")
        await trade(v.client("bob"), v.client("alice"), 2, "101", "Y-PERP")
        for profit in (0, 2):
            fill = await event(socket, "ORDER_TRADE_UPDATE", s="YUSD", x="TRADE")
            assert float(fill["rp"]) == profit
        while float((await event(socket, "ACCOUNT_UPDATE"))["B"][0]["wb"]) != 202:
            pass
        await v.admin.pinned("s2").adjust_cash("alice", "alice", "USD", "500", reason="stays")
        for _ in range(2):
            await alice.transfer(
                102, "UMFUTURE_MAIN", asset="USD", fromSymbol="YUSD", clientTranId=1
            )
        (held,) = await v.admin.pinned("s2").portfolios("alice")
        assert held.balances[0].withdrawable == "500"
        assert "tranId" in await alice.transfer(902, asset="USD", toSymbol="XUSD")


def test_the_manual_names_every_operation():
    text = (Path(__file__).parents[5] / "docs/trading/binance-futures.md").read_text()
    named = {"", *re.findall(r"`([\w/.]+)`", text.partition("## Not served")[0])}
    for one in ENDPOINTS:
        if one.path.startswith("/fapi/"):
            assert {re.sub(r"/fapi/(v1/)?", "", one.path), one.ws_method} <= named
