"""A venue with the web service, and REST and WebSocket clients for it."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from functools import partial, partialmethod

import aiohttp

from tests.service_rig import venue
from tests.waiting import TIMEOUT_S


class Socket:
    """A native WebSocket connection."""

    def __init__(self, raw):
        self.raw = raw

    async def next(self, wanted=lambda _: True):
        """The next wanted message that is no heartbeat."""
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                message = await self.raw.receive_json()
                if message.get("type") != "heartbeat" and wanted(message):
                    return message

    async def ask(self, op, **fields):
        await self.raw.send_json({"op": op, "id": 1, **fields})
        return await self.next(lambda message: "id" in message)

    async def subscribe(self, channel, **params):
        """Subscribe, and return the snapshot."""
        reply = await self.ask("subscribe", channel=channel, **params)
        assert reply["type"] == "subscribed", reply
        return await self.next()


class Http:
    """A REST client for paths under /api/v1 that asserts each status."""

    def __init__(self, session, token):
        self.session, self.token = session, token

    async def request(self, method, path, body=None, *, status=200, **options):
        async with self.session.request(method, f"/api/v1{path}", json=body, **options) as response:
            assert response.status == status, await response.text()
            assert response.content_type == f"application/{'' if response.ok else 'problem+'}json"
            self.headers = response.headers
            return await response.json()

    get = partialmethod(request, "GET")
    post = partialmethod(request, "POST")
    patch = partialmethod(request, "PATCH")
    delete = partialmethod(request, "DELETE")

    async def order(self, side, quantity, price=None, *, status=201, **fields):
        body = {"symbol": "ABC", "side": side, "quantity": quantity, "price": price, **fields}
        return await self.post("/orders", body, status=status)

    async def socket(self, path="/api/v1/stream"):
        return Socket(await self.session.ws_connect(path))


async def _http(rig, member="", *, token="", **key):
    if member or key:
        key.setdefault("scopes", ("trade",) if member else ("operate",))
        token = ":".join(await rig.api_key(member, **key))
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    session = aiohttp.ClientSession(rig.url, headers=headers)
    return Http(await rig.cleanup.enter_async_context(session), token)


@asynccontextmanager
async def web_venue(path, *services, web=None, config=None, orders=True, **options):
    """`service_rig.venue` with `url`, and `await rig.http(member)` for a client with a new key."""
    config = {
        "web": {"listen": "127.0.0.1:0", "read_rate": 10_000, **(web or {})},
        **(config or {}),
    }
    names = "marketdata", "web", *services, *["orders"] * orders
    async with venue(path, *names, config=config, **options) as rig:
        rig.url = rig.endpoints["http"]
        rig.http = partial(_http, rig)
        yield rig


def pick(document, names):
    """The values of the space-separated fields."""
    return [document[name] for name in names.split()]
