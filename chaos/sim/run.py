"""One simulated run: build the seed's cluster, inject faults, heal and check."""

from __future__ import annotations

import traceback
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import NamedTuple

from chaos.sim import shape as shapes
from chaos.sim.checks import InvariantChecks, Violation
from chaos.sim.clients import Client
from chaos.sim.damage import Damage
from chaos.sim.mutants import MUTANTS, NO_MUTANT, Mutant
from chaos.sim.native_node import NATIVE_COMMITS, NativeNode
from chaos.sim.nemesis import Nemesis
from chaos.sim.network import Network
from chaos.sim.node import SimNode
from chaos.sim.promotion import Promotion
from chaos.sim.reconfiguration import Reconfiguration
from chaos.sim.register_model import RegisterModel
from chaos.sim.reports import ReportCheck
from chaos.sim.venue import MEMBERS
from chaos.sim.world import SECOND, World
from exchange.engine.reference.engine import ReferenceEngine
from replication.identity import ARBITER, DATA, DR

FAULTS_NS = 20 * SECOND
STORY_NS = 60 * SECOND
HEAL_NS = 40 * SECOND
"""Longest time to be whole again after the faults stop (invariant I12)."""

ANSWER_NS = 30 * SECOND
"""Clients choose at random whom they ask: one in 7,000 does not come upon the primary in ten."""

LEASE_OVER_NS = SECOND
"""A primary that has no register any more does not serve so long."""

NATIVE_PERCENT = 80
"""Of the nodes of a native run; the others stay on Python, as in a rolling upgrade."""


class Outcome(NamedTuple):
    """The result of one run of the replication simulator: any violation, and its statistics.

    Attributes:
        seed: repeats it.
        violation: what was broken, "" = nothing.
        trace: hash over everything that happened.
        faults: injected, by name.
        figures: what was done: acknowledged, entries, leaderships, events and the like.
        healed_ns: from the last fault until the cluster was whole.
    """

    seed: int
    violation: str
    trace: str
    faults: Counter[str]
    figures: Counter[str]
    healed_ns: int

    def replay(self) -> str:
        """The command that runs it again."""
        return f"make sim SEED={self.seed}" + (
            " ARGS=--native" if NATIVE_COMMITS in self.figures else ""
        )


def run(seed: int, mutant: Mutant = NO_MUTANT, *, native: bool = False) -> Outcome:
    """Run one seed. With `native`, which needs the extension, it is another run, with grants."""
    return play(Simulation(seed, mutant, native=native or mutant.needs_grants), mutant)


def play(simulation: Simulation, mutant: Mutant = NO_MUTANT) -> Outcome:
    """Play a simulation to its end or its first violation."""
    violation = ""
    with mutant.installed():
        try:
            simulation.play()
        except Violation as found:
            violation = str(found)
        except Exception as error:  # outermost: code that raises is a finding like any other
            where = traceback.extract_tb(error.__traceback__)[-1]
            violation = f"I12: {type(error).__name__}: {error} ({where.name}, line {where.lineno})"
    return simulation.outcome(violation)


def run_named(mutant: str, seed: int, *, native: bool = False) -> Outcome:
    """Run one seed with the mutant of a name, "" = none; for worker processes."""
    return run(seed, MUTANTS[mutant] if mutant else NO_MUTANT, native=native)


class Simulation:
    """One seeded run of the replication simulator: a cluster, its clients and its faults."""

    def __init__(self, seed: int, mutant: Mutant, *, native: bool = False) -> None:
        self.world = world = World(seed)
        has_promotion = seed >= shapes.PROMOTION_SEEDS
        self.shape = shapes.draw(world, needs_dr=has_promotion)
        self.checks = InvariantChecks()
        self.network = Network(world)
        self.register = RegisterModel(world, self.network)
        self.checks.register = self.register.history
        self.nodes: dict[str, SimNode] = {}
        self._native = native
        self._under_grants = Counter({NATIVE_COMMITS: 0} if native else {})
        for plan in self.shape.plan.nodes:
            node = self._node_type(mutant)(
                world,
                plan.name,
                shape=self.shape,
                network=self.network,
                register=self.register,
                checks=self.checks,
                make_engine=lambda name: mutant.engine(world, name),
            )
            mutant.prepare(node)
            self.nodes[plan.name] = node
            self.checks.copies[plan.name] = node
            self.network.add(node)
            if plan.name in self.shape.data_nodes:
                self.register.voters[plan.name] = node
        asked = [n for n in self.nodes.values() if n.kind == DATA or has_promotion]
        self.clients = [Client(world, m, asked, bursts=native) for m in range(1, MEMBERS + 1)]
        self._of_reports: Counter[str] = Counter()
        self._reports = None
        if seed in shapes.REPORT_SEEDS:
            self._reports = ReportCheck(world, self.nodes, self.network, self._of_reports)
        self.nemesis = Nemesis(
            world,
            self.shape,
            self.nodes,
            network=self.network,
            register=self.register,
            checks=self.checks,
            favourite=mutant.provoked_by or ("wiped disk" if self._reports else ""),
        )
        self.healed_ns = -1
        self.story: Promotion | None = None
        if has_promotion:
            self.story = Promotion(
                world,
                self.nodes,
                spare=next(node for node in self.nodes.values() if node.kind == DR),
                network=self.network,
                register=self.register,
                checks=self.checks,
                nemesis=self.nemesis,
            )

    def _node_type(self, mutant: Mutant) -> Callable[..., SimNode]:
        if not (self._native and self.world.odds(NATIVE_PERCENT)):
            return SimNode
        return partial(
            NativeNode,
            make_machine=mutant.machine(),
            strikes=self._strikes,
            figures=self._under_grants,
        )

    def _strikes(self, fault: str, percent: float) -> bool:
        return self.nemesis.strikes(fault, percent)

    def play(self) -> None:
        """The phases of a run. Raises Violation."""
        if self.world.seed not in shapes.DAMAGE_SEEDS:
            self._play(None)
            return
        damage = Damage(
            self.world,
            self.nodes,
            network=self.network,
            register=self.register,
            checks=self.checks,
            injected=self.nemesis.injected,
        )
        with closing(damage):
            self._play(damage)

    def _play(self, damage: Damage | None) -> None:
        world = self.world
        changes = None
        if world.seed in shapes.RECONFIGURATION_SEEDS:
            changes = Reconfiguration(world, self.nodes, self.network, self.nemesis)
        self.network.start()
        self.register.start()
        for node in self.nodes.values():
            node.start()
        for client in self.clients:
            client.start()
        self.nemesis.start()
        if self.story is None:
            world.run(FAULTS_NS)
        else:
            self._tell(self.story)
        if changes is not None:
            changes.stop()
        if damage is not None:
            damage.stop()
        self.nemesis.stop()
        stopped = world.now
        self._unfence_all()
        world.run(stopped + HEAL_NS, self._is_whole)
        if not self._is_whole():
            if damage is not None and damage.is_undecidable():
                self.nemesis.injected["damage that no copy can rule out"] += 1
                return
            if damage is not None and damage.needs_promotion():
                self.nemesis.injected["damage that leaves only a pruned spare"] += 1
                return
            raise Violation("I12", f"not whole {HEAL_NS // SECOND} s after the faults stopped")
        self.healed_ns = world.now - stopped
        if damage is not None and world.odds(30):
            damage.flip_one_entry_each()
            world.run(world.now + HEAL_NS, self._is_whole)
            if not self._is_whole():
                raise Violation("I12", "copies with different damage do not repair each other")
        self._takes_orders()
        self._misses_no_link()
        self._same_everywhere()
        if self._reports is not None:
            self._reports.finish(self._final_log())
        if damage is not None and world.odds(20):
            damage.destroy_an_entry()

    def _tell(self, story: Promotion) -> None:
        story.start()
        self.world.run(STORY_NS, story.is_told)
        if not story.is_told():
            raise Violation("I12", "the DR node was not promoted")
        self.checks, self.register = story.checks, story.register

    def outcome(self, violation: str) -> Outcome:
        """What the run showed so far."""
        checks = self.checks
        figures = Counter(
            acknowledged=len(checks.acknowledgements),
            repeated=sum(client.repeated for client in self.clients),
            resent=sum(client.resent for client in self.clients),
            entries=checks.committed_index,
            leaderships=checks.leaderships,
            truncations=checks.truncations,
            snapshots=sum(node.installed for node in self.nodes.values()),
            events=self.world.events,
            frames=self.network.frames,
        )
        figures.update(self._under_grants)
        figures.update(self._of_reports)
        seed, trace = self.world.seed, self.world.trace()
        return Outcome(seed, violation, trace, self.nemesis.injected, figures, self.healed_ns)

    # Unfence whoever an operator had fenced.
    def _unfence_all(self) -> None:
        for name in self.nodes:
            for delay in (2, 9, 14):
                self.world.after(delay * SECOND, partial(self._unfence, name))

    def _unfence(self, name: str) -> None:
        leader = self.nodes.get(self.register.value.primary)
        if leader is not None and name in self.register.value.fenced:
            leader.request("unfence", name)

    def _is_whole(self) -> bool:
        value = self.register.value
        leader = self.nodes.get(value.primary)
        if leader is None or not leader.is_up or leader.venue.epoch == 0 or value.fenced:
            return False
        if not all(name in value.in_sync for name in self.shape.data_nodes):
            return False
        if self.story is not None and not self.story.is_settled():
            return False
        last = leader.replica.last_index
        return leader.replica.may_serve(leader.now()) and all(
            node.is_up and node.venue.applied_index == last and node.disk.backlog == 0
            for node in self.nodes.values()
        )

    def _takes_orders(self) -> None:
        before = [client.acknowledged for client in self.clients]

        def all_served() -> bool:
            return all(c.acknowledged > b for c, b in zip(self.clients, before, strict=True))

        self.world.run(self.world.now + ANSWER_NS, all_served)
        if not all_served():
            raise Violation("I12", "a client gets no answer although the cluster is whole")

    # Each of two nodes that hear each other is content; one of them must be able to serve.
    def _misses_no_link(self) -> None:
        world, network = self.world, self.network
        world.run(world.now + 10 * SECOND, lambda: self._is_whole() and not self.register.in_flight)
        primary = self.register.value.primary
        network.block(primary, ARBITER)
        network.block(ARBITER, primary)
        world.run(world.now + LEASE_OVER_NS)
        world.run(world.now + 10 * SECOND, self._is_served)
        if not self._is_served():
            raise Violation("I12", f"nobody serves while {primary} does not reach the arbiter")
        network.unblock(primary, ARBITER)
        network.unblock(ARBITER, primary)

    def _is_served(self) -> bool:
        return any(n.is_up and n.replica.may_serve(n.now()) for n in self.nodes.values())

    def _same_everywhere(self) -> None:
        # An operator's late request may still change the register once.
        self.world.run(self.world.now + 15 * SECOND, self._is_whole)
        if not self._is_whole():
            raise Violation("I12", "the followers do not get level")
        states = {name: node.venue.engine.digest() for name, node in self.nodes.items()}
        if len(set(states.values())) != 1:
            raise Violation("I3", f"state digests differ: {states}")
        self.checks.final(self._final_log(), ReferenceEngine())

    # The whole log from genesis: prefixes may be dropped on some nodes, the committed entries were
    # kept by the observer.
    def _final_log(self) -> list[bytes]:
        leader = self.nodes[self.register.value.primary]
        kept = self.checks.kept
        entries = [kept[digest] for digest in self.checks.log[1 : leader.disk.base_index + 1]]
        span = range(leader.disk.first_index, leader.disk.last_index + 1)
        return entries + [leader.disk.written(index) for index in span]
