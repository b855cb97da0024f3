"""What a Prometheus server scrapes, of a node with a market and of an arbiter."""

from __future__ import annotations

import asyncio
import urllib.request
from pathlib import Path

import msgspec

from cli.local.cluster_files import lay_out
from cli.local.ports import free_port
from exchange.config.node_config import NodeConfig, load_config
from exchange.node.cluster.arbiter_node import ArbiterNode
from tests.node_rig import STOCK, running, send, trade


async def scrape(port: int) -> dict[str, float]:
    def read() -> str:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
            return str(answer.read(), "utf-8")

    lines = (await asyncio.to_thread(read)).splitlines()
    rows = (line.rpartition(" ") for line in lines if line.startswith("exchange_"))
    return {name: float(value) for name, _, value in rows}


async def test_the_figures_of_a_market(tmp_path: Path) -> None:
    port = free_port()
    settings = NodeConfig(
        data_dir=str(tmp_path / "data"), listen="127.0.0.1:0", metrics_listen=f"127.0.0.1:{port}"
    )
    async with running(settings) as node:
        await send(node, *STOCK)
        await trade(node, 0, 3)
        found = await scrape(port)
        assert found["exchange_takes_commands"] == found["exchange_epoch"] == 1
        assert found["exchange_orders_accepted_total"] == 6
        assert found["exchange_trades_total"] == node.core.statistics.trades > 0
        assert found["exchange_log_applied_index"] == node.core.applied_index

        node.core.alarms.set("STATE_DIFFERS_n2", "its state differs")
        series = 'exchange_alarm_severity{alarm="STATE_DIFFERS_n2",severity="critical"}'
        assert (await scrape(port))[series] == 1


async def test_an_arbiter_tells_how_it_is(tmp_path: Path) -> None:
    """Its `metrics_listen` was taken, and nothing answered there."""
    port = free_port()
    (arbiter,) = (node for node in lay_out(tmp_path, 0) if node.kind == "arbiter")
    settings = msgspec.structs.replace(
        load_config(arbiter.config), metrics_listen=f"127.0.0.1:{port}"
    )
    node = ArbiterNode(settings)
    await node.start()
    try:
        found = await scrape(port)
    finally:
        await node.stop()
    assert set(found) == {
        "exchange_epoch",
        "exchange_disk_free_bytes",
        "exchange_disk_days_left",
        "exchange_alarms",
    }
    assert found["exchange_disk_free_bytes"] > 0
