"""Drive the real native replication machine for one grant, as `native/loop/io/loop.hpp` does.

The loop's thread wakes late, reads no link during a flush, and may run in the middle of one of the
replica's inputs.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable
from typing import Protocol

from chaos.sim.checks import Violation
from chaos.sim.disk import SimDisk
from chaos.sim.shadow import Input, ShadowReplica
from chaos.sim.world import MS, World
from exchange.native.loop import LOOP
from exchange.sequencer.sequencer import Draft
from replication.protocol.messages import decode
from replication.protocol.native_grant import GrantProgress, NativeGrant
from replication.protocol.replica import Replica

HELD_UP_NS = 5 * MS
"""After so long in a flush, `take` reads the links for the thread."""

END_PERCENT = 0.5
"""Of the machine's steps, which are followed by the end of the grant."""


class Host(Protocol):
    """The node around a loop."""

    name: str
    disk: SimDisk
    replica: Replica
    figures: Counter[str]

    def now(self) -> int:
        """Its monotonic clock."""

    def soon(self, action: Callable[[], None]) -> None:
        """Run `action` when a thread of this process next gets to it."""

    def strikes(self, fault: str, percent: float) -> bool:
        """Whether to inject a fault now."""

    def send(self, peer: str, link: int, frame: bytes) -> None:
        """Send at once."""

    def pass_on(self, peer: str, link: int, frame: bytes) -> None:
        """Queue a frame for the replica."""

    def next_draft(self, last_index: int) -> Draft | None:
        """The entry after `last_index`, if commands wait."""

    def on_native_commit(self, index: int) -> None:
        """A primary's machine has committed an entry."""

    def apply_up_to(self, index: int) -> None:
        """Apply entries and answer their clients."""

    def on_grant_flushed(self, index: int, digest: bytes) -> None:
        """The grant is over, and all its entries are durable."""


class SimLoop:
    """The replica's `NativeLogMachine`."""

    def __init__(
        self, world: World, host: Host, machine: LOOP.ReplicationMachine, grant: NativeGrant
    ) -> None:
        self._world, self._host, self._machine, self.grant = world, host, machine, grant
        self.shadow = ShadowReplica(host.replica, host.disk, grant)
        self.is_on = True
        self.renew = machine.renew
        self._epoch = host.replica.role.epoch
        self._committed = grant.committed
        self._unread: deque[tuple[str, int, bytes]] = deque()
        self._flushing_since: int | None = None
        machine.begin(grant)

    def take(self) -> GrantProgress:
        """The machine's progress."""
        since = self._flushing_since
        if since is not None and self._world.now - since > HELD_UP_NS:
            self._read_links()
        return GrantProgress(*self._machine.take_progress())

    def end(self, why: str, /) -> None:
        """End the grant. The thread may get to the lock first."""
        if self._flushing_since is None and self._world.odds(50):
            self._read_links()
        self._end(why)

    def receive(self, peer: str, link: int, frame: bytes) -> None:
        """A frame has arrived on a link of the grant."""
        self._unread.append((peer, link, frame))
        self.wake()

    def wake(self) -> None:
        """There may be work for the thread."""
        self._host.soon(self._run)

    def _run(self) -> None:
        if self._flushing_since is not None:
            return
        self._read_links()
        if self.is_on and self.grant.leads:
            self._host.apply_up_to(self._committed)
            self._draft()
        if self.is_on and (entries := self._machine.begin_write()):
            self._write(entries)

    def _read_links(self) -> None:
        while self._unread:
            self._read(*self._unread.popleft())

    def _read(self, peer: str, link: int, frame: bytes) -> None:
        if self._machine.on_frame(self.grant.links.index((peer, link)), frame):
            self._settle(lambda r: r.on_message(self._host.now(), peer, link, decode(frame)))
        else:
            self._host.pass_on(peer, link, frame)
            self._settle(None)

    def _draft(self) -> None:
        now = self._host.now()
        if not self._machine.may_propose(now):
            self._settle(None)
        elif draft := self._host.next_draft(self._committed):
            self._machine.propose(draft.entry)
            self._settle(lambda r: r.propose(now, self._epoch, draft.log_index, draft.entry))

    def _write(self, entries: list[tuple[int, bytes]]) -> None:
        host, last = self._host, entries[-1][0]

        def written() -> None:
            digest = host.disk.chain_digest(last)
            host.soon(lambda: flushed(digest))

        def flushed(digest: bytes) -> None:
            self._flushing_since = None
            self._machine.flushed(last, digest)
            if self.is_on and not self.grant.leads:
                host.figures["entries followed natively"] += len(entries)
            self._settle(lambda r: r.on_durable(host.now(), last, digest))
            self._run()

        self._flushing_since = self._world.now
        host.disk.append(entries, self._machine.committed(), written)
        self._end_at_random()

    # Check and perform the machine's response to an input.
    def _settle(self, given: Input | None) -> None:
        host, machine, links = self._host, self._machine, self.grant.links
        frames, committed = machine.take_outbox(), machine.committed()
        named = [(links[at][0], frame) for at, frame in frames]
        self.shadow.compare(given if self.is_on else None, named, committed)
        host.figures["frames compared"] += len(frames)
        for at, frame in frames:
            host.send(*links[at], frame)
        if self.grant.leads and committed > self._committed:
            self._committed = committed
            host.on_native_commit(committed)
        if why := machine.end_reason():
            self._end(why)
        elif given:
            self._end_at_random()

    def _end_at_random(self) -> None:
        if self.is_on and self._host.strikes("grant ended", END_PERCENT):
            self._end("the simulator")

    # The disk's queue stands for the hold on the log writer: the replica's next writes come after.
    def _end(self, why: str) -> None:
        if not self.is_on:
            return
        host, disk = self._host, self._host.disk
        self.is_on = False
        self._machine.end(why)
        self._world.note(f"{host.name} ends its grant: {why}")
        if not self._machine.end_reason():
            raise Violation("I16", f"{host.name}: the machine goes on after its end")
        self._read_links()
        unwritten = self._machine.begin_write()
        host.figures["grants ended in a flush"] += self._flushing_since is not None
        host.figures["grants ended before a write"] += bool(unwritten)

        def written() -> None:
            place = disk.last_index, disk.chain_digest(disk.last_index)
            host.soon(lambda: host.on_grant_flushed(*place))

        disk.append(unwritten, 0, written)
