"""The primary: the ack rule, heartbeats and the lease.

What may be acknowledged and served while this node leads. Rules:

- Rule 1: an entry is committed when it is flushed here and on every member that counts, in this
  epoch. Who counts: the in-sync set of the newest register value this leadership knows, and from
  the moment it is proposed also who is about to be added.
- Rule 4: a member that has restarted may run on an old copy of its disk, and have forgotten a
  promise. Its flushes count only once a later register change shows that this node still leads.
- With fewer than two copies nothing is committed, unless `on_single_copy` is "continue", an
  operator accepted it, or the cluster has only one data node.
- Reads and feeds are served while every other member answered a heartbeat that was sent less than
  `lease` ago, and the register is healthy. No acknowledgement depends on that.
"""

from __future__ import annotations

from typing import Final

from replication.identity import ARBITER
from replication.protocol.effects import Committed
from replication.protocol.greeting import hello_of
from replication.protocol.hand_over import HandOver
from replication.protocol.health import HealthWatch
from replication.protocol.log_stream import LogStream
from replication.protocol.messages import Ack, Heartbeat, Hello, ProbeReply, SnapshotPull
from replication.protocol.node_state import NodeState
from replication.protocol.progress import Progress, Stage

LAZY_BYTES: Final = 1024 * 1024
"""Backlog at which an asynchronous follower is sent entries before the next tick.

Batching by tick keeps it from delaying the synchronous followers, and it flushes less often.
"""

BEATS_SPARED: Final = 3
"""While entries flow, only every third heartbeat is sent, since each wakes four threads."""


class Primary:
    """The state of one leadership of this node.

    Args:
        state: the node's shared state; `state.epoch` is the epoch won in the register.
    """

    def __init__(self, state: NodeState, health: HealthWatch | None = None) -> None:
        self._state = state
        self._health = health or HealthWatch(state)
        self._hand_over = HandOver(state, self, self._health)
        self.leadership_epoch = state.epoch
        self.began_at = state.tail.last_index  # its own first entry comes after this one
        self.peers: dict[str, Progress] = {}
        self.stream = LogStream(state, self._limit)
        self.bump_to = 0  # epoch needed to exceed a follower's promise
        self.is_stalled = self.is_stepping_aside = False
        self.is_quiet = False  # no entry came since the tick before
        self._last_at_tick = -1
        self._began_ns = state.now_ns
        self._acked_ns: dict[str, int] = {}  # newest acknowledgement, over all links
        self._asked_ns = state.now_ns
        self._flushed_ns = state.now_ns  # when flushing last made progress
        self._flushed = state.tail.durable_index
        self._boots = dict(state.boots_at_takeover)
        self._counts_from: dict[str, int] = {}  # register version, by member that has restarted

    def begin(self) -> None:
        """Announce the leadership and ask every peer for its log position."""
        for peer in list(self._state.links):
            self.ask_hello(peer, "")
        self.advance()

    def ask_hello(self, peer: str, why: str) -> None:
        """Send a Hello that requests a reply."""
        self._state.send(peer, hello_of(self._state, wants_reply=True, leads=True, why=why))

    def counted(self) -> list[str]:
        """The peers that a commit waits for: in-sync members and proposed ones."""
        state = self._state
        names = state.register.in_sync.copy()
        if state.change.pending is not None:
            names |= state.change.pending.new.in_sync
        names.pop(state.me.name, None)
        return list(names)

    @property
    def may_commit(self) -> bool:
        """Whether there are enough copies to commit, or a single copy is permitted."""
        register = self._state.register
        return (
            len(register.in_sync) > 1
            or register.on_single_copy == "continue"
            or register.single_copy_accepted
            or len(self._state.plan.data_nodes()) == 1
        )

    @property
    def must_hold(self) -> int:
        """The index that a joiner must reach: all that any primary may have acknowledged.

        An earlier primary may have committed the whole inherited log. Our commit index does not
        show that while commits are paused for lack of a second copy.
        """
        return max(self._state.committed, self.began_at)

    @property
    def needs_confirmation(self) -> bool:
        """Whether a member that has restarted waits for a change of the register (rule 4)."""
        return any(map(self._is_unconfirmed, self._counts_from))

    def match_of(self, name: str) -> int:
        """A member's flushed index, as far as it counts for a commit."""
        return 0 if self._is_unconfirmed(name) else self._flushed_on(name)

    def _is_unconfirmed(self, name: str) -> bool:
        return self._counts_from.get(name, 0) > self._state.register.version

    def _flushed_on(self, name: str) -> int:
        """A member's flushed index; 0 unless it is streaming with its listed incarnation."""
        peer = self.peers.get(name)
        if peer is None or peer.stage is not Stage.STREAMING:
            return 0
        return peer.match if peer.hello.incarnation == self._listed(name) else 0

    def _listed(self, name: str) -> int | None:
        """The incarnation under which a peer is in sync, or else proposed."""
        state = self._state
        listed = state.register.in_sync.get(name)
        if listed is None and state.change.pending is not None:
            return state.change.pending.new.in_sync.get(name)
        return listed

    @property
    def next_beat_ns(self) -> int:
        """When the next heartbeats are due."""
        return min(map(self._beat_due_ns, self.peers.values()), default=0)

    def is_level(self, peer: Progress) -> bool:
        """Whether a follower has been sent every entry that it may currently receive."""
        return peer.stage is Stage.STREAMING and peer.next_index > self._limit(peer)

    @property
    def stream_from(self) -> int:
        """Oldest entry that a linked follower still has to be sent."""
        stages = {Stage.SYNCING, Stage.STREAMING}
        wanted = [peer.next_index for peer in self.peers.values() if peer.stage in stages]
        return min([self._state.tail.last_index + 1, *wanted])

    def advance(self) -> None:
        """Commit what the ack rule allows."""
        state = self._state
        if state.tail.durable_index <= state.committed or not self.may_commit:
            return
        ready = state.tail.durable_index
        for name in self.counted():
            ready = min(ready, self.match_of(name))
        if ready > state.committed:
            state.committed = ready
            state.out.append(Committed(ready))
            for peer in self.peers.values():
                if not peer.takes_all and self._has_much_for(peer):
                    self.stream.pump(peer)

    def proposed(self) -> None:
        """An entry was proposed: send it."""
        for peer in self.peers.values():
            if peer.takes_all:
                self.stream.pump(peer)

    def on_hello(self, name: str, hello: Hello) -> None:
        """Start syncing a follower, unless it has promised a higher epoch."""
        state = self._state
        if hello.kind == ARBITER:
            return
        link = state.links[name]
        old = self.peers.get(name)
        peer = Progress(name, hello.kind, link.generation, hello, state.now_ns)
        if old is not None and hello.incarnation == old.hello.incarnation:
            peer.behind_ns = old.behind_ns
            peer.takes_all = old.takes_all
        peer.takes_all |= name in self.counted()  # a spare that has reconnected
        self.peers[name] = peer
        if self._boots.get(name) != hello.boot_id and name in self.counted():
            pending = state.change.pending  # it may have won before the restart
            self._counts_from[name] = (pending.new if pending else state.register).version + 1
        self._boots[name] = hello.boot_id
        if hello.promised > state.epoch:
            self.bump_to = max(self.bump_to, hello.promised + 1)
            return
        self.stream.begin(peer, hello)
        self._beat(peer)

    def on_refused_epoch(self, promised: int) -> None:
        """Schedule an epoch increase if a follower has promised a higher epoch than ours."""
        if promised > self._state.epoch:
            self.bump_to = max(self.bump_to, promised + 1)

    def on_ack(self, name: str, ack: Ack) -> None:
        """Record a follower's acknowledgement, advance the commit index and send more."""
        peer = self.peers.get(name)
        if peer is None:
            return
        state = self._state
        peer.heard_ns = self._acked_ns[name] = state.now_ns
        peer.echo_ns = max(peer.echo_ns, ack.echo_ns)
        if not self.stream.on_ack(peer, ack):
            state.alarm(
                f"LOG_DIFFERS_{name}",
                f"{name} acknowledged entry {ack.durable_index} with another digest than ours",
            )
            del self.peers[name]
            self.ask_hello(name, "what you acknowledged is not what you were sent")
            return
        if peer.match >= self._limit(peer):
            peer.behind_ns = state.now_ns
        self.advance()
        if peer.takes_all or self._has_much_for(peer):
            self.stream.pump(peer)

    def on_probe_reply(self, name: str, reply: ProbeReply) -> None:
        """Part of the search for the common prefix."""
        if name in self.peers:
            self.stream.on_probe_reply(self.peers[name], reply)

    def on_pull(self, name: str, pull: SnapshotPull) -> None:
        """Serve a follower's request for a snapshot chunk."""
        if name in self.peers:
            self.stream.on_pull(self.peers[name], pull)

    def on_link_down(self, name: str) -> None:
        """Discard the follower's stream state. It stays in the in-sync set."""
        self.peers.pop(name, None)
        self._health.restart_requests.discard(name)

    def on_tick(self, *, write_waits: bool) -> None:
        """Send heartbeats, retry timed-out sync steps, and notice if the disk has stalled.

        `write_waits`: the log writer or the native loop is busy with a write that is no entry.
        """
        state = self._state
        self.is_quiet = state.tail.last_index == self._last_at_tick
        self._last_at_tick = state.tail.last_index
        self._watch_disk(write_waits=write_waits)
        if self.is_stepping_aside:
            return
        for peer in self.peers.values():
            if state.now_ns >= self._beat_due_ns(peer):
                self._beat(peer)
        for name, peer in self.peers.items():
            if self.stream.retry(peer):
                peer.asked_ns = state.now_ns
                self.ask_hello(name, "an earlier step was not answered")
            self.stream.pump(peer)
        if state.now_ns - self._asked_ns >= state.timing.retry:
            self._asked_ns = state.now_ns
            for name in state.links:
                if name not in self.peers:
                    self.ask_hello(name, "where does your log end?")

    def on_resume(self, still_ns: int) -> None:
        """Exclude a pause of this process, `still_ns` long, from all failure timeouts."""
        now_ns = self._state.now_ns

        def later(since_ns: int) -> int:
            return min(since_ns + still_ns, now_ns)

        self._began_ns, self._flushed_ns = later(self._began_ns), later(self._flushed_ns)
        self._hand_over.on_resume(still_ns)
        self._acked_ns = {name: later(at_ns) for name, at_ns in self._acked_ns.items()}
        for peer in self.peers.values():
            peer.heard_ns, peer.behind_ns = later(peer.heard_ns), later(peer.behind_ns)

    def give_way(self, *, is_switching: bool = False) -> str:
        """Apply rule 16. Returns the target of a planned switch to begin, or ""."""
        return self._hand_over.on_tick(is_switching=is_switching)

    def answering(self) -> dict[str, int]:
        """The flushed index of each counted member that answers."""
        return {
            name: self._flushed_on(name)
            for name in self.counted()
            if name in self.peers and not self.is_answerless(self.peers[name])
        }

    def needing_restart(self) -> list[str]:
        """The followers that ask for a restart; first those outside the in-sync set."""
        in_sync = self._state.register.in_sync
        return sorted(self._health.restart_requests, key=lambda name: (name in in_sync, name))

    def is_too_slow(self, name: str) -> bool:
        """Whether a peer belongs outside the in-sync set: it is slow, and another member is not."""
        slow, in_sync = self._health.slow, self._state.register.in_sync
        return name in slow and any(
            other != self._state.me.name
            and other not in slow
            and not (self.is_gone(other) or self.is_silent(other))
            for other in in_sync
        )

    def lease_until_ns(self) -> int:
        """Until when reads and feeds may be served; 0 = not now."""
        if self.is_stepping_aside or not self._state.register_healthy:
            return 0
        return self._heard_until_ns()

    @property
    def is_cut_off(self) -> bool:
        """Whether another node could have taken over without this one learning of it.

        That needs both an unreachable register and a member that has stopped answering heartbeats.
        """
        state = self._state
        return not state.register_healthy and self._heard_until_ns() <= state.now_ns

    def _heard_until_ns(self) -> int:
        state = self._state
        until = state.now_ns + state.timing.lease
        for name in self.counted():
            peer = self.peers.get(name)
            if peer is None or not peer.echo_ns or self._is_unconfirmed(name):
                return 0
            until = min(until, peer.echo_ns + state.timing.lease)
        return until

    def is_silent(self, name: str) -> bool:
        """A member that does not answer or flush for `shrink`, or came back with another disk."""
        state = self._state
        if state.chance("hasty shrink"):
            return True
        since = self._acked_ns.get(name, self._began_ns)
        peer = self.peers.get(name)
        if peer is not None:
            if peer.hello.incarnation != self._listed(name):
                return True
            since = min(since, peer.behind_ns)
        return state.now_ns - since > state.timing.shrink

    def is_gone(self, name: str) -> bool:
        """Whether a member is disconnected and has not acknowledged within `suspect`.

        If it were alive and could reach the register, it would have taken over by now.
        """
        state = self._state
        since = self._acked_ns.get(name, self._began_ns)
        return name not in state.links and state.now_ns - since > state.timing.suspect

    def is_answerless(self, peer: Progress) -> bool:
        """Whether a connected follower has not answered, or not progressed, for `shrink`."""
        return self._state.now_ns - min(peer.heard_ns, peer.behind_ns) > self._state.timing.shrink

    # A hung disk raises no error.
    def _watch_disk(self, *, write_waits: bool) -> None:
        state = self._state
        tail = state.tail
        is_idle = tail.durable_index == tail.last_index and not write_waits
        if tail.durable_index != self._flushed or is_idle:
            self._flushed, self._flushed_ns = tail.durable_index, state.now_ns
            self.is_stalled = self.is_stepping_aside = False
            state.alarm("DISK_STALLED", "")
        elif state.now_ns - self._flushed_ns > state.timing.stall:
            self.is_stalled = True

    def _limit(self, peer: Progress) -> int:
        return self._state.tail.last_index if peer.takes_all else self._state.committed

    def _has_much_for(self, peer: Progress) -> bool:
        tail = self._state.tail
        sent, ready = tail.total_at(peer.next_index - 1), tail.total_at(self._state.committed)
        return sent is None or ready is None or ready - sent >= LAZY_BYTES

    # Entries tell a follower as well that this node leads; only a heartbeat renews the lease.
    def _beat_due_ns(self, peer: Progress) -> int:
        beat = self._state.timing.heartbeat
        heard_of = min(peer.sent_ns, peer.beat_ns + (BEATS_SPARED - 1) * beat)
        return max(peer.beat_ns, heard_of) + beat

    def _beat(self, peer: Progress) -> None:
        state = self._state
        peer.beat_ns = state.now_ns
        sent = peer.next_index - 1 if peer.stage is Stage.STREAMING else 0
        # A deposed primary can reach a quorum again before it learns of its successor.
        is_sure = state.now_ns < self.lease_until_ns()
        version = state.register.version if is_sure else 0
        beat = Heartbeat(peer.sync_id, state.now_ns, sent, state.committed, version)
        state.send(peer.name, beat)
