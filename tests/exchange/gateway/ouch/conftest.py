"""A venue with an OUCH port."""

from __future__ import annotations

from contextlib import AsyncExitStack

import pytest

from exchange.config.node_config import OuchConfig
from tests.ouch_rig import Ouch, ouch_endpoint
from tests.service_rig import venue


@pytest.fixture
async def start(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.gateway.ouch.connection.LINGER_S", 30)  # for a busy machine

    async def started(*, secure=False, node=None, **settings):
        node = {"ouch": OuchConfig("127.0.0.1:0", **settings), **(node or {})}
        v = await stack.enter_async_context(venue(tmp_path, secure=secure, node=node))

        async def connect(*credentials, **options):
            client = await Ouch.connect(await ouch_endpoint(v.admin), *credentials, **options)
            v.cleanup.callback(client.close)
            return client

        v.ouch = connect
        return v

    async with AsyncExitStack() as stack:
        yield started
