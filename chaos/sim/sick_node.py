"""A seeded search of what one sick or lost node of three costs a trader.

The judge is a trader that only times its answers. Two properties must hold:

- With any one node sick, trading stalls for a bounded time, and the register comes to rest.
- With any one node lost, at any moment of a takeover, the other two trade.

The seeds from `SICK_NODE_SEEDS.start` on run these scenarios: `make sim ARGS=--sick`.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise

from chaos.sim.gray import REPLACED_NS, GrayRun
from chaos.sim.node import SimNode
from chaos.sim.world import MS, SECOND, World
from exchange.model.batches.batch import Outcome
from exchange.model.command import NewOrder
from exchange.model.enums import OrdType, Side, TimeInForce
from exchange.model.wire.codec import encode_command

ORDER_EVERY_NS = 40 * MS
STALL_NS = 200 * MS
"""A longer time between two answers counts as a stall."""

ONSET_NS = 40 * SECOND
SETTLED_NS = 20 * SECOND
"""The sickness is watched for ONSET_NS, and then for this long, when it may cost only 1 %."""

STANDBY_STALL_NS = 3 * SECOND
PRIMARY_STALL_NS = 10 * SECOND
"""What a sickness may cost at its onset. A primary must also be replaced."""

RESUME_NS = 4 * SECOND
"""From the loss of a node until the other two have answered ten orders."""

RETURN_NS = 60 * SECOND


class TimingTrader:
    """A trader that offers one order at a time to every node, and notes when it is answered."""

    def __init__(self, world: World, nodes: list[SimNode]) -> None:
        self._world = world
        self._nodes = nodes
        self._answered_ns: list[int] = []
        self._is_trading = False

    def start(self) -> None:
        self._is_trading = True
        self._send()

    def stop(self) -> None:
        self._is_trading = False

    @property
    def answers(self) -> int:
        """How many orders were answered."""
        return len(self._answered_ns)

    def stalled_ns(self, since_ns: int) -> int:
        """The sum of the stalls from `since_ns` until now."""
        times = [since_ns, *(ns for ns in self._answered_ns if ns > since_ns), self._world.now]
        gaps = [later - earlier for earlier, later in pairwise(times)]
        return sum(gap for gap in gaps if gap > STALL_NS)

    def _send(self) -> None:
        if not self._is_trading:
            return
        number = self.answers
        order = NewOrder(
            member_id=1,
            account_id=1,
            instrument_id=1,
            side=Side.BUY,
            ord_type=OrdType.LIMIT,
            time_in_force=TimeInForce.IOC,
            stp=0,
            flags=0,
            order_qty=1,
            price=900,
            expire_ts_ns=0,
            cl_ord_id=f"timed-{number}",
        )

        def on_answer(_outcome: Outcome) -> None:
            if number == self.answers:
                self._answered_ns.append(self._world.now)

        for node in self._nodes:
            node.submit(encode_command(order), on_answer)
        self._world.after(ORDER_EVERY_NS, self._send)


class SickNodeRun(GrayRun):
    """A simulated cluster of three data nodes, of which one is sick or lost.

    Each scenario raises Violation.
    """

    _is_sick = False

    def play(self) -> None:
        """Run the seed's scenario."""
        self.register.has_arbiter = False
        scenario = SCENARIOS[self.world.seed % len(SCENARIOS)]
        self.nemesis.injected[scenario.__name__.replace("_", " ")] += 1
        self._begin()
        self._trader = TimingTrader(self.world, list(self.nodes.values()))
        self._trader.start()
        scenario(self)
        self._trader.stop()
        for node in self.nodes.values():
            node.start()
        self._expect(self._is_whole, RETURN_NS, "the node does not return")
        self._heal()

    def sick_standby(self) -> None:
        """A standby is sick in one way."""
        standby = self.world.rng.choice(self._standbys())
        self._watch_sickness(standby, STANDBY_STALL_NS)

    def sick_primary(self) -> None:
        """The primary is sick in one way."""
        self.world.run(self.world.now + self.world.between(0, 10) * SECOND)
        self._watch_sickness(self._primary.node, PRIMARY_STALL_NS)

    def death_in_a_takeover(self) -> None:
        """The primary dies, then its successor as it takes over, and the primary returns."""
        world = self.world
        old = self._primary.node
        third = world.rng.choice(self._standbys())
        is_third_returning = world.odds(70)
        if is_third_returning:
            third.end(power=False, why="killed")
            world.run(world.now + world.between(500, 3_000) * MS)
            third.disk.slow_ns = world.between(0, 250) * MS
        old.end(power=world.odds(50), why="killed")
        third.start()
        self._expect(lambda: self._primary.node is not old, REPLACED_NS, "no successor")
        world.run(world.now + world.rng.choice((0, world.between(0, 600))) * MS)
        self._primary.node.end(power=True, why="lost")
        third.disk.slow_ns = 0
        old.start()
        self._expect_trading("two of three do not trade")

    def second_fault(self) -> None:
        """A standby is kept out for its sickness, and then another node is lost."""
        world = self.world
        primary = self._primary.node
        sick, well = world.rng.sample(self._standbys(), 2)
        self._is_sick = True
        self.stutter(sick)
        world.run(world.now + world.between(1, 8) * SECOND)
        self._is_sick = False
        world.rng.choice((primary, well)).end(power=True, why="lost")
        self._expect_trading("the node that was kept out is not taken back")

    def stutter(self, node: SimNode) -> None:
        """The process stands still again and again, each time for less than any timeout."""
        self._pause_in_bouts(node, self.world.between(220, 700), self.world.between(50, 600))

    def freezes(self, node: SimNode) -> None:
        """The process stands still again and again, each time for longer than the timeouts."""
        self._pause_in_bouts(node, self.world.between(1_000, 2_000), self.world.between(500, 3_000))

    def packet_loss(self, node: SimNode) -> None:
        """About a tenth of the packets to the node are lost."""
        self.network.loss_percent[node.name] = self.world.between(8, 15)

    def slow_disk(self, node: SimNode) -> None:
        """Every flush takes 150 to 400 ms."""
        self.hosts[node.name].impair("slow")

    def crash_loop(self, node: SimNode) -> None:
        """The process dies soon after each start."""

        def crash() -> None:
            node.end(power=False, why="crashed")

        down_ms = self.world.between(50, 1_500)
        up_ms = self.world.between(500, 2_500)
        self._in_bouts(down_ms, up_ms, crash, node.start)

    def flapping_network(self, node: SimNode) -> None:
        """The node is cut off from both others again and again."""
        others = sorted(self.nodes.keys() - {node.name})
        ways = [(node.name, other) for other in others] + [(other, node.name) for other in others]

        def cut() -> None:
            for way in ways:
                self.network.block(*way)

        def restore() -> None:
            for way in ways:
                self.network.unblock(*way)

        down_ms = self.world.between(300, 2_000)
        up_ms = self.world.between(500, 2_500)
        self._in_bouts(down_ms, up_ms, cut, restore)

    def _standbys(self) -> list[SimNode]:
        return [node for node in self.nodes.values() if node is not self._primary.node]

    def _expect_trading(self, otherwise: str) -> None:
        wanted = self._trader.answers + 10
        self._expect(lambda: self._trader.answers >= wanted, RESUME_NS, otherwise)

    def _watch_sickness(self, node: SimNode, allowed_ns: int) -> None:
        world = self.world
        sickness = world.rng.choice(SICKNESSES)
        name = sickness.__name__.replace("_", " ")
        self.nemesis.injected[name] += 1
        self._is_sick = True
        sickness(self, node)
        self._expect_stalls_within(allowed_ns, ONSET_NS, f"{name} of {node.name} begins")
        version = self.register.value.version
        self._expect_stalls_within(SETTLED_NS // 100, SETTLED_NS, f"{name} of {node.name} lasts")
        changes = [
            later
            for earlier, later in pairwise(self.register.history[version:])
            if later.in_sync != earlier.in_sync or later.epoch != earlier.epoch
        ]
        self._expect(lambda: len(changes) <= 1, 0, f"{name}: the register keeps changing")
        self._is_sick = False
        self.network.loss_percent.clear()
        self.hosts[node.name].impair("")
        world.run(world.now + 5 * SECOND)  # Its last bout ends.

    def _expect_stalls_within(self, allowed_ns: int, watched_ns: int, what: str) -> None:
        began_ns = self.world.now
        self.world.run(began_ns + watched_ns)
        stalled_ns = self._trader.stalled_ns(began_ns)
        text = f"trading stalls {stalled_ns // MS} ms of {watched_ns // MS} while {what}"
        self._expect(lambda: stalled_ns <= allowed_ns, 0, text)

    def _in_bouts(
        self, bad_ms: int, good_ms: int, begin: Callable[[], None], end: Callable[[], None]
    ) -> None:
        """Alternate between a fault and its end for as long as the sickness lasts."""

        def bout() -> None:
            if self._is_sick:
                begin()
                self.world.after(bad_ms * MS, end)
                self.world.after((bad_ms + good_ms) * MS, bout)

        bout()

    def _pause_in_bouts(self, node: SimNode, bad_ms: int, good_ms: int) -> None:
        self._in_bouts(bad_ms, good_ms, lambda: node.pause(bad_ms * MS), lambda: None)


SCENARIOS = (
    SickNodeRun.sick_standby,
    SickNodeRun.death_in_a_takeover,
    SickNodeRun.sick_primary,
    SickNodeRun.second_fault,
)

SICKNESSES = (
    SickNodeRun.stutter,
    SickNodeRun.freezes,
    SickNodeRun.packet_loss,
    SickNodeRun.slow_disk,
    SickNodeRun.crash_loop,
    SickNodeRun.flapping_network,
)
