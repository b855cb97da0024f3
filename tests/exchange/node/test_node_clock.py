"""What a node says of its clock."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import pytest

from exchange.config.node_config import ChaosConfig, NodeConfig
from exchange.sequencer.clock import SystemClock
from tests.node_rig import STOCK, running, send


async def test_a_clock_that_was_set_back_is_an_alarm_while_time_stands_still(
    tmp_path: Path,
) -> None:
    """R1.3: time never goes back, so timers wait; nobody would know why a halt does not end."""
    offset = tmp_path / "offset"
    chaos = ChaosConfig(str(offset))
    config = NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0", chaos=chaos)
    async with running(config) as node:

        async def until(told: list[bool]) -> None:
            async with asyncio.timeout(20):
                while [  # noqa: ASYNC110 - nobody tells of alarms
                    "time stands still at" in text for text in node.core.alarms.texts
                ] != told:
                    await asyncio.sleep(0.05)

        await send(node, *STOCK)
        (tmp_path / "new").write_text("-3600000000000", "ascii")
        (tmp_path / "new").replace(offset)  # the node never reads half of it
        await until([True])
        offset.unlink()
        await until([])


async def test_a_clock_that_was_set_is_an_alarm_and_the_market_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    step_ns = 0
    clock = SystemClock(lambda: time.time_ns() + step_ns)
    monkeypatch.setattr("exchange.node.market.host.clock_of", lambda _: clock)
    config = NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0")
    async with running(config) as node:
        step_ns = 3_600_000_000_000
        batch = (await send(node, *STOCK)).batch
        assert abs(batch.head.ts_ns - time.time_ns()) < 60_000_000_000
        async with asyncio.timeout(20):
            while not any(  # noqa: ASYNC110 - nobody tells of alarms
                "clock was set by +3" in text for text in node.core.alarms.texts
            ):
                await asyncio.sleep(0.05)
