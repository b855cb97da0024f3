"""One node of the replicated log, sans-io: inputs in, effects out (`effects.py` has the duties).

The roles and the way between them. It owns the node's facts, dispatches messages by sender and
epoch, and hands out effects. No clock, thread, socket or disk: times are arguments, the journal is
read through `LogView` only. Not thread-safe: its shell holds one lock around each call.

    link, register, log writer, engine, operator  --inputs-->  Replica  --effects-->  shell

Every input takes `now_ns`, a monotonic time, and returns the effects it causes, in order.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from replication.identity import ARBITER, ClusterPlan, Identity, newest_rules
from replication.protocol import messages as m
from replication.protocol.digest_watch import DIGEST_EVERY, DigestWatch
from replication.protocol.effects import Effect, ReadChunk, ReadEntries, Role
from replication.protocol.grant import Grant, Grantor, Machine
from replication.protocol.greeting import GENERATION_OLD
from replication.protocol.health import Vitals
from replication.protocol.log_stream import SNAPSHOT_GAP_ENTRIES, SnapshotFacts
from replication.protocol.node_state import Chance, Link, NodeState, StoredFacts, never
from replication.protocol.operator_requests import Request
from replication.protocol.remote_copy import LossBound, loss_bound, promote, why_not_promoted
from replication.protocol.replica_status import ReplicaStatus, status_of
from replication.protocol.rest import REST_MAX, rest_ns
from replication.protocol.roles import OLD_GENERATION, Roles
from replication.protocol.tail import LogView
from replication.protocol.timing import Timing
from replication.register import CasOutcome, RegisterValue
from storage.tail_doubt import TailDoubt

RESUMED_AFTER_TICKS = 2 * REST_MAX
"""A longer gap between ticks, in ns, means that the process was paused."""

RECENT_BYTES = 4 * 1024 * 1024
"""Most that `recent` gives at a time, bytes."""


class NotPrimaryError(Exception):
    """This node does not lead in the epoch of the proposal; the entry is not in the log."""


class Replica:
    """One node's replication state machine. Each input returns the effects to perform.

    Args:
        identity: this node.
        plan: all nodes; the same on each.
        log: the journal, for reading.
        stored: what meta store and journal hold.
        now_ns: monotonic time of the start.
        timing: times of the protocol.
        chance: fault injection of the simulator; production leaves it.
        digest_every: compare digests at multiples of this log index.
        snapshot_gap: a follower that lacks more entries before the newest snapshot gets that.
        doubt: what the log may have lost at its end.
    """

    def __init__(
        self,
        identity: Identity,
        plan: ClusterPlan,
        log: LogView,
        stored: StoredFacts,
        now_ns: int,
        *,
        timing: Timing | None = None,
        chance: Chance = never,
        digest_every: int = DIGEST_EVERY,
        snapshot_gap: int = SNAPSHOT_GAP_ENTRIES,
        doubt: TailDoubt | None = None,
    ) -> None:
        self._newest_link: dict[str, int] = {}
        self._state = state = NodeState(
            identity, plan, log, stored, timing=timing or Timing(), now_ns=now_ns, chance=chance
        )
        state.epoch, state.doubt = stored.promised, doubt
        self._roles = Roles(state, DigestWatch(state, digest_every), snapshot_gap)
        self.grantor = Grantor(state, self._roles)
        state.recall = self.grantor.recall
        self._last_tick_ns = now_ns

    @property
    def role(self) -> Role:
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
        return [(one.log_index, one.entry) for one in tail.entries(first, last, RECENT_BYTES)]

    def may_serve(self, now_ns: int) -> bool:
        """The lease: this node leads, its first entry is committed, reads are the newest ones."""
        primary = self._roles.primary
        return (
            primary is not None
            and not self._state.is_halted
            and not self._roles.requests.transfer_to
            and self._state.committed > primary.began_at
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
        """The node list changed, as `reconfiguration.why_not_changed` allows."""
        state = self._at(now_ns)
        retired = tuple(f"_{node.name}" for node in state.plan.nodes if node not in plan.nodes)
        state.plan = plan
        for name in [name for name in state.alarms if name.endswith(retired)]:
            state.alarm(name, "")
        return self._effects()

    def on_link_up(self, now_ns: int, peer: str, link: int) -> list[Effect]:
        """Register a new link to `peer`, replacing any older one.

        A late event for a superseded link is ignored: it may come from a process that has exited.
        """
        state = self._at(now_ns)
        if link <= self._newest_link.get(peer, -1):
            return self._effects()
        self._newest_link[peer] = link
        if peer in state.links:
            self._roles.link_lost(peer)
        state.links[peer] = Link(link, state.now_ns, None, state.now_ns)
        self._roles.say_hello(peer, wants_reply=state.is_promoted, why="")
        return self._effects()

    def on_link_down(self, now_ns: int, peer: str, link: int) -> list[Effect]:
        """The link is gone."""
        state = self._at(now_ns)
        known = state.links.get(peer)
        if known is not None and known.generation == link:
            self._roles.link_lost(peer)
        return self._effects()

    def on_relinking(self, now_ns: int) -> list[Effect]:
        """A handshake is under way that may restore the link to the primary. Call before a tick."""
        self._beside_grant(now_ns)
        self._roles.takeover.on_relinking()
        return self._effects()

    def on_message(self, now_ns: int, peer: str, link: int, envelope: m.Envelope) -> list[Effect]:
        """A message came over a link."""
        state = self._beside_grant(now_ns)
        known = state.links.get(peer)
        if known is None or known.generation != link or state.is_halted:
            return self._effects()
        if self.grantor.is_granted and not self.grantor.is_routine(peer, envelope):
            self.grantor.recall("a peer's message")
        self._roles.on_message(peer, link, envelope)
        self._roles.requests.progressed(self._roles.primary)
        return self._effects()

    def on_register(self, now_ns: int, value: RegisterValue) -> list[Effect]:
        """The newest committed value; repeats and older ones are ignored."""
        state = self._beside_grant(now_ns)
        if value.generation > state.me.generation:
            state.halt(GENERATION_OLD, OLD_GENERATION.format(value.generation))
            return self._effects()
        first = not state.register_known
        state.register_known = True
        if value.generation == state.me.generation and (
            first or value.version > state.register.version
        ):
            self.grantor.recall("the cluster is changing")
            self._roles.register_changed(value)
        return self._effects()

    def on_register_health(self, now_ns: int, *, healthy: bool) -> list[Effect]:
        """Whether the register answers here: a quorum was heard lately."""
        state = self._beside_grant(now_ns)
        state.register_healthy = healthy
        if self._roles.primary is not None:
            text = "" if healthy else "the register has no quorum here; nothing new is served"
            state.alarm("REGISTER", text)
        return self._effects()

    def on_clock(
        self, now_ns: int, *, is_wrong: bool, is_unchecked: bool, is_outvoted: bool = False
    ) -> list[Effect]:
        """What the comparison of the voters' wall clocks says of this node's (rule 14)."""
        state = self._beside_grant(now_ns)
        state.is_clock_wrong, state.is_clock_unchecked = is_wrong, is_unchecked
        state.is_clock_outvoted = is_outvoted
        return self._effects()

    def on_vitals(self, now_ns: int, vitals: Vitals) -> list[Effect]:
        """What the shell has measured (rules 16 and 17). Call every `health.REPORT_NS`."""
        self._beside_grant(now_ns)
        self._roles.health.on_vitals(vitals)
        return self._effects()

    def ask_restart(self, now_ns: int, *, is_needed: bool) -> list[Effect]:
        """Ask for a restart to repair this node, or stop asking. Repeat until `may_restart`."""
        self._beside_grant(now_ns)
        self._roles.health.ask_restart(is_needed=is_needed)
        return self._effects()

    @property
    def may_restart(self) -> bool:
        """Whether the cluster can spare this node for the restart that it asks for."""
        return self._roles.primary is None and self._roles.health.may_restart

    def on_cas_result(self, now_ns: int, token: int, outcome: CasOutcome) -> list[Effect]:
        """The answer to a CompareAndSet. LOST and UNKNOWN settle with the next value seen."""
        state = self._at(now_ns)
        pending = state.change.pending
        if pending is not None and state.change.is_mine(token):
            if outcome is CasOutcome.WON:
                self._roles.register_changed(pending.new)
            else:
                state.change.outcome(token, is_unknown=outcome is CasOutcome.UNKNOWN)
        return self._effects()

    def propose(self, now_ns: int, epoch: int, index: int, entry: bytes) -> list[Effect]:
        """Primary: the next entry, which its shell flushes at the same time (`on_durable`).

        Raises:
            NotPrimaryError: this node does not lead in `epoch`.
            ValueError: `index` is not the next one.
        """
        state = self._at(now_ns)
        primary = self._roles.primary
        if primary is None or primary.leadership_epoch != epoch or state.is_halted:
            raise NotPrimaryError(f"epoch {epoch}: {state.primary or 'no one known'} leads")
        state.tail.push(index, entry)
        primary.proposed()
        return self._effects()

    def on_durable(self, now_ns: int, index: int, digest: bytes) -> list[Effect]:
        """The log is flushed up to `index`, whose chain digest is `digest`."""
        state = self._at(now_ns)
        if state.tail.flushed(index, digest):
            self._roles.flushed()
            self._roles.requests.progressed(self._roles.primary)
        return self._effects()

    def on_truncated(self, now_ns: int, first_removed: int) -> list[Effect]:
        """A Truncate was performed; whatever was to be written before it is flushed."""
        state = self._at(now_ns)
        state.tail.was_cut(first_removed - 1)
        self._roles.flushed()
        return self._effects()

    def on_applied(self, now_ns: int, index: int, events_digest: bytes) -> list[Effect]:
        """The engine applied an entry; also for each entry of a replay at the start."""
        state = self._beside_grant(now_ns)
        state.applied_index = index
        report = self._roles.digests.on_applied(index, events_digest)
        if report is not None and self._roles.primary is None and self._roles.follower.sync_id:
            state.send(state.primary, report)
        if self._roles.primary is not None:
            self._roles.digests.compare()
        return self._effects()

    def on_entries_read(self, now_ns: int, read: ReadEntries, entries: list[bytes]) -> list[Effect]:
        """Handle the result of ReadEntries: entries from `read.first`, or none if pruned."""
        self._beside_grant(now_ns)
        if self._roles.primary is not None:
            progress = self._roles.primary.peers.get(read.peer)
            if progress is not None and progress.link == read.link:
                self._roles.primary.stream.on_entries_read(progress, read.first, entries)
        else:
            self._roles.donor.on_entries_read(read, entries)
        return self._effects()

    def on_chunk_read(self, now_ns: int, read: ReadChunk, data: bytes | None) -> list[Effect]:
        """ReadChunk was performed; no data = that snapshot is no longer there."""
        self._beside_grant(now_ns)
        if self._roles.primary is not None:
            progress = self._roles.primary.peers.get(read.peer)
            if progress is not None and progress.link == read.link:
                self._roles.primary.stream.on_chunk_read(progress, read, data)
        return self._effects()

    def on_snapshot(self, now_ns: int, snapshot: SnapshotFacts) -> list[Effect]:
        """A snapshot was stored here, which may be given to a follower; the log may be shorter."""
        state = self._beside_grant(now_ns)
        self._roles.snapshot = snapshot
        state.tail.prefix_dropped()
        if self._roles.primary is not None:
            self._roles.primary.stream.snapshot = snapshot
        return self._effects()

    def announce_rules(self, version: int) -> None:
        """Greet with this rules version from now on, and refuse peers that cannot run it."""
        self._state.me = msgspec.structs.replace(self._state.me, engine_version=version)

    def peer_rules(self) -> dict[str, int]:
        """Newest rules version of each unfenced peer that keeps the log; 0 = not connected."""
        state = self._state
        found = {}
        for node in state.plan.nodes:
            if node.kind != ARBITER and node.name not in {state.me.name, *state.register.fenced}:
                link = state.links.get(node.name)
                hello = link.hello if link else None
                found[node.name] = (
                    newest_rules(hello.software, hello.engine_version) if hello else 0
                )
        return found

    def release_prefix(self, before: int) -> int:
        """Release entries below `before` for pruning; return the first index that must stay."""
        if self._roles.primary is not None:
            before = min(before, self._roles.primary.stream_from)
        self._state.tail.release(before)
        return before

    def skip_damaged(self, index: int) -> None:
        """An entry cannot be repaired: followers that need it get a newer snapshot, if any."""
        snapshot, tail = self._roles.snapshot, self._state.tail
        if snapshot is not None and index < snapshot.log_index <= tail.last_index:
            tail.release(index + 2)  # the digest before the first entry must be readable

    def on_installed(self, now_ns: int, log_index: int, chain_digest: bytes) -> list[Effect]:
        """InstallSnapshot was performed; log and engine stand at `log_index`."""
        self._at(now_ns)
        self._roles.digests.rebuilt()
        self._roles.intake.on_installed(log_index, chain_digest)
        return self._effects()

    def on_install_failed(self, now_ns: int, why: str) -> list[Effect]:
        """The snapshot did not verify; nothing was changed."""
        self._at(now_ns)
        self._roles.intake.on_install_failed(why)
        return self._effects()

    def on_tick(self, now_ns: int, *, write_waits: bool = False) -> list[Effect]:
        """Run timers. Call at least twice per heartbeat interval, or after `rest_ns`."""
        state = self._beside_grant(now_ns)
        if state.is_halted:
            return self._effects()
        still_ns = state.now_ns - self._last_tick_ns
        if still_ns > RESUMED_AFTER_TICKS:
            self._roles.takeover.on_resume()
            if self._roles.primary is not None:
                self._roles.primary.on_resume(still_ns)
        self._last_tick_ns = state.now_ns
        again = state.change.again(state.now_ns, state.timing.retry)
        if again is not None:
            state.out.append(again)
        self._roles.greet()
        if self._roles.primary is not None and self._roles.membership is not None:
            self._roles.primary.on_tick(write_waits=write_waits)
            requests = self._roles.requests
            if target := self._roles.primary.give_way(is_switching=bool(requests.transfer_to)):
                self.grantor.recall("the cluster is changing")
                requests.hand_over(target)
            self._roles.membership.on_tick(is_offered=self.is_offered)
            self._roles.lag.on_tick(self._roles.primary)
        else:
            self._roles.intake.on_tick()
            if not self._roles.intake.is_installing:
                self._roles.takeover.on_tick()
        self._roles.requests.on_tick(self._roles.primary)
        return self._effects()

    def rest_ns(self) -> int:
        """How long the shell may sleep after a tick if no input arrives; 0 = tick soon."""
        return rest_ns(self._state, self._roles)

    def request(
        self, now_ns: int, number: int, verb: str, subject: str = "", text: str = ""
    ) -> list[Effect]:
        """An operator's request; an Answer with `number` follows.

        `verb`: transfer, fence, unfence (`subject`), degrade, set_mode (to `subject`); `text`: why.
        """
        state = self._at(now_ns)
        leads = self._roles.primary is not None
        if verb == "fence" and not leads and subject == state.register.primary != state.me.name:
            self._roles.takeover.force({subject: text})
        self._roles.requests.ask(Request(number, verb, subject, text, state.now_ns))
        self._roles.requests.on_tick(self._roles.primary)
        return self._effects()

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
        state = self._at(now_ns)
        answer = self._roles.requests.answer
        why_not = self.why_not_promoted(now_ns)
        if why_not:
            answer(number, ok=False, text=why_not)
        else:
            promote(state)
            self._roles.begin_to_lead()
            answer(number, ok=True, text=f"generation {state.me.generation} begins")
        return self._effects()

    def grant(self, now_ns: int, start: Callable[[Grant], Machine]) -> bool:
        """Lend the steady state to the machine that `start` makes; False if that cannot be now.

        The shell must have performed all effects, and the log's writer must be idle.
        """
        self._state.now_ns = max(now_ns, self._state.now_ns)
        return self.grantor.give(start)

    def catch_up(self, now_ns: int) -> list[Effect]:
        """Adopt what has happened under the grant, if there is one."""
        self._beside_grant(now_ns)
        return self._effects()

    def recall(self, now_ns: int, why: str) -> list[Effect]:
        """End the grant, if there is one."""
        self._at(now_ns, why)
        return self._effects()

    # Begin an input that needs the log to stand still.
    def _at(self, now_ns: int, why: str = "the cluster is changing") -> NodeState:
        self._state.now_ns = max(now_ns, self._state.now_ns)
        self.grantor.recall(why)
        return self._state

    # Begin an input during which the native machine may go on.
    def _beside_grant(self, now_ns: int) -> NodeState:
        self._state.now_ns = max(now_ns, self._state.now_ns)
        self.grantor.adopt()
        return self._state

    # Finish an input: request a new sync if needed, announce any role change, return the effects.
    def _effects(self) -> list[Effect]:
        state = self._state
        self.grantor.review()
        if self._roles.follower.why_lost:
            why, self._roles.follower.why_lost = self._roles.follower.why_lost, ""
            self._roles.follower.leave()
            self._roles.say_hello(state.primary, wants_reply=False, why=why)
        role = self._roles.role_now()
        if role != self._roles.role:
            self._roles.role = role
            state.out.append(role)
        effects, state.out = state.out, []
        return effects
