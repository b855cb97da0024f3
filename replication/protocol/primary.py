"""The primary role of log replication: commits, heartbeats and the lease.

These rules decide what may be acknowledged and served while this node leads:

- Rule 1: an entry is committed when it is flushed here and on every counted member, in this epoch.
  The counted members are the in-sync set of the newest known register value, and any joiner from
  the moment that its addition is proposed.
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
from replication.protocol.effects import Committed, ReadPrunedDigests
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.hand_over import HandOverPolicy
from replication.protocol.handshake import build_hello
from replication.protocol.health import HealthMonitor
from replication.protocol.log_stream import LogStream
from replication.protocol.lost_history import check_history
from replication.protocol.messages import Ack, Heartbeat, Hello, ProbeReply, SnapshotPull
from replication.protocol.node_state import NodeState

LAZY_BYTES: Final = 1024 * 1024
"""Backlog at which an asynchronous follower is sent entries before the next tick.

Batching by tick keeps it from delaying the synchronous followers, and it flushes less often.
"""

BEATS_SPARED: Final = 3
"""While entries flow, only every third heartbeat is sent, since each wakes four threads."""


class Primary:
    """The primary role of log replication: commits entries, sends heartbeats, holds the lease.

    One instance serves one leadership.

    Args:
        state: the node's shared state; `state.epoch` is the epoch won in the register.
    """

    def __init__(self, state: NodeState, health: HealthMonitor | None = None) -> None:
        self._state = state
        self._health = health or HealthMonitor(state)
        self.members = self._health.members
        self._hand_over = HandOverPolicy(state, self, self._health)
        self.leadership_epoch = state.epoch
        self.inherited_index = state.tail.last_index  # this leadership's entries come after it
        self.peers: dict[str, FollowerProgress] = {}
        self.stream = LogStream(state, self._send_limit)
        self.required_epoch = 0  # epoch needed to exceed a follower's promise
        self.is_stalled = False  # this node's disk has stopped flushing
        self.is_stepping_aside = False  # it has offered the lead for that, and sends no heartbeats
        self.is_quiet = False  # no entry was proposed between the last two ticks
        self._last_index_at_tick = -1
        self._began_ns = state.now_ns
        self._acked_ns: dict[str, int] = {}  # newest acknowledgement, over all links
        self._hellos_asked_ns = state.now_ns
        self._flush_progress_ns = state.now_ns
        self._watched_durable_index = state.tail.durable_index
        self._boot_ids = dict(state.boots_at_takeover)
        # The register version from which each restarted member counts again (rule 4).
        self._counts_from_version: dict[str, int] = {}
        # The former primary counts as silent until it has caught up, since it has just failed.
        self._failed_primary = state.failed_primary

    def begin(self) -> None:
        """Announce the leadership and ask every peer for its log position."""
        self.members.on_resume()
        if self._failed_primary not in self._state.register.in_sync:
            self.members.on_departure(self._failed_primary)
        for peer in list(self._state.links):
            self.ask_hello(peer, "")
        self.advance()

    def ask_hello(self, peer: str, why: str) -> None:
        """Send a Hello that requests a reply."""
        self._state.send(peer, build_hello(self._state, wants_reply=True, leads=True, why=why))

    def counted_members(self) -> list[str]:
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
        return len(self._state.register.in_sync) > 1 or self._state.one_copy_is_enough

    @property
    def join_index(self) -> int:
        """The index that a joiner must reach: all that any primary may have acknowledged.

        An earlier primary may have committed the whole inherited log. Our commit index does not
        show that while commits are paused for lack of a second copy.
        """
        return max(self._state.committed, self.inherited_index)

    @property
    def needs_confirmation(self) -> bool:
        """Whether a member that has restarted waits for a change of the register (rule 4)."""
        return any(map(self._is_unconfirmed, self._counts_from_version))

    def match_of(self, name: str) -> int:
        """A member's flushed index, as far as it counts for a commit."""
        return 0 if self._is_unconfirmed(name) else self._flushed_index_of(name)

    def _is_unconfirmed(self, name: str) -> bool:
        return self._counts_from_version.get(name, 0) > self._state.register.version

    def _flushed_index_of(self, name: str) -> int:
        """A member's flushed index; 0 unless it is streaming with its listed incarnation."""
        peer = self.peers.get(name)
        if peer is None or peer.stage is not Stage.STREAMING:
            return 0
        return peer.match if peer.hello.incarnation == self._listed_incarnation(name) else 0

    def _listed_incarnation(self, name: str) -> int | None:
        """The incarnation under which a peer is in sync, or else proposed."""
        state = self._state
        incarnation = state.register.in_sync.get(name)
        if incarnation is None and state.change.pending is not None:
            return state.change.pending.new.in_sync.get(name)
        return incarnation

    @property
    def next_beat_ns(self) -> int:
        """When the next heartbeats are due."""
        return min(map(self._heartbeat_due_ns, self.peers.values()), default=0)

    def is_caught_up(self, peer: FollowerProgress) -> bool:
        """Whether a follower has been sent every entry that it may currently receive."""
        return peer.stage is Stage.STREAMING and peer.next_index > self._send_limit(peer)

    @property
    def stream_from(self) -> int:
        """Oldest entry that a linked follower still has to be sent."""
        stages = {Stage.SYNCING, Stage.STREAMING}
        next_indexes = [peer.next_index for peer in self.peers.values() if peer.stage in stages]
        return min([self._state.tail.last_index + 1, *next_indexes])

    def advance(self) -> None:
        """Commit the entries that this node and every counted member have flushed (rule 1)."""
        state = self._state
        if state.tail.durable_index <= state.committed or not self.may_commit:
            return
        commit_index = state.tail.durable_index
        for name in self.counted_members():
            commit_index = min(commit_index, self.match_of(name))
        if commit_index <= state.committed:
            return
        state.committed = commit_index
        state.out.append(Committed(commit_index))
        # Asynchronous followers get only committed entries (rule 7), normally at the next tick.
        for peer in self.peers.values():
            if not peer.gets_uncommitted and self._has_large_backlog(peer):
                self.stream.pump(peer)

    def on_proposed(self) -> None:
        """Send a newly proposed entry to the followers that receive uncommitted entries."""
        for peer in self.peers.values():
            if peer.gets_uncommitted:
                self.stream.pump(peer)

    def on_hello(self, name: str, hello: Hello) -> None:
        """Start syncing a follower, unless it has promised a higher epoch."""
        state = self._state
        if hello.kind == ARBITER:
            return
        link = state.links[name]
        previous = self.peers.get(name)
        peer = FollowerProgress(name, hello.kind, link.generation, hello, state.now_ns)
        if previous is not None and hello.incarnation == previous.hello.incarnation:
            peer.progressed_ns = previous.progressed_ns
            peer.gets_uncommitted = previous.gets_uncommitted
        is_counted = name in self.counted_members()
        if is_counted:  # Commits wait for it, even if it is a spare that has reconnected.
            peer.gets_uncommitted = True
        self.peers[name] = peer
        self.members.on_hello(name, hello, is_member=is_counted)
        has_restarted = self._boot_ids.get(name) != hello.boot_id
        if has_restarted and is_counted:
            # A pending change may have won before the restart, so only a later one confirms.
            pending = state.change.pending
            newest_version = pending.new.version if pending else state.register.version
            self._counts_from_version[name] = newest_version + 1
        self._boot_ids[name] = hello.boot_id
        if hello.promised > state.epoch:
            self.required_epoch = max(self.required_epoch, hello.promised + 1)
            return
        self.stream.begin(peer, hello)
        check_history(state, peer)
        self._send_heartbeat(peer)

    def on_refused_epoch(self, promised: int) -> None:
        """Schedule an epoch increase if a follower has promised a higher epoch than ours."""
        if promised > self._state.epoch:
            self.required_epoch = max(self.required_epoch, promised + 1)

    def on_ack(self, name: str, ack: Ack) -> None:
        """Record a follower's acknowledgement, advance the commit index and send more."""
        peer = self.peers.get(name)
        if peer is None:
            return
        state = self._state
        now_ns = state.now_ns
        peer.heard_ns = now_ns
        self._acked_ns[name] = now_ns
        peer.echoed(ack.echo_ns, now_ns)
        is_consistent = self.stream.on_ack(peer, ack)
        if not is_consistent:
            state.alarm(
                f"LOG_DIFFERS_{name}",
                f"{name} acknowledged entry {ack.durable_index} with another digest than ours",
            )
            del self.peers[name]
            self.ask_hello(name, "what you acknowledged is not what you were sent")
            return
        if peer.match >= self._send_limit(peer):
            peer.progressed_ns = state.now_ns
        has_caught_up = peer.stage is Stage.STREAMING and peer.match >= self.inherited_index
        if name == self._failed_primary and has_caught_up:
            self._failed_primary = ""
        self.advance()
        if peer.gets_uncommitted or self._has_large_backlog(peer):
            self.stream.pump(peer)

    def on_probe_reply(self, name: str, reply: ProbeReply) -> None:
        if name in self.peers:
            self.stream.on_probe_reply(self.peers[name], reply)
            check_history(self._state, self.peers[name])

    def on_pruned_digests(self, read: ReadPrunedDigests, digests: list[bytes]) -> None:
        """Continue the search for the common prefix with what the archive has given."""
        self.stream.pruned.on_read(read, digests)
        peer = self.peers.get(read.peer)
        if peer is not None and peer.stage is Stage.PROBING and peer.search is None:
            self.stream.begin(peer, peer.hello)
            check_history(self._state, peer)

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
        self.is_quiet = state.tail.last_index == self._last_index_at_tick
        self._last_index_at_tick = state.tail.last_index
        self._watch_disk(write_waits=write_waits)
        if self.is_stepping_aside:
            return
        for peer in self.peers.values():
            if state.now_ns >= self._heartbeat_due_ns(peer):
                self._send_heartbeat(peer)
        for name, peer in self.peers.items():
            if self.stream.has_timed_out(peer):
                peer.asked_ns = state.now_ns
                self.ask_hello(name, "an earlier step was not answered")
            self.stream.pump(peer)
        answering = [name for name, peer in self.peers.items() if not self.is_unresponsive(peer)]
        usual_flush_ns = self._health.own.usual_flush_ns
        self.members.on_tick(self.peers, answering, self.counted_members(), usual_flush_ns)
        if state.now_ns - self._hellos_asked_ns >= state.timing.retry:
            self._hellos_asked_ns = state.now_ns
            for name in state.links:
                if name not in self.peers:
                    self.ask_hello(name, "where does your log end?")

    def on_resume(self, still_ns: int) -> None:
        """Exclude a pause of this process, `still_ns` long, from all failure timeouts."""
        now_ns = self._state.now_ns

        def shifted(since_ns: int) -> int:
            return min(since_ns + still_ns, now_ns)

        self._began_ns = shifted(self._began_ns)
        self._flush_progress_ns = shifted(self._flush_progress_ns)
        self._hand_over.on_resume(still_ns)
        self._acked_ns = {name: shifted(acked_ns) for name, acked_ns in self._acked_ns.items()}
        for peer in self.peers.values():
            peer.heard_ns = shifted(peer.heard_ns)
            peer.progressed_ns = shifted(peer.progressed_ns)

    def check_hand_over(self, *, is_switching: bool = False) -> str:
        """Apply rule 16. Returns the target of a planned switch to begin, or ""."""
        return self._hand_over.on_tick(is_switching=is_switching)

    def answering_members(self) -> dict[str, int]:
        """The flushed index of each counted member that answers."""
        return {
            name: self._flushed_index_of(name)
            for name in self.counted_members()
            if name in self.peers and not self.is_unresponsive(self.peers[name])
        }

    def needing_restart(self) -> list[str]:
        """The followers that ask for a restart; first those outside the in-sync set."""
        in_sync = self._state.register.in_sync
        return sorted(self._health.restart_requests, key=lambda name: (name in in_sync, name))

    def is_too_slow(self, name: str) -> bool:
        """Whether rule 17 takes a member out of the in-sync set, or keeps another peer out."""
        state = self._state
        other_members = [
            other
            for other in state.register.in_sync
            if other not in {state.me.name, name} and not self.has_failed(other)
        ]
        if name in state.register.in_sync and self.members.must_leave(name):
            return bool(other_members)
        return name not in state.register.in_sync and self.members.must_wait(name, other_members)

    def has_failed(self, name: str) -> bool:
        """Whether a member is gone or silent."""
        return self.is_gone(name) or self.is_silent(name)

    def lease_until_ns(self) -> int:
        """Until when reads and feeds may be served; 0 = not now."""
        if self.is_stepping_aside or not self._state.register_healthy:
            return 0
        return self._heartbeat_lease_until_ns()

    @property
    def is_cut_off(self) -> bool:
        """Whether another node could have taken over without this one learning of it.

        That needs both an unreachable register and a member that has stopped answering heartbeats.
        """
        state = self._state
        return not state.register_healthy and self._heartbeat_lease_until_ns() <= state.now_ns

    def _heartbeat_lease_until_ns(self) -> int:
        """When the lease that the counted members' answers grant ends; 0 = there is none."""
        state = self._state
        until_ns = state.now_ns + state.timing.lease
        for name in self.counted_members():
            peer = self.peers.get(name)
            if peer is None or not peer.echo_ns or self._is_unconfirmed(name):
                return 0
            until_ns = min(until_ns, peer.echo_ns + state.timing.lease)
        return until_ns

    def is_silent(self, name: str) -> bool:
        """Whether a member has not answered or flushed for `shrink`, or has another disk now."""
        state = self._state
        if name == self._failed_primary or state.chance("hasty shrink"):
            return True
        if self._is_unconfirmed(name) and self.members.is_in_crash_loop(name):
            return True
        silent_since_ns = self._acked_ns.get(name, self._began_ns)
        peer = self.peers.get(name)
        if peer is not None:
            if peer.hello.incarnation != self._listed_incarnation(name):
                return True
            silent_since_ns = min(silent_since_ns, peer.progressed_ns)
        return state.now_ns - silent_since_ns > state.timing.shrink

    def is_gone(self, name: str) -> bool:
        """Whether a member is disconnected and has not acknowledged within `suspect`.

        If it were alive and could reach the register, it would have taken over by now.
        """
        state = self._state
        silent_since_ns = self._acked_ns.get(name, self._began_ns)
        return name not in state.links and state.now_ns - silent_since_ns > state.timing.suspect

    def is_unresponsive(self, peer: FollowerProgress) -> bool:
        """Whether a connected follower has not answered, or not progressed, for `shrink`."""
        silent_since_ns = min(peer.heard_ns, peer.progressed_ns)
        return self._state.now_ns - silent_since_ns > self._state.timing.shrink

    def _watch_disk(self, *, write_waits: bool) -> None:
        """Detect a hung disk by its lack of flush progress, since it raises no error."""
        state = self._state
        tail = state.tail
        is_idle = tail.durable_index == tail.last_index and not write_waits
        if tail.durable_index != self._watched_durable_index or is_idle:
            self._watched_durable_index = tail.durable_index
            self._flush_progress_ns = state.now_ns
            self.is_stalled = False
            self.is_stepping_aside = False
            state.alarm("DISK_STALLED", "")
        elif state.now_ns - self._flush_progress_ns > state.timing.stall:
            self.is_stalled = True

    def _send_limit(self, peer: FollowerProgress) -> int:
        """The newest entry that a follower may receive (rule 7)."""
        return self._state.tail.last_index if peer.gets_uncommitted else self._state.committed

    def _has_large_backlog(self, peer: FollowerProgress) -> bool:
        """Whether a follower lacks LAZY_BYTES of committed entries, or an unknown amount."""
        tail = self._state.tail
        sent_bytes = tail.total_at(peer.next_index - 1)
        committed_bytes = tail.total_at(self._state.committed)
        if sent_bytes is None or committed_bytes is None:
            return True
        return committed_bytes - sent_bytes >= LAZY_BYTES

    def _heartbeat_due_ns(self, peer: FollowerProgress) -> int:
        """When a follower's next heartbeat is due.

        An Append also shows that this node leads, so it postpones the heartbeat. The delay is
        bounded, because only a heartbeat renews the lease.
        """
        interval_ns = self._state.timing.heartbeat
        postponed_max_ns = peer.beat_ns + (BEATS_SPARED - 1) * interval_ns
        postponed_to_ns = min(peer.sent_ns, postponed_max_ns)
        return max(peer.beat_ns, postponed_to_ns) + interval_ns

    def _send_heartbeat(self, peer: FollowerProgress) -> None:
        state = self._state
        peer.beat_ns = state.now_ns
        sent_index = peer.next_index - 1 if peer.stage is Stage.STREAMING else 0
        # A quorum alone is no proof of leadership: a deposed primary can reach one again before it
        # learns of its successor.
        has_lease = state.now_ns < self.lease_until_ns()
        version = state.register.version if has_lease else 0
        heartbeat = Heartbeat(peer.sync_id, state.now_ns, sent_index, state.committed, version)
        state.send(peer.name, heartbeat)
