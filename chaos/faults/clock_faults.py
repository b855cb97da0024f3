"""Wall clocks that jump by an hour on a node that runs, by the shim (`shim.py`); no root.

Log time must not go back (I5), leadership must not change, and clients must be served. Every clock
read in the process jumps; `catalog.py` has faults that shift only the timestamps.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from chaos.faults.fault import SHIM, ExpectationFailed, Fault, FaultContext, Step

HOUR_S: Final = 3600.0
STAY_S: Final = 0.8
"""At each hour: longer than a lease."""

ANSWER_S: Final = 1.0
"""Longest time without an answer while a clock jumps: nothing is broken."""


def _swing(which: Callable[[FaultContext], tuple[str, ...]]) -> Step:
    """An hour forth, two back, one forth again; who leads does not change."""

    async def inject(bent: FaultContext) -> None:
        names = which(bent)
        for offset_s in (HOUR_S, -HOUR_S, 0.0):
            for name in names:
                bent.process(name).levers.bend_clock(offset_s)
            told = f"with the clock of {' and '.join(names)} {offset_s:+.0f} s off"
            await bent.answers_within(ANSWER_S, told)
            await asyncio.sleep(STAY_S)
            await bent.answers_within(ANSWER_S, told)
            await bent.cluster.look()  # an arbiter that nobody asks hardly reads the clock
        for name in names:
            if bent.process(name).levers.clock_hits == 0:
                raise ExpectationFailed(f"{name} did not read the clock that jumped")
        view = await bent.cluster.wait_primary()
        before = bent.view.primary, bent.view.epoch
        if (view.primary, view.epoch) != before:
            raise ExpectationFailed(
                f"a clock jumped: {before} led, now {(view.primary, view.epoch)}"
            )

    return inject


async def _true_time(bent: FaultContext) -> None:
    for process in bent.cluster.processes.values():
        process.levers.heal()


CLOCKS = (
    Fault("clock_swing_primary", _swing(lambda bent: (bent.view.primary,)), _true_time, needs=SHIM),
    Fault("clock_swing_standby", _swing(lambda bent: (bent.standby,)), _true_time, needs=SHIM),
    Fault("clock_swing_arbiter", _swing(lambda _: ("arbiter",)), _true_time, needs=SHIM),
    Fault(
        "clock_swing_all",
        _swing(lambda bent: tuple(bent.cluster.processes)),
        _true_time,
        needs=SHIM,
    ),
)
"""Every fault of a clock by the shim."""
