"""A simulated node that gives grants to the native log machine, as `Replicator` does.

Python's threads race the loop: frames to and from the replica keep their order, but the machine's
may overtake them.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from chaos.sim.checks import Violation
from chaos.sim.native_loop import SimLoop
from chaos.sim.node import DIGEST_EVERY, SimNode
from chaos.sim.shadow import Input
from chaos.sim.world import MS, US
from exchange.native.loop import LOOP
from replication.protocol import effects as e
from replication.protocol import messages as m
from replication.protocol.native_grant import NativeGrant

NATIVE_COMMITS = "entries committed natively"

LATE_PERCENT, LATE_NS, PROMPT_NS = 3, 30 * MS, 200 * US
"""How long a thread takes to wake."""

WRONG_FRAME_PERCENT = 1

TAKEOVER_PERCENT = 20
"""Of a standby's ticks during a flush under a grant, when an Ack could follow the promise."""

NEVER_UNDER_A_GRANT = (
    e.StorePromise,
    e.CompareAndSet,
    e.WriteEntries,
    e.TruncateLog,
    e.InstallSnapshot,
)


class NativeNode(SimNode):
    """A node with the native path.

    Args:
        strikes: given a fault's name and its odds in percent, whether to inject it now.
        figures: counts what was done under grants.
    """

    _loop: SimLoop | None  # until its last entry is flushed

    def __init__(
        self,
        *arguments: Any,
        make_machine: Callable[[], LOOP.ReplicationMachine],
        strikes: Callable[[str, float], bool],
        figures: Counter[str],
        **options: Any,
    ) -> None:
        super().__init__(*arguments, **options)
        self._make_machine, self._strikes, self.figures = make_machine, strikes, figures
        self._reset()

    def end(self, *, power: bool, why: str) -> None:
        """The process ends, with its loop and its queues."""
        if self._loop:
            self._loop.is_on = False
        super().end(power=power, why=why)
        self._reset()

    def frame(self, peer: str, link: int, frame: bytes) -> None:
        """A frame came. The loop reads the links of its grant."""
        if self._defer(lambda: self.frame(peer, link, frame)):
            return
        loop = self._serving
        if not loop or (peer, link) not in loop.grant.links:
            self.pass_on(peer, link, frame)
            return
        envelope = m.decode(frame)
        if isinstance(envelope.body, m.Health):  # the driver keeps these from the machine
            self.pass_on(peer, link, frame)
            return
        wrong = _wrong_copies(envelope, loop.shadow.replica.last_index)
        if wrong and self.strikes("wrong frame", WRONG_FRAME_PERCENT):
            loop.receive(peer, link, m.encode(self._world.rng.choice(wrong)))
        loop.receive(peer, link, frame)

    # --- for the loop ---

    def soon(self, action: Callable[[], None]) -> None:
        """Run `action` when a thread of this process next gets to it."""
        world, boot = self._world, self.boot

        def run() -> None:
            if self._still(boot, run):
                action()

        world.after(world.between(0, LATE_NS if world.odds(LATE_PERCENT) else PROMPT_NS), run)

    def strikes(self, fault: str, percent: float) -> bool:
        """Whether to inject a fault now."""
        return self._strikes(fault, percent)

    def send(self, peer: str, link: int, frame: bytes) -> None:
        """Send at once."""
        self._network.send(self.name, peer, link, frame)

    def pass_on(self, peer: str, link: int, frame: bytes) -> None:
        """Queue a frame for the replica."""
        inbox = self._inboxes[link]
        inbox.append(frame)
        self.soon(lambda: self._deliver(peer, link, m.decode(inbox.popleft())))

    def on_native_commit(self, index: int) -> None:
        """Check a commit when the machine makes it, long before the replica knows."""
        self.checks.committed(self.name, index, self.replica.register.version)
        self.figures[NATIVE_COMMITS] += 1
        self._checked_to = index

    def on_grant_flushed(self, index: int, digest: bytes) -> None:
        """The log is Python's again."""
        self._loop = None
        self._input(self.replica.on_durable(self.now(), index, digest))

    # --- inside ---

    def _reset(self) -> None:
        self._loop = None
        self._inboxes: dict[int, deque[bytes]] = defaultdict(deque)
        self._outbox: deque[tuple[str, int, bytes]] = deque()
        self._unreported: tuple[int, bytes] | None = None
        self._checked_to = 0

    @property
    def _serving(self) -> SimLoop | None:
        return self._loop if self._loop and self._loop.is_on else None

    def _chance(self, point: str) -> bool:
        if point == "hasty takeover" and self._serving and self.disk.backlog:
            return self.strikes("takeover in a flush", TAKEOVER_PERCENT)
        return super()._chance(point)

    def _deliver(self, peer: str, link: int, envelope: m.Envelope) -> None:
        self._input_of_both(lambda r: r.on_message(self.now(), peer, link, envelope))

    # Heartbeats and the applied index reach the machine's Acks only through `renew`.
    def _input_of_both(self, given: Input) -> None:
        effects = given(self.replica)
        if loop := self._serving:
            given(loop.shadow.replica)
        self._input(effects)

    def _input(self, effects: list[e.Effect]) -> None:
        if effects and (loop := self._serving):
            loop.shadow.compare_adopted(self.replica)
        super()._input(effects)
        if not self._loop and not self.replica.grantor.why_not():
            self.soon(self._give)

    def _give(self) -> None:
        def start(grant: NativeGrant) -> SimLoop:
            self._world.note(f"{self.name} grants after {grant.last_index}")
            self.figures["grants"] += 1
            self._loop = SimLoop(self._world, self, self._make_machine(), grant)
            self._loop.wake()
            return self._loop

        if not (self._loop or self._barrier or self.disk.backlog):
            self.replica.grant(self.now(), start)

    def _perform(self, effect: e.Effect, led_by: int = -1) -> None:
        if self._serving and isinstance(effect, NEVER_UNDER_A_GRANT):
            raise Violation("I16", f"{self.name}: {effect} while the machine goes on")
        if isinstance(effect, e.SendMessage):
            link = self._network.link_of(self.name, effect.peer)
            self._outbox.append((effect.peer, link, m.encode(effect.envelope)))
            self.soon(lambda: self.send(*self._outbox.popleft()))
        elif isinstance(effect, e.Committed) and effect.index <= self._checked_to:
            self.apply_up_to(effect.index)
        else:
            super()._perform(effect, led_by)

    def _on_applied(self, index: int, digest: bytes) -> None:
        self._unreported = index, digest
        if not self._serving or not index % DIGEST_EVERY:
            self._report_applied()

    def _report_applied(self) -> None:
        if applied := self._unreported:
            self._unreported = None
            self._input_of_both(lambda r: r.on_applied(self.now(), *applied))

    def _on_tick(self) -> None:
        self._report_applied()
        super()._on_tick()

    def _draft(self) -> None:
        if self._loop:
            self._loop.wake()
        else:
            super()._draft()


# Appends and Acks that the replica would not act on, and that faults alone hardly ever produce.
def _wrong_copies(envelope: m.Envelope, last_index: int) -> list[m.Envelope]:
    body, zeros = envelope.body, bytes(16)
    bodies: list[m.Body]
    if isinstance(body, m.Append):
        damaged = [entry[::-1] for entry in body.entries]
        bodies = [replace(body, prev_digest=zeros), replace(body, entries=damaged)]
    elif isinstance(body, m.Ack) and body.durable_index == last_index:
        bodies = [replace(body, durable_digest=zeros)]
    else:
        return []
    bodies.append(replace(body, sync_id=0))
    stale = replace(envelope, epoch=envelope.epoch - 1)
    return [stale, *(replace(envelope, body=one) for one in bodies)]
