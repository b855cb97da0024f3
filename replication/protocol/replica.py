"""The entry point of the replication state machine: inputs in, effects out.

`Replica` owns the node's protocol state and passes each input to the current role. It uses no
clock, thread, socket or disk: times are arguments, and the journal is read only through
`JournalView`. It is not thread-safe, so its shell holds one lock around each call. `effects.py`
lists the shell's duties.

    link, register, log writer, engine, operator  --inputs-->  Replica  --effects-->  shell

Every input takes `now_ns`, a monotonic time, and returns the effects it causes, in order.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from replication.identity import ARBITER, ClusterPlan, ReplicaIdentity, newest_rules
from replication.protocol import history_rank
from replication.protocol import messages as m
from replication.protocol.digest_comparison import DIGEST_EVERY, DigestComparer
from replication.protocol.disaster_recovery import LossBound, loss_bound, promote, why_not_promoted
from replication.protocol.effects import (
    Effect,
    ReadChunk,
    ReadEntries,
    ReadPrunedDigests,
    RoleChanged,
)
from replication.protocol.handshake import GENERATION_OLD
from replication.protocol.health import HealthReadings
from replication.protocol.lateness import SLOW_NS
from replication.protocol.log_stream import SNAPSHOT_GAP_ENTRIES, SnapshotDescriptor
from replication.protocol.log_tail import JournalView
from replication.protocol.native_grant import GrantManager, NativeGrant, NativeLogMachine
from replication.protocol.node_state import (
    Chance,
    LinkHandshake,
    NodeState,
    StoredReplicaState,
    never,
)
from replication.protocol.operator_requests import ClusterRequest
from replication.protocol.replica_status import ReplicaStatus, status_of
from replication.protocol.roles import OLD_GENERATION, RoleDispatcher
from replication.protocol.tick_interval import REST_MAX, rest_ns
from replication.protocol.timing import ReplicationTiming
from replication.register import CasOutcome, RegisterValue
from storage.tail_doubt import TailDoubt

PAUSE_GAP_NS = 2 * REST_MAX
"""A longer gap between ticks, in ns, means that the process was paused."""

RECENT_BYTES = 4 * 1024 * 1024
"""The most bytes that one call of `Replica.recent` returns."""


class NotPrimaryError(Exception):
    """A log entry was refused because this node is not the primary of the entry's epoch."""


class Replica:
    """One node's replication state machine. Each input returns the effects to perform.

    Args:
        identity: this node.
        plan: the node list, which is the same on every node.
        log: the journal, for reading.
        stored: the promise and commit index that were stored before the start.
        now_ns: monotonic time of the start.
        timing: the protocol's intervals and timeouts.
        chance: the simulator's fault injection; production keeps the default.
        digest_every: compare digests at multiples of this log index.
        snapshot_gap: a follower that lacks more entries before the newest snapshot gets that.
        doubt: what the log may have lost at its end.
    """

    def __init__(
        self,
        identity: ReplicaIdentity,
        plan: ClusterPlan,
        log: JournalView,
        stored: StoredReplicaState,
        now_ns: int,
        *,
        timing: ReplicationTiming | None = None,
        chance: Chance = never,
        digest_every: int = DIGEST_EVERY,
        snapshot_gap: int = SNAPSHOT_GAP_ENTRIES,
        doubt: TailDoubt | None = None,
    ) -> None:
        self._newest_link_generation: dict[str, int] = {}
        state = NodeState(
            identity,
            plan,
            log,
            stored,
            timing=timing or ReplicationTiming(),
            now_ns=now_ns,
            chance=chance,
        )
        state.epoch = stored.promised
        state.doubt = doubt
        self._state = state
        self._roles = RoleDispatcher(state, DigestComparer(state, digest_every), snapshot_gap)
        self.grantor = GrantManager(state, self._roles)
        state.recall = self.grantor.recall
        self._last_tick_ns = now_ns

    @property
    def role(self) -> RoleChanged:
        """Role, leadership epoch and primary, as last announced."""
        return self._roles.role

    @property
    def committed_index(self) -> int:
        """Newest entry that is committed and flushed here."""
        return self._state.committed

    @property
    def last_index(self) -> int:
        """Newest entry of the log, flushed or not."""
        return self._state.tail.last_index

    @property
    def promised(self) -> int:
        """The lowest epoch that this node accepts."""
        return self._state.promised

    @property
    def is_offered(self) -> bool:
        """Whether a transfer offer is outstanding, during which nothing may be proposed."""
        return self._roles.requests.is_offered

    @property
    def register(self) -> RegisterValue:
        """The newest register value this node knows."""
        return self._state.register

    def recent(self, first: int, last: int) -> list[tuple[int, bytes]]:
        """Entries from `first` to `last`, or fewer; [] if not flushed, or not in memory."""
        tail = self._state.tail
        if not tail.first_in_memory <= first <= last <= tail.durable_index:
            return []
        records = tail.entries(first, last, RECENT_BYTES)
        return [(record.log_index, record.entry) for record in records]

    def may_serve(self, now_ns: int) -> bool:
        """Whether this node leads, has committed an entry of its own and holds the lease."""
        primary = self._roles.primary
        return (
            primary is not None
            and not self._state.is_halted
            and not self._roles.requests.transfer_to
            and self._state.committed > primary.inherited_index
            and self.lease_until_ns(now_ns) > now_ns
        )

    @property
    def is_cut_off(self) -> bool:
        """Whether this node is an isolated primary that would not learn of a takeover."""
        return self._roles.primary is not None and self._roles.primary.is_cut_off

    @property
    def pause(self) -> str:
        """Why commits are paused for lack of a second copy; "" if they are not."""
        return self._roles.membership.pause if self._roles.membership is not None else ""

    def lease_until_ns(self, now_ns: int) -> int:
        """Until when the lease holds if nothing more is heard; 0 = there is none."""
        if self._roles.primary is None or self._roles.requests.transfer_to:
            return 0
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return self._roles.primary.lease_until_ns()

    def status(self, now_ns: int) -> ReplicaStatus:
        """This node's replication status, for operators."""
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return status_of(
            self._state,
            self._roles.role,
            self._roles.primary,
            self._roles.lag,
            may_serve=self.may_serve(now_ns),
        )

    @property
    def heard_primary_ns(self) -> int | None:
        """When a primary last spoke to this node, with or without a lease."""
        return self._roles.heard_primary_ns

    def loss_bound(self, now_ns: int) -> LossBound:
        """What a promotion of this DR node would lose."""
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return loss_bound(self._state, self._roles.follower)

    def on_plan(self, now_ns: int, plan: ClusterPlan) -> list[Effect]:
        """Adopt a changed node list, which `reconfiguration.why_not_changed` has accepted."""
        state = self._begin_input(now_ns)
        retired_nodes = [node for node in state.plan.nodes if node not in plan.nodes]
        state.plan = plan
        # The name of an alarm about a peer ends in the peer's name.
        retired_suffixes = tuple(f"_{node.name}" for node in retired_nodes)
        for alarm_name in list(state.alarms):
            if alarm_name.endswith(retired_suffixes):
                state.alarm(alarm_name, "")
        return self._finish_input()

    def on_link_up(self, now_ns: int, peer: str, link: int) -> list[Effect]:
        """Register a new link to `peer`, replacing any older one.

        A late event for a superseded link is ignored: it may come from a process that has exited.
        """
        state = self._begin_input(now_ns)
        if link <= self._newest_link_generation.get(peer, -1):
            return self._finish_input()
        self._newest_link_generation[peer] = link
        if peer in state.links:
            self._roles.link_lost(peer)
        state.links[peer] = LinkHandshake(
            link, up_ns=state.now_ns, hello=None, hello_sent_ns=state.now_ns
        )
        self._roles.say_hello(peer, wants_reply=state.is_promoted, why="")
        return self._finish_input()

    def on_link_down(self, now_ns: int, peer: str, link: int) -> list[Effect]:
        """Handle the end of a link. A late event for a superseded link is ignored."""
        state = self._begin_input(now_ns)
        live_link = state.links.get(peer)
        if live_link is not None and live_link.generation == link:
            self._roles.link_lost(peer)
        return self._finish_input()

    def on_relinking(self, now_ns: int) -> list[Effect]:
        """Delay a takeover while a handshake may restore the primary's link. Call before a tick."""
        self._begin_input_under_grant(now_ns)
        self._roles.takeover.on_relinking()
        return self._finish_input()

    def on_message(self, now_ns: int, peer: str, link: int, envelope: m.Envelope) -> list[Effect]:
        """Handle a peer's message, unless it arrived on a superseded link."""
        state = self._begin_input_under_grant(now_ns)
        live_link = state.links.get(peer)
        if live_link is None or live_link.generation != link or state.is_halted:
            return self._finish_input()
        if self.grantor.is_granted and not self.grantor.is_routine(peer, envelope):
            self.grantor.recall("a peer's message")
        self._roles.on_message(peer, link, envelope)
        self._roles.requests.on_progress(self._roles.primary)
        return self._finish_input()

    def on_register(self, now_ns: int, value: RegisterValue) -> list[Effect]:
        """Handle a committed register value. Duplicates and older values are ignored."""
        state = self._begin_input_under_grant(now_ns)
        if value.generation > state.me.generation:
            state.halt(GENERATION_OLD, OLD_GENERATION.format(value.generation))
            return self._finish_input()
        is_new = not state.register_known or value.version > state.register.version
        state.register_known = True
        if value.generation == state.me.generation and is_new:
            self.grantor.recall("the cluster is changing")
            self._roles.register_changed(value)
        return self._finish_input()

    def on_register_health(self, now_ns: int, *, healthy: bool) -> list[Effect]:
        """Record whether this node has recently heard a quorum of the register."""
        state = self._begin_input_under_grant(now_ns)
        state.register_healthy = healthy
        if self._roles.primary is not None:
            text = "" if healthy else "the register has no quorum here; nothing new is served"
            state.alarm("REGISTER", text)
        return self._finish_input()

    def on_clock(
        self, now_ns: int, *, is_wrong: bool, is_unchecked: bool, is_outvoted: bool = False
    ) -> list[Effect]:
        """Record how this node's wall clock compares with the other voters' (rule 14)."""
        state = self._begin_input_under_grant(now_ns)
        state.is_clock_wrong = is_wrong
        state.is_clock_unchecked = is_unchecked
        state.is_clock_outvoted = is_outvoted
        return self._finish_input()

    def on_vitals(self, now_ns: int, vitals: HealthReadings) -> list[Effect]:
        """Record the shell's measurements (rules 16 and 17). Call every `health.REPORT_NS`."""
        self._begin_input_under_grant(now_ns)
        self._roles.health.on_vitals(vitals)
        return self._finish_input()

    def ask_restart(self, now_ns: int, *, is_needed: bool) -> list[Effect]:
        """Ask for a restart to repair this node, or stop asking. Repeat until `may_restart`."""
        self._begin_input_under_grant(now_ns)
        self._roles.health.ask_restart(is_needed=is_needed)
        return self._finish_input()

    @property
    def may_restart(self) -> bool:
        """Whether the cluster can spare this node for the restart that it asks for."""
        return self._roles.primary is None and self._roles.health.may_restart

    def on_cas_result(self, now_ns: int, token: int, outcome: CasOutcome) -> list[Effect]:
        """Handle a CompareAndSet's outcome. LOST and UNKNOWN settle with the next value seen."""
        state = self._begin_input(now_ns)
        pending = state.change.pending
        if pending is not None and state.change.is_pending_token(token):
            if outcome is CasOutcome.WON:
                self._roles.register_changed(pending.new)
            else:
                state.change.record_outcome(token, is_unknown=outcome is CasOutcome.UNKNOWN)
        return self._finish_input()

    def propose(self, now_ns: int, epoch: int, index: int, entry: bytes) -> list[Effect]:
        """As primary, replicate the next entry, which the shell flushes at the same time.

        Raises:
            NotPrimaryError: this node does not lead in `epoch`.
            ValueError: `index` is not the next one.
        """
        state = self._begin_input(now_ns)
        primary = self._roles.primary
        if primary is None or primary.leadership_epoch != epoch or state.is_halted:
            raise NotPrimaryError(f"epoch {epoch}: {state.primary or 'no one known'} leads")
        state.tail.push(index, entry)
        primary.on_proposed()
        return self._finish_input()

    def on_durable(self, now_ns: int, index: int, digest: bytes) -> list[Effect]:
        """Record that the log is flushed up to `index`, whose chain digest is `digest`."""
        state = self._begin_input(now_ns)
        has_advanced = state.tail.flushed(index, digest)
        if has_advanced:
            self._roles.flushed()
            self._roles.requests.on_progress(self._roles.primary)
        return self._finish_input()

    def on_truncated(self, now_ns: int, first_removed: int) -> list[Effect]:
        """Record a completed truncation, which implies that all earlier writes are flushed."""
        state = self._begin_input(now_ns)
        state.tail.was_cut(first_removed - 1)
        self._roles.flushed()
        return self._finish_input()

    def on_applied(self, now_ns: int, index: int, events_digest: bytes) -> list[Effect]:
        """Record that the engine has applied an entry, also during the replay at the start."""
        state = self._begin_input_under_grant(now_ns)
        state.applied_index = index
        report = self._roles.digests.on_applied(index, events_digest)
        if report is not None and self._roles.primary is None and self._roles.follower.sync_id:
            state.send(state.primary, report)
        if self._roles.primary is not None:
            self._roles.digests.compare()
        return self._finish_input()

    def on_entries_read(self, now_ns: int, read: ReadEntries, entries: list[bytes]) -> list[Effect]:
        """Handle the result of ReadEntries: entries from `read.first`, or none if pruned."""
        self._begin_input_under_grant(now_ns)
        if self._roles.primary is not None:
            progress = self._roles.primary.peers.get(read.peer)
            if progress is not None and progress.link == read.link:
                self._roles.primary.stream.on_entries_read(progress, read.first, entries)
        else:
            self._roles.donor.on_entries_read(read, entries)
        return self._finish_input()

    def on_chunk_read(self, now_ns: int, read: ReadChunk, data: bytes | None) -> list[Effect]:
        """Handle the result of ReadChunk: the chunk, or no data if its snapshot is gone."""
        self._begin_input_under_grant(now_ns)
        if self._roles.primary is not None:
            progress = self._roles.primary.peers.get(read.peer)
            if progress is not None and progress.link == read.link:
                self._roles.primary.stream.on_chunk_read(progress, read, data)
        return self._finish_input()

    def on_pruned_digests(
        self, now_ns: int, read: ReadPrunedDigests, digests: list[bytes]
    ) -> list[Effect]:
        """Handle the result of ReadPrunedDigests: all of them, or none."""
        self._begin_input_under_grant(now_ns)
        if self._roles.primary is not None:
            self._roles.primary.on_pruned_digests(read, digests)
        return self._finish_input()

    def on_snapshot(self, now_ns: int, snapshot: SnapshotDescriptor) -> list[Effect]:
        """Record a newly stored snapshot to offer to followers, and any pruning of the log."""
        state = self._begin_input_under_grant(now_ns)
        self._roles.snapshot = snapshot
        state.tail.prefix_dropped()
        if self._roles.primary is not None:
            self._roles.primary.stream.snapshot = snapshot
        return self._finish_input()

    def announce_rules(self, version: int) -> None:
        """Greet with this rules version from now on, and refuse peers that cannot run it."""
        self._state.me = msgspec.structs.replace(self._state.me, engine_version=version)

    def set_longer_histories(self, peers: Sequence[str]) -> None:
        """Name the peers that may have older events than this node. It needs no lock."""
        self._state.longer_histories = tuple(sorted(peers))

    def longest_histories(self, peers: list[str]) -> list[str]:
        """Those of some peers that have the longest event history, as they have announced."""
        return history_rank.longest(self._state, peers)

    def peer_rules(self) -> dict[str, int]:
        """Newest rules version of each unfenced peer that keeps the log; 0 = not connected."""
        state = self._state
        versions = {}
        for node in state.plan.nodes:
            if node.kind == ARBITER or node.name in {state.me.name, *state.register.fenced}:
                continue
            link = state.links.get(node.name)
            if link and link.hello:
                versions[node.name] = newest_rules(link.hello.software, link.hello.engine_version)
            else:
                versions[node.name] = 0
        return versions

    def release_prefix(self, before: int) -> int:
        """Release entries below `before` for pruning; return the first index that must stay."""
        if self._roles.primary is not None:
            before = min(before, self._roles.primary.stream_from)
        self._state.tail.release(before)
        return before

    def skip_damaged(self, index: int) -> None:
        """Give up an irreparable entry: followers that need it get a newer snapshot, if any."""
        snapshot = self._roles.snapshot
        tail = self._state.tail
        if snapshot is not None and index < snapshot.log_index <= tail.last_index:
            # The next entry goes too, because the digest before the first one must be readable.
            tail.release(index + 2)

    def on_installed(self, now_ns: int, log_index: int, chain_digest: bytes) -> list[Effect]:
        """Record that a snapshot is installed, so that log and engine stand at `log_index`."""
        self._begin_input(now_ns)
        self._roles.digests.clear()
        self._roles.intake.on_installed(log_index, chain_digest)
        return self._finish_input()

    def on_install_failed(self, now_ns: int, why: str) -> list[Effect]:
        """Record that a snapshot failed verification, which left the node unchanged."""
        self._begin_input(now_ns)
        self._roles.intake.on_install_failed(why)
        return self._finish_input()

    def on_tick(self, now_ns: int, *, write_waits: bool = False, busy_ns: int = 0) -> list[Effect]:
        """Run timers. Call at least twice per heartbeat interval, or after `rest_ns`.

        `busy_ns` is the CPU time that the process has used since the last tick. A tick that comes
        late because the process works is no sign of a sick host.
        """
        state = self._begin_input_under_grant(now_ns)
        roles = self._roles
        if state.is_halted:
            return self._finish_input()
        gap_ns = state.now_ns - self._last_tick_ns
        if gap_ns > PAUSE_GAP_NS:
            roles.takeover.on_resume()
            if roles.primary is not None:
                roles.primary.on_resume(gap_ns)
        self._last_tick_ns = state.now_ns
        retry = state.change.retry_if_due(state.now_ns, state.timing.retry)
        if retry is not None:
            state.out.append(retry)
        roles.check_handshakes()
        history_rank.announce(state)
        if roles.primary is not None and roles.membership is not None:
            self._record_gap(gap_ns, busy_ns)
            roles.primary.on_tick(write_waits=write_waits)
            is_switching = bool(roles.requests.transfer_to)
            successor = roles.primary.check_hand_over(is_switching=is_switching)
            if successor:
                self.grantor.recall("the cluster is changing")
                roles.requests.hand_over(successor)
            roles.membership.on_tick(is_offered=self.is_offered)
            roles.lag.on_tick(roles.primary)
        else:
            roles.intake.on_tick()
            if not roles.intake.is_installing:
                roles.takeover.on_tick()
        roles.requests.on_tick(roles.primary)
        return self._finish_input()

    def _record_gap(self, gap_ns: int, busy_ns: int) -> None:
        """As primary, account for a time between two ticks that no sleep explains."""
        health = self._roles.health
        late_tick_ns = min(self._state.timing.heartbeat, REST_MAX) + SLOW_NS
        if gap_ns > late_tick_ns:  # The standbys' answers may have arrived, and not been read yet.
            health.members.on_resume()
        idle_ns = gap_ns - busy_ns
        health.on_primary_tick(idle_ns if idle_ns > late_tick_ns + SLOW_NS else 0)

    def rest_ns(self) -> int:
        """How long the shell may sleep after a tick if no input arrives; 0 = tick soon."""
        return rest_ns(self._state, self._roles)

    def request(
        self, now_ns: int, number: int, verb: str, subject: str = "", text: str = ""
    ) -> list[Effect]:
        """Queue an operator's request. An answer with the same `number` follows.

        `verb` is transfer, fence or unfence (`subject` is a node), set_mode (`subject` is the
        mode) or degrade. `text` is the reason for a fence.
        """
        state = self._begin_input(now_ns)
        leads = self._roles.primary is not None
        names_other_primary = subject == state.register.primary and subject != state.me.name
        if verb == "fence" and not leads and names_other_primary:
            self._roles.takeover.force({subject: text})
        self._roles.requests.ask(ClusterRequest(number, verb, subject, text, state.now_ns))
        self._roles.requests.on_tick(self._roles.primary)
        return self._finish_input()

    def why_not_promoted(self, now_ns: int) -> str:
        """Why `promote_dr` would be refused here and now, "" if it would not."""
        if self._roles.primary is not None:
            return "this node leads already"
        if self._state.change.pending is not None:
            return "this node is just about to lead"
        if self._roles.intake.is_installing:
            return "a snapshot is being installed, which has more than the log here: ask again"
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return why_not_promoted(self._state, self._roles.heard_primary_ns)

    def promote_dr(self, now_ns: int, number: int) -> list[Effect]:
        """Begin a new generation on this DR node, unless the primary is heard."""
        state = self._begin_input(now_ns)
        requests = self._roles.requests
        refusal = self.why_not_promoted(now_ns)
        if refusal:
            requests.answer(number, ok=False, text=refusal)
        else:
            promote(state)
            self._roles.begin_to_lead()
            requests.answer(number, ok=True, text=f"generation {state.me.generation} begins")
        return self._finish_input()

    def grant(self, now_ns: int, start: Callable[[NativeGrant], NativeLogMachine | None]) -> bool:
        """Lend the steady state to the machine that `start` makes; False if that cannot be now.

        The shell must have performed all effects, and the log's writer must be idle.
        """
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return self.grantor.give(start)

    def catch_up(self, now_ns: int) -> list[Effect]:
        """Adopt what has happened under the grant, if there is one."""
        self._begin_input_under_grant(now_ns)
        return self._finish_input()

    def recall(self, now_ns: int, why: str) -> list[Effect]:
        """End the grant, if there is one."""
        self._begin_input(now_ns, why)
        return self._finish_input()

    def _begin_input(
        self, now_ns: int, recall_reason: str = "the cluster is changing"
    ) -> NodeState:
        """Begin an input that needs the log to stand still, and so ends any native grant."""
        self._state.now_ns = max(now_ns, self._state.now_ns)
        self.grantor.recall(recall_reason)
        return self._state

    def _begin_input_under_grant(self, now_ns: int) -> NodeState:
        """Begin an input during which the native machine may go on, and adopt its progress."""
        self._state.now_ns = max(now_ns, self._state.now_ns)
        self.grantor.adopt()
        return self._state

    def _finish_input(self) -> list[Effect]:
        """Request a new sync if needed, announce any role change, and return the effects."""
        state = self._state
        roles = self._roles
        self.grantor.review()
        resync_reason = roles.follower.resync_reason
        if resync_reason:
            roles.follower.resync_reason = ""
            roles.follower.drop_sync()
            roles.say_hello(state.primary, wants_reply=False, why=resync_reason)
        role = roles.role_now()
        if role != roles.role:
            roles.role = role
            state.out.append(role)
        effects = state.out
        state.out = []
        return effects
