"""The consensus register as a model: one linearizable value behind an unreliable network.

What a Raft group of the voters gives its users, no more: a compare-and-set takes effect at one
moment or never; its answer may be lost; a caller that does not reach Raft's leader gets no answer,
and what it asked may still happen later; every node learns of the value late, in order.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Protocol

from chaos.sim.network import Network
from chaos.sim.world import MS, World
from replication.identity import ARBITER
from replication.register import CasOutcome, RegisterValue

ANSWER_TIMEOUT_NS = 1_000 * MS
POLL_NS = 50 * MS


class Voter(Protocol):
    """A simulated node as the model of the consensus register sees it."""

    name: str

    @property
    def is_up(self) -> bool:
        """Its process runs."""

    def register_seen(self, value: RegisterValue) -> None:
        """The newest value it learned."""

    def register_health(self, *, healthy: bool) -> None:
        """Whether the register answers it."""

    def cas_result(self, boot: int, token: int, outcome: CasOutcome) -> None:
        """Answer to a compare-and-set of that boot."""


class RegisterModel:
    """The simulator's model of the Raft register: one linearizable value, not always in reach."""

    def __init__(self, world: World, network: Network, generation: int = 1) -> None:
        self._world = world
        self._network = network
        self.value = RegisterValue("sim", generation)
        self.history = [self.value]
        self.in_flight: list[RegisterValue] = []
        self.voters: dict[str, Voter] = {}
        self.has_arbiter = True
        self.arbiter_is_up = True
        self.votes_while_down: Container[str] = ()  # nodes that are repairing their data
        self._seen: dict[str, int] = {}
        self._usable_at: dict[str, int | None] = {}  # None = it does not reach the leader
        self._leads = ""  # in Raft

    def start(self) -> None:
        """Begin to tell the voters."""
        self._poll()

    def reachable(self, name: str) -> bool:
        """The register answers this node: it reaches the leader, and they had time to find it."""
        leader = self._leader()
        usable = self._usable_at.get(name)
        is_found = usable is not None and usable <= self._world.now
        return is_found and leader != "" and self._are_linked(name, leader)

    # A leader stays while a majority is linked with it, for who hears it ignores candidates; it
    # hands over to the arbiter. So one link that is cut takes the register from one node.
    def _leader(self) -> str:
        voter_count = len(self.voters) + self.has_arbiter
        names = [ARBITER] if self.has_arbiter and self.arbiter_is_up else []
        names += [
            name
            for name, node in self.voters.items()
            if node.is_up or name in self.votes_while_down
        ]
        able = [
            name
            for name in names
            if 2 * sum(self._are_linked(name, other) for other in names) > voter_count
        ]
        if self._leads not in able:
            self._leads = next(iter(able), "")
            self._usable_at.clear()
        elif ARBITER in able and self._are_linked(self._leads, ARBITER):
            self._leads = ARBITER
        return self._leads

    def _are_linked(self, one: str, other: str) -> bool:
        net = self._network
        return one == other or (net.reaches(one, other) and net.reaches(other, one))

    def compare_and_set(
        self, voter: Voter, boot: int, token: int, expected: int, new: RegisterValue
    ) -> None:
        """Try; the answer comes later, or says UNKNOWN after a time."""
        world = self._world
        self.in_flight.append(new)
        answered = False

        def answer(outcome: CasOutcome) -> None:
            nonlocal answered
            if not answered and self.reachable(voter.name):
                answered = True
                voter.cas_result(boot, token, outcome)

        def give_up() -> None:
            nonlocal answered
            if not answered:
                answered = True
                voter.cas_result(boot, token, CasOutcome.UNKNOWN)

        def take_effect() -> None:
            if not self.reachable(voter.name):
                if world.odds(50):  # it stays in a voter's log and may happen later
                    world.after(world.between(1, 1_500) * MS, take_effect)
                else:
                    self.in_flight.remove(new)
                return
            self.in_flight.remove(new)
            outcome = CasOutcome.LOST
            if self.value.version == expected:
                self._set(new)
                outcome = CasOutcome.WON
            if not world.odds(10):  # the answer may be lost
                world.after(world.between(1, 30) * MS, lambda: answer(outcome))

        world.after(world.between(1, 20) * MS, take_effect)
        world.after(ANSWER_TIMEOUT_NS, give_up)

    def forget(self, name: str) -> None:
        """A process ended; when it comes back it knows what its own disk had, or a bit less."""
        self._usable_at[name] = None
        self._seen[name] = max(self._seen.get(name, 0) - self._world.between(0, 2), 0)

    def remember(self, name: str, version: int) -> None:
        """A process that starts next knows no more than that."""
        self._seen[name] = min(self._seen.get(name, 0), version)

    def at_start(self, name: str) -> RegisterValue:
        """What a process that starts knows before it hears the others."""
        return self.history[self._seen.get(name, 0)]

    def _set(self, new: RegisterValue) -> None:
        self.value = new
        self.history.append(new)
        self._world.note(f"register {new}")

    def _poll(self) -> None:
        world = self._world
        for name, voter in sorted(self.voters.items()):
            if not voter.is_up:
                continue
            leader = self._leader()
            if not leader or not self._are_linked(name, leader):
                self._usable_at[name] = None
            elif self._usable_at.get(name) is None:
                election = world.between(0, 600) * MS if world.now else 0
                self._usable_at[name] = world.now + election
            healthy = self.reachable(name)
            voter.register_health(healthy=healthy)
            newest = len(self.history) - 1
            if healthy and (self._seen.get(name, 0) < newest or world.odds(5)) and world.odds(60):
                self._seen[name] = newest
                voter.register_seen(self.history[newest])
        world.after(POLL_NS, self._poll)
