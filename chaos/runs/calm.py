"""A cluster run without faults, in which neither the primary nor the in-sync set may change."""

from __future__ import annotations

import asyncio
import gc
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from chaos.faults.fault import ExpectationFailed, Fault, FaultContext
from chaos.rig.site import LAYOUTS, loopback
from chaos.runs.cluster_run import CLIENT_S, ClusterRun, ClusterSummary
from exchange.engine.build import AUTO, build_engine

ROUND_S, LOOK_S = 60.0, 0.5


class _RegisterWatch:
    """Detects any change of primary or in-sync set during a chaos run without faults."""

    def __init__(self, round_s: float) -> None:
        self._round_s = round_s
        self._roles, self._version = "", 0

    async def watch(self, bent: FaultContext) -> None:
        end = time.monotonic() + self._round_s
        async with bent.cluster.operator(CLIENT_S) as operator:
            while time.monotonic() < end:
                await asyncio.sleep(LOOK_S)
                now = (await operator.status()).register
                roles = f"{now.primary} leads {', '.join(sorted(now.in_sync))} in epoch {now.epoch}"
                # One step records the hourly commit index. Leaving and rejoining takes two.
                if self._roles and (roles != self._roles or now.version > self._version + 1):
                    raise ExpectationFailed(
                        f"the register changed from version {self._version} ({self._roles}) "
                        f"to {now.version} ({roles})"
                    )
                self._roles, self._version = roles, now.version


async def _freeze_history(_: FaultContext) -> None:
    """Keep earlier rounds from the collector, whose pauses would grow until clients time out."""
    gc.collect()
    gc.freeze()


def rounds(count: int, round_s: float = ROUND_S) -> list[Fault]:
    """So many rounds of full load."""
    return [Fault("calm", _RegisterWatch(round_s).watch, _freeze_history)] * count


def run(
    directory: Path, *, seed: int, steps: Sequence[Fault], layout: str, tell: Callable[[str], None]
) -> ClusterSummary:
    """Run to the end, or to the first violation."""
    kinds, mode = LAYOUTS[layout]
    site = loopback(directory, relayed=False, kinds=kinds)
    engine = build_engine(AUTO)  # the reference engine would add half the run's length
    made = ClusterRun(directory, seed, tell, site=site, on_single_copy=mode, engine=engine)
    return asyncio.run(made.run(steps))
