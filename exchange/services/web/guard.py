"""Checks and headers common to all requests: Host, Origin, CORS, CSP and error documents."""

from __future__ import annotations

from typing import cast

from aiohttp import web
from aiohttp.typedefs import Handler

from exchange.config.address import is_loopback
from exchange.services.web.binance.errors import error_response, is_dialect, not_served
from exchange.services.web.gateway import GATEWAY
from exchange.services.web.http.listener import Connection, too_many_connections
from exchange.services.web.http.responses import DEFAULT_HEADERS, JsonResponse
from exchange.services.web.problems import Problem, problem_of

PREFLIGHT_HEADERS = {
    "Access-Control-Allow-Methods": "GET, POST, PUT, PATCH, DELETE",
    "Access-Control-Allow-Headers": "Authorization, Content-Type, Idempotency-Key, X-MBX-APIKEY",
    "Access-Control-Max-Age": "600",
}


@web.middleware
async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse revoked certificates, foreign hosts and origins; turn errors into problems."""
    connection, headers = cast("Connection", request.protocol), request.headers
    gateway, origin = request.app[GATEWAY], headers.get("Origin")
    if is_new_host := (host := headers.get("Host", "")) != connection.checked_host:
        connection.first_request_deadline.cancel()
    is_listed = origin in gateway.origins
    response: web.StreamResponse
    try:
        if connection.is_secure and request.transport:
            gateway.ctx.auth.admit(request.transport, request.remote or "")
        if is_new_host:
            _check_host(request, host.lower())
            connection.checked_host = host
        if origin is not None and not is_listed:
            _check_same_origin(request, origin)
        if is_listed and request.method == "OPTIONS":
            response = web.Response(status=204, headers=PREFLIGHT_HEADERS)
        elif connection.is_proxy:
            response = await _forwarded(request, handler)
        else:
            response = await handler(request)
    except Exception as error:  # outermost: the client gets an error document
        problem = (
            _http_problem(request, error) if isinstance(error, web.HTTPError) else problem_of(error)
        )
        response = error_response(problem) if is_dialect(request) else problem.response()
    if type(response) is not JsonResponse:
        for name, value in DEFAULT_HEADERS.items():
            response.headers.setdefault(name, value)
    if origin and is_listed:
        response.headers["Access-Control-Allow-Origin"] = origin
        response.headers["Access-Control-Expose-Headers"] = "Retry-After"
        response.headers["Vary"] = "Origin"
    return response


async def _forwarded(request: web.Request, handler: Handler) -> web.StreamResponse:
    """A proxy's connections are shared, so its clients are counted by their open requests."""
    gateway = request.app[GATEWAY]
    address = gateway.proxies.client_of(request)
    if address == request.remote or is_loopback(address):
        return await handler(request)
    limit = gateway.ctx.config.address_connections
    if not gateway.counts.acquire(address, limit):
        raise too_many_connections(address, limit)
    try:
        return await handler(request)
    finally:
        gateway.counts.release(address)


def _check_same_origin(request: web.Request, origin: str) -> None:
    if origin != f"{request.app[GATEWAY].proxies.scheme_of(request)}://{request.host}":
        detail = f"pages of {origin[:100]!r} may not call this API; list it in web.origins"
        raise Problem(403, "FORBIDDEN_ORIGIN", detail)


def _check_host(request: web.Request, host: str) -> None:
    """Stop DNS rebinding, in which another site's name resolves to this address."""
    name, _, port = host.rpartition(":")
    name = (name if port.isdigit() else host).strip("[]")
    if name in request.app[GATEWAY].hosts or name == request.get_extra_info("sockname", [None])[0]:
        return
    raise Problem(403, "FORBIDDEN_HOST", f"host {host[:100]!r} is not served; list it in web.hosts")


def _http_problem(request: web.Request, error: web.HTTPError) -> Problem:
    detail = f"{request.method} {request.path[:200]}: {error.reason.lower()}; see /openapi.json"
    problem = Problem(error.status, error.reason.upper().replace(" ", "_"), detail)
    if is_dialect(request):
        problem = not_served(f"{request.method} {request.path[:200]}", error.status)
    if "Allow" in error.headers:
        problem.headers["Allow"] = error.headers["Allow"]
    return problem
