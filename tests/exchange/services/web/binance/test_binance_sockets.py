"""The WebSocket API, key types and user data events of the Binance dialect."""

from __future__ import annotations

import base64
import time

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

from tests.binance_rig import ETH, crypto_venue, public_pem
from tests.service_rig import refusal
from tests.web_rig import pick


@pytest.fixture
async def rig(tmp_path):
    async with crypto_venue(tmp_path) as running:
        yield running


async def key_pair(rig, private, *scheme):
    def sign(data):
        return base64.b64encode(private.sign(data, *scheme)).decode()

    return await rig.key("trader", sign=sign, public_key=public_pem(private).replace("\n", "\r\n"))


async def test_ed25519_and_rsa_keys_sign_and_log_on(rig):
    edwards = await key_pair(rig, ed25519.Ed25519PrivateKey.generate())
    older = await key_pair(
        rig, rsa.generate_private_key(65537, 2048), padding.PKCS1v15(), hashes.SHA256()
    )
    for key in (edwards, older):
        assert not key.secret
        assert (await key.limit("BUY", 1, 2900))["status"] == "NEW"
    older.sign = edwards.sign
    assert (await older.get("account"))["code"] == -1022
    await (await rig.http(token=f"{older.key}:")).get("/portfolio", status=401)
    for pem in (
        "text",
        "-----BEGIN PRIVATE KEY-----",
        public_pem(ec.generate_private_key(ec.SECP256R1())),
    ):
        assert await refusal(rig.api_key("trader", public_key=pem)) == "INVALID_FIELD"
    assert await refusal(rig.admin.rotate_api_key(edwards.key)) == "FAILED_PRECONDITION"

    socket, now = (
        await edwards.socket(),
        {"timestamp": time.time_ns() // 10**6, "recvWindow": 60_000},
    )
    assert (await socket.ask("session.status"))["result"]["apiKey"] is None
    assert (await socket.ask("userDataStream.subscribe"))["error"]["code"] == -1002
    assert (await socket.ask("session.logon", **edwards.signed()))["result"][
        "apiKey"
    ] == edwards.key
    assert len((await socket.ask("v3/openOrders.status", **now))["result"]) == 2
    assert (await socket.ask("openOrders.status", timestamp=1))["error"]["code"] == -1021
    assert (await socket.ask("openOrders.status", **rig.dealer.signed()))["result"] == []
    assert (await socket.ask("userDataStream.subscribe"))["result"] == {"subscriptionId": 0}
    assert (await socket.ask("session.logout"))["result"]["userDataStream"] is False
    await socket.event("eventStreamTerminated")
    assert (await socket.ask("openOrders.status", **now))["status"] == 401

    await socket.ask("session.logon", **edwards.signed())
    await rig.admin.revoke_api_key(edwards.key)
    await rig.caught_up()
    assert (await socket.ask("openOrders.status", **now))["error"]["code"] == -2015
    assert (await socket.ask("session.status"))["result"]["apiKey"] is None


async def test_limits_are_reported_and_each_account_has_a_subscription(rig):
    socket = await rig.trader.socket()
    for method, status in (("time", 200), ("sor.order.place", 400)):
        reply = await socket.ask(method)
        assert reply["status"] == status
        assert pick(reply["rateLimits"][0], "rateLimitType intervalNum limit") == [
            "REQUEST_WEIGHT",
            2,
            20_000,
        ]
    assert "rateLimits" not in await socket.ask("time", returnRateLimits=False)
    assert "rateLimits" not in await (
        await rig.trader.socket("/ws-api/v3?returnRateLimits=false")
    ).ask("time")
    await rig.trader.get("account")
    assert int(rig.trader.headers["X-MBX-USED-WEIGHT-1M"]) in {0, 1}

    subscribe = "userDataStream.subscribe.signature"
    for number, key in enumerate((rig.trader, rig.dealer)):
        assert (await socket.ask(subscribe, **key.signed()))["result"] == {"subscriptionId": number}
    assert (await socket.ask(subscribe, **rig.dealer.signed()))["error"]["code"] == -2035
    for number, key in enumerate((rig.trader, rig.dealer)):
        order = (await key.limit("BUY", 1, 2900))["orderId"]
        heard = await socket.next(lambda one, order=order: one["event"].get("i") == order)
        assert heard["subscriptionId"] == number
    await socket.ask("userDataStream.unsubscribe", subscriptionId="0")
    assert (await socket.ask("session.subscriptions"))["result"] == [{"subscriptionId": 1}]
    assert (await socket.ask("userDataStream.unsubscribe", subscriptionId=0))["error"][
        "code"
    ] == -2036


async def test_every_event_has_the_whole_order(rig):
    trader, stop = rig.trader, {"type": "STOP_LOSS_LIMIT", "stopPrice": 2950}
    before = await trader.limit("SELL", 1, 2940, **stop, icebergQty="0.5", newClientOrderId="old")
    socket = await trader.socket()
    await socket.ask("userDataStream.subscribe.signature", **trader.signed())
    after = await trader.limit("SELL", 1, 2940, **stop)
    new = await socket.event(i=after["orderId"])
    assert pick(new, "s x w P N") == [ETH, "NEW", False, "2950.00000000", None]

    await trader.delete("order", symbol=ETH, orderId=before["orderId"], newClientOrderId="undo")
    canceled = await socket.event(i=before["orderId"])
    assert pick(canceled, "c C P F O") == [
        "undo",
        "old",
        "2950.00000000",
        "0.50000000",
        before["transactTime"],
    ]

    await rig.dealer.limit("BUY", 1, 2950)
    await trader.limit("SELL", 1, 2950)
    assert pick(await socket.event(i=after["orderId"]), "w P O") == [True, new["P"], new["O"]]
    prevented = await trader.limit("BUY", 1, 2940)
    assert (
        prevented["status"]
        == (await trader.order(prevented["orderId"]))["status"]
        == "EXPIRED_IN_MATCH"
    )
    assert (await socket.event(i=prevented["orderId"], X="EXPIRED_IN_MATCH"))[
        "x"
    ] == "TRADE_PREVENTION"

    await rig.admin.adjust_cash("dealer", "dealer", "BTC", "1", reason="deposit")
    await rig.admin.adjust_cash("trader", "trader", "USDT", "-5", reason="withdrawal")
    await trader.limit("BUY", 1, 2900)  # any report wakes the stream
    assert pick(await socket.event("balanceUpdate"), "a d") == ["USDT", "-5.00000000"]
