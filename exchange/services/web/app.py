"""Assemble and run the web application."""

from __future__ import annotations

import importlib
import pkgutil
from types import ModuleType

from aiohttp import web

from exchange.services.runtime import Context
from exchange.services.web import channels, guard, routes, websocket
from exchange.services.web.binance import server as binance
from exchange.services.web.binance.gateway import DIALECT, DialectGateway
from exchange.services.web.config import Config
from exchange.services.web.decoding import BODY_BYTES_MAX
from exchange.services.web.gateway import GATEWAY
from exchange.services.web.http import console_files, openapi, routing
from exchange.services.web.http.listener import listening
from exchange.services.web.trading.older_rules.order_lists import finish_abandoned

USUAL_PORT = 8080


def declare() -> list[ModuleType]:
    """Import the modules that declare routes and channels."""
    return [
        importlib.import_module(f"{package.__name__}.{module.name}")
        for package in (routes, channels)
        for module in pkgutil.iter_modules(package.__path__)
    ]


def application(gateway: DialectGateway) -> web.Application:
    """All routes, channels and console files."""
    declared = declare()
    app = web.Application(client_max_size=BODY_BYTES_MAX, middlewares=[guard.guard])
    app[GATEWAY] = app[DIALECT] = gateway
    for part in (routing, openapi, websocket, binance, console_files, *declared):
        if hasattr(part, "install"):
            part.install(app)
    return app


async def serve(ctx: Context[Config]) -> None:
    """Listen, publish the address and serve until canceled."""
    sock, tls = ctx.listen(ctx.config.listen, usual_port=USUAL_PORT), ctx.tls()
    url = f"{'https' if tls else 'http'}://{ctx.address_of(sock)}"
    gateway = DialectGateway(ctx, url)
    await gateway.proxies.look_up(ctx.config.proxy_hosts)
    ctx.spawn(gateway.proxies.follow(ctx.config.proxy_hosts))
    app = application(gateway)
    async with listening(app, sock, tls, ctx.config, gateway.counts, proxies=gateway.proxies):
        ctx.spawn(finish_abandoned(gateway))
        ctx.publish("http", url)
        if ctx.config.public_url:
            ctx.publish("public", ctx.config.public_url.rstrip("/"))
        token = gateway.local_token
        ctx.announce(f"console: {url}/#token={token}" if token else f"console: {url}/")
        ctx.ready()
        try:
            await ctx.forever()
        finally:
            gateway.hub.disconnect_all()
