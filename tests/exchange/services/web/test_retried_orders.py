"""A retry is answered as its first attempt was."""

from __future__ import annotations

import asyncio
import json

import aiohttp
import pytest

from exchange.client import UnavailableError
from exchange.client.errors import Fault
from exchange.client.messages import MemberLimits
from exchange.services.runtime.peers.order_history import OrderHistory
from exchange.services.web.market.order_entry import OrderEntry
from exchange.services.web.trading import retries
from tests.binance_rig import ETH, crypto_venue, futures_venue
from tests.exchange.services.web.binance.test_binance_lists import OTO
from tests.shard_rig import sharded
from tests.web_rig import Http, pick, web_venue

BUY = {"symbol": ETH, "side": "BUY", "type": "LIMIT", "timeInForce": "GTC"}
BUY |= {"quantity": "1", "price": "3000", "newClientOrderId": "a"}


async def unavailable(*_):
    raise UnavailableError(Fault("UNAVAILABLE", "ORDERS_INCOMPLETE", "the store lags"))


async def test_rest(alice, bob):
    for price in (100, 101, 102):
        await bob.order("SELL", 2, price)
    for name, quantity, price, terms, fills in (
        ("filled", 3, 101, {}, 2),
        ("ioc", 3, 101, {"timeInForce": "IOC"}, 1),
        ("stop", 1, 105, {"orderType": "STOP_LIMIT", "stopPrice": 104}, 0),
        ("rests", 5, 99, {}, 0),
    ):
        first = await alice.order("BUY", quantity, price, clientOrderId=name, **terms)
        assert len(first["fills"]) == fills
        assert await alice.order("BUY", quantity, price, clientOrderId=name, **terms) == first

    sold = await bob.order("SELL", 1, 99)
    later = await alice.order("BUY", 5, 99, clientOrderId="rests")
    assert pick(later, "updatedAt filledQuantity fills") == [sold["updatedAt"], "1", []]
    change = f"/orders/{first['orderId']}", {"price": 102, "clientOrderId": "higher"}
    amended = await alice.patch(*change)
    assert [fill["price"] for fill in amended["fills"]] == ["102"]
    assert await alice.patch(*change) == amended


async def test_the_gateways_own_resend(alice, bob, monkeypatch):
    send = OrderEntry.send

    async def twice(*arguments):
        await send(*arguments)
        return await send(*arguments)

    await bob.order("SELL", 1, 100)
    monkeypatch.setattr(OrderEntry, "send", twice)
    placed = await alice.order("BUY", 2, 100)
    assert [pick(x, "price time") for x in placed["fills"]] == [["100", placed["updatedAt"]]]
    path, names = f"/orders/{placed['orderId']}", "updatedAt cancelReason"
    assert pick(await alice.delete(path), names) == pick(await alice.get(path), names)


@pytest.mark.parametrize("failing", [unavailable, lambda *_: asyncio.sleep(3600)])
async def test_a_failing_store_hides_no_outcome(alice, bob, monkeypatch, failing):
    monkeypatch.setattr(OrderHistory, "call", failing)
    monkeypatch.setattr(retries, "WAIT_S", 0.1)
    for _ in range(2):
        await bob.order("SELL", 1, 100, clientOrderId="b")
    first = await alice.order("BUY", 1, 100, clientOrderId="a")
    retry = await alice.order("BUY", 1, 100, clientOrderId="a")
    assert pick(retry, "orderId status fills") == [first["orderId"], "FILLED", []]


async def test_a_venue_without_the_store_still_answers(tmp_path):
    async with web_venue(tmp_path, secure=True, orders=False) as rig:
        alice = await rig.http("alice")
        await rig.client("bob").submit_order("ABC", "sell", 1, "100")
        first = await alice.order("BUY", 1, 100, clientOrderId="a")
        assert await alice.order("BUY", 1, 100, clientOrderId="a") == first | {"fills": []}


@pytest.mark.parametrize("edition", ["0.3", "0.4"])
async def test_binance_spot(tmp_path, edition, monkeypatch):
    async with crypto_venue(tmp_path, edition=edition) as rig:
        await rig.admin.set_member_limits("trader", MemberLimits())
        trader, socket = rig.trader, await rig.trader.socket()
        await rig.dealer.limit("SELL", 2, 2990)
        first = await trader.post("order", **BUY)
        assert first["fills"]
        assert await trader.post("order", **BUY) == first
        assert (await socket.ask("order.place", **trader.signed(**BUY)))["result"] == first

        lists = [await trader.post("orderList/oto", **OTO, listClientOrderId="l") for _ in range(2)]
        one, other = ([pick(x, "fills transactTime") for x in y["orderReports"]] for y in lists)
        assert one[0][0]
        assert one == other

        rests = await trader.limit("BUY", 1, 2980, newClientOrderId="b")
        await rig.dealer.limit("SELL", 1, 2980)
        later = await trader.limit("BUY", 1, 2980, newClientOrderId="b")
        assert pick(later, "transactTime workingTime") == [rests["transactTime"]] * 2
        assert pick(later, "status fills") == ["FILLED", []]

        monkeypatch.setattr(OrderHistory, "call", unavailable)
        assert await trader.post("order", **BUY) == first | {"fills": []}


async def test_binance_futures(tmp_path, monkeypatch):
    monkeypatch.setattr(OrderHistory, "call", unavailable)
    async with futures_venue(tmp_path) as rig:
        trader = rig.trader
        await trader.transfer(2000)
        await rig.dealer.limit("SELL", 2, 3000)
        first = await trader.post("order", **BUY)
        assert first["status"] == "FILLED"
        assert await trader.post("order", **BUY) == first
        assert await trader.post("batchOrders", batchOrders=json.dumps([BUY])) == [first]
        stop = {"symbol": ETH, "side": "SELL", "type": "STOP_MARKET", "triggerPrice": 2950}
        stop |= {"quantity": 1, "clientAlgoId": "exit"}
        placed = await trader.post("algoOrder", **stop)
        assert placed["algoStatus"] == "NEW"
        assert await trader.post("algoOrder", **stop) == placed


async def test_an_investor(rig, bob):
    await rig.admin.create_account("alice", "savings")
    await rig.admin.adjust_cash("alice", "savings", "USD", "1000", reason="deposit")
    token = await rig.user_token("ivy", "investor", member="alice", account="savings")
    ivy = await rig.http(token=token)
    await bob.order("SELL", 1, 100)
    first = await ivy.order("BUY", 1, 100, clientOrderId="a")
    assert first["fills"]
    assert await ivy.order("BUY", 1, 100, clientOrderId="a") == first


async def test_after_a_move_to_another_shard(tmp_path):
    config = {"web": {"listen": "127.0.0.1:0"}}
    async with sharded(tmp_path, "web", "orders", "shards", config=config) as v:
        headers = {"Authorization": "Bearer " + ":".join(await v.api_key("alice"))}
        session = aiohttp.ClientSession(v.endpoints["http"], headers=headers)
        alice = Http(await v.cleanup.enter_async_context(session), "")
        await v.client("bob").submit_order("ABC", "sell", 2, "100")
        placed = {n: await alice.order("BUY", n, 100, clientOrderId=f"a{n}") for n in (1, 2)}
        await v.admin.move_symbol("ABC", "s2" if await v.admin.shard_of("ABC") == "s1" else "s1")
        for n, first in placed.items():
            retry = await alice.order("BUY", n, 100, clientOrderId=f"a{n}")
            assert first["fills"]
            assert pick(retry, "status fills") == pick(first, "status fills")
