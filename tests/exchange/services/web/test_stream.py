"""The native WebSocket against a real node."""

from __future__ import annotations

import asyncio
import random
import zlib
from decimal import Decimal

import pytest

from exchange.services.runtime import Permission
from exchange.services.web.decoding import Params
from exchange.services.web.streaming.topic import TopicUpdate
from exchange.services.web.websocket import CHANNELS, Channel
from tests.waiting import eventually
from tests.web_rig import pick


class Book:
    """A client's copy, written from the manual."""

    def __init__(self, snapshot):
        self.apply(snapshot)

    def apply(self, message):
        if message["type"] == "snapshot":
            self.sides = [[], []]
        else:
            assert message["prevSeq"] == self.seq
        self.seq = message["seq"]
        for index, name in enumerate(("bids", "asks")):
            levels = dict(self.sides[index] + message["data"][name])
            prices = sorted(levels, key=Decimal, reverse=name == "bids")
            self.sides[index] = [[price, levels[price]] for price in prices if levels[price] != "0"]
        text = "|".join(
            ":".join(f"{price}:{size}" for price, size in side[:10]) for side in self.sides
        )
        assert zlib.crc32(text.encode()) == message["data"]["checksum"]


async def test_deltas_rebuild_the_book_across_a_node_restart(rig, alice, bob):
    socket, chance = await alice.socket(), random.Random(1)
    book = Book(await socket.subscribe("book", symbol="abc", depth=10))
    for step in range(4):
        if step == 2:
            await rig.restart_node()
        for client, side, low in ((alice, "BUY", 80), (bob, "SELL", 95)):
            await asyncio.gather(
                *(
                    client.order(side, chance.randint(1, 9), low + chance.randrange(25))
                    for _ in range(20)
                )
            )
        expected = pick(await alice.get("/market-data/order-book/ABC?depth=10"), "bids asks")
        while book.sides != expected:
            book.apply(await socket.next(lambda message: "data" in message))
    assert (
        Book(await (await bob.socket()).subscribe("book", symbol="ABC", depth=10)).sides == expected
    )


async def test_a_trade_reaches_every_channel(rig, alice, bob):
    expected = {
        "trades": lambda data: pick(data[0], "price quantity") == ["100.5", "3"],
        "quotes": lambda data: pick(data, "lastPrice askQuantity") == ["100.5", "2"],
        "candles": lambda data: pick(data[0], "close volume") == ["100.5", "3"],
        "tickers": lambda data: data[0]["turnover"] == "301.5",
        "status": lambda data: data[0]["phase"] == "HALTED",
        "executions": lambda data: data[-1]["fill"]["quantity"] == "3",
        "portfolio": lambda data: data[0]["balances"][0]["cash"] == "-301.5",
    }
    sockets = {name: await alice.socket() for name in expected}
    for name, socket in sockets.items():
        await socket.subscribe(
            name, **({} if name in {"executions", "portfolio"} else {"symbol": "ABC"})
        )

    await bob.order("SELL", 5, "100.5")
    await alice.order("BUY", 3, 101)
    await rig.admin.halt("news", symbol="ABC")

    for name, holds in expected.items():
        assert await sockets[name].next(lambda message, holds=holds: holds(message["data"]))
    await rig.admin.bust_trade(1, "error")
    assert pick(await sockets["candles"].next(lambda message: not message["data"]), "type") == [
        "snapshot"
    ]
    assert (await sockets["trades"].next())["data"][0]["status"] == "BUSTED"


@pytest.mark.promise("venue/security.md", "Revoking a key ends its WebSocket")
async def test_a_stream_resumes_where_it_was_closed(rig, alice, bob):
    socket = await alice.socket()
    await bob.order("SELL", 10, 100)
    await alice.order("BUY", 1, 100)
    await socket.subscribe("executions")
    assert len((await socket.subscribe("trades", symbol="ABC"))["data"]) == 1

    await rig.admin.revoke_api_key(alice.token.partition(":")[0])
    closing = await socket.next()
    assert pick(closing, "type status") == ["closing", 401]
    assert (await socket.raw.receive()).data == 1008
    alice = await rig.http("alice")
    await alice.order("BUY", 2, 100)

    socket = await (await rig.http()).socket()
    assert (await socket.ask("auth", token=alice.token))["type"] == "authenticated"
    await socket.subscribe("executions", fromSeq=closing["resume"]["executions"])
    assert [row["order"]["filledQuantity"] for row in (await socket.next())["data"]] == ["0", "2"]
    await socket.subscribe("trades", symbol="ABC", fromSeq=closing["resume"]["trades:ABC"])
    assert [row["quantity"] for row in (await socket.next())["data"]] == ["2"]


@pytest.mark.parametrize("conflate", [True, False])
async def test_a_slow_reader_is_conflated_or_closed_and_delays_nobody(alice, monkeypatch, conflate):
    last, turns = 400, asyncio.Semaphore(1)

    async def produce(*_):
        for seq in range(1, last + 2):
            await turns.acquire()
            yield TopicUpdate("x" * 50_000, seq)

    monkeypatch.setitem(CHANNELS, "bulk", Channel(produce, Params, Permission.PUBLIC, conflate))
    slow, fast = await alice.socket(), await alice.socket()
    await slow.subscribe("bulk")
    await fast.subscribe("bulk")
    for seq in range(2, last + 1):
        turns.release()
        assert (await fast.next())["seq"] == str(seq)

    seen = 1
    while (message := await slow.next())["type"] == "update":
        seen += 1
        assert message["seq"] == str(seen)
    if conflate:
        assert message["type"] == "snapshot"
        assert message["seq"] == str(last) or await slow.next(
            lambda later: later["seq"] == str(last)
        )
    else:
        assert pick(message, "code resume") == ["SLOW_READER", {"bulk": str(seen + 1)}]


async def test_pruned_executions_are_refused_with_their_range_and_where_to_query(rig, alice):
    await alice.order("BUY", 1, 100)
    await rig.prune()
    socket = await alice.socket()

    async def refusal():  # the service may still be connecting
        reply = await socket.ask("subscribe", channel="executions", fromSeq=2)
        return reply.get("code") == "SEQ_NOT_AVAILABLE" and reply["detail"]

    detail = await eventually(refusal)
    assert f"from seq 2 to {rig.node.core.first_seq - 1}" in detail
    assert "/api/v1/order-history" in detail


async def test_a_bad_request_leaves_the_connection_open(rig):
    socket = await (await rig.http()).socket()
    for fields, code in (
        ({"channel": "nope"}, "INVALID_FIELD"),
        ({"channel": "book"}, "INVALID_FIELD"),
        ({"channel": "book", "symbol": "NOPE"}, "UNKNOWN_SYMBOL"),
        ({"channel": "book", "symbol": "ABC", "depth": 7}, "INVALID_FIELD"),
        ({"channel": "candles", "symbol": "ABC", "interval": "soon"}, "INVALID_FIELD"),
        ({"channel": "trades", "symbol": "ABC", "fromSeq": 10**9}, "SEQ_NOT_AVAILABLE"),
        ({"channel": "executions"}, "NOT_AUTHENTICATED"),
    ):
        assert (await socket.ask("subscribe", **fields))["code"] == code
    await socket.raw.send_str("{")
    assert (await socket.next())["code"] == "MALFORMED_MESSAGE"
    assert (await socket.ask("ping"))["type"] == "pong"


async def test_an_open_chart_is_restated_after_a_split(rig, alice, bob):
    socket = await alice.socket()
    await socket.subscribe("chart", symbol="ABC", interval="1d")

    async def trade(price):
        await bob.order("SELL", 1, price)
        await alice.order("BUY", 1, price)
        return await socket.next(lambda message: message["data"][-1]["close"] == price)

    await trade("100")
    await rig.admin.close_session("ABC")
    await rig.admin.split_instrument("ABC", 2, 1, "split")
    await rig.admin.open_session("ABC")
    restated = await trade("51")
    assert (restated["type"], restated["data"][0]["open"]) == ("snapshot", "50")
    later = await trade("52")
    assert (later["type"], later["data"][-1]["high"]) == ("update", "52")
