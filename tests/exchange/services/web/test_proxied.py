"""The web service behind a proxy that is known by name: its health check and public address."""

from __future__ import annotations

import aiohttp

from tests.waiting import eventually
from tests.web_rig import web_venue


async def test_a_named_proxy_is_trusted_and_sees_the_loss_of_the_cluster(tmp_path):
    web = {"proxy_hosts": ["localhost"], "public_url": "https://exchange.test/"}
    async with web_venue(tmp_path, web=web, orders=False) as rig, aiohttp.ClientSession() as http:

        async def status(path, **headers):
            async with http.get(rig.url + path, headers=headers) as response:
                return response.status

        async def is_unhealthy():
            return await status("/healthz") == 503

        assert rig.context("web").endpoints["public"] == "https://exchange.test"
        assert await status("/healthz") == 200
        assert await status("/api/v1/instruments", **{"X-Forwarded-For": "nobody"}) == 400
        await rig.stop_node()
        await eventually(is_unhealthy)
