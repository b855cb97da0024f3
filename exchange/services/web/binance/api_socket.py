"""The WebSocket APIs of spot and futures: requests, sessions and user data subscriptions."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from decimal import Decimal
from functools import cache
from typing import Any, NamedTuple

from aiohttp import web

from exchange.errors import ClientFault
from exchange.model.notation.decimals import EXPONENT_MAX
from exchange.services.runtime import Permission, Principal
from exchange.services.web.binance import user_data
from exchange.services.web.binance.endpoints import (
    ENDPOINTS,
    BinanceCall,
    Endpoint,
    Json,
    authenticate,
    check_fresh,
)
from exchange.services.web.binance.errors import (
    BinanceError,
    binance_error,
    is_futures_path,
    not_served,
)
from exchange.services.web.decoding import Params, convert, json_object
from exchange.services.web.problems import problem_of
from exchange.services.web.streaming.peer import WebSocketPeer
from exchange.services.web.trading.account import account_of
from exchange.services.web.websocket import meter

SESSION_METHODS = (
    "session.logon",
    "session.status",
    "session.logout",
    "session.subscriptions",
    "userDataStream.subscribe",
    "userDataStream.subscribe.signature",
    "userDataStream.unsubscribe",
)


class ApiRequest(Params, frozen=True):
    """A request on Binance's WebSocket API: method and parameters, without its id."""

    method: str
    params: dict[str, Any] | None = None


class ApiOptions(Params, frozen=True, forbid_unknown_fields=False):
    """Options of Binance's WebSocket API, set in the URL for a connection or in one request."""

    return_rate_limits: bool | None = None


class Unsubscribe(Params, frozen=True, forbid_unknown_fields=False):
    """Parameters that end one user data subscription on Binance's WebSocket API, or all."""

    subscription_id: int | None = None


class _Subscription(NamedTuple):
    """A user data subscription on Binance's WebSocket API.

    `is_of_session`: it ends with the logon.
    """

    topic: str
    owner: Principal
    is_of_session: bool


@cache
def _endpoints() -> dict[tuple[bool, str], Endpoint]:
    return {
        (is_futures_path(each.path), each.ws_method): each for each in ENDPOINTS if each.ws_method
    }


class ApiSession:
    """One connection to Binance's WebSocket API. It answers requests in order."""

    def __init__(self, call: BinanceCall, peer: WebSocketPeer, *, shows_limits: bool) -> None:
        self._anonymous = self._call = call
        self._peer, self._hub, self._shows_limits = peer, call.gateway.hub, shows_limits
        self._connected_since = call.style.now()
        self._logon: tuple[BinanceCall, int] | None = None
        self._ids = itertools.count()
        self._subscriptions: dict[int, _Subscription] = {}
        self._ended: list[int] = []

    async def serve(self, data: str | bytes) -> None:
        """Answer one message."""
        request_id, endpoint, shows_limits = None, None, None
        self._call = self._anonymous
        try:
            message = json_object(data)
            request_id = message.pop("id", None)
            request = convert(message, ApiRequest)
            method, fields = request.method.removeprefix("v3/"), request.params or {}
            shows_limits = convert(fields, ApiOptions).return_rate_limits
            endpoint = self._endpoint(method)
            reply = {"status": 200, "result": await self._answer(method, endpoint, fields)}
        except Exception as failure:  # outermost: the client gets an error message
            status, error = binance_error(problem_of(failure), endpoint.rejected if endpoint else 0)
            reply = {"status": status, "error": error}
        if self._shows_limits if shows_limits is None else shows_limits:
            reply["rateLimits"] = self._rate_limits()
        self._peer.send({"id": request_id, **reply})
        while self._ended:
            ended = {"e": "eventStreamTerminated", "E": self._call.style.now()}
            self._peer.send({"subscriptionId": self._ended.pop(0), "event": ended})

    def _endpoint(self, method: str) -> Endpoint | None:
        return _endpoints().get((self._call.style.is_futures, method))

    def _rate_limits(self) -> list[Json]:
        return [self._call.weight_limit() | {"count": self._call.weight_used()}]

    async def _perform(self, endpoint: Endpoint, fields: Json) -> object:
        return await endpoint.answer(self._call, fields)

    async def _answer(self, method: str, endpoint: Endpoint | None, fields: Json) -> object:
        payload = "&".join(
            f"{name}={_signed_text(fields[name])}" for name in sorted(fields) if name != "signature"
        ).encode(errors="replace")
        key = str(fields.pop("apiKey", ""))
        fields.pop("returnRateLimits", None)
        if endpoint:
            is_own = self._logon and "signature" not in fields and key in {"", self._key}
            if is_own and endpoint.permission is not Permission.PUBLIC:
                self._call = self._logged_on()
                if endpoint.is_signed:
                    check_fresh(fields)
            else:
                self._call = await endpoint.caller(self._call, fields, key, payload)
            return await self._perform(endpoint, fields)
        if method in {"session.logon", "userDataStream.subscribe.signature"}:
            self._call = await authenticate(self._call, fields, key, payload)
        meter(self._call, self._peer)
        match method:
            case "session.logon":
                if self._key != key:
                    self._log_out()
                self._logon = self._call, self._call.style.now()
            case "session.logout":
                self._log_out()
            case "session.subscriptions":
                return [{"subscriptionId": number} for number in self._subscriptions]
            case "userDataStream.subscribe":
                return await self._subscribe(self._logged_on(), is_of_session=True)
            case "userDataStream.subscribe.signature":
                return await self._subscribe(self._call, is_of_session=False)
            case "userDataStream.unsubscribe":
                self._unsubscribe(convert(fields, Unsubscribe).subscription_id)
                return {}
            case other if other not in SESSION_METHODS:
                raise not_served(f"the method {other[:40]!r}")
        return self._status()

    @property
    def _key(self) -> str | None:
        return self._logon[0].principal.credential if self._logon else None

    def _status(self) -> Json:
        return {
            "apiKey": self._key,
            "authorizedSince": self._logon and self._logon[1],
            "connectedSince": self._connected_since,
            "returnRateLimits": self._shows_limits,
            "serverTime": self._call.style.now(),
            "userDataStream": bool(self._subscriptions),
        }

    def _logged_on(self) -> BinanceCall:
        """The session's caller. A key that is no longer valid ends the logon."""
        if self._logon is None:
            raise BinanceError(-1002, "NOT_AUTHENTICATED", "call session.logon first", status=401)
        call = self._logon[0]
        try:
            call.ctx.auth.check(call.principal)
        except ClientFault:
            self._log_out()
            raise
        return call

    def _log_out(self) -> None:
        self._logon = None
        for number in [n for n, one in self._subscriptions.items() if one.is_of_session]:
            self._end(number)

    async def _subscribe(self, call: BinanceCall, *, is_of_session: bool) -> Json:
        call.admit(Permission.ACCOUNT_READ)
        source = user_data.user_source(call, f"@userData/{call.member()}/{account_of(call)}")
        for number, known in self._subscriptions.items():
            if known.topic == source.name:
                if call.style.is_strict:
                    detail = f"this account already has subscription {number} on this connection"
                    raise BinanceError(-2035, "SUBSCRIBED", detail)
                if known.owner != call.principal:  # the newer key takes over
                    self._hub.unsubscribe(self._peer, known.topic)
                    self._hub.unbind(self._peer, self._subscriptions.pop(number).owner)
                break
        else:
            number = next(self._ids)
        envelope = b'{"subscriptionId":%d,"event":' % number, b"}"
        await self._hub.subscribe(self._peer, source, envelope)
        self._hub.bind(self._peer, call.principal)
        self._subscriptions[number] = _Subscription(source.name, call.principal, is_of_session)
        return {"subscriptionId": number}

    def _unsubscribe(self, number: int | None) -> None:
        if number is not None and number not in self._subscriptions:
            raise BinanceError(-2036, "NOT_SUBSCRIBED", f"there is no subscription {number}")
        for each in list(self._subscriptions) if number is None else [number]:
            self._end(each)

    def _end(self, number: int) -> None:
        subscription = self._subscriptions.pop(number)
        self._hub.unsubscribe(self._peer, subscription.topic)
        self._hub.unbind(self._peer, subscription.owner)
        self._ended.append(number)


def _signed_text(value: object) -> str:
    if isinstance(value, Decimal):
        return f"{value:f}" if abs(value.adjusted()) <= EXPONENT_MAX else str(value)
    return str(value).lower() if isinstance(value, bool) else str(value)


async def handle(
    request: web.Request, new_session: Callable[..., ApiSession] = ApiSession
) -> web.StreamResponse:
    """Serve one connection."""
    call = BinanceCall.anonymous(request, request.query.get("timeUnit", ""))
    meter(call)
    shows_limits = convert(dict(request.query), ApiOptions).return_rate_limits is not False
    async with call.gateway.hub.connection(request, is_native=False) as peer:
        session = new_session(call, peer, shows_limits=shows_limits)
        async for data in peer.requests():
            if not call.gateway.hub.keeps_up(peer):
                break
            await session.serve(data)
    return peer.socket
