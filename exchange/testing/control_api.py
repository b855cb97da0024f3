"""Serve a test venue, and its controls as `POST CONTROL_URL/NAME` with arguments in JSON."""

from __future__ import annotations

import asyncio
import inspect
import logging
import secrets
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import cache
from http import HTTPStatus
from pathlib import Path
from typing import Any

import msgspec
from aiohttp import web

from exchange.client import ClientError
from exchange.errors import OperatorFault
from exchange.files import documents
from exchange.sim.arguments import check_names
from exchange.testing.controls import NAMES, Controls
from exchange.testing.faults import Faults
from exchange.testing.local_site import Site
from exchange.testing.relay import LOOPBACK, Relay

log = logging.getLogger("lockstep.testing")


@asynccontextmanager
async def serving(setup: dict[str, Any]) -> AsyncIterator[dict[str, Any]]:
    """Gives the description and the control URL. Raises ValueError for a bad setup."""
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-venue-"))
        faults, one_at_a_time = Faults(), asyncio.Lock()
        stack.enter_context(faults.hooked())
        relays = {protocol: Relay(protocol, faults) for protocol in ("http", "fix", "grpc")}
        controls = Controls(Site(Path(folder)), faults, relays)
        stack.push_async_callback(controls.stop)
        for relay in relays.values():
            stack.callback((await relay.listen()).close)
        description = await _call(controls, "set_up", setup)

        async def handle(request: web.Request) -> web.Response:
            status = HTTPStatus.OK
            try:
                given = msgspec.json.decode(await request.read() or b"{}", type=dict[str, Any])
                async with one_at_a_time:
                    answer = await _call(controls, request.match_info["name"], given)
            except (ValueError, msgspec.DecodeError, web.HTTPClientError) as error:
                status, answer = HTTPStatus.BAD_REQUEST, {"error": str(error)}
            except Exception as error:  # outermost: the test gets the cause
                log.exception("a control failed")
                status, answer = HTTPStatus.INTERNAL_SERVER_ERROR, {"error": repr(error)}
            return web.json_response(body=msgspec.json.encode(answer), status=status)

        app, secret = web.Application(), secrets.token_hex(16)  # a web page cannot guess the path
        app.router.add_post(f"/{secret}/{{name}}", handle)
        runner = web.AppRunner(app, access_log=None)
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, LOOPBACK, 0).start()
        yield description | {"control": f"http://{LOOPBACK}:{runner.addresses[0][1]}/{secret}"}


async def _call(controls: Controls, name: str, given: dict[str, Any]) -> Any:
    check_names("control", [name], NAMES)
    try:
        if name != "set_up":
            given = msgspec.structs.asdict(documents.convert(given, _arguments(name)))
        return await getattr(controls, name)(**given)
    except (OperatorFault, ClientError) as error:
        raise ValueError(str(error)) from error


@cache
def _arguments(name: str) -> type[msgspec.Struct]:
    _, *own = inspect.signature(getattr(Controls, name), eval_str=True).parameters.values()
    fields = [
        (x.name, x.annotation, msgspec.NODEFAULT if x.default is x.empty else x.default)
        for x in own
    ]
    return msgspec.defstruct(name, fields, forbid_unknown_fields=True)
