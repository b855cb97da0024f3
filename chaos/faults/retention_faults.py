"""Keep a node down until its missing entries are pruned, so that it needs a snapshot."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from chaos.checks.journal_reader import first_index, last_index
from chaos.faults.fault import RETENTION, ExpectationFailed, Fault, FaultContext, Step, restart

OUTPACED_S: Final = 60.0
LOOK_S: Final = 0.2
TAKING_S: Final = 0.7
"""After its start a node has met the primary, and takes the snapshot or has it just."""


async def _outpace(bent: FaultContext, name: str) -> None:
    process, primary = bent.process(name), bent.process(bent.view.primary)
    process.kill()
    end = await asyncio.to_thread(last_index, process.data_dir)
    deadline = asyncio.get_running_loop().time() + OUTPACED_S
    while await asyncio.to_thread(first_index, primary.data_dir) <= end + 1:
        if asyncio.get_running_loop().time() > deadline:
            raise ExpectationFailed(
                f"the primary's log still has what comes after entry {end} of {name}"
            )
        await asyncio.sleep(LOOK_S)


def _outpacing(which: Callable[[FaultContext], str]) -> Step:
    async def inject(bent: FaultContext) -> None:
        await _outpace(bent, which(bent))

    return inject


async def _primary_dies_meanwhile(bent: FaultContext) -> None:
    """Nobody else may lead then: what the standby has is not all that was acknowledged."""
    await _outpace(bent, bent.standby)
    bent.process(bent.standby).start()
    await asyncio.sleep(bent.chance.uniform(0, TAKING_S))
    bent.process(bent.view.primary).kill()
    await asyncio.sleep(TAKING_S)


OUTPACED = (
    Fault("outpaced_standby", _outpacing(lambda bent: bent.standby), restart, needs=RETENTION),
    Fault("outpaced_dr", _outpacing(lambda _: "dr"), restart, needs=RETENTION),
    Fault("outpaced_and_alone", _primary_dies_meanwhile, restart, needs=RETENTION),
)
"""Every fault that needs a log that is pruned."""
