"""An operator who adds, removes and replaces nodes in the middle of all other faults.

Each node learns of an edit at its own time, may miss some, and applies the production check. Two
nodes link only while their lists agree on both of them, as the TLS greeting demands.

On odd seeds, the others begin by listing a third data node as the arbiter, which is converted
later. Until then it votes, and its log is linked with nobody.
"""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from chaos.sim.nemesis import Nemesis
from chaos.sim.network import Network
from chaos.sim.node import SimNode
from chaos.sim.world import MS, World
from replication.identity import ARBITER, DATA, ClusterPlan
from replication.protocol.reconfiguration import why_not_changed


class Reconfiguration:
    """A simulated operator who adds, removes and replaces nodes during other faults.

    `stop` lists every node again.
    """

    def __init__(
        self, world: World, nodes: dict[str, SimNode], network: Network, nemesis: Nemesis
    ) -> None:
        self._world, self._nodes, self._network, self._nemesis = world, nodes, network, nemesis
        self._plan = next(iter(nodes.values())).plan
        self._entries = {entry.name: entry for entry in self._plan.nodes}
        self._absent = {name for name, node in nodes.items() if node.kind != DATA}
        self._arbiters = set(self._plan.data_nodes()[2:] if world.seed % 2 else ())
        self._is_active = True
        network.may_link = self._agree
        for node in nodes.values():
            node.plan = self._file_of(node.name)
            world.after(MS, partial(self._reload, node))
        world.after(300 * MS, self._edit)

    def stop(self) -> None:
        """Add back whoever is removed, and convert the arbiter."""
        self._is_active = False
        self._absent.clear()
        self._arbiters.clear()

    def _file_of(self, name: str) -> ClusterPlan:
        absent = self._absent - {name}  # a removed node keeps running, and keeps dialing
        arbiters = self._arbiters - {name}
        entries = (
            replace(one, kind=ARBITER) if one.name in arbiters else one
            for one in self._entries.values()
            if one.name not in absent
        )
        return replace(self._plan, nodes=tuple(entries))

    def _agree(self, one: str, other: str) -> bool:
        mine, theirs = (
            [entry for entry in self._nodes[name].plan.nodes if entry.name in {one, other}]
            for name in (one, other)
        )
        return mine == theirs

    def _edit(self) -> None:
        if not self._is_active:
            return
        name = self._world.rng.choice(sorted(self._nodes))
        node, entry = self._nodes[name], self._entries[name]
        if self._arbiters and self._world.odds(50):
            self._arbiters.clear()
            self._nemesis.injected["arbiter converted"] += 1
        elif node.kind != DATA:
            self._absent ^= {name}
            self._nemesis.injected["node removed" if name in self._absent else "node added"] += 1
        elif not node.is_corrupt and self._nemesis.lose(node):
            self._nemesis.injected["voter replaced"] += 1
            self._entries[name] = replace(entry, instance=entry.instance + 1)
            node.end(power=True, why="replaced")
            node.wipe()
            node.plan = self._file_of(name)
            node.start()
        self._world.after(self._world.between(200, 1_500) * MS, self._edit)

    def _reload(self, node: SimNode) -> None:
        self._world.after(self._world.between(50, 1_000) * MS, partial(self._reload, node))
        plan = self._file_of(node.name)
        if plan == node.plan or node.paused_until > self._world.now:
            return
        linked = [name for name in self._nodes if self._network.link_of(node.name, name)]
        if node.is_up and why_not_changed(
            node.plan, plan, node.name, node.replica.register, linked
        ):
            return
        node.set_plan(plan)
        for name in linked:
            if not self._agree(node.name, name):
                self._network.break_pair(node.name, name)
