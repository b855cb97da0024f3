"""The crypto template as a running venue, and a small signing client of the Binance dialect."""

from __future__ import annotations

import asyncio
import hmac
import time
from contextlib import asynccontextmanager
from functools import partial, partialmethod
from urllib.parse import urlencode

import aiohttp
from cryptography.hazmat.primitives import serialization

from exchange.model.venue.editions import NEWEST_EDITION
from exchange.venue.apply import plan, send
from exchange.venue.document import TEMPLATES, read_venue
from tests.perpetual_rig import TIERS, set_index, set_terms
from tests.waiting import TIMEOUT_S
from tests.web_rig import web_venue

ETH = "ETHUSDT"
ETH_PERP = "ETH-PERP"


class Key:
    """Calls return the decoded body; `status` and `headers` are those of the last one."""

    def __init__(self, session, key, secret, sign=None):
        self.session, self.key, self.secret = session, key, secret
        self.root = "/api/v3"
        self.sign = sign or (lambda data: hmac.digest(secret.encode(), data, "sha256").hex())

    async def request(self, method, path, headers=None, **fields):
        fields = {"recvWindow": 60_000, "timestamp": time.time_ns() // 10**6} | fields
        query = urlencode({name: value for name, value in fields.items() if value is not None})
        query += "&" + urlencode({"signature": self.sign(query.encode())})
        path = path if path.startswith("/") else f"{self.root}/{path}"
        url = aiohttp.client.URL(f"{path}?{query}", encoded=True)
        headers = {"X-MBX-APIKEY": self.key, **(headers or {})}
        async with self.session.request(method, url, headers=headers) as response:
            self.status, self.headers = response.status, response.headers
            return await response.json()

    get = partialmethod(request, "GET")
    post = partialmethod(request, "POST")
    put = partialmethod(request, "PUT")
    delete = partialmethod(request, "DELETE")

    async def limit(self, side, quantity, price, path="order", **more):
        terms = {"side": side, "quantity": quantity, "price": price, "timeInForce": "GTC"}
        return await self.post(path, **{"symbol": ETH, "type": "LIMIT"} | terms | more)

    async def order(self, number):
        return await self.get("order", symbol=ETH, orderId=number)

    async def transfer(self, amount, kind="MAIN_UMFUTURE", **more):
        fields = {"type": kind, "asset": "USDT", "amount": amount} | more
        return await self.post("/sapi/v1/asset/transfer", **fields)

    async def balances(self):
        rows = (await self.get("/api/v3/account"))["balances"]
        return {row["asset"]: (row["free"], row["locked"]) for row in rows}

    def signed(self, **fields):
        """Parameters for the WebSocket API."""
        fields |= {"apiKey": self.key, "timestamp": time.time_ns() // 10**6, "recvWindow": 60_000}
        text = "&".join(f"{name}={fields[name]}" for name in sorted(fields))
        return fields | {"signature": self.sign(text.encode())}

    async def socket(self, path="/ws-api/v3"):
        return Socket(await self.session.ws_connect(path))


class Socket:
    """A WebSocket that keeps the messages which nobody has asked for yet."""

    def __init__(self, raw):
        self.raw, self.unread = raw, []

    async def next(self, wanted=lambda _: True):
        async with asyncio.timeout(TIMEOUT_S):
            while not (found := next(filter(wanted, self.unread), None)):
                self.unread.append(await self.raw.receive_json())
        self.unread.remove(found)
        return found

    async def ask(self, method, **params):
        await self.raw.send_json({"id": 1, "method": method, "params": params})
        return await self.next(lambda message: "id" in message)

    async def event(self, kind="executionReport", **values):
        """The next event of a user data subscription with these values."""
        wanted = (values | {"e": kind}).items()
        return (await self.next(lambda one: wanted <= one.get("event", {}).items()))["event"]


def public_pem(private):
    form = serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    return private.public_key().public_bytes(*form).decode()


async def _key(rig, member, *, url="", sign=None, **options):
    session = await rig.cleanup.enter_async_context(aiohttp.ClientSession(url or rig.url))
    return Key(session, *await rig.api_key(member, **options), sign)


async def set_up_crypto(admin, edition=NEWEST_EDITION):
    """The template's members `trader` and `dealer`, with 10 ETH for the trader."""
    source = read_venue(TEMPLATES / "crypto.toml")
    source.venue.edition = edition
    await send(await plan(admin, source))
    await admin.adjust_cash("trader", "trader", "ETH", "10", reason="deposit")
    await admin.open_session()


@asynccontextmanager
async def crypto_venue(path, *, edition=NEWEST_EDITION, **options):
    """`web_venue` with the keys `trader` and `dealer`, and `await rig.key(member)` for more."""
    async with web_venue(path, secure=True, demo=False, edition=None, **options) as rig:
        await set_up_crypto(rig.admin, edition)
        await rig.caught_up()
        rig.key = partial(_key, rig)
        rig.trader, rig.dealer = await rig.key("trader"), await rig.key("dealer")
        yield rig


@asynccontextmanager
async def futures_venue(path, **options):
    """`crypto_venue` with its keys on /fapi. ETH-PERP is marked at 3000, and pays no funding."""
    async with crypto_venue(path, **options) as rig:
        rates = dict.fromkeys(("funding_cap", "basis_cap"), "0")
        rates |= {"liquidation_fee": "0.001", "price_band": "0.05"}
        await set_terms(rig.admin, ETH_PERP, tiers=TIERS, default_leverage=5, **rates)
        await set_index(rig.admin, "3000", ETH_PERP)
        rig.trader.root = rig.dealer.root = "/fapi/v1"
        assert "tranId" in await rig.dealer.transfer(100_000)
        yield rig
