"""Serve a test venue, and its controls as `POST CONTROL_URL/NAME` with arguments in JSON."""

from __future__ import annotations

import asyncio
import inspect
import logging
import secrets
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import cache, partial
from http import HTTPStatus
from pathlib import Path
from typing import Any

import msgspec
from aiohttp import web

from exchange.client import ClientError
from exchange.errors import OperatorFault
from exchange.files import documents
from exchange.sim.arguments import check_names
from exchange.tcp_relay import LOOPBACK
from exchange.testing.controls import CHANGES, NAMES, VenueControls
from exchange.testing.faults import InjectedFaults
from exchange.testing.in_process_venue import InProcessVenue
from exchange.testing.relay import VenueRelay

log = logging.getLogger("lockstep.testing")

REQUEST_BYTES_MAX = 1 << 23
_UNLOCKED = ("reading", "transcript")
_NOTED = (*CHANGES, "disconnect", "set_time", "follow_clock")


@asynccontextmanager
async def serving(setup: dict[str, Any]) -> AsyncIterator[dict[str, Any]]:
    """Run a test venue, and yield its description and control URL. ValueError for a bad setup."""
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="lockstep-venue-"))
        faults = InjectedFaults()
        stack.enter_context(faults.hooked())
        relays = {protocol: VenueRelay(protocol, faults) for protocol in ("http", "fix", "grpc")}
        controls = VenueControls(InProcessVenue(Path(folder)), faults, relays)
        stack.push_async_callback(controls.stop)
        for relay in relays.values():
            stack.callback((await relay.listen()).close)
        description = await _call(controls, "set_up", setup)

        async def handle(request: web.Request) -> web.Response:
            status = HTTPStatus.OK
            try:
                given = msgspec.json.decode(await request.read() or b"{}", type=dict[str, Any])
                answer = await _control(controls, faults, request.match_info["name"], given)
            except (ValueError, msgspec.DecodeError, web.HTTPClientError) as error:
                status, answer = HTTPStatus.BAD_REQUEST, {"error": str(error)}
            except Exception as error:  # outermost: the test gets the cause
                log.exception("a control failed")
                status, answer = HTTPStatus.INTERNAL_SERVER_ERROR, {"error": repr(error)}
            return web.json_response(body=msgspec.json.encode(answer), status=status)

        app = web.Application(client_max_size=REQUEST_BYTES_MAX)
        secret = secrets.token_hex(16)  # a web page cannot guess the path
        app.router.add_post(f"/{secret}/turn", partial(_hold_turn, asyncio.Lock()))
        app.router.add_post(f"/{secret}/{{name}}", handle)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)  # some calls wait
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, LOOPBACK, 0).start()
        yield description | {"control": f"http://{LOOPBACK}:{runner.addresses[0][1]}/{secret}"}


async def _hold_turn(turn: asyncio.Lock, request: web.Request) -> web.StreamResponse:
    """The answer begins when it is the caller's turn, which lasts until its request ends."""
    response = web.StreamResponse()
    async with turn:
        with suppress(ConnectionError):  # that is how a turn ends
            await response.prepare(request)
            while await request.content.readany():
                pass
    return response


async def _control(
    controls: VenueControls, faults: InjectedFaults, name: str, given: dict[str, Any]
) -> Any:
    if name in _UNLOCKED:
        return await _call(controls, name, given)
    async with controls.lock:
        if name not in {"set_up", "reset", "follow_clock"}:
            await controls.catch_up()
        answer = await _call(controls, name, given)
        controls.is_changed |= name in CHANGES
        if name in _NOTED:
            faults.transcript.add_control(name, given)
        return answer


async def _call(controls: VenueControls, name: str, given: dict[str, Any]) -> Any:
    check_names("control", [name], NAMES)
    try:
        if name != "set_up":
            given = msgspec.structs.asdict(documents.convert(given, _arguments(name)))
        return await getattr(controls, name)(**given)
    except (OperatorFault, ClientError) as error:
        raise ValueError(str(error)) from error


@cache
def _arguments(name: str) -> type[msgspec.Struct]:
    _, *own = inspect.signature(getattr(VenueControls, name), eval_str=True).parameters.values()
    fields = [
        (x.name, x.annotation, msgspec.NODEFAULT if x.default is x.empty else x.default)
        for x in own
    ]
    return msgspec.defstruct(name, fields, forbid_unknown_fields=True)
