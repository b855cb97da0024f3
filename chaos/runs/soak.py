"""A long cluster run with day ends and failovers, under an id window that is always full."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from itertools import cycle, islice

from chaos.faults.catalog import FAULTS
from chaos.faults.fault import ExpectationFailed, Fault, FaultContext, nothing
from chaos.runs.cluster_run import CLIENT_S
from exchange.model.units import NS_PER_S

ROUND_S, BUSY_S = 60, 10
"""One round a minute: full load for some seconds, then a tenth of it."""


async def _shrink_window(bent: FaultContext) -> None:
    async with bent.cluster.operator(CLIENT_S) as operator:
        await operator.set_id_window(ids_per_member=5_000, horizon_s=90, recent=16)


async def _end_day(bent: FaultContext) -> None:
    day = bent.view.nodes[bent.view.primary].trading_day
    async with bent.cluster.operator(CLIENT_S) as operator:
        await operator.set_day_ends([time.time_ns() + BUSY_S * NS_PER_S // 2])
        await asyncio.sleep(BUSY_S)
        if (await operator.status()).nodes[0].trading_day != day + 1:
            raise ExpectationFailed(f"trading day {day} did not end")


def rounds(minutes: int, tell: Callable[[str], None]) -> list[Fault]:
    """The steps of a soak that begins now; `tell` gets the nodes' memory once a minute."""
    began = time.monotonic()

    async def rest(bent: FaultContext) -> None:
        await asyncio.sleep(ROUND_S - (time.monotonic() - began) % ROUND_S)
        nodes = (await bent.cluster.look()).nodes
        tell(", ".join(f"{name} {node.memory_bytes >> 20} MiB" for name, node in nodes.items()))

    trade = Fault("trade", lambda _: asyncio.sleep(BUSY_S), rest)
    kill, transfer = FAULTS["kill_primary"], FAULTS["transfer"]
    events = islice(
        cycle((Fault("day_end", _end_day, nothing), kill, transfer, kill, transfer)), minutes
    )
    return [
        Fault("id_window", _shrink_window, nothing),
        *(step for event in events for step in (event, trade)),
    ]
