"""Measure the time that a client loses to each fault of one node in three.

A round is one fault of a random node, its recovery, and calm trading until the period is over. The
client is the failover probe, a gRPC client that knows all three addresses. Every gap of over
STALL_S between two of its answers counts in full. The checks between rounds are not timed, because
they run in the client's own process.
"""

from __future__ import annotations

import asyncio
import gc
import random
import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from chaos.faults.fault import SHIM, Fault, FaultContext
from chaos.faults.one_node_faults import ONE_NODE_FAULTS
from chaos.rig.namespace_site import in_namespaces
from chaos.rig.site import LAYOUTS, loopback
from chaos.runs.cluster_run import MEMBERS, ClusterRun, ClusterSummary
from exchange.engine.build import AUTO, build_engine

STALL_S = 0.2
PERIOD_S = 120.0
FAULT_S = 30.0
RETURN_S = 300.0
"""The longest time for a node to return, which includes its growing wait."""

LOAD_SHARE = 0.2
"""Of a chaos run's load, since the judge keeps hours of commands in memory."""


class NodeFaultPlan(NamedTuple):
    """One round of an availability run: a fault by name, and whether it strikes the primary."""

    fault: str
    strikes_primary: bool

    @property
    def label(self) -> str:
        """The row of the result."""
        return f"{'primary' if self.strikes_primary else 'standby'} {self.fault}"


def draw(seed: int, count: int, names: Sequence[str]) -> list[NodeFaultPlan]:
    """Random faults, of which a third strikes the primary. Each comes once before any repeats."""
    chance = random.Random(seed)
    kinds = [NodeFaultPlan(name, leads) for name in names for leads in (True, False, False)]
    plans: list[NodeFaultPlan] = []
    while len(plans) < count:
        plans += chance.sample(kinds, len(kinds))
    return plans[:count]


def stalled_s(answered: Sequence[float], began: float, ended: float) -> float:
    """The sum of the gaps over STALL_S between `began`, the answers after it, and `ended`."""
    times = [began, *(at for at in answered if began < at < ended), ended]
    gaps = [later - earlier for earlier, later in pairwise(times)]
    return sum(gap for gap in gaps if gap > STALL_S)


async def _round(
    cluster_run: ClusterRun,
    plan: NodeFaultPlan,
    fault_s: float,
    period_s: float,
    context: FaultContext,
    *,
    tell: Callable[[str], None],
) -> None:
    primary = context.view.primary
    standbys = [name for name in context.cluster.data_names if name != primary]
    name = primary if plan.strikes_primary else context.chance.choice(standbys)
    first_answer = cluster_run.probe.answer_count()
    began = time.monotonic()
    await ONE_NODE_FAULTS[plan.fault](context, name, fault_s)
    await context.cluster.wait_whole(RETURN_S)
    await asyncio.sleep(began + period_s - time.monotonic())
    answered = [answer.at for answer in cluster_run.probe.answers[first_answer:]]
    lost_s = stalled_s(answered, began, time.monotonic())
    cluster_run.summary.stalls_s[plan.label].append(lost_s)
    tell(f"{plan.label} cost {lost_s:.2f} s")


async def _freeze_history(_: FaultContext) -> None:
    """Keep earlier rounds from the collector, whose pauses would count as stalls."""
    gc.freeze()


def run(
    directory: Path,
    *,
    seed: int,
    plans: Sequence[NodeFaultPlan],
    tell: Callable[[str], None],
    fault_s: float = FAULT_S,
    period_s: float = PERIOD_S,
    namespaces: bool = True,
) -> ClusterSummary:
    """Run to the end, or to the first violation. Without `namespaces`, use the loopback."""
    kinds, mode = LAYOUTS["three-copies"]
    if namespaces:
        site = in_namespaces(directory, MEMBERS, kinds=kinds, small_disks=False)
    else:
        site = loopback(directory, relayed=False, kinds=kinds)
    try:
        cluster_run = ClusterRun(
            directory,
            seed,
            tell,
            needs=[SHIM],
            site=site,
            on_single_copy=mode,
            engine=build_engine(AUTO),
            load_share=LOAD_SHARE,
        )
        rounds = [
            Fault(
                plan.label,
                partial(_round, cluster_run, plan, fault_s, period_s, tell=tell),
                _freeze_history,
            )
            for plan in plans
        ]
        return asyncio.run(cluster_run.run(rounds))
    finally:
        site.leave()
