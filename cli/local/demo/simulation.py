"""Run all simulated traders of `--demo`, while the data directory is within its budget."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from cli.local.demo.console_scenes import stage_scenes
from cli.local.demo.derivatives import quote_derivatives
from cli.local.demo.listings_and_funds import furnish
from cli.local.demo.perpetual import trade_perpetual
from cli.local.demo.traders import run_market
from cli.local.own_clients import own_client
from exchange.cancellation import TaskGroup, cancel_until_done

BUDGET_MB = 1000
CHECK_S = 10.0


async def simulate(endpoints: str, data: Path, seed: int, say: Callable[[str], None]) -> None:
    """Run the demo's traders until the data directory reaches `BUDGET_MB`.

    The log and the audit trail drop nothing, so only an end of trading bounds them.
    """
    async with own_client(endpoints, timeout=60, units="raw") as client:
        if not await furnish(client):
            say("no demo market: this exchange has instruments or members of its own")
            return
    async with TaskGroup() as group:
        tasks: list[asyncio.Task[None]] = []
        while await asyncio.to_thread(_used_mb, data) < BUDGET_MB:
            tasks = tasks or [
                group.create_task(run_market(endpoints, seed, say)),
                group.create_task(stage_scenes(endpoints)),
                group.create_task(quote_derivatives(endpoints)),
                group.create_task(trade_perpetual(endpoints, seed)),
            ]
            await asyncio.sleep(CHECK_S)
        for task in tasks:
            cancel_until_done(task)
    say(
        f"the simulated traders have stopped, because {data} has reached {BUDGET_MB:,} MB. "
        "The exchange still serves. For a new demo, give another --data directory"
    )


def _used_mb(data: Path) -> float:
    blocks = 0
    for folder, _, names in os.walk(data):
        for name in names:
            with suppress(FileNotFoundError):  # replaced since it was listed
                blocks += Path(folder, name).lstat().st_blocks
    return blocks * 512 / 1e6
