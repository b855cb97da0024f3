"""Refusals, limits and the separation of members."""

from __future__ import annotations

import asyncio
import json
from urllib.parse import urlsplit

import aiohttp
import pytest

from exchange.client.messages import AccountLimits, MemberLimits
from exchange.services.web.http import listener
from tests.web_rig import web_venue


async def test_an_accounts_limit_is_given_once(rig, alice):
    await rig.admin.set_account_limits("alice", "alice", AccountLimits(max_order_qty=5))

    problem = await alice.order(side="BUY", quantity=6, price=99, status=422)

    assert problem["detail"] == (
        "order_qty is above the account's or instrument's maximum: "
        "the account's maximum is 5 ABC, the order is for 6"
    )


async def test_a_bad_order_is_refused_with_its_cause(alice):
    for fields, status, cause in (
        ({"side": "bid"}, 400, "side: 'bid' is not one of BUY, SELL"),
        ({"quantity": "1.5"}, 400, "quantity: 1.5 has more than 0 decimals"),
        ({"quantity": -1}, 400, "quantity: -1 must be greater than 0"),
        ({"quantity": True}, 400, "quantity: True is not valid"),
        ({"price": "1,5"}, 400, "price: '1,5' is not valid"),
        ({"price": "NaN"}, 400, "price: NaN is out of range"),
        ({"price": "1e999999999"}, 400, "out of range"),
        ({"price": 0}, 400, "price: 0 must be above 0"),
        ({"qty": 1}, 400, "qty: unknown field; the fields are symbol"),
        ({"clientOrderId": "x" * 37}, 400, "clientOrderId"),
        ({"expiresAt": "9999-01-01T00:00:00Z"}, 400, "not between 1970 and 2262"),
        ({"price": None}, 422, "price"),
        ({"symbol": "NOPE"}, 422, "unknown symbol 'NOPE'"),
    ):
        order = {"side": "BUY", "quantity": 1, "price": 99} | fields
        assert cause in (await alice.order(**order, status=status))["detail"]
    off_tick = await alice.order(side="BUY", quantity=1, price="99.001", status=422)
    assert off_tick["detail"] == "price must be a multiple of the tick size: 0.01 USD"
    assert (await alice.get("/orders?open=true"))["orders"] == []


async def test_a_malformed_request_is_a_problem_document(alice):
    for data, status, code in (
        (b"{", 400, "MALFORMED_MESSAGE"),
        (b"[]", 400, "MALFORMED_MESSAGE"),
        (b'{"symbol": "\xff"}', 400, "MALFORMED_MESSAGE"),
        (b'{"price": 1e99999999999999999999}', 400, "MALFORMED_MESSAGE"),
        (b'{"a":' * 17 + b"1" + b"}" * 17, 400, "NESTED_TOO_DEEP"),
        (b"[" * 30_000 + b"]" * 30_000, 400, "NESTED_TOO_DEEP"),
        (b" " * 70_000, 413, "BODY_TOO_LARGE"),
    ):
        assert (await alice.post("/orders", data=data, status=status))["code"] == code
    for path in (
        "/orders?limit=0",
        "/orders?limit=1&limit=2",
        "/orders/x",
        "/trades?pageToken=x",
        "/stream",
    ):
        await alice.get(path, status=400)
    await alice.delete("/orders", {"symbol": "ABC"}, status=400)
    await alice.get("/nothing", status=404)
    await alice.patch("/instruments", status=405)
    assert alice.headers["Allow"] == "GET"


async def exchange_bytes(rig, request):
    """Send bytes that no HTTP client would, and read until the server closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", urlsplit(rig.url).port)
    writer.write(request)
    answer = await reader.read()
    writer.close()
    head, _, body = answer.decode().partition("\r\n\r\n")
    return head.split("\r\n"), body


async def test_http_that_cannot_be_parsed_is_a_problem_document(rig, alice):
    start = b"GET /api/v1/me HTTP/1.1\r\nHost: localhost\r\n"
    for request, cause in (
        (b"GET /api/v1/me?key=" + b"x" * 8191 + b" HTTP/1.1\r\n\r\n", "8190 bytes"),
        (start + b"Authorization: " + b"x" * 8191 + b"\r\n\r\n", "8190 bytes"),
        (start + b"Key: x\r\n" * 129 + b"\r\n", "Too many headers"),
        (start + b"Authorization: x\x00\r\n\r\n", "Invalid header value"),
        (start + b"Content-Length: x\r\n\r\n", "Content-Length"),
        (b"8=FIX.4.4\x0135=A\x01\r\n\r\n", "Invalid method"),
    ):
        head, body = await exchange_bytes(rig, request)

        assert head[0].endswith(" 400 Bad Request")
        assert "Content-Type: application/problem+json" in head
        assert "X-Content-Type-Options: nosniff" in head
        problem = json.loads(body)
        assert problem["code"] == "MALFORMED_MESSAGE"
        assert cause in problem["detail"]
    await alice.get("/me", headers={"Key": "x" * 8000})


async def test_no_member_sees_or_changes_anothers_data(rig, alice, bob):
    await rig.admin.create_account("alice", "private")
    await rig.admin.adjust_cash("alice", "private", "USD", "1000", reason="deposit")
    await alice.order("BUY", 2, 99, account="private", clientOrderId="mine")
    await rig.client("mm1").submit_order("ABC", "sell", 1, "99")
    await rig.admin.create_account("alice", "savings")
    await rig.admin.adjust_cash("alice", "savings", "USD", "1000", reason="deposit")
    token = await rig.user_token("ivy", "investor", member="alice", account="savings")
    investor = await rig.http(token=token)

    for other in (bob, investor):
        await other.get("/orders/1", status=404)
        await other.patch("/orders/1", {"price": 1}, status=404)
        await other.delete("/orders/1", status=404)
        assert await other.delete("/orders") == {"canceledCount": 0}
        assert (await other.get("/orders"))["orders"] == []
        assert (await other.get("/orders?clientOrderId=mine"))["orders"] == []
        assert (await other.get("/trades"))["trades"] == []
        await other.get("/operations/exposure", status=403)
        for path in ("/orders?account=private&", "/trades?account=private&", "/portfolio/private?"):
            await other.get(f"{path}member=alice", status=403)
        socket = await other.socket()
        for channel in ("executions", "portfolio"):
            reply = await socket.ask(
                "subscribe", channel=channel, member="alice", account="private"
            )
            assert reply["code"] == "NOT_YOURS"
        await socket.subscribe("executions", fromSeq=1)
        own = await other.order("BUY", 1, 50)
        update = await socket.next(lambda message: any("order" in row for row in message["data"]))
        assert update["data"][-1]["order"]["orderId"] == own["orderId"]


async def test_a_key_is_needed_with_the_right_scope(rig):
    for client in (await rig.http(), await rig.http(token="no:such"), await rig.http(token="é")):
        await client.get("/orders", status=401)
        assert client.headers["WWW-Authenticate"] == "Bearer"
    reader = await rig.http("alice", scopes=("read",))
    assert "'trade' scope" in (await reader.order("BUY", 1, 99, status=403))["detail"]
    assert rig.context("web").announcements == [f"console: {rig.url}/"]


@pytest.mark.promise("venue/security.md", "Host and Origin checks, strict CSP")
async def test_host_origin_and_the_sign_in_link(tmp_path):
    listed = {"hosts": ["Venue.test:443"], "origins": ["https://app.test"]}
    async with web_venue(tmp_path, web=listed) as rig:
        client = await rig.http(token=rig.context("web").announcements[0].partition("#token=")[2])

        assert {"TRADE", "HALT"} <= {*(await client.get("/me"))["permissions"]}
        await (await rig.http()).get("/me", status=401)
        for headers in (
            {"Host": "other.test"},
            {"Origin": "http://other.test"},
            {"Origin": "null"},
        ):
            await client.get("/me", headers=headers, status=403)
            with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
                await client.session.ws_connect("/api/v1/stream", headers=headers)
        await client.get("/me", headers={"Host": "venue.test", "Origin": "https://app.test"})
        assert client.headers["Access-Control-Allow-Origin"] == "https://app.test"
        policy = (await client.session.get("/")).headers["Content-Security-Policy"]
        assert policy.startswith("default-src 'none'")
        assert "unsafe" not in policy


@pytest.mark.promise("venue/security.md", "Read and order rates are limited")
async def test_too_many_requests_get_retry_after(tmp_path):
    async with web_venue(tmp_path, web={"read_rate": 1}) as rig:
        await rig.admin.set_member_limits("alice", MemberLimits(order_rate=1))
        session = (await rig.http("alice")).session
        order = {"symbol": "ABC", "side": "BUY", "quantity": 1, "price": 99}

        for send in (
            lambda: session.get("/api/v1/me"),
            lambda: session.post("/api/v1/orders", json=order),
        ):
            answers = await asyncio.gather(*(send() for _ in range(15)))
            assert {
                (each.status, each.headers["Retry-After"]) for each in answers if not each.ok
            } == {(429, "1")}
        await (await rig.http("bob")).get("/me")


async def test_connections_and_subscriptions_are_limited(tmp_path, monkeypatch):
    async with web_venue(tmp_path, web={"connections": 1, "subscriptions": 1}) as rig:
        with monkeypatch.context() as patch:
            patch.setattr(listener, "FIRST_REQUEST_S", 0.05)
            silent, writer = await asyncio.open_connection("127.0.0.1", urlsplit(rig.url).port)
            assert await silent.read() == b""
            writer.close()
        client = await rig.http()
        socket = await client.socket()
        await socket.subscribe("book", symbol="ABC")

        assert (await client.get("/instruments", status=429))["code"] == "TOO_MANY_CONNECTIONS"
        assert (await socket.ask("subscribe", channel="status"))["code"] == "TOO_MANY_SUBSCRIPTIONS"
        await socket.ask("unsubscribe", topic="book:ABC:50")
        await socket.subscribe("status")
