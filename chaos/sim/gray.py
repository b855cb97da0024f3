"""A seeded search of gray failures: nodes that answer their peers but serve badly.

Each seed impairs a working cluster in one way, and checks who leads and who is in sync (rules 16
and 17). The scenario `with_other_faults` checks only the simulator's usual invariants.

    python -m chaos.sim.gray --seeds 200 [--first N] [--native]
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from itertools import combinations, pairwise

from chaos.sim.checks import Violation
from chaos.sim.mutants import NO_MUTANT
from chaos.sim.node import SimNode
from chaos.sim.run import Simulation
from chaos.sim.world import MS, SECOND, World
from replication.flush_probe import PERIOD_NS, FlushTimes
from replication.protocol.hand_over import REST_NS
from replication.protocol.health import REPORT_NS, HealthReadings

REPLACED_NS, WHOLE_NS = 5 * SECOND, 20 * SECOND
WATCHED_NS = REST_NS + 3 * SECOND
SWITCH_NS = 3 * SECOND  # the rest begins with a switch, which is seen here only when it ends
IMPAIRMENTS = ("slow", "full", "unreached", "clock")


class ImpairedHost:
    """A simulated machine with gray failures, such as a slow disk, and its health measurements."""

    def __init__(self, world: World, node: SimNode) -> None:
        self.node, self.impairment = node, ""
        self._world, self._times = world, FlushTimes()
        world.after(world.between(0, PERIOD_NS), self._probe)
        world.after(world.between(0, REPORT_NS), self._report)

    def impair(self, impairment: str) -> None:
        """Replace the impairment; "" heals."""
        self.impairment = impairment
        self.node.disk.slow_ns = self._world.between(150, 400) * MS if impairment == "slow" else 0

    def _probe(self) -> None:
        took_ns = self.node.disk.slow_ns + self._world.between(MS // 10, 5 * MS)
        self._world.after(took_ns, lambda: self._times.add(took_ns))
        self._world.after(max(took_ns, PERIOD_NS), self._probe)

    def _report(self) -> None:
        _, full, cut, wrong = (self.impairment == one for one in IMPAIRMENTS)
        vitals = HealthReadings(*self._times.summary, full, not full, not cut, cut)
        self.node.measured(vitals, is_clock_wrong=wrong)
        self._world.after(REPORT_NS, self._report)


class GrayRun(Simulation):
    """A simulated cluster with a node that is impaired but not down (a gray failure).

    Each scenario raises Violation.
    """

    def __init__(self, seed: int, *, native: bool = False) -> None:
        super().__init__(seed, NO_MUTANT, native=native)
        self.hosts = {
            name: ImpairedHost(self.world, self.nodes[name]) for name in self.shape.data_nodes
        }

    def impaired_primary(self) -> None:
        """It is replaced once, and its successor is replaced at once if its disk stalls."""
        old = self._begin()
        old.impair(self.world.rng.choice(IMPAIRMENTS))
        self._expect_successor(old)
        if old.impairment == "slow":
            self._expect_slow_member(old)
        else:
            old.impair("")
            self._expect(self._is_whole, WHOLE_NS, "the old primary is not in sync")
            stalled = self._primary
            stalled.node.disk.stalled_until = self.world.now + REPLACED_NS
            self._expect(lambda: self._primary is not stalled, REPLACED_NS, "a stalled node leads")
        self._heal()

    def impaired_standby(self) -> None:
        """The lead stays; a slow standby leaves the in-sync set if two copies remain."""
        primary = self._begin()
        standby = self.world.rng.choice([one for one in self.hosts.values() if one is not primary])
        standby.impair(self.world.rng.choice(("slow", "slow", *IMPAIRMENTS)))
        if standby.impairment == "slow":
            self._expect_slow_member(standby)
        else:
            self._expect_calm(REPLACED_NS)
        self._heal()
        self._expect(lambda: self.checks.leaderships == 1, 0, "the lead moved")

    def all_alike(self) -> None:
        """Nothing changes when all fail alike, or when they recover."""
        self._begin()
        for impairment in (self.world.rng.choice(IMPAIRMENTS), ""):
            for host in self.hosts.values():
                host.impair(impairment)
            self._expect_calm(REPLACED_NS)
        self._heal()

    def follows_the_lead(self) -> None:
        """Whoever leads is impaired, and the rate limit holds across leaderships."""
        old, times = self._begin(), []
        for _ in range(3):
            old.impair(self.world.rng.choice(IMPAIRMENTS[1:]))
            self._expect_successor(old, 2 * REST_NS)
            times.append(self.world.now)
            old.impair("")
            old = self._primary
        shortest_ns = min(later - first for first, later in pairwise(times))
        self._expect(lambda: shortest_ns > REST_NS - SWITCH_NS, 0, "hand-overs without a rest")
        self._heal()

    def links_reset(self) -> None:
        """Links that are dialled again at once change nothing."""
        self._begin()
        self.network.dial_percent = 100
        for _ in range(5):
            for pair in combinations(self.hosts, 2):
                self.network.break_pair(*pair)
            self._expect_calm(self.world.between(300, 1_500) * MS)
        self._heal()

    def with_other_faults(self) -> None:
        """Impairments come and go among all the simulator's faults."""
        world, hosts = self.world, list(self.hosts.values())
        for at_ns in range(0, 16 * SECOND, 2 * SECOND):
            world.after(
                at_ns, lambda: world.rng.choice(hosts).impair(world.rng.choice(("", *IMPAIRMENTS)))
            )
        world.after(18 * SECOND, self._end_impairments)
        self.play()

    @property
    def _primary(self) -> ImpairedHost:
        return self.hosts[self.register.value.primary]

    def _begin(self) -> ImpairedHost:
        self.nemesis.stop()
        self.network.start()
        self.register.start()
        for node in self.nodes.values():
            node.is_hasty = False
            node.start()
        for client in self.clients:
            client.start()
        self.world.run(self.world.between(3 * SECOND, 4 * SECOND))
        self._expect(self._is_whole, WHOLE_NS, "the cluster does not start")
        return self._primary

    def _end_impairments(self) -> None:
        for host in self.hosts.values():
            host.impair("")

    def _heal(self) -> None:
        self._end_impairments()
        self._expect(lambda: self._is_whole() and not self._alarms(), WHOLE_NS, "no recovery")
        self._takes_orders()
        self._same_everywhere()

    def _alarms(self) -> list[str]:
        node = self._primary.node
        alarms = node.replica.status(node.now()).alarms
        return [name for name in alarms if name.startswith(("SLOW", "HAND_OVER"))]

    def _expect(self, holds: Callable[[], bool], within_ns: int, otherwise: str) -> None:
        if not holds():
            self.world.run(self.world.now + within_ns, holds)
        if not holds():
            found = {name: host.impairment for name, host in self.hosts.items()}
            raise Violation("I12", f"{otherwise}: {found}, {self.register.value}")

    def _expect_successor(self, old: ImpairedHost, within_ns: int = REPLACED_NS) -> None:
        self._expect(lambda: self._primary is not old, within_ns, "an impaired node leads")
        self._expect(self._is_served, REPLACED_NS, "the successor does not serve")

    def _expect_calm(self, for_ns: int) -> None:
        before = self.register.value

        def is_calm() -> bool:
            value = self.register.value
            return (value.primary, value.in_sync) == (before.primary, before.in_sync)

        self.world.run(self.world.now + for_ns, lambda: not is_calm())
        self._expect(is_calm, 0, "a needless change")

    def _expect_slow_member(self, slow: ImpairedHost) -> None:
        name = slow.node.name
        others = self.hosts.keys() - {name}
        wanted = others if len(others) > 1 else set(self.hosts)
        self._expect(lambda: f"SLOW_MEMBER_{name}" in self._alarms(), REPLACED_NS, "no alarm")
        self._expect(lambda: set(self.register.value.in_sync) == wanted, SECOND, "wrong members")
        self._expect_calm(WATCHED_NS)
        grantor = self._primary.node.replica.grantor
        self._expect(lambda: not grantor.why_not(), SECOND, "kept off the native path")
        if wanted == others and self.register.value.on_single_copy == "pause":
            lost = self.nodes[min(others - {self.register.value.primary})]
            lost.end(power=False, why="killed")
            self._expect(lambda: name in self.register.value.in_sync, REPLACED_NS, "no second copy")
            lost.start()


SCENARIOS = (
    GrayRun.impaired_primary,
    GrayRun.impaired_standby,
    GrayRun.all_alike,
    GrayRun.follows_the_lead,
    GrayRun.links_reset,
    GrayRun.with_other_faults,
)


def violation_of(seed: int, *, native: bool = False) -> str:
    """Run one seed; "" if all properties hold."""
    scenario = SCENARIOS[seed % len(SCENARIOS)]
    try:
        scenario(GrayRun(seed, native=native))
    except Violation as found:
        return f"seed {seed}, {scenario.__name__}: {found}"
    return ""


def main() -> int:
    """Search, and print each violation."""
    parser = argparse.ArgumentParser(description="Search gray failures by seed.")
    parser.add_argument("--seeds", type=int, default=200, help="how many")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--native", action="store_true", help="with the native log machine")
    options, failed = parser.parse_args(), 0
    for seed in range(options.first, options.first + options.seeds):
        if violation := violation_of(seed, native=options.native):
            failed += 1
            sys.stdout.write(f"{violation}\n")
    sys.stdout.write(f"{options.seeds} seeds, {failed} failed\n")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
