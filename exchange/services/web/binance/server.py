"""Route HTTP requests to the dialect's endpoints."""

from __future__ import annotations

from functools import partial

from aiohttp import web

from exchange.services.web.binance import (  # noqa: F401 - importing declares the endpoints
    api_socket,
    depth,
    exchange_info,
    history,
    klines,
    order_lists,
    stream_socket,
    tickers,
    trading,
    wallet,
)
from exchange.services.web.binance.endpoints import ENDPOINTS, BinanceCall, Endpoint, signed_fields
from exchange.services.web.binance.errors import error_response
from exchange.services.web.binance.futures import (  # noqa: F401 - as above
    account,
    algo_orders,
    countdown,
    margin,
    market_data,
    order_entry,
    records,
)
from exchange.services.web.binance.gateway import DIALECT
from exchange.services.web.binance.profile import transports
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.services.web.binance.profile.visit import own_endpoints
from exchange.services.web.decoding import read_body
from exchange.services.web.http.responses import json_response
from exchange.services.web.problems import problem_of
from exchange.services.web.rate_limit import BURST_S

WEIGHT_HEADERS = (f"X-MBX-USED-WEIGHT-{BURST_S}S", "X-MBX-USED-WEIGHT-1M", "X-MBX-USED-WEIGHT")
"""The first names the true window. Many programs read only one of the others."""


def install(app: web.Application) -> None:
    """Add the REST and WebSocket routes, and watch the countdowns."""
    app.on_startup.append(_watch)
    profile = BinanceProfile.of(app[DIALECT])
    for endpoint in [*ENDPOINTS, *own_endpoints(profile)] if profile else ENDPOINTS:
        handle = partial(_handle, endpoint)
        if profile and transports.covers(endpoint):
            handle = partial(transports.rest, profile, endpoint)
        app.router.add_route(endpoint.method, endpoint.path, handle)
    for path in ("/ws", "/ws/{streams:.*}", "/stream"):
        for prefix in ("", "/{futures:public|market|private}"):
            app.router.add_get(prefix + path, stream_socket.handle)
    for path in ("/stream/ws", "/stream/ws/{streams:.*}"):  # ccxt knows spot by "/stream" in a URL
        app.router.add_get(path, stream_socket.handle)
    for path in ("/ws-api/v3", "/ws-fapi/v1"):
        socket = partial(transports.socket, profile) if profile else api_socket.handle
        app.router.add_get(path, socket)


async def _watch(app: web.Application) -> None:
    gateway = app[DIALECT]
    for shard in gateway.ctx.shards:
        gateway.ctx.spawn(countdown.watch(gateway, shard))


async def _handle(endpoint: Endpoint, request: web.Request) -> web.StreamResponse:
    call = BinanceCall.anonymous(request, request.headers.get("X-MBX-TIME-UNIT", ""))
    try:
        fields, payload = signed_fields(request, await read_body(request))
        call = await endpoint.caller(call, fields, request.headers.get("X-MBX-APIKEY", ""), payload)
        response = json_response(await endpoint.answer(call, fields))
    except Exception as failure:  # outermost: the client gets an error object
        response = error_response(problem_of(failure), endpoint.rejected)
    response.headers.update(dict.fromkeys(WEIGHT_HEADERS, str(call.weight_used())))
    return response
