"""A lost service leaves the node's list when a new copy on its host replaces it."""

from __future__ import annotations

import time
from types import SimpleNamespace

from exchange.api.v1.runtime_service_pb2 import HeartbeatRequest, ServiceStatus
from exchange.node_api.servicers.runtime import runtime_servicer
from tests.service_rig import venue


async def test_each_new_copy_replaces_one_lost_copy_of_its_host(tmp_path, monkeypatch):
    clock = SimpleNamespace(now=time.monotonic(), monotonic=lambda: clock.now)
    monkeypatch.setattr(runtime_servicer, "time", clock)
    async with venue(tmp_path, demo=False) as v:

        async def lost_after(*instances):
            clock.now += runtime_servicer.LOST_S + 1
            for instance in instances:
                row = ServiceStatus(name="web", host=instance[0], state="running")
                await v.admin.call(HeartbeatRequest(instance=instance, services=[row]))
            return [row.instance for row in await v.admin.services() if row.state == "lost"]

        assert await lost_after("c1", "c2") == []
        await v.admin.call(HeartbeatRequest(instance="c2"))  # it restarts
        assert await lost_after("c2", "b1") == ["c1"]
        assert await lost_after("b1", "c3") == ["c1"]
        assert await lost_after("b1", "c3", "c4") == []
