"""Minimal OUCH, FIX and REST sessions that send one order again and again."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import ssl
import struct
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from decimal import Decimal
from typing import NamedTuple

import click

from exchange.cancellation import cancel_until_done

OUCH_DECIMALS = 4
OUCH_STATE, OUCH_SYMBOL = 65, 8


class BenchOrder(NamedTuple):
    """The immediate-or-cancel buy order that `exchange bench` sends again and again.

    `qty` is in base units, and the texts are in displayed units.
    """

    symbol: str
    qty: int
    qty_text: str
    price_text: str


class GatewayAddress(NamedTuple):
    """The protocol, address and TLS context that `exchange bench` connects to.

    `comp_id` is the FIX gateway's CompID.
    """

    protocol: str
    host: str
    port: int
    tls: ssl.SSLContext | None
    comp_id: str


def traded(order: object) -> click.ClickException:
    """The error that stops a run because one of its orders has traded."""
    return click.ClickException(f"stopped: order {order} traded; give a lower --price")


class BenchSession(ABC):
    """One OUCH, FIX or REST connection over which `exchange bench` sends its orders.

    Each order gets one final answer, in the order of sending.
    """

    def __init__(self, gateway: GatewayAddress, terms: BenchOrder, login: str, number: int) -> None:
        self._gateway, self._terms, self._login, self._number = gateway, terms, login, number
        self._waiting: deque[asyncio.Future[str]] = deque()
        self._error: Exception | None = None

    @asynccontextmanager
    async def open(self, timeout_s: float) -> AsyncIterator[None]:
        """Connect and log on."""
        protocol, host, port, tls, _ = self._gateway
        self._timeout_s = timeout_s
        try:
            async with asyncio.timeout(timeout_s):
                self._reader, self._writer = await asyncio.open_connection(host, port, ssl=tls)
        except OSError as error:
            raise click.ClickException(f"no {protocol} at {host}:{port}: {error!r}") from error
        with closing(self._writer):
            reading = asyncio.create_task(self._read())
            try:
                if (logon := self._logon()) and (why := await self._ask(logon)):
                    raise click.ClickException(f"the {protocol} logon is refused: {why}")
                yield
            finally:
                cancel_until_done(reading)

    async def send(self, ids: list[str]) -> list[str]:
        """Send an order for each id. Returns why each was refused; "" if it was not."""
        return [await self._ask(self._order(one)) for one in ids]

    async def _ask(self, message: bytes) -> str:
        if self._error:
            raise self._error
        answer: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._waiting.append(answer)
        self._writer.write(message)
        try:
            async with asyncio.timeout(self._timeout_s):
                return await answer
        except TimeoutError:
            raise click.ClickException(
                f"no answer within {self._timeout_s:g} s; lower --rates or raise --timeout"
            ) from None

    async def _read(self) -> None:
        try:
            while True:
                why = await self._next()
                if why is not None and self._waiting:
                    answer = self._waiting.popleft()
                    if not answer.done():
                        answer.set_result(why)
        except click.ClickException as error:
            self._error = error
        except EOFError:
            self._error = click.ClickException(
                f"the {self._gateway.protocol} gateway closed the connection; if it did so at "
                "once, check --address, and for FIX --comp-id"
            )
        except (OSError, ValueError, asyncio.LimitOverrunError) as error:
            protocol = self._gateway.protocol
            self._error = click.ClickException(f"the {protocol} connection has failed: {error}")
        for answer in self._waiting:
            if not answer.done():
                answer.set_exception(self._error)

    @abstractmethod
    def _logon(self) -> bytes: ...

    @abstractmethod
    def _order(self, cl_ord_id: str) -> bytes: ...

    @abstractmethod
    async def _next(self) -> str | None:
        """Read a message: a refusal's reason, "" for another final answer, else None."""


class OuchBenchSession(BenchSession):
    """An OUCH session that sends the orders of `exchange bench`.

    `login` is KEY:SECRET, or in open mode a member's name.
    """

    def _logon(self) -> bytes:
        user, _, secret = self._login.partition(":")
        password = base64.b32encode(hmac.digest(secret.encode(), b"ouch", "sha256"))[:10].decode()
        user, password = (user[2:8], password) if secret else (user, "")
        return soup_packet(f"L{user:6}{password:10}{'':10}{0:20}".encode())

    def _order(self, cl_ord_id: str) -> bytes:
        token = cl_ord_id.replace("-", "").removeprefix("bench")[-14:].ljust(14).encode()
        return self._enter(token, b"B", self._price(self._terms.price_text), 0)

    def _price(self, text: str) -> int:
        symbol, qty, *_ = self._terms
        price = Decimal(text).scaleb(OUCH_DECIMALS)
        if price % 1 or max(int(price), qty) >= 2**31 - 1 or len(symbol) > OUCH_SYMBOL:
            raise click.ClickException(f"OUCH cannot express {qty} {symbol} at {text}")
        return int(price)

    def _enter(self, token: bytes, side: bytes, price: int, seconds: int) -> bytes:
        fields = token, side, self._terms.qty, self._terms.symbol.ljust(8).encode(), price, seconds
        return soup_packet(b"UO" + struct.pack(">14scI8sII7sI2s", *fields, b"    YAN", 0, b"NN"))

    async def _next(self) -> str | None:
        body = await self._reader.readexactly(int.from_bytes(await self._reader.readexactly(2)))
        if body.startswith(b"+"):
            raise click.ClickException(
                f"OUCH has ended the session: {body[1:].decode('latin-1')!r}"
            )
        if body.startswith((b"SJ", b"J")):
            hint = " (--protocol grpc gives it in words)" if body.startswith(b"S") else ""
            return f"reason {chr(body[-1])!r}{hint}"
        return "" if body.startswith(b"A") or self._is_final(body) else None

    def _is_final(self, body: bytes) -> bool:
        if body.startswith(b"SE"):
            raise traded(body[10:24].decode())
        is_dead = body.startswith(b"SA") and body[OUCH_STATE : OUCH_STATE + 1] == b"D"
        return is_dead or body.startswith(b"SC")


class FixBenchSession(BenchSession):
    """A FIX session that sends the orders of `exchange bench`.

    Its SenderCompID is the same in every run, so that runs do not pile up sessions.
    """

    _seq = 0
    _logon_fields = ""

    def _logon(self) -> bytes:
        key, _, secret = self._login.partition(":")
        fields = f"98=0\x01108=0\x01141=Y\x01553={key}\x01554={secret}\x01"
        return self._message("A", fields + self._logon_fields)

    def _order(self, cl_ord_id: str) -> bytes:
        symbol, _, qty, price = self._terms
        tags = {11: cl_ord_id, 55: symbol, 54: 1, 38: qty, 40: 2, 44: price, 59: 3, 60: fix_time()}
        return self._message("D", "".join(f"{tag}={value}\x01" for tag, value in tags.items()))

    def _message(self, kind: str, fields: str) -> bytes:
        self._seq += 1
        sender = f"BENCH-{self._login.partition(':')[0][-8:]}-{self._number}"
        head = f"35={kind}\x0134={self._seq}\x0149={sender}\x0152={fix_time()}\x01"
        body = f"{head}56={self._gateway.comp_id}\x01{fields}".encode()
        text = b"8=FIX.4.4\x019=%d\x01%s" % (len(body), body)
        return b"%s10=%03d\x01" % (text, sum(text) % 256)

    async def _next(self) -> str | None:
        text = (await self._reader.readuntil(b"\x0110=")).decode("latin-1")
        await self._reader.readexactly(4)
        tags = dict(field.partition("=")[::2] for field in text.split("\x01"))
        kind, exec_type = tags.get("35"), tags.get("150")
        if kind == "5":
            raise click.ClickException(f"FIX has ended the session: {tags.get('58', '')!r}")
        if kind in {"3", "9", "j"} or exec_type == "8":
            return tags.get("58") or "rejected"
        return "" if kind == "A" or self._is_final(tags) else None

    def _is_final(self, tags: dict[str, str]) -> bool:
        if not tags.get("11", "").startswith("bench-"):  # left by a run of the maker's mix
            return False
        if tags.get("150") == "F":
            raise traded(tags.get("37"))
        return tags.get("150") in {"4", "C"}


class RestBenchSession(BenchSession):
    """An HTTP connection that sends the orders of `exchange bench` as pipelined REST requests."""

    def _logon(self) -> bytes:
        return b""

    def _order(self, cl_ord_id: str) -> bytes:
        symbol, _, qty, price = self._terms
        order = {"symbol": symbol, "side": "BUY", "quantity": qty, "price": price}
        body = json.dumps(order | {"timeInForce": "IOC", "clientOrderId": cl_ord_id})
        host = f"[{host}]" if ":" in (host := self._gateway.host) else host
        return (
            f"POST /api/v1/orders HTTP/1.1\r\nHost: {host}\r\nContent-Length: {len(body)}\r\n"
            f"Authorization: Bearer {self._login}\r\n\r\n{body}"
        ).encode()

    async def _next(self) -> str | None:
        head = (await self._reader.readuntil(b"\r\n\r\n")).lower()
        size = int(head.partition(b"content-length:")[2].partition(b"\r")[0])
        answer = json.loads(await self._reader.readexactly(size))
        if not head.partition(b" ")[2].startswith(b"2"):
            return str(answer.get("detail") or "refused")
        if Decimal(answer["filledQuantity"]):
            raise traded(answer["orderId"])
        return ""


SESSIONS: dict[str, type[BenchSession]] = {
    "ouch": OuchBenchSession,
    "fix": FixBenchSession,
    "rest": RestBenchSession,
}


def soup_packet(body: bytes) -> bytes:
    """A SoupBinTCP packet."""
    return len(body).to_bytes(2) + body


def fix_time() -> str:
    """The present time as a UTCTimestamp."""
    return time.strftime("%Y%m%d-%H:%M:%S", time.gmtime())
