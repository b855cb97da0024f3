"""Webhooks reach a real HTTP server, signed and in order, after an outage and a restart."""

from __future__ import annotations

import base64
import hmac

import pytest
from aiohttp import test_utils, web

from exchange.errors import OperatorFault, Overloaded
from exchange.services.runtime import Service
from exchange.services.runtime.outbound import webhooks
from exchange.services.runtime.outbound.webhooks import Webhooks, check_url
from tests.service_rig import venue
from tests.waiting import eventually

KEY = b"0123456789abcdef"


async def test_queued_webhooks_survive_a_restart(tmp_path):
    received, is_up = [], False

    async def receiver(request):
        head, body = request.headers, await request.text()
        signed = f"{head['webhook-id']}.{head['webhook-timestamp']}.{body}".encode()
        expected = base64.b64encode(hmac.digest(KEY, signed, "sha256")).decode()
        if is_up and head["webhook-signature"] == f"v1,{expected}":
            received.append(body)
        return web.Response(status=204 if is_up else 503)

    async def sender(ctx):
        ctx.hooks = Webhooks(ctx, f"whsec_{base64.b64encode(KEY).decode()}")
        ctx.ready()

    async with (
        test_utils.RawTestServer(receiver) as server,
        venue(tmp_path, demo=False, s=Service(sender)) as v,
    ):
        for number in (1, 1, 2):
            await v.context("s").hooks.send(str(server.make_url("/")), f"e{number}", [number])
        await eventually(lambda: v.context("s").alarms)
        await v.restart("s")
        is_up = True
        await eventually(lambda: "[2]" in received)
        assert received == ["[1]", "[2]"]


async def test_a_dead_receiver_fills_only_its_own_queue(tmp_path, monkeypatch):
    monkeypatch.setattr(webhooks, "QUEUE_MAX", 2)
    received = []

    async def receiver(request):
        if request.path == "/dead":
            return web.Response(status=503)
        received.append(await request.text())
        return web.Response(status=204)

    async def sender(ctx):
        ctx.hooks = Webhooks(ctx, KEY.decode())
        ctx.ready()

    async with (
        test_utils.RawTestServer(receiver) as server,
        venue(tmp_path, demo=False, s=Service(sender)) as v,
    ):
        dead, alive = (str(server.make_url(path)) for path in ("/dead", "/alive"))
        for number in range(2):
            await v.context("s").hooks.send(dead, f"e{number}", number)
        await v.restart("s")
        with pytest.raises(Overloaded):
            await v.context("s").hooks.send(dead, "e2", 2)
        for number in range(4):
            await v.context("s").hooks.send(alive, f"e{number}", number)
            await eventually(lambda number=number: str(number) in received)


@pytest.mark.parametrize(
    "url", ["http://example.invalid/", "ftp://127.0.0.1", "https://", "http://["]
)
def test_only_https_leaves_the_machine(url):
    with pytest.raises(OperatorFault):
        check_url(url)
