"""The callbacks of the KYC provider and of custodians, whose signatures cover the raw body."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from exchange.rpc.catalogue import request_for
from exchange.services.runtime import Permission
from exchange.services.web.decoding import read_body
from exchange.services.web.gateway import GATEWAY
from exchange.services.web.http.responses import json_response
from exchange.services.web.http.routing import PREFIX


def install(app: web.Application) -> None:
    """Add the routes."""
    app.router.add_post(f"{PREFIX}/kyc/callback", _kyc_result)
    app.router.add_post(f"{PREFIX}/custody/{{name:[a-z0-9_-]+}}", _custody_report)


async def _kyc_result(request: web.Request) -> web.StreamResponse:
    return json_response({"status": (await _relay(request, "ApplyProviderResult")).status})


async def _custody_report(request: web.Request) -> web.StreamResponse:
    payment = await _relay(request, "ApplyCustodyReport", custodian=request.match_info["name"])
    return json_response({"id": payment.id, "state": payment.state})


async def _relay(request: web.Request, rpc: str, **fields: str) -> Any:
    gateway = request.app[GATEWAY]
    call = await gateway.sign_in("", gateway.proxies.client_of(request))
    call.admit(Permission.PUBLIC)
    for name in ("id", "timestamp", "signature"):
        fields[name] = request.headers.get(f"webhook-{name}", "").encode(errors="replace").decode()
    return await call.client.call(request_for(rpc, body=await read_body(request), **fields))
