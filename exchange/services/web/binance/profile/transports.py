"""REST and the WebSocket API with the profile around each request."""

from __future__ import annotations

from functools import partial

from aiohttp import web

from exchange.errors import ClientFault
from exchange.services.web.binance import api_socket
from exchange.services.web.binance.endpoints import BinanceCall, Endpoint, Json, signed_fields
from exchange.services.web.binance.errors import error_response, is_futures_path
from exchange.services.web.binance.profile.limits import headers
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.services.web.binance.profile.visit import ProfiledRequest, own_endpoints
from exchange.services.web.binance.profile.weights import SESSION_WEIGHT, SPOT_PREFIX
from exchange.services.web.decoding import read_body
from exchange.services.web.http.responses import json_response
from exchange.services.web.problems import problem_of
from exchange.services.web.streaming.peer import WebSocketPeer


def covers(endpoint: Endpoint) -> bool:
    """The wallet's endpoints under /sapi keep the dialect's rules."""
    return endpoint.path.startswith(SPOT_PREFIX) or is_futures_path(endpoint.path)


async def rest(
    profile: BinanceProfile, endpoint: Endpoint, request: web.Request
) -> web.StreamResponse:
    """Answer an HTTP request."""
    call = BinanceCall.anonymous(request, request.headers.get("X-MBX-TIME-UNIT", ""))
    visit = ProfiledRequest(profile, call)
    try:
        try:
            fields, payload = signed_fields(request, await read_body(request))
        except ClientFault:
            visit.admit(endpoint, {}, is_rest=True)
            raise
        visit.admit(endpoint, fields, is_rest=True)
        call = await endpoint.caller(call, fields, request.headers.get("X-MBX-APIKEY", ""), payload)
        response = json_response(await visit.answer(call, endpoint, fields))
    except Exception as failure:  # outermost: the client gets an error object
        response = error_response(problem_of(failure), endpoint.rejected)
    response.headers.update(headers(visit.rate_limits()))
    return response


class _Session(api_socket.ApiSession):
    """A connection to Binance's WebSocket API with the profile's limits around each request."""

    def __init__(
        self, profile: BinanceProfile, call: BinanceCall, peer: WebSocketPeer, *, shows_limits: bool
    ) -> None:
        super().__init__(call, peer, shows_limits=shows_limits)
        self._profile, self._visit = profile, ProfiledRequest(profile, call)
        self._own = {
            one.ws_method: one
            for one in own_endpoints(profile)
            if one.ws_method and is_futures_path(one.path) == call.style.is_futures
        }

    async def serve(self, data: str | bytes) -> None:
        self._visit = ProfiledRequest(self._profile, self._anonymous)
        await super().serve(data)

    def _endpoint(self, method: str) -> Endpoint | None:
        return self._own.get(method) or super()._endpoint(method)

    def _rate_limits(self) -> list[Json]:
        return self._visit.rate_limits()

    async def _answer(self, method: str, endpoint: Endpoint | None, fields: Json) -> object:
        self._visit.admit(endpoint, fields, is_rest=False)
        return await super()._answer(method, endpoint, fields)

    async def _perform(self, endpoint: Endpoint, fields: Json) -> object:
        return await self._visit.answer(self._call, endpoint, fields)


async def socket(profile: BinanceProfile, request: web.Request) -> web.StreamResponse:
    """Serve a connection to the WebSocket API."""
    address = profile.address(BinanceCall.anonymous(request, ""))
    address.charge(SESSION_WEIGHT, address.connections)
    return await api_socket.handle(request, partial(_Session, profile))
