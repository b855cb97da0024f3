"""Trade over OUCH while a single node is killed. Every cluster run does the same with a cluster."""

from __future__ import annotations

import pytest

from chaos.checks.checker import HistoryChecker
from chaos.checks.journal_reader import entries
from chaos.checks.ouch_stream import check_stream
from chaos.clients.load import open_market
from chaos.rig.process import NodeProcess
from cli.local.ports import LOOPBACK, free_port
from exchange.client import AsyncClient
from tests.e2e.checked_load import ouch_load, ouch_progress

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("path", ["auto", "python"])
async def test_no_message_is_lost_repeated_or_changed(tmp_path, request, path):
    address = f"{LOOPBACK}:{free_port()}"
    node = NodeProcess(tmp_path, {"order_path": path, "ouch": {"listen": address}})
    request.addfinalizer(node.kill)
    node.start()
    async with AsyncClient(node.endpoint, operator="test", timeout=60) as admin:
        await open_market(admin, "ab")
        async with ouch_load(address, "ab", commands_per_s=10_000) as traders:
            for _ in range(2):
                node.kill()
                node.start()
                await ouch_progress(traders)
        digest = await admin.digest()
    node.stop()
    checker = HistoryChecker()
    checker.replay(entries(node.data_dir, 1, digest.log_index))
    checker.check_digest(digest.log_index, digest.state_digest, digest.events_digest)
    checker.compare_positions()
    assert checker.violations == []
    for name, trader in zip("ab", traders, strict=True):
        assert list(check_stream(trader.received, checker.executions(name, 1))) == []
        assert {one.kind for one in trader.received.runs[0]} == set("AUECJ")
        assert trader.logins >= 3
