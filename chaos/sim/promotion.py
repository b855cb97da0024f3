"""Simulate site loss, DR promotion and the return of the old nodes.

An isolated old generation may keep running and is checked separately. Only the promoted node may
lead the new generation until it is given up; after that it must stay out.
"""

from __future__ import annotations

from functools import partial

from chaos.sim.checks import InvariantChecks, Violation
from chaos.sim.disk import SimDisk
from chaos.sim.nemesis import Nemesis
from chaos.sim.network import KEEPALIVE_NS, Network
from chaos.sim.node import SimNode
from chaos.sim.register_model import POLL_NS, RegisterModel, Voter
from chaos.sim.world import MS, SECOND, World
from exchange.model.wire.codec import decode_entry_head
from replication.identity import ClusterPlan
from replication.log_view import PRIMARY
from replication.protocol.handshake import GENERATION_OLD, GIVEN_UP
from replication.protocol.no_primary_alarm import NO_PRIMARY_AFTER_NS
from replication.register import CasOutcome, RegisterValue

AFTERMATH_NS = 16 * SECOND
"""How long faults go on after the promotion; all old nodes are back after half of it."""

LOSS_PERCENT = 30
"""How often the promoted node is lost for good in the end."""

SAMPLE_NS = 20 * MS


class OwnRegister(RegisterModel):
    """The simulated register of a promoted DR node, which is local and always answers it."""

    def __init__(self, world: World, network: Network, node: SimNode, value: RegisterValue) -> None:
        super().__init__(world, network, value.generation)
        self.value = value
        self.history = [value] * (value.version + 1)
        self._node = node

    def reachable(self, name: str) -> bool:
        """Nobody else asks it."""
        return name == self._node.name

    def compare_and_set(
        self, voter: Voter, boot: int, token: int, expected: int, new: RegisterValue
    ) -> None:
        """Durable at once; the answer takes a moment."""
        outcome = CasOutcome.LOST
        if self.value.version == expected:
            self._set(new)
            outcome = CasOutcome.WON
        delay = self._world.between(0, 5) * MS
        self._world.after(delay, lambda: voter.cas_result(boot, token, outcome))

    def forget(self, name: str) -> None:
        """It forgets nothing."""

    def remember(self, name: str, version: int) -> None:
        """The other nodes know nothing of it."""

    def at_start(self, name: str) -> RegisterValue:
        """What the directory has."""
        return self.value

    def _poll(self) -> None:
        if self._node.is_up:
            self._node.register_health(healthy=True)
            self._node.register_seen(self.value)
        self._world.after(POLL_NS, self._poll)


# As people find it in a dump: the epoch of the last entry, then its index. Where nothing comes
# after a snapshot all was committed.
def _newest(node: SimNode) -> tuple[int, int]:
    disk = node.disk
    if disk.last_index == disk.base_index:
        return disk.last_index and 1 << 63, disk.last_index
    return decode_entry_head(disk.read(disk.last_index)).epoch, disk.last_index


def _parts(one: SimDisk, other: SimDisk) -> bool:
    index = min(one.last_index, other.last_index)
    is_there = index >= max(one.base_index, other.base_index)
    return is_there and one.chain_digest(index) != other.chain_digest(index)


class Promotion:
    """The simulator's scenario of a lost site, a DR promotion and the old nodes' return.

    `checks` and `register` are those of the newest generation.
    """

    def __init__(
        self,
        world: World,
        nodes: dict[str, SimNode],
        *,
        spare: SimNode,
        network: Network,
        register: RegisterModel,
        checks: InvariantChecks,
        nemesis: Nemesis,
    ) -> None:
        self._world = world
        self._nodes = nodes
        self._site = [node for node in nodes.values() if node is not spare]
        self._spare = spare
        self._network = network
        self._nemesis = nemesis
        self._old_register = register
        self._voters: RegisterModel | None = None
        self._samples: list[tuple[int, int]] = [(0, 0)]  # (time, committed by then)
        self._told = (0, 0)  # by the DR node: (time, no more than this was committed by then)
        self._ends_ns = 0
        self._is_cut = False
        self._lost: SimNode | None = None
        self.register = register
        self.checks = checks
        spare.on_promoted = self._promoted

    def start(self) -> None:
        """Begin; the site is lost a few seconds later."""
        self._sample()
        self._world.after(self._world.between(2_000, 7_000) * MS, self._lose_site)

    def is_settled(self) -> bool:
        """A promoted node that was given up has learned it, and is out of service for good."""
        return self._lost is None or self._lost.halted == GIVEN_UP

    def is_told(self) -> bool:
        """The old nodes came back, and the faults had their time with them."""
        return 0 < self._ends_ns <= self._world.now

    def _sample(self) -> None:
        if not self._ends_ns:
            self._samples.append((self._world.now, self.checks.committed_index))
            self._world.after(SAMPLE_NS, self._sample)

    def _lose_site(self) -> None:
        world = self._world
        self._is_cut = world.odds(50)
        world.note(f"the site is {'cut off' if self._is_cut else 'lost'}")
        for node in self._site:
            if self._is_cut:
                self._network.block(node.name, self._spare.name)
                self._network.block(self._spare.name, node.name)
            else:
                node.end(power=True, why="the site is lost")
                node.is_held = True
        self._ask()

    # The operator asks until it is done: the node refuses while it heard a primary lately.
    def _ask(self) -> None:
        spare, world = self._spare, self._world
        if spare.is_promoted:
            return
        if spare.is_up:
            spare.catch_up()
            bound = spare.replica.loss_bound(spare.now())
            heard_ns = world.now - bound.silent_ns if bound.heard else 0
            self._told = (heard_ns, self.checks.held_by(spare.disk) + bound.entries)
        spare.promote()
        world.after(world.between(50, 400) * MS, self._ask)

    def _promoted(self, value: RegisterValue) -> None:
        world, spare = self._world, self._spare
        self._judge_loss()
        self.checks = spare.checks = self.checks.successor(spare.name, spare.disk)
        self.register = spare.register = OwnRegister(world, self._network, spare, value)
        self.checks.register = self.register.history
        self.register.start()
        self._nemesis.turn_to(self.register, self.checks, spare)
        self._voters = RegisterModel(world, self._network, value.generation)
        self._voters.start()
        self._ends_ns = world.now + AFTERMATH_NS
        if world.odds(LOSS_PERCENT):
            world.after(AFTERMATH_NS * 3 // 4, self._lose_promoted)
        world.after(world.between(0, 6_000) * MS, self._site_returns)
        for node in self._site:
            world.after(world.between(100, AFTERMATH_NS // MS // 2) * MS, partial(self._join, node))

    # With their old directories, if nobody has set those aside yet.
    def _site_returns(self) -> None:
        for node in self._site:
            if self._is_cut:
                self._network.unblock(node.name, self._spare.name)
                self._network.unblock(self._spare.name, node.name)
            elif node.halted != GENERATION_OLD:
                node.is_held = False
                node.start()

    # As people are told to: the directory is set aside, the new generation is configured.
    def _join(self, node: SimNode) -> None:
        if self._voters is None:
            raise ValueError(f"{node.name} joins a generation that has not begun")
        node.end(power=True, why="its directory is set aside")
        self._old_register.voters.pop(node.name)
        self._voters.voters[node.name] = node
        node.checks, node.register = self.checks, self._voters
        node.generation = self._spare.generation
        node.wipe()
        node.is_held = False
        node.start()

    # The promoted node is lost for good: people give it up in the configuration of the others.
    # That is fair only while one of them is in sync.
    def _lose_promoted(self) -> None:
        if self.is_told():
            return
        lost, voters = self._spare, self._voters
        whole = self.register.value.in_sync.items() - self.checks.lost_disks
        copies = {(node.name, node.disk.incarnation) for node in self._site if not node.is_corrupt}
        if voters is None or not whole & copies:
            self._world.after(SAMPLE_NS, self._lose_promoted)
            return
        self._lost = lost
        del self._nodes[lost.name]
        self._set_apart(lost)
        self.register = voters
        self.checks.register, self.checks.only_leader = voters.history, ""
        self.checks.given_up = lost.name
        self._nemesis.turn_to(voters, self.checks)
        for node in self._site:
            node.end(power=False, why=f"{lost.name} is given up")
            node.plan = ClusterPlan(node.plan.nodes, node.plan.on_single_copy, lost.generation)
            self._world.after(self._world.between(0, 2_000) * MS, node.start)
        self._ends_ns = self._world.now + AFTERMATH_NS // 2
        self._world.after(self._world.between(0, 6_000) * MS, partial(self._comes_back, lost))
        self._look_at_alarms()

    # It is dead; or it is only cut off, and goes on leading by itself, with a book of its own, but
    # not once its process ended.
    def _set_apart(self, lost: SimNode) -> None:
        leads = lost.is_up and lost.replica.role.role == PRIMARY
        if self._world.odds(50) or not leads:
            lost.end(power=True, why="lost for good")
            lost.is_held = True
            return
        self._world.note(f"{lost.name} is taken for lost")
        apart = self.checks.successor(lost.name, lost.disk)
        self.checks.is_over = False
        apart.register, apart.lost_disks = lost.register.history, self.checks.lost_disks
        apart.given_up = lost.name
        lost.checks = apart
        for node in self._site:
            self._network.block(node.name, lost.name)
            self._network.block(lost.name, node.name)
        self._world.after(self._world.between(500, 6_000) * MS, partial(self._restart_apart, lost))

    def _restart_apart(self, lost: SimNode) -> None:
        if not lost.register.value.single_copy_accepted:
            lost.end(power=True, why="its process ends")
            lost.start()

    # Somebody finds the machine and switches it on, or mends the line; it has all its data.
    def _comes_back(self, lost: SimNode) -> None:
        if lost.checks is not self.checks:
            for node in self._site:
                self._network.unblock(node.name, lost.name)
                self._network.unblock(lost.name, node.name)
        lost.is_held = lost.disk.fails = False
        lost.start()

    # Where logs part nobody leads, and an alarm asks people to do this.
    def _look_at_alarms(self) -> None:
        if self.register.value.version:
            return
        alarms = [node.replica.status(node.now()).alarms for node in self._site if node.is_up]
        if any("diverges from the one here" in told.get("NO_PRIMARY", "") for told in alarms):
            right = max(self._site, key=_newest)
            for node in self._site:
                if _parts(node.disk, right.disk):
                    self.checks.lost_disks.add((node.name, node.disk.incarnation))
                    node.end(power=True, why="its log is the wrong one")
                    node.wipe()
                    node.start()
        self._world.after(NO_PRIMARY_AFTER_NS, self._look_at_alarms)

    # What the node told is an upper bound for what was committed when it last heard a primary. A
    # word may have been under way for as long as a connection lives.
    def _judge_loss(self) -> None:
        heard_ns, bound = self._told
        checks, spare = self.checks, self._spare
        by_then = max(done for at, done in self._samples if at <= max(heard_ns - KEEPALIVE_NS, 0))
        if by_then > bound:
            text = f"{spare.name} said that at most {bound} entries were committed: {by_then} were"
            raise Violation("I1", text)
        listed = self._old_register.value.in_sync.get(spare.name)
        is_whole = (spare.name, listed) not in checks.lost_disks
        is_listed = listed == spare.disk.incarnation and is_whole
        if is_listed and spare.disk.last_index < checks.committed_index:
            raise Violation("I1", f"{spare.name} was in sync and has not all that was committed")
