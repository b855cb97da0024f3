"""The clock's error bound, its alarms and its audit records."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client import AsyncClient
from exchange.config.node_config import ClockConfig, NodeConfig
from exchange.node.composition import build_node
from exchange.node.process import clock_health
from exchange.node.process.clock_health import ClockHealth, chrony_error_ns
from tests.waiting import eventually


def test_chronys_bound_adds_offset_half_the_delay_and_dispersion():
    line = "C0000201,a,2,1000.0,-0.000003,0,0,0,0,0,0.000020,0.000100,64.0,Normal\n"

    assert chrony_error_ns(line, 1001, 60) == 113_000
    with pytest.raises(ValueError, match="no time source"):
        chrony_error_ns(line.replace("C0000201", "7F7F0101"), 1001, 60)


@pytest.mark.parametrize(
    ("error_ns", "raised"),
    [(10_000, []), (10_001, ["clock-warning"]), (100_001, ["clock-critical"])],
)
async def test_ptp_alarms_at_10_and_100_microseconds(error_ns, raised, monkeypatch):
    monkeypatch.setattr(clock_health, "read_error_ns", lambda _: error_ns)
    alarms, audit = {}, asyncio.Queue()
    task = asyncio.create_task(
        ClockHealth(ClockConfig("ptp")).watch(alarms.__setitem__, audit.put_nowait)
    )

    assert await audit.get() == f"ptp: error bound {error_ns} ns"
    assert [name for name, text in alarms.items() if text] == raised
    task.cancel()


async def test_a_missing_daemon_is_unsynchronised_not_zero(tmp_path):
    clock = ClockConfig("chrony", str(tmp_path / "absent"))
    node = build_node(NodeConfig(str(tmp_path / "data"), listen="127.0.0.1:0", clock=clock))
    await node.start()
    try:
        async with AsyncClient(node.endpoint) as client:
            await eventually(lambda: node.core.alarms.texts)
            own = (await client.status()).nodes[0]
    finally:
        await node.stop()

    assert "unsynchronised" in own.alarms[0]
    assert not own.HasField("clock_error_ns")
