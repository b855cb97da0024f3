"""Declare the dialect's endpoints, and authenticate and answer calls of them."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Annotated, Any, get_type_hints

import msgspec
from aiohttp import web

from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.model.units import NEVER_MS, NS_PER_MS, TIMESTAMP_MAX_NS
from exchange.model.venue.editions import default_of
from exchange.services.runtime import Permission, Principal
from exchange.services.web.binance.errors import futures_problem, is_futures_path
from exchange.services.web.binance.gateway import DIALECT, DialectGateway
from exchange.services.web.binance.pairs import Pairs, Style
from exchange.services.web.decoding import Params, convert, form_fields
from exchange.services.web.gateway import Call
from exchange.services.web.problems import Problem
from exchange.services.web.rate_limit import BURST_S

CLOCK_AHEAD_MS = 1000
NS_PER_US = 1000
SIGNING_FIELDS = ("timestamp", "recvWindow", "signature")
SIGNATURE = re.compile(rb"^signature=[^&]*&?|&signature=[^&]*")

Moment = Annotated[int, msgspec.Meta(ge=0, lt=TIMESTAMP_MAX_NS // NS_PER_US)]
"""Milliseconds, or microseconds if it is too large for that."""

Json = dict[str, Any]


def start_ns(moment: int) -> int:
    """The first nanosecond of a Moment."""
    return moment * (NS_PER_MS if moment < NEVER_MS else NS_PER_US)


def end_ns(moment: int) -> int:
    """The first nanosecond after a Moment."""
    return start_ns(moment) + (NS_PER_MS if moment < NEVER_MS else NS_PER_US)


@dataclass(frozen=True, slots=True)
class BinanceCall(Call):
    """The caller of a Binance-dialect request, with its view of instruments and rate limits.

    `signed` is equal for a request and its exact copies.
    """

    gateway: DialectGateway
    pairs: Pairs
    signed: bytes = b""

    def follows_binance(self, key: str) -> bool:
        """Whether a behaviour of the edition table is on. Strict mode has them all."""
        return self.style.is_strict or bool(default_of(self.ctx.home.directory.edition, key))

    @classmethod
    def anonymous(cls, request: web.Request, time_unit: str) -> BinanceCall:
        """The caller before a key is checked."""
        gateway = request.app[DIALECT]
        pairs = gateway.spellings.current(time_unit, is_futures=is_futures_path(request.path))
        return cls(gateway, Principal(), gateway.proxies.client_of(request), pairs)

    @property
    def style(self) -> Style:
        """How numbers and times are written."""
        return self.pairs.style

    def signed_in(self, principal: Principal) -> BinanceCall:
        """A copy of the call with the rights of a key's owner."""
        return BinanceCall(self.gateway, principal, self.address, self.pairs)

    def in_api(self, *, is_futures: bool) -> BinanceCall:
        """A copy of the call with the instruments of the futures API or the spot API."""
        pairs = self.gateway.spellings.in_unit(self.style.unit_ns, is_futures=is_futures)
        return BinanceCall(self.gateway, self.principal, self.address, pairs)

    def weight_limit(self) -> Json:
        """The read rate as a Binance rate limit. Every read weighs 1."""
        return {
            "rateLimitType": "REQUEST_WEIGHT",
            "interval": "SECOND",
            "intervalNum": BURST_S,
            "limit": self.ctx.config.read_rate * BURST_S,
        }

    def weight_used(self) -> int:
        """How much of `weight_limit` is in use."""
        return self.gateway.reads.used(self.identity)


class Timing(Params, frozen=True):
    """The timestamp and receive window of a signed Binance request, which prevent replays."""

    timestamp: Moment
    recv_window: Annotated[float, msgspec.Meta(gt=0, le=60_000)] = 5000


class Signature(Params, frozen=True):
    """The signature of a Binance request: hex for an HMAC key, base64 for a public key."""

    signature: Annotated[str, msgspec.Meta(max_length=1024)]


@dataclass(frozen=True)
class Endpoint:
    """One operation of the Binance dialect, on REST and, with a `ws_method`, on WebSocket.

    Attributes:
        rejected: the error code for a rejection by the market; 0 for a query.
        takes: the type of its parameters: a Params, Json if it reads them itself, or None.
        may_sign: it is public, but says more to a caller who signs.
    """

    method: str
    path: str
    ws_method: str
    permission: Permission
    is_signed: bool
    rejected: int
    function: Callable[..., Awaitable[object]]
    takes: Any
    may_sign: bool = False

    async def caller(
        self, call: BinanceCall, fields: Json, key: str, payload: bytes
    ) -> BinanceCall:
        """Who is behind an anonymous `call` that shows `key` and a signature of `payload`."""
        if self.permission is Permission.PUBLIC and not (
            self.may_sign and key and "signature" in fields
        ):
            return call
        call = await authenticate(call, fields, key, payload if self.is_signed else None)
        return replace(call, signed=f"{key} ".encode() + payload) if self.is_signed else call

    async def answer(self, call: BinanceCall, fields: Json) -> object:
        """Check the permission and the parameters, and answer."""
        call.admit(self.permission, is_read=not self.rejected)
        if self.takes is None:
            return await self.function(call)
        own = {name: value for name, value in fields.items() if name not in SIGNING_FIELDS}
        params = own if self.takes == Json else convert(own, self.takes)
        if call.style.is_futures:
            try:
                return await self.function(call, params)
            except (Problem, ClientError) as error:
                raise futures_problem(error) from None
        if self.rejected and (symbol := own.get("symbol")) and isinstance(symbol, str):
            await _require_spot(call, symbol)
        return await self.function(call, params)


async def _require_spot(call: BinanceCall, symbol: str) -> None:
    if not call.pairs.serves((await call.pairs.get(symbol)).instrument):
        raise Problem(404, "UNKNOWN_SYMBOL", f"{symbol} is a perpetual; trade it at /fapi/v1/order")


ENDPOINTS: list[Endpoint] = []


def endpoint[Function: Callable[..., Awaitable[object]]](
    request: str,
    ws_method: str = "",
    permission: Permission = Permission.PUBLIC,
    rejected: int = 0,
    *,
    is_signed: bool = True,
    may_sign: bool = False,
) -> Callable[[Function], Function]:
    """Serve a function for `request`, such as "GET depth". A relative path is under /api/v3."""
    method, path = request.split()
    path = path if path.startswith("/") else f"/api/v3/{path}"

    def register(function: Function) -> Function:
        takes = get_type_hints(function, include_extras=True).get("params")
        ENDPOINTS.append(
            Endpoint(
                method, path, ws_method, permission, is_signed, rejected, function, takes, may_sign
            )
        )
        return function

    return register


def signed_fields(request: web.Request, body: bytes) -> tuple[Json, bytes]:
    """Parameters come in the query, the body or both, and are signed exactly as they were sent."""
    query = request.raw_path.partition("?")[2]
    fields = form_fields(body.decode(errors="replace")) | form_fields(query)
    return fields, SIGNATURE.sub(b"", query.encode(errors="replace")) + SIGNATURE.sub(b"", body)


async def authenticate(
    call: BinanceCall, fields: Json, key: str, payload: bytes | None
) -> BinanceCall:
    """The owner of `key`, who must have signed `payload` unless that is None."""
    if not key or not key.isascii():
        detail = "send the API key in the X-MBX-APIKEY header, or as apiKey on a WebSocket"
        raise Problem(401, "NOT_AUTHENTICATED", detail)
    auth = call.ctx.auth
    try:
        if payload is None:
            principal = await auth.key_only(key, call.address)
        else:
            signature = convert(_some(fields, Signature), Signature).signature
            check_fresh(fields)
            principal = await auth.signed(key, payload, signature, call.address)
    except ClientFault:
        call.admit(Permission.PUBLIC)  # failures count against the address
        raise
    return call.signed_in(principal)


def check_fresh(fields: Json) -> None:
    """Refuse a request whose timestamp is outside its window."""
    timing, now = convert(_some(fields, Timing), Timing), time.time_ns()
    if not -CLOCK_AHEAD_MS < (now - start_ns(timing.timestamp)) / NS_PER_MS <= timing.recv_window:
        detail = (
            f"timestamp {timing.timestamp} is outside the recvWindow; "
            f"the server time is {now // NS_PER_MS}"
        )
        raise Problem(400, "STALE_TIMESTAMP", detail)


def _some(fields: Json, shape: type[Params]) -> Json:
    return {name: fields[name] for name in shape.__struct_encode_fields__ if name in fields}
