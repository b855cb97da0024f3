"""Declare the dialect's endpoints, and authenticate and answer calls of them."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Annotated, Any, TypeVar, get_type_hints

import msgspec

from exchange.errors import ClientFault
from exchange.model.units import NS_PER_MS, TIMESTAMP_MAX_NS
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Params, convert
from exchange.services.web.gateway import Call
from exchange.services.web.problems import Problem

CLOCK_AHEAD_MS = 1000
SIGNING_FIELDS = ("timestamp", "recvWindow", "signature")

Millis = Annotated[int, msgspec.Meta(ge=0, lt=TIMESTAMP_MAX_NS // NS_PER_MS)]
Json = dict[str, Any]
Function = TypeVar("Function", bound=Callable[..., Awaitable[object]])


class Signature(Params, frozen=True):
    """The fields of a signed request."""

    timestamp: Millis
    signature: str
    recv_window: Annotated[float, msgspec.Meta(gt=0, le=60_000)] = 5000


@dataclass(frozen=True)
class Endpoint:
    """One operation, on REST and, if it has a `ws_method`, on the WebSocket API."""

    method: str
    path: str
    ws_method: str
    permission: Permission
    is_signed: bool
    function: Callable[..., Awaitable[object]]
    takes: type[Params] | None

    async def answer(self, call: Call, fields: Json, key: str, payload: bytes) -> object:
        """Answer an anonymous `call` that shows `key` and a signature of `payload`."""
        if self.permission is not Permission.PUBLIC:
            call = await authenticate(call, fields, key, payload if self.is_signed else None)
        call.admit(self.permission, is_read=self.permission is not Permission.TRADE)
        if self.takes is None:
            return await self.function(call)
        own = {name: value for name, value in fields.items() if name not in SIGNING_FIELDS}
        return await self.function(call, convert(own, self.takes))


ENDPOINTS: list[Endpoint] = []


def endpoint(
    request: str,
    ws_method: str = "",
    permission: Permission = Permission.PUBLIC,
    *,
    is_signed: bool = True,
) -> Callable[[Function], Function]:
    """Serve a function for `request`, such as "GET depth". A relative path is under /api/v3."""
    method, path = request.split()
    path = path if path.startswith("/") else f"/api/v3/{path}"

    def register(function: Function) -> Function:
        takes = get_type_hints(function).get("params")
        ENDPOINTS.append(Endpoint(method, path, ws_method, permission, is_signed, function, takes))
        return function

    return register


def now_ms() -> int:
    """The server's time."""
    return time.time_ns() // NS_PER_MS


async def authenticate(call: Call, fields: Json, key: str, payload: bytes | None) -> Call:
    """The owner of `key`, who must have signed `payload` unless that is None."""
    if not key or not key.isascii():
        raise Problem(401, "NOT_AUTHENTICATED", "send the API key in the X-MBX-APIKEY header")
    auth = call.ctx.auth
    try:
        if payload is None:
            principal = await auth.key_only(key, call.address)
        else:
            principal = await auth.signed(key, payload, _fresh_signature(fields), call.address)
    except ClientFault:
        call.admit(Permission.PUBLIC)  # failures count against the address
        raise
    return Call(call.gateway, principal, call.address)


def _fresh_signature(fields: Json) -> str:
    signed = convert({name: fields[name] for name in SIGNING_FIELDS if name in fields}, Signature)
    now = now_ms()
    if not now - signed.recv_window <= signed.timestamp < now + CLOCK_AHEAD_MS:
        detail = f"timestamp {signed.timestamp} is outside the recvWindow; the server time is {now}"
        raise Problem(400, "STALE_TIMESTAMP", detail)
    return signed.signature
