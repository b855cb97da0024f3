"""The parts of the Binance dialect that ccxt does not use: signed queries and listen keys."""

from __future__ import annotations

import hmac
import re
import time
from pathlib import Path

import aiohttp
import pytest

from exchange.api.v1.common_pb2 import INSTRUMENT_STATUS_RETIRED
from exchange.client.messages import Instrument
from exchange.services.web.binance import server
from exchange.services.web.binance.endpoints import ENDPOINTS
from tests.web_rig import Http, pick

ORDER = "symbol=BTCUSD&side=BUY&type=LIMIT&timeInForce=GTC&quantity=0.5&price=60000"


def padded(*numbers):
    return [f"{number}.00000000" for number in numbers]


async def signed(client, method, path, query="", *, body="", age_ms=0, secret=None):
    key, own_secret = client.token.split(":")
    query += f"&recvWindow=60000&timestamp={int(time.time() * 1000) - age_ms}"
    signature = hmac.digest(
        (secret or own_secret).encode(), (query + body).encode(), "sha256"
    ).hex()
    url = f"/api/v3/{path}?{query}&signature={signature}"
    response = await client.session.request(method, url, data=body, headers={"X-MBX-APIKEY": key})
    return await response.json()


async def test_signatures_cover_query_and_body(alice, bob):
    placed = await signed(alice, "POST", "order", ORDER, body="newClientOrderId=a%2Fb")

    assert pick(placed, "status origQty clientOrderId") == ["NEW", "0.50000000", "a/b"]
    assert (await signed(alice, "POST", "order", ORDER, secret="wrong"))["code"] == -1022
    assert (await signed(alice, "POST", "order", ORDER, age_ms=61_000))["code"] == -1021
    assert (await signed(bob, "DELETE", "order", "symbol=BTCUSD&orderId=1"))["code"] == -2011
    assert (await signed(alice, "DELETE", "order", "symbol=ABC&orderId=1"))["code"] == -2011
    assert len(await signed(alice, "GET", "openOrders")) == 1
    failed = await signed(alice, "POST", "order/cancelReplace", f"cancelOrderId=1&{ORDER}.001")
    assert failed["code"] == -1013
    assert len(await signed(alice, "GET", "openOrders")) == 1


@pytest.mark.parametrize("edition", ["0.3"])
async def test_without_strict_mode_an_order_that_has_traded_is_never_placed_twice(alice, bob):
    named = f"{ORDER}&newClientOrderId=kept"

    async def place(query=named):
        return pick(await signed(alice, "POST", "order", query), "orderId status")

    async def cancel():
        await signed(alice, "DELETE", "order", "symbol=BTCUSD&origClientOrderId=kept")

    first, _ = await place()
    await cancel()
    second, status = await place()
    assert (second > first, status) == (True, "NEW")
    await signed(bob, "POST", "order", ORDER.replace("BUY", "SELL").replace("0.5", "0.2"))
    await cancel()
    assert await place() == [second, "CANCELED"]
    assert (await place(named.replace("0.5", "0.3")))[1] == "NEW"
    assert (await signed(alice, "POST", "order", named))["code"] == -2010


async def test_a_listen_key_streams_until_it_is_deleted(alice, bob):
    key = (await signed(alice, "POST", "userDataStream"))["listenKey"]
    socket = await alice.socket(f"/stream?streams={key}/abc@kline_1s")
    await socket.raw.send_json({"method": "LIST_SUBSCRIPTIONS", "id": 1})
    assert (await socket.next())["result"] == [key, "abc@kline_1s"]

    await bob.order("SELL", 5, 100)
    await alice.order("BUY", 2, 100)

    fill = kline = None
    while not (fill and kline):
        event = (await socket.next())["data"]
        fill = event if event.get("x") == "TRADE" else fill
        kline = event["k"] if event["e"] == "kline" and event["k"]["x"] else kline
    assert pick(fill, "S X l L Z") == ["BUY", "FILLED", *padded(2, 100, 200)]
    assert pick(kline, "c v V") == padded(100, 2, 2)
    assert (await signed(bob, "DELETE", "userDataStream", f"listenKey={key}"))["code"] == -1125
    for method in ("PUT", "DELETE"):
        assert await signed(alice, method, "userDataStream", f"listenKey={key}") == {}
    _ = [message async for message in socket.raw]
    assert socket.raw.closed
    with pytest.raises(aiohttp.WSServerHandshakeError, match="400"):
        await alice.socket(f"/ws/{key}")


async def test_every_copy_accepts_a_listen_key(rig, alice):
    config = {"data_dir": "second", "web": {"listen": "127.0.0.1:0"}}
    url = (await rig.start_services("web", config=config)).endpoints["http"]
    key = (await signed(alice, "POST", "userDataStream"))["listenKey"]
    async with aiohttp.ClientSession(url) as session:
        second = Http(session, alice.token)
        socket = await second.socket(f"/ws/{key}")
        assert await signed(second, "PUT", "userDataStream", f"listenKey={key}") == {}
        assert await signed(second, "POST", "userDataStream") == {"listenKey": key}
        for wrong in (key[:-1] + "x", key[:24]):
            answer = await signed(second, "PUT", "userDataStream", f"listenKey={wrong}")
            assert answer["code"] == -1125
        await alice.order("BUY", 2, 100)
        await socket.next(lambda event: event.get("x") == "NEW")

        await signed(alice, "DELETE", "userDataStream", f"listenKey={key}")

        _ = [message async for message in socket.raw]
        assert (await signed(second, "PUT", "userDataStream", f"listenKey={key}"))["code"] == -1125
        assert await signed(second, "POST", "userDataStream") != {"listenKey": key}


async def test_lists_of_all_symbols_leave_out_a_retired_one(rig, alice):
    retired = Instrument(symbol="XYZ", status=INSTRUMENT_STATUS_RETIRED)
    await rig.admin.update_instrument(retired, ["status"])
    await rig.caught_up()

    listed = [row["symbol"] for row in (await signed(alice, "GET", "exchangeInfo"))["symbols"]]
    assert listed == ["ABC", "BTCUSD"]
    for path in ("ticker/24hr", "ticker/bookTicker", "ticker/price"):
        assert [row["symbol"] for row in await signed(alice, "GET", path)] == listed
    socket = await alice.socket("/stream?streams=!ticker@arr")
    assert [row["s"] for row in (await socket.next())["data"]] == listed
    assert (await signed(alice, "GET", "ticker/price", "symbol=XYZ"))["symbol"] == "XYZ"


async def test_trade_lists_follow_busts_and_corrections(rig, alice, bob):
    await bob.order("SELL", 50, 100)
    for size in (1, 2, 3, 4):
        await alice.order("BUY", size, 100)
    await rig.admin.bust_trade(2, "error")
    await rig.admin.correct_trade(3, "error", price=99 * 10**9)

    for path in ("myTrades", "historicalTrades"):
        for query, values in (
            ("", padded(100, 297, 400)),
            ("limit=1", padded(400)),
            ("fromId=2&limit=1", padded(297)),
        ):
            assert [
                row["quoteQty"] for row in await signed(alice, "GET", path, f"symbol=ABC&{query}")
            ] == values


async def test_take_profit_orders_keep_their_type(alice):
    order = "symbol=BTCUSD&side=BUY&quantity=0.5&stopPrice=50000&type=TAKE_PROFIT"

    for rest, kind in (
        ("", "TAKE_PROFIT"),
        ("_LIMIT&price=50000&timeInForce=GTC", "TAKE_PROFIT_LIMIT"),
    ):
        placed = await signed(alice, "POST", "order", order + rest)
        assert pick(placed, "type status stopPrice") == [kind, "NEW", "50000.00000000"]


def test_the_manual_says_which_operations_are_served():
    text = (Path(__file__).parents[5] / "docs/trading/binance.md").read_text()
    rows = re.findall(r"^\| (?:`(.+?)` )?\| `(\S+)` \| (yes|no) \|", text, re.MULTILINE)
    served = {
        (f"{one.method} {one.path.removeprefix('/api/v3/')}", one.ws_method)
        for one in ENDPOINTS
        if one.ws_method and not one.path.startswith("/fapi")
    }
    served |= {("", method) for method in server.api_socket.SESSION_METHODS}
    assert {(request, method) for request, method, answer in rows if answer == "yes"} == served
