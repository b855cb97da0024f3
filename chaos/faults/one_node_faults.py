"""Faults of one node that last for a given time: it is lost, or it is sick and keeps running."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from chaos.faults.fault import FaultContext
from chaos.faults.namespace_faults import namespace_network

SLOW_FLUSH_MS: Final = 400

NodeFault = Callable[[FaultContext, str, float], Awaitable[None]]
"""Injects a fault into the named node, and undoes it after so many seconds."""


async def _kill(context: FaultContext, name: str, seconds: float) -> None:
    context.process(name).kill()
    await asyncio.sleep(seconds)
    context.process(name).start()


async def _replace_disk(context: FaultContext, name: str, seconds: float) -> None:
    process = context.process(name)
    process.kill()
    await asyncio.to_thread(shutil.rmtree, process.data_dir)
    await asyncio.sleep(seconds)
    process.start()


async def _freeze(context: FaultContext, name: str, seconds: float) -> None:
    context.process(name).pause()
    await asyncio.sleep(seconds)
    context.process(name).resume()


def _pauses(stopped_s: float, period_s: float) -> NodeFault:
    async def inject(context: FaultContext, name: str, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            await _freeze(context, name, stopped_s)
            await asyncio.sleep(period_s - stopped_s)

    return inject


async def _slow_disk(context: FaultContext, name: str, seconds: float) -> None:
    levers = context.process(name).levers
    levers.slow_disk(SLOW_FLUSH_MS)
    await asyncio.sleep(seconds)
    levers.heal()


async def _hung_disk(context: FaultContext, name: str, seconds: float) -> None:
    levers = context.process(name).levers
    levers.hang_disk()
    await asyncio.sleep(seconds)
    levers.heal()


async def _cut_off(context: FaultContext, name: str, seconds: float) -> None:
    network = namespace_network(context)
    await asyncio.to_thread(network.cut_off, name)
    await asyncio.sleep(seconds)
    await asyncio.to_thread(network.heal)


async def _packet_loss(context: FaultContext, name: str, seconds: float) -> None:
    network = namespace_network(context)
    await asyncio.to_thread(network.lose, name)
    await asyncio.sleep(seconds)
    await asyncio.to_thread(network.heal)


ONE_NODE_FAULTS: Final[Mapping[str, NodeFault]] = {
    "killed": _kill,
    "disk_replaced": _replace_disk,
    "frozen": _freeze,
    "cut_off": _cut_off,
    "stutters": _pauses(0.3, 0.35),
    "flaps": _pauses(1.2, 2.5),
    "loses_packets": _packet_loss,
    "slow_disk": _slow_disk,
    "hung_disk": _hung_disk,
}
"""By name. The two that change the network need namespaces, and those of the disk the shim."""
