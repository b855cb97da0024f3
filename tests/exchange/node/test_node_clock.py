"""What a node says of its clock."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from exchange.config.node_config import ChaosConfig, NodeConfig
from exchange.sequencer.clock import SystemClock
from tests.clock import Clock
from tests.node_rig import STOCK, running, send


async def test_a_clock_that_was_set_back_is_an_alarm_while_time_stands_still(
    tmp_path: Path, loop_clock: Clock
) -> None:
    """R1.3: time never goes back, so timers wait; nobody would know why a halt does not end."""
    offset = tmp_path / "offset"
    chaos = ChaosConfig(str(offset))
    config = NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0", chaos=chaos)
    async with running(config) as node:

        def standstills() -> list[bool]:
            return ["time stands still at" in text for text in node.core.alarms.texts]

        await send(node, *STOCK)
        (tmp_path / "new").write_text("-3600000000000", "ascii")
        (tmp_path / "new").replace(offset)  # the node never reads half of it
        await loop_clock.advance_until(lambda: standstills() == [True])
        offset.unlink()
        await loop_clock.advance_until(lambda: standstills() == [])


async def test_a_clock_that_was_set_is_an_alarm_and_the_market_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, loop_clock: Clock
) -> None:
    step_ns = 0
    clock = SystemClock(lambda: time.time_ns() + step_ns)
    monkeypatch.setattr("exchange.node.market.host.clock_of", lambda _: clock)
    config = NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0")
    async with running(config) as node:
        step_ns = 3_600_000_000_000
        batch = (await send(node, *STOCK)).batch
        assert abs(batch.head.ts_ns - time.time_ns()) < 60_000_000_000
        await loop_clock.advance_until(
            lambda: any("clock was set by +3" in t for t in node.core.alarms.texts)
        )
