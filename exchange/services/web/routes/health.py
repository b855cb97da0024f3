"""`GET /healthz`, by which a proxy or load balancer chooses among the web hosts."""

from __future__ import annotations

from aiohttp import web

from exchange.services.web.gateway import GATEWAY


def install(app: web.Application) -> None:
    """Add the route. It asks no database, since orders need none."""

    async def handle(request: web.Request) -> web.StreamResponse:
        if request.app[GATEWAY].ctx.connected:
            return web.Response(text="ok\n")
        return web.Response(status=503, text="no node answers\n")

    app.router.add_get("/healthz", handle)
