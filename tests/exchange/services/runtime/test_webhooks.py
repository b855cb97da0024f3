"""Webhooks reach a real HTTP server, signed and in order, after an outage and a restart."""

from __future__ import annotations

import base64
import hmac

import pytest
from aiohttp import test_utils, web

from exchange.errors import OperatorFault
from exchange.services.runtime import Service
from exchange.services.runtime.webhooks import Webhooks, check_url
from tests.service_rig import eventually, venue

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


@pytest.mark.parametrize(
    "url", ["http://example.invalid/", "ftp://127.0.0.1", "https://", "http://["]
)
def test_only_https_leaves_the_machine(url):
    with pytest.raises(OperatorFault):
        check_url(url)
