"""The Binance profile, on one test venue.

Spot values are from Binance's specification (binance/binance-spot-api-docs a5e0bc3), and futures
values from its SDK and its published error codes.
"""

from __future__ import annotations

import asyncio
import hmac
import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from decimal import Decimal
from http.client import HTTPConnection
from types import SimpleNamespace
from urllib.parse import urlencode, urlsplit

import aiohttp
import pytest

from exchange.testing import lockstep_venue

DAY_MS = 86_400_000
STOP = {"type": "STOP_LOSS_LIMIT", "price": 3200, "stopPrice": 3100, "quantity": "0.01"}
MARKET = {"type": "MARKET", "timeInForce": None, "price": None}
POOR = "-2010 Account has insufficient balance for requested action."
DUPLICATE = "-2010 Duplicate order sent."
USUAL = {"markets": ["ETH-USDT", "ETH-USDT-PERP", "ABC"], "funds": {"USDT": 30_000, "USD": 1000}}


class Bot:
    """Signs as alice. An answer has `status`, `body`, `headers`, `code` and `said`."""

    def __init__(self, venue, root="/api/v3/"):
        self.venue, self.root, self.key = venue, root, venue.keys["alice"]

    def sign(self, text):
        return hmac.digest(self.key.secret.encode(), text.encode(), "sha256").hex()

    def send(self, method, path, *, is_signed=True, age_ms=0, extra="", key=None, **fields):
        stamp = {"timestamp": now_ms() - age_ms} if is_signed else {}
        query = urlencode({x: v for x, v in (stamp | fields).items() if v is not None}) + extra
        query += f"&signature={self.sign(query)}" * (is_signed and "signature" not in fields)
        with closing(HTTPConnection(urlsplit(self.venue.url).netloc, timeout=60)) as link:
            headers = {"X-MBX-APIKEY": key or self.key.key}
            link.request(method, f"{self.root}{path}?{query}", headers=headers)
            got = link.getresponse()
            body = json.load(got)
        code = body["code"] if got.status >= 400 else "ok"
        said = f"{code} {body['msg']}" if got.status >= 400 else "ok"
        return SimpleNamespace(
            status=got.status, body=body, headers=got.headers, code=code, said=said
        )

    def read(self, path, **fields):
        return self.send("GET", path, is_signed=False, **fields)

    def own(self, method, path, **fields):
        return self.send(method, path, **{"symbol": "ETHUSDT"} | fields)

    def order(self, path="order", **fields):
        usual = {"side": "BUY", "type": "LIMIT", "timeInForce": "GTC", "quantity": 1, "price": 2900}
        return self.own("POST", path, **usual | fields)

    def oco(self, **fields):
        below = {"belowType": "LIMIT_MAKER", "belowPrice": 2900}
        usual = {"side": "BUY", "quantity": "0.01", "aboveType": "STOP_LOSS", **below}
        return self.own("POST", "orderList/oco", **usual | {"aboveStopPrice": 3100} | fields)

    def amend(self, number, quantity):
        return self.own("PUT", "order/amend/keepPriority", orderId=number, newQty=quantity)

    def socket(self, *requests, path="/ws-api/v3"):
        """The replies to requests of a method, its parameters and whether it is signed."""

        async def talk():
            replies = []
            async with (
                aiohttp.ClientSession() as http,
                http.ws_connect(self.venue.url + path) as ws,
            ):
                for method, given, is_signed in requests:
                    fields = given | {"apiKey": self.key.key, "timestamp": now_ms()}
                    text = "&".join(f"{name}={fields[name]}" for name in sorted(fields))
                    params = fields | {"signature": self.sign(text)} if is_signed else given
                    await ws.send_json({"id": 1, "method": method, "params": params})
                    replies.append(await ws.receive_json())
            return replies

        return asyncio.run(talk())


def now_ms():
    return time.time_ns() // 10**6


def failure(kind):
    return f"-1013 Filter failure: {kind}"


@pytest.fixture(scope="module")
def shared():
    with lockstep_venue(edition="0.6", **USUAL) as venue:
        yield venue


def opened(venue, **setup):
    venue.set_up(**setup)
    return quoted(Bot(venue), "ETH-USDT")


def quoted(bot, symbol):
    bot.venue.trade(symbol, "buy", 1, 3000)
    bot.venue.set_book(symbol, bids=[(2999, 5)], asks=[(3000, 5)])
    return bot


@pytest.fixture
def bot(shared):
    return opened(shared, **USUAL)


@pytest.fixture
def futures(bot):
    return quoted(Bot(bot.venue, "/fapi/v1/"), "ETH-USDT-PERP")


REFUSED_ORDERS = [
    ({"quantity": "0.0001"}, failure("NOTIONAL")),
    (MARKET | {"quantity": "0.001"}, failure("NOTIONAL")),
    (MARKET | {"quantity": None, "quoteOrderQty": "4.99"}, failure("NOTIONAL")),
    ({"price": 30}, failure("PERCENT_PRICE_BY_SIDE")),
    ({"price": "599.99"}, failure("PERCENT_PRICE_BY_SIDE")),
    (MARKET | {"type": "STOP_LOSS", "trailingDelta": 5}, failure("TRAILING_DELTA")),
    ({"price": "2900.005"}, failure("PRICE_FILTER")),
    ({"quantity": "1.000001"}, failure("LOT_SIZE")),
    ({"icebergQty": "0.09"}, failure("ICEBERG_PARTS")),
    ({"quantity": 0.1 + 0.2}, "-1111"),
    ({"quantity": "5e-02"}, "-1100"),
    ({"quantity": "-1"}, "-1100"),
    ({"price": ".5"}, "-1100"),
    ({"newClientOrderId": "a" * 37}, "-1100"),
    ({"newClientOrderId": "grid#1"}, "-1100"),
    ({"newClientOrderId": ""}, "-1105"),
    ({"symbol": "ETH-USDT"}, "-1121"),
    ({"symbol": "ETH/USDT"}, "-1100"),
    ({"symbol": "ethusdt"}, "-1100"),
    ({"symbol": "ABCUSDT"}, "-1121"),
    ({"symbol": None}, "-1102"),
    ({"stopLoss": 2800}, "-1104"),
    ({"reduceOnly": "true"}, "-1104"),
    ({"extra": "&quantity=2"}, "-1101"),
    ({"timeInForce": None}, "-1102"),
    (MARKET | {"price": 3000}, "-1106"),
    ({"side": "LONG"}, "-1117"),
    ({"side": "buy"}, "-1117"),
    ({"type": "STOP_MARKET"}, "-1116"),
    ({"timeInForce": "GTX"}, "-1115"),
    ({"age_ms": 6000}, "-1021"),
    ({"age_ms": -60_000}, "-1021"),
    ({"recvWindow": 60_001}, "-1102"),
    ({"signature": "0" * 64}, "-1022"),
    ({"key": "a" * 64}, "-2015"),
    (STOP | {"stopPrice": 2900}, "-2010 Order would trigger immediately."),
    (STOP | {"stopPrice": 2990, "trailingDelta": 100}, "-2010 Order would trigger immediately."),
]


def test_orders_that_binance_refuses_are_refused_also_as_a_test(bot):
    for path in ("order", "order/test"):
        for fields, expected in REFUSED_ORDERS:
            assert bot.order(path, **fields).said.startswith(expected), (path, fields)

    assert bot.order(quantity=50).said == POOR
    maker = bot.order(type="LIMIT_MAKER", timeInForce=None, price=3000)
    assert maker.said == "-2010 Order would immediately match and take."
    assert bot.venue.orders() == []
    assert "(rule NOTIONAL of the Binance profile)" in bot.order(quantity="0.001").body["detail"]
    assert bot.order(price=600, quantity="0.01", age_ms=20_000, recvWindow=30_000).code == "ok"


def test_queries_and_cancels_have_binances_limits(bot):
    now, number = now_ms(), bot.order().body["orderId"]
    day, longer = ({"startTime": now - ms, "endTime": now} for ms in (DAY_MS, DAY_MS + 1))

    for path in ("myTrades", "allOrders"):
        assert [bot.own("GET", path, **x).code for x in (day, longer)] == ["ok", -1127]
    assert bot.send("GET", "allOrderList", **longer).code == -1127
    assert bot.own("GET", "myTrades", fromId=1, startTime=now).code == -1128
    assert bot.send("GET", "myTrades").code == -1102
    assert bot.own("GET", "order", orderId=9999).code == -2013
    assert bot.read("klines", symbol="ETHUSDT", interval="10m").code == -1120
    assert bot.own("GET", "ticker/price").code == -1104  # it takes no signature
    assert bot.read("ticker/price", symbols='["ETHUSDT","ETHUSDT"]').code == -1151
    assert bot.send("POST", "userDataStream", is_signed=False).status == 410
    assert bot.send("DELETE", "order", orderId=number).code == -1102
    assert bot.own("DELETE", "order", orderId=number).code == "ok"
    assert bot.own("DELETE", "order", orderId=number).said == "-2011 Unknown order sent."
    assert bot.own("DELETE", "openOrders").said == "-2011 Unknown order sent."


def test_a_client_id_is_taken_only_while_its_order_is_open(bot, futures):
    for client, name, duplicate in ((bot, "a", DUPLICATE), (futures, "b", "-4116")):
        assert client.order(newClientOrderId=name, quantity="0.1").code == "ok"
        for quantity in ("0.1", "0.2"):
            assert client.order(newClientOrderId=name, quantity=quantity).said.startswith(duplicate)
        bot.venue.time_out_next()
        codes = [client.order(**MARKET, newClientOrderId=f"m{name}").code for _ in range(2)]
        assert codes == [-1007, "ok"]

    assert [bot.oco(listClientOrderId="pair").said for _ in range(2)] == ["ok", DUPLICATE]
    assert [one.filled for one in bot.venue.orders() if one.filled] == [1, 1, 1, 1]


def test_a_buyer_pays_in_the_coin(bot):
    whole = bot.order(quantity=12, price=2500)  # 30,000 USDT
    assert bot.own("DELETE", "order", orderId=whole.body["orderId"]).code == "ok"

    (fill,) = bot.order(**MARKET).body["fills"]

    assert (fill["commission"], fill["commissionAsset"]) == ("0.00100000", "ETH")
    assert bot.order(**MARKET, side="SELL").said == POOR
    assert bot.order(**MARKET, side="SELL", quantity="0.999").code == "ok"
    trades = bot.own("GET", "myTrades").body
    fees = [(Decimal(one["commission"]), one["commissionAsset"]) for one in trades]
    assert fees == [(Decimal("0.001"), "ETH"), (Decimal("2.996001"), "USDT")]


def test_the_user_stream_shows_the_fee_once(bot):
    async def events():
        fields = {"apiKey": bot.key.key, "timestamp": now_ms()}
        params = fields | {"signature": bot.sign(urlencode(fields))}
        request = {"id": 1, "method": "userDataStream.subscribe.signature", "params": params}
        url, seen = f"{bot.venue.url}/ws-api/v3", []
        async with aiohttp.ClientSession() as http, http.ws_connect(url) as ws:
            await ws.send_json(request)
            assert (await ws.receive_json())["status"] == 200
            for fields, last in ((MARKET, "FILLED"), ({}, "NEW")):
                bot.order(**fields)
                while not seen or seen[-1].get("X") != last:
                    seen.append((await ws.receive_json())["event"])
        return seen

    seen = asyncio.run(events())

    assert [(x["n"], x["N"]) for x in seen if x.get("x") == "TRADE"] == [("0.00100000", "ETH")]
    assert "balanceUpdate" not in {one["e"] for one in seen}


def test_response_types(bot, futures):
    ack = {"symbol", "orderId", "orderListId", "clientOrderId", "transactTime"}
    assert bot.order(**STOP).body.keys() == ack
    assert bot.order(newOrderRespType="ACK").body.keys() == ack
    result = bot.order(**STOP, newOrderRespType="RESULT").body
    assert (result["status"], "fills" in result) == ("NEW", False)
    assert [one.keys() for one in bot.oco(newOrderRespType="ACK").body["orderReports"]] == [ack] * 2
    thin = bot.order(**MARKET, quantity=6).body
    assert (thin["status"], len(thin["fills"]), "stopPrice" in thin) == ("EXPIRED", 1, False)

    answers = [futures.order(**MARKET, newOrderRespType=x).body for x in (None, "RESULT")]
    assert [(x["status"], float(x["executedQty"])) for x in answers] == [("NEW", 0), ("FILLED", 1)]


def test_orders_that_arrive_together_count_against_each_other(bot):
    with ThreadPoolExecutor(8) as pool:
        said = sorted(pool.map(lambda _: bot.order(**STOP).said, range(8)))

    assert said == [failure("MAX_NUM_ALGO_ORDERS")] * 3 + ["ok"] * 5
    assert bot.oco().said == failure("MAX_NUM_ALGO_ORDERS")


def test_trailing_stops_with_an_activation_price(bot):
    small = MARKET | {"quantity": "0.01", "trailingDelta": 100, "newOrderRespType": "RESULT"}
    assert bot.order(**STOP, trailingDelta=100).code == "ok"
    loss = bot.order(**small | {"type": "STOP_LOSS", "stopPrice": 3100}).body
    profit = bot.order(**small | {"type": "TAKE_PROFIT", "stopPrice": 2900}).body
    assert float(loss["stopPrice"]) == 3131
    assert (profit["type"], float(profit["stopPrice"])) == ("TAKE_PROFIT", 2900)
    assert bot.order(**small | {"type": "TAKE_PROFIT", "stopPrice": 3100}).code == -2010

    statuses = []
    for price in (2950, 2990, 2800, 2827, 2828):  # 1 % above the low of 2800 is 2828
        bot.venue.set_book("ETH-USDT", bids=[(price - 1, 5)], asks=[(price, 5)])
        bot.venue.trade("ETH-USDT", "buy", 1, price)
        statuses.append(bot.own("GET", "order", orderId=profit["orderId"]).body["status"])

    assert statuses == ["NEW"] * 4 + ["FILLED"]


def test_depth_has_more_than_1000_levels(bot):
    bot.venue.set_book("ETH-USDT", bids=[(2999 - n, 1) for n in range(1003)], asks=[(3000, 5)])

    books = [bot.read("depth", symbol="ETHUSDT", limit=x).body for x in (1000, 1002, 5000)]

    assert [len(book["bids"]) for book in books] == [1000, 1002, 1003]
    assert [float(x) for x in books[2]["bids"][-1]] == [1997, 1]
    assert books[2]["lastUpdateId"] >= books[0]["lastUpdateId"]


def used(answer):
    return int(answer.headers["X-MBX-USED-WEIGHT-1M"])


def cost(bot, request):
    """What a request adds to the weight. One of three tries is not at the end of a minute."""
    counts = [(used(bot.read("ping")), used(request())) for _ in range(3)]
    return sorted(after - before for before, after in counts)[1]


def test_weights(bot, futures):
    for client, request, weight in (
        (bot, lambda: bot.read("exchangeInfo"), 20),
        (bot, lambda: bot.read("depth", symbol="ETHUSDT", limit=101), 25),
        (bot, lambda: bot.send("GET", "openOrders"), 80),
        (bot, lambda: bot.own("GET", "openOrders"), 6),
        (bot, bot.order, 0),
        (bot, lambda: bot.order(price=30), 1),
        (futures, lambda: futures.send("GET", "income"), 30),
        (futures, lambda: futures.read("klines", symbol="ETHUSDT", interval="1m", limit=1001), 10),
    ):
        assert cost(client, request) == weight

    assert "X-MBX-ORDER-COUNT-10S" in bot.order().headers
    assert "X-MBX-ORDER-COUNT-1M" in futures.order().headers
    bot.venue.rate_limit_next()
    limited = bot.read("time")
    assert (limited.status, limited.code, "Retry-After" in limited.headers) == (429, -1003, True)


def test_the_default_limits_stop_a_flood(bot):
    assert any(bot.order(quantity="0.01").status != 200 for _ in range(201))
    assert any(bot.read("depth", symbol="ETHUSDT", limit=5000).status == 429 for _ in range(50))


def test_the_websocket_api_has_the_same_rules(bot):
    order = {"symbol": "ETHUSDT", "side": "BUY", "type": "LIMIT", "timeInForce": "GTC"}
    order |= {"price": "2900", "quantity": "1", "newClientOrderId": "a"}

    placed, again, small, key, counts, unread = bot.socket(
        ("order.place", order, True),
        ("order.place", order, True),
        ("order.place", order | {"quantity": "0.001"}, True),
        ("userDataStream.start", {"apiKey": bot.key.key}, False),
        ("account.rateLimits.orders", {}, True),
        ("time", {"symbol": "ETHUSDT"}, False),
    )
    (future,) = bot.socket(("order.place", order | {"quantity": "0.001"}, True), path="/ws-fapi/v1")

    limits = [(x["rateLimitType"], x["interval"], x["limit"]) for x in placed["rateLimits"]]
    assert limits == [
        ("ORDERS", "SECOND", 50),
        ("ORDERS", "DAY", 160_000),
        ("REQUEST_WEIGHT", "MINUTE", 6000),
    ]
    assert counts["result"][1]["count"] == 1
    codes = [x["error"]["code"] for x in (again, small, key, unread, future)]
    assert codes == [-2010, -1013, -1020, -1104, -4164]


def test_futures_errors(futures):
    now = now_ms()
    for fields, code in (
        ({"quantity": "0.001"}, -4164),
        (MARKET | {"quantity": "0.001"}, -4164),
        ({"quantity": "0.1234567"}, -1111),
        ({"price": 3200}, -4016),
        ({"price": 2800, "side": "SELL"}, -4024),
        ({"price": 2000, "quantity": 500}, -2019),
        (MARKET | {"quantity": "0.001", "reduceOnly": "true"}, -2022),
        ({"price": 3000, "timeInForce": "GTX"}, -5022),
        ({"timeInForce": None}, -1102),
        ({"newClientOrderId": "a" * 37}, -4015),
        ({"symbol": "ETH-USDT-PERP"}, -1121),
        ({"newClientOrderId": "a.b:c/d", "price": 30}, "ok"),
    ):
        assert futures.order(**fields).code == code, fields
    number = futures.order().body["orderId"]
    change = {"orderId": number, "side": "BUY", "price": 2900}
    assert futures.own("PUT", "order", **change, quantity="0.001").code == -4164
    assert futures.own("PUT", "order", **change, quantity="0.5").code == "ok"
    assert futures.own("POST", "marginType", marginType="CROSSED").code == -4046
    assert futures.send("POST", "positionSide/dual", dualSidePosition="false").code == -4059
    assert futures.own("POST", "leverage", leverage=200).code == -4028
    assert futures.own("DELETE", "order", orderId=999_999).code == -2011
    assert futures.own("GET", "userTrades", startTime=now - 8 * DAY_MS, endTime=now).code == -4165
    assert len(futures.own("GET", "allOrders").body) == 2
    assert futures.own("GET", "allOrders", startTime=now - 8 * DAY_MS).body == []
    assert futures.read("depth", symbol="ETHUSDT", limit=25).code == -4021
    assert futures.send("POST", "listenKey", is_signed=False).code == "ok"


def test_each_order_of_a_batch_is_checked_alone(futures):
    order = {"symbol": "ETHUSDT", "side": "BUY", "type": "MARKET"}
    batch = [order | {"quantity": x} for x in ("0.001", 0.5, "1e-1")] + [{"quantity": "1"}]

    answer = futures.send("POST", "batchOrders", batchOrders=json.dumps(batch))

    assert [x.get("status") or x["code"] for x in answer.body] == [-4164, "NEW", -1100, -1102]
    assert futures.venue.balances()["ETH-USDT-PERP"] == Decimal("0.5")
    assert int(answer.headers["X-MBX-ORDER-COUNT-1M"]) <= 1


def test_both_sides_of_a_hedge_pass_and_show_in_the_balances(futures):
    futures.send("POST", "positionSide/dual", dualSidePosition="true")
    for side, position_side in ("BUY", "LONG"), ("SELL", "SHORT"):
        fields = {"side": side, "positionSide": position_side, "quantity": "0.5"}
        futures.send("POST", "order", symbol="ETHUSDT", type="MARKET", **fields)

    sides = {k: v for k, v in futures.venue.balances().items() if "PERP" in k}
    assert sides == {"ETH-USDT-PERP LONG": Decimal("0.5"), "ETH-USDT-PERP SHORT": Decimal("-0.5")}


def test_a_stock_has_no_filters_and_no_fees(bot):
    bot.venue.set_book("ABC", asks=[(2, 10)])

    (fill,) = bot.order(symbol="ABC", price=2).body["fills"]

    assert (float(fill["commission"]), fill["commissionAsset"]) == (0, "USD")


def filter_of(kind, **fields):
    return {"filterType": kind, **fields}


def daily(kind, limit):
    """A window so long that a test does not reach its end."""
    return {"rateLimitType": kind, "interval": "DAY", "intervalNum": 36_500, "limit": limit}


def saved(folder, filters=(), top=None, **fields):
    row = {"symbol": "ETHUSDT", "baseAsset": "ETH", "quoteAsset": "USDT", "filters": [*filters]}
    (path := folder / "info.json").write_text(
        json.dumps({"symbols": [row | fields], **(top or {})})
    )
    return {"exchange_info": str(path), "markets": ["ETH-USDT"]}


def test_the_filters_of_a_saved_file(shared, tmp_path):
    filters = [
        filter_of("PRICE_FILTER", minPrice="100", maxPrice="5000", tickSize="0.50000000"),
        filter_of("LOT_SIZE", minQty="0.01", maxQty="8", stepSize="0.001"),
        filter_of("MARKET_LOT_SIZE", minQty="0", maxQty="2", stepSize="0"),
        filter_of("PERCENT_PRICE", multiplierUp="1.3", multiplierDown="0.7", avgPriceMins=0),
        filter_of("MIN_NOTIONAL", minNotional="50", applyToMarket=False, avgPriceMins=5),
        filter_of("MAX_POSITION", maxPosition="1004"),
        filter_of("MAX_NUM_ORDERS", maxNumOrders=4),
        filter_of("MAX_NUM_ICEBERG_ORDERS", maxNumIcebergOrders=1),
        filter_of("MAX_NUM_ORDER_AMENDS", maxNumOrderAmends=1),
    ]
    top = {
        "exchangeFilters": [filter_of("EXCHANGE_MAX_NUM_ORDER_LISTS", maxNumOrderLists=1)],
        "assetFilters": [filter_of("MAX_ASSET", asset="USDT", limit="20000")],
    }
    types = ["LIMIT", "LIMIT_MAKER", "MARKET", "STOP_LOSS"]
    bot = opened(shared, **saved(tmp_path, filters, top, orderTypes=types, otoAllowed=False))
    replace = {"cancelReplaceMode": "STOP_ON_FAILURE", "side": "SELL", "price": 3100}

    answers = [
        bot.order(price="2900.25"),
        bot.order(price=5001),
        bot.order(quantity="0.009"),
        bot.order(**MARKET, quantity=3),
        bot.order(price=2099),
        bot.order(quantity="0.01"),
        bot.order(quantity=7),
        bot.order(**STOP),
        bot.own("POST", "orderList/oto"),
        bot.oco(),
        bot.order(**MARKET, side="SELL", quantity="0.01"),
        bot.oco(quantity="0.1"),
        bot.oco(quantity="0.1"),
        first := bot.order(quantity=3, icebergQty=1),
        bot.order(quantity=1),  # 999.99 held, and 3.2 in open buys
        bot.order(quantity="0.5", icebergQty="0.1"),
        bot.amend(number := first.body["orderId"], "0.01"),
        bot.amend(number, 2),
        bot.amend(number, 1),
        bot.order(side="SELL", price=3100),
        bot.order("order/cancelReplace", cancelOrderId=number, **replace),
    ]

    assert [x.said.removeprefix(failure("")) for x in answers] == [
        *("PRICE_FILTER", "PRICE_FILTER", "LOT_SIZE", "MARKET_LOT_SIZE", "PERCENT_PRICE"),
        *("MIN_NOTIONAL", "MAX_ASSET"),
        "-2010 Stop loss limit orders are not supported for this symbol.",
        "-2010 OTO orders are not supported for this symbol.",
        *("MIN_NOTIONAL", "ok", "ok", "EXCHANGE_MAX_NUM_ORDER_LISTS", "ok", "MAX_POSITION"),
        *("MAX_NUM_ICEBERG_ORDERS", "MIN_NOTIONAL", "ok"),
        *("-2038 Filter failure: MAX_NUM_ORDER_AMENDS", "ok", "MAX_NUM_ORDERS"),
    ]
    info = bot.read("exchangeInfo").body
    assert sorted(map(json.dumps, info["symbols"][0]["filters"])) == sorted(
        map(json.dumps, filters)
    )
    assert info["exchangeFilters"] == top["exchangeFilters"]
    assert bot.own("GET", "myFilters").body["assetFilters"] == top["assetFilters"]


def test_order_counts_then_429_then_418(shared, tmp_path):
    limits = {"rateLimits": [daily("REQUEST_WEIGHT", 300), daily("ORDERS", 2)]}
    bot = opened(shared, **saved(tmp_path, top=limits))
    replace = {"cancelReplaceMode": "STOP_ON_FAILURE", "orderRateLimitExceededMode": "CANCEL_ONLY"}

    assert [bot.order(**MARKET).code for _ in range(3)] == ["ok"] * 3  # what trades is not counted
    _, second, third = (bot.order(price=price) for price in (2999.5, 2900, 2900))
    assert (third.status, third.code, "Retry-After" in third.headers) == (429, -1015, True)
    shared.trade("ETH-USDT", "sell", 1, 2999.5)
    assert [bot.order().code for _ in range(2)] == ["ok", -1015]
    half = bot.order("order/cancelReplace", cancelOrderId=second.body["orderId"], **replace)
    assert (half.status, half.code, half.body["data"]["cancelResult"]) == (429, -2021, "SUCCESS")

    answers = [bot.read("depth", symbol="ETHUSDT", limit=5000) for _ in range(14)]
    assert [one.status for one in answers] == [200] + [429] * 11 + [418] * 2
    assert (answers[12].code, answers[12].headers["Retry-After"]) == (-1003, "120")
    assert bot.order(**MARKET).status == 418
    assert Bot(shared, "/fapi/v1/").read("time").status == 200
    shared.reset()
    assert bot.read("time").status == 200


def test_single_rules_can_be_turned_off_or_set(shared):
    without = ["client-ids", "notional", "fee_asset", "listen_key", "response_types"]
    markets = {"ETH-USDT": {"max_orders": 2}, "ETH-USDT-PERP": {"min_notional": 3000}}
    bot = opened(shared, markets=markets, without=without)

    first, second = (bot.order(**MARKET, newClientOrderId="a").body for _ in range(2))

    assert (first["orderId"], first["fills"][0]["commissionAsset"]) == (second["orderId"], "USDT")
    assert bot.order(**STOP | {"quantity": "0.0001"}).body["status"] == "NEW"
    assert bot.send("POST", "userDataStream", is_signed=False).code == "ok"
    assert bot.order(price=30).said == failure("PERCENT_PRICE_BY_SIDE")
    assert [bot.order().said for _ in range(2)] == ["ok", failure("MAX_NUM_ORDERS")]
    assert Bot(shared, "/fapi/v1/").order().code == -4164


def test_an_older_edition_has_no_profile_but_splits_pairs(shared):
    bot = opened(shared, edition="0.4", markets=["ETH-USDT", "BTC-TRY", "SOL-BNB", "S-USDT", "ABC"])

    assets = [(x["baseAsset"], x["quoteAsset"]) for x in bot.read("exchangeInfo").body["symbols"]]

    assert assets[1:] == [("BTC", "TRY"), ("SOL", "BNB"), ("S", "USDT"), ("ABC", "USD")]
    assert bot.order(symbol="eth-usdt", quantity="1e-4", price=30).code == "ok"
    assert float(bot.order(**MARKET).body["fills"][0]["commission"]) == 0
    assert bot.order(**STOP, trailingDelta=100).code == -1014
