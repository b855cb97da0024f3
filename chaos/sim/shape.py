"""The nodes, settings and fault rate that a seed selects."""

from __future__ import annotations

from typing import NamedTuple

from chaos.sim.world import World
from replication.identity import DATA, DR, REPLICA, ClusterPlan, PeerPlan

PROMOTION_SEEDS = 100_000_000
"""Seeds from here on tell the story of `promotion.py`; those below draw what they always drew."""

RECONFIGURATION_SEEDS = range(90_000_000, PROMOTION_SEEDS)
"""These seeds add, remove and replace nodes (`reconfiguration.py`)."""


DAMAGE_SEEDS = range(70_000_000, 80_000_000)
"""These seeds damage the stored files (`damage.py`)."""

SICK_NODE_SEEDS = range(30_000_000, 40_000_000)
"""These seeds have the production layout, of which one node is sick or lost (`sick_node.py`)."""

REPORT_SEEDS = range(40_000_000, 50_000_000)
"""These seeds rebuild many nodes, and check the members' reports (`reports.py`)."""


class RunShape(NamedTuple):
    """The nodes, settings and fault rate that a seed selects for the replication simulator.

    Attributes:
        plan: the nodes; an arbiter is always there beside them.
        snapshot_every: a node takes a snapshot at multiples of this log index.
        serves_by_lease: the order gateway is closed without a lease; else orders are always taken.
        buggify: the replica is asked to do rare but allowed things.
        fault_ms: mean time between faults.
    """

    plan: ClusterPlan
    snapshot_every: int
    serves_by_lease: bool
    buggify: bool
    fault_ms: int

    @property
    def data_nodes(self) -> list[str]:
        """Names of the voters with a log."""
        return self.plan.data_nodes()


def draw(world: World, *, needs_dr: bool = False) -> RunShape:
    """The shape of a seed; with a DR node where its story needs one."""
    if world.seed in SICK_NODE_SEEDS:
        plan = ClusterPlan(tuple(PeerPlan(name, DATA) for name in "abc"), "pause")
        return RunShape(plan, 1_000, serves_by_lease=True, buggify=False, fault_ms=600)
    has_reports = world.seed in REPORT_SEEDS
    names = ["a", "b", "c"] if world.odds(70 if has_reports else 25) else ["a", "b"]
    nodes = [PeerPlan(name, DATA) for name in names]
    if world.odds(70) or needs_dr:
        nodes.append(PeerPlan("d", DR))
    if world.seed in RECONFIGURATION_SEEDS:
        nodes += [PeerPlan("e", DR), PeerPlan("r", REPLICA)]
    mode = world.rng.choice(("continue", "continue", "continue", "spare", "pause"))
    fault_ms = (350, 1_500) if has_reports or world.seed in DAMAGE_SEEDS else (200, 350, 600)
    return RunShape(
        plan=ClusterPlan(tuple(nodes), mode),
        snapshot_every=world.rng.choice((25, 40) if has_reports else (25, 40, 1_000)),
        serves_by_lease=world.odds(50),
        buggify=world.odds(50),
        fault_ms=world.rng.choice(fault_ms),
    )
