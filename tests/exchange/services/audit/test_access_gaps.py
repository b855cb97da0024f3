"""Access events are never lost without a record."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cli.local.ports import free_port
from exchange.rpc.access import access_log
from exchange.services.audit import recorder
from tests.exchange.services.audit.rig import audit_records
from tests.exchange.services.fix.rig import gateway_process
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def recorded(v, text):
    async def gaps():
        return [one for one in await audit_records(v.admin, kinds=["gap"]) if text in str(one)]

    return len(await eventually(gaps))


async def test_a_killed_gateway_leaves_a_record(tmp_path):
    async with venue(tmp_path, "audit", demo=False) as v:
        async with gateway_process(tmp_path / "fix", v.endpoint, free_port()):
            assert not await audit_records(v.admin, kinds=["gap"])
        await v.start_services("fix", config={"data_dir": "fix"})
        assert await recorded(v, "of service fix started at") == 1


async def test_a_node_that_stopped_while_nobody_read_leaves_a_record(tmp_path):
    async with venue(tmp_path) as v:
        await v.restart_node()
        await v.start_services("audit", config={"data_dir": "audit"})
        assert await recorded(v, "of node n1 stopped with") == 1


async def test_a_node_that_stays_away_after_a_clean_stop_leaves_none(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "SILENT_S", 0)
    async with venue(tmp_path, "audit", demo=False) as v:
        config = v.node.config
        await v.stop_node()
        await eventually(lambda: not v.context("audit").connected)
        await v.start_node(replace(config, listen=v.endpoint))
        await eventually(v.admin.services)
        await eventually(lambda: v.context("audit").connected)
        await v.host.shared.link.report()
        assert not await audit_records(v.admin, kinds=["gap"])


async def test_a_service_whose_buffer_overflows_leaves_a_record(tmp_path, monkeypatch):
    async with venue(tmp_path, "audit", demo=False) as v:
        monkeypatch.setattr(access_log, "EVENTS_MAX", 10)
        other = await v.start_services("backup", config={"data_dir": "other"})
        for _ in range(13):
            other.runners["backup"].context.audit("refusal", None)
        assert await recorded(v, "3 access events overflowed the buffer of service backup") == 1
