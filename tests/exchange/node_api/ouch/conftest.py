"""A venue with an OUCH port."""

from __future__ import annotations

import time
from contextlib import AsyncExitStack
from types import SimpleNamespace

import pytest

from exchange.config.node_config import OuchConfig
from exchange.model.venue.editions import NEWEST_EDITION
from tests.ouch_rig import OuchClient, ouch_endpoint
from tests.service_rig import venue


@pytest.fixture
async def start(tmp_path, monkeypatch, loop_clock):
    clock = SimpleNamespace(monotonic=loop_clock.monotonic, time_ns=time.time_ns)
    monkeypatch.setattr("exchange.node_api.ouch.connection.time", clock)
    monkeypatch.setattr("exchange.node_api.ouch.connection.LINGER_S", 30)  # for a busy machine

    async def started(
        *, secure=False, node=None, edition=NEWEST_EDITION, folder="", demo=True, **settings
    ):
        node = {"ouch": OuchConfig("127.0.0.1:0", **settings), **(node or {})}
        has_day_events = node["ouch"].is_on("ouch.day_events", edition)
        v = await stack.enter_async_context(
            venue(tmp_path / folder, demo=demo, secure=secure, node=node, edition=edition)
        )

        async def connect(*credentials, **options):
            """A client that has read the Start of Day, if its session begins with one."""
            client = await OuchClient.connect(await ouch_endpoint(v.admin), *credentials, **options)
            v.cleanup.callback(client.close)
            if has_day_events and credentials and not client.rejected and client.sequence == 1:
                assert await client.next() == ("S", "S")
            return client

        v.ouch = connect
        return v

    async with AsyncExitStack() as stack:
        yield started
