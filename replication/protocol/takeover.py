"""Failover: decide when an in-sync node takes over from the primary, and propose it.

- Rule 3: only a data node listed in sync with its current incarnation may try. It proposes a higher
  epoch with itself as primary. The members that it reaches stay in sync. Unless one copy is enough,
  it never lists itself alone: if it died then, no other node could lead, although it has
  acknowledged nothing.
- Rule 4: it first promises, durably, to reject lower epochs.
- Rule 13: a restarted promoted node leads once another node has answered it.
- Rule 14: a node whose wall clock is wrong, or not yet compared, does not try.
- Rule 18: a node that may lack committed entries completes its log first (`log_recovery.py`).
- A new register waits for all data nodes and gives leadership to the longest log, so an empty node
  never overrides one with entries. If logs diverge, nobody leads.
- After a promotion it also waits for the DR node, which may be leading through a local register
  that no voter sees. Only that node's log may initialize the register, unless `given_up` is set.

Timeouts decide only when a node tries. After a restart it waits for its peers. The longest log goes
first, and the last primary wins a tie. The rest are staggered by node order, without randomness.
"""

from __future__ import annotations

from typing import Final

from replication.identity import DATA, DR, PROMOTED
from replication.penalty import Penalty
from replication.protocol.disaster_recovery import LOSS_EPOCHS
from replication.protocol.follower import Follower
from replication.protocol.history_rank import takeover_delay_ns
from replication.protocol.log_recovery import LogRecovery
from replication.protocol.messages import TransferOffer, TransferRefused
from replication.protocol.no_primary_alarm import (
    NO_PRIMARY_AFTER_NS,
    why_nobody_leads,
    why_takeover_waits,
)
from replication.protocol.node_state import NodeState

UNHEARD_DOUBLINGS_MAX: Final = 6
"""How often the wait for a primary that was never heard doubles, from `grace` on."""

FUTILE_TAKEOVERS_FREE: Final = 5
"""So many recent takeovers after which nothing could commit cause no delay of the next such one."""


class Takeover:
    """Failover on a standby: detects the primary's failure and proposes this node as primary."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state = state
        self._follower = follower
        self.recovery = LogRecovery(state, follower)
        self._started_ns = state.now_ns
        self._link_down_ns: int | None = None
        self._stale_since_ns: int | None = None
        self._has_seen_no_primary = True  # since this process started
        self._is_primary_unheard = False  # only the register has named the present one
        self._idle_leaderships = 0  # in a row, without a commit or a word from another primary
        self._committed_at_takeover = 0
        self._futile_takeovers = Penalty(FUTILE_TAKEOVERS_FREE)
        self._offer_epoch = 0  # the epoch in which this node last accepted a planned switch
        self._offer_until_ns = 0  # when that switch times out
        self._forced_until_ns = 0  # when an operator's request to take over times out
        self._forced_fence: dict[
            str, str
        ] = {}  # the nodes that this request fences, with the reason

    def on_primary_heard(self) -> None:
        """Reset the failure timers after a message from a primary in an accepted epoch."""
        self._follower.heard_ns = self._state.now_ns
        self.recovery.stop()
        self._has_seen_no_primary = False
        self._is_primary_unheard = False
        self._idle_leaderships = 0
        self._link_down_ns = None
        self._stale_since_ns = None

    def on_lead(self) -> None:
        """Record that this node has become primary. Its timers were about the former one."""
        self._has_seen_no_primary = False
        self._idle_leaderships += 1
        self._committed_at_takeover = self._state.committed
        self._link_down_ns = None
        self._stale_since_ns = None

    def on_other_primary(self) -> None:
        """Forget a broken link to the former primary, which says nothing about the new one."""
        self._link_down_ns = None
        self._is_primary_unheard = True
        if self._state.committed > self._committed_at_takeover:
            self._idle_leaderships = 0

    def on_stale_primary(self) -> None:
        """Note a primary in a stale epoch, and give it time to raise its epoch."""
        if self._stale_since_ns is None:
            self._stale_since_ns = self._state.now_ns

    def on_link_down(self, peer: str) -> None:
        """Start the short timer for a broken link. The primary sees it too, and loses its lease."""
        if peer == self._state.primary:
            self._link_down_ns = self._state.now_ns

    def on_relinking(self) -> None:
        """Delay a takeover while the primary may be reconnecting, which a dead process cannot.

        A takeover for its silence is not delayed.
        """
        state = self._state
        if self._link_down_ns is not None:
            # At least half of the delay after a broken link is left again.
            earliest_ns = state.now_ns - state.timing.link_down // 2
            self._link_down_ns = max(self._link_down_ns, earliest_ns)

    def on_resume(self) -> None:
        """Restart the failure timers after this process itself was paused."""
        state = self._state
        self._follower.heard_ns = state.now_ns
        self._follower.lease_granted_ns = state.now_ns
        if self._link_down_ns is not None:
            self._link_down_ns = state.now_ns

    def force(self, fence: dict[str, str]) -> None:
        """Take over and fence the given nodes at an operator's request, until that times out."""
        self._forced_until_ns = self._state.now_ns + self._state.timing.request
        self._forced_fence = fence

    def on_tick(self) -> None:
        """Update the NO_PRIMARY alarm, and attempt a takeover if one is due."""
        state = self._state
        primary_link = state.links.get(state.primary)
        if primary_link is not None and primary_link.hello is None:
            self.on_relinking()
        if state.me.kind == DATA:
            self._update_alarm()
        if not state.register_known or not state.register_healthy or not state.may_lead:
            return
        if state.change.pending is not None or state.is_clock_wrong or state.is_clock_unchecked:
            return
        if state.primary and state.register.epoch < state.epoch:
            return  # Our register value does not show the current primary yet, so we would lose.
        if state.register.version == 0:
            self._initialize_register()
        elif self.recovery.applies:
            self._recover()
        elif self._has_complete_log and self._is_still_offered:
            self._propose_switch()
        elif self._has_complete_log and self._has_peer_consent:
            self._take_over_if_due()

    def _update_alarm(self) -> None:
        state = self._state
        silent_ns = state.now_ns - max(self._follower.heard_ns, self._started_ns)
        text = why_nobody_leads(state, self.recovery) if silent_ns > NO_PRIMARY_AFTER_NS else ""
        if text and self._futile_delay_ns and state.register_healthy and self._has_complete_log:
            text = why_takeover_waits(state)
        state.alarm("NO_PRIMARY", text)

    def _take_over_if_due(self) -> None:
        """Take over, if the primary has timed out or an operator fences it."""
        state = self._state
        is_forced = (
            state.now_ns <= self._forced_until_ns and state.register.primary in self._forced_fence
        )
        if is_forced or state.now_ns >= self._due_ns() or state.chance("hasty takeover"):
            self._forced_until_ns = 0
            if self._is_futile:
                self._futile_takeovers.add(state.now_ns)
            fence = self._forced_fence if is_forced else {}
            self._propose_failover(fence)

    @property
    def _is_futile(self) -> bool:
        """Whether a takeover would only give an operator a primary to ask, but commit nothing.

        While the link between the last two copies flaps, they would depose each other at each flap.
        """
        state = self._state
        register = state.register
        if state.one_copy_is_enough or register.primary == state.me.name:
            return False
        kinds = {DATA, DR} if register.on_single_copy == "spare" else {DATA}
        others = state.links.keys() - {register.primary, *register.fenced}
        return not any(state.plan.kind(name) in kinds for name in others)

    @property
    def _futile_delay_ns(self) -> int:
        return self._futile_takeovers.delay_ns(self._state.now_ns) if self._is_futile else 0

    def on_offer(self, offer: TransferOffer) -> None:
        """Accept the primary's offer of the lead by proposing a takeover, or refuse it."""
        state = self._state
        refusal = self._why_refuse(offer)
        if refusal:
            state.send(state.primary, TransferRefused(refusal))
            return
        if offer.keeps_me:
            self._offer_epoch = state.epoch
            self._offer_until_ns = state.now_ns + state.timing.transfer
            self._propose_switch()
        else:
            self._propose_failover({})

    def _why_refuse(self, offer: TransferOffer) -> str:
        state = self._state
        tail = state.tail
        if not state.register_healthy or state.change.pending is not None:
            return "the register does not answer here"
        if not self._has_complete_log or not state.may_lead:
            return "this node is not in sync, or fenced"
        if state.is_clock_wrong:
            return "the clock here differs from the other voters'"
        if state.is_clock_unchecked:
            return "the clock here has not been compared with the other voters' yet"
        has_same_log = offer.last_index == tail.last_index and offer.last_digest == tail.last_digest
        awaits_flush = offer.keeps_me and tail.durable_index != tail.last_index
        if not has_same_log or awaits_flush:
            return f"the log here is flushed to {tail.durable_index}, not {offer.last_index}"
        return ""

    @property
    def _is_still_offered(self) -> bool:
        """Whether to retry the takeover of a planned switch.

        The offer can arrive before the news of the primary's last register change. The first
        attempt then loses against that change.
        """
        state = self._state
        return (
            not state.primary
            and state.register.epoch == self._offer_epoch
            and state.now_ns < self._offer_until_ns
        )

    def _recover(self) -> None:
        """Complete this log from the peers, and take over once that is done (rule 18)."""
        state = self._state
        recovery = self.recovery
        if state.now_ns >= self._due_ns() or state.chance("hasty takeover"):
            recovery.on_tick()
            if self._has_peer_consent and not recovery.obstacle():
                self._propose_failover({}, recovery.promised)

    # A restored directory keeps its incarnation, so being listed in sync is not enough.
    @property
    def _has_complete_log(self) -> bool:
        state = self._state
        return state.is_in_sync and not state.lacks_committed and state.doubt is None

    @property
    def _has_peer_consent(self) -> bool:
        """Whether a promoted node has the answers that it needs to lead again (rule 13).

        Its local register cannot show whether the others continued without it, but a peer that
        answers has not. Without any answer, it leads only while its single-copy permission stands.
        """
        state = self._state
        if not state.is_promoted:
            return True
        links = [state.links.get(name) for name in state.plan.data_nodes()]
        answers = [link is not None and link.is_answered for link in links]
        if all(answers):
            return True
        has_waited = state.now_ns - self._started_ns >= state.timing.boot_grace
        return has_waited and (any(answers) or state.register.single_copy_accepted)

    def _propose_switch(self) -> None:
        """Accept a planned switch, in which every member stays in sync."""
        state = self._state
        register = state.register
        state.failed_primary = ""
        # The former primary comes first (`RegisterValue.is_planned_after`).
        names = sorted(register.in_sync, key=lambda name: name != register.primary)
        self._propose_takeover({name: register.in_sync[name] for name in names}, {})

    def _propose_failover(self, fence: dict[str, str], peer_promised: int = 0) -> None:
        """Replace a primary that has failed."""
        state = self._state
        register = state.register
        state.failed_primary = register.primary if register.primary != state.me.name else ""
        in_sync = {state.me.name: state.me.incarnation}
        if not self.recovery.accepts_loss:  # The new history is on this node alone.
            in_sync |= {name: register.in_sync[name] for name in self._members_to_keep(fence)}
        self._propose_takeover(in_sync, fence, peer_promised)

    def _members_to_keep(self, fence: dict[str, str]) -> list[str]:
        """The other members that stay in sync after a failover."""
        state = self._state
        standby_count = len(state.plan.data_nodes()) - 1
        if state.is_promoted or (state.one_copy_is_enough and standby_count <= 1):
            return []
        in_sync = state.register.in_sync
        others = [name for name in in_sync if name != state.me.name and name not in fence]
        incarnations = {
            name: link.hello.incarnation for name, link in state.links.items() if link.hello
        }
        reached = [
            name
            for name in others
            if name != state.failed_primary and incarnations.get(name) == in_sync[name]
        ]
        if reached or state.one_copy_is_enough:
            return reached
        return [state.failed_primary] if state.failed_primary in others else others

    def _propose_takeover(
        self, in_sync: dict[str, int], fence: dict[str, str], peer_promised: int = 0
    ) -> None:
        """Promise a new epoch (rule 4), then propose this node as its primary (rule 3)."""
        state = self._state
        epoch = max(state.register.epoch, state.promised, peer_promised) + 1
        accepts_loss = self.recovery.accepts_loss
        if accepts_loss:
            epoch += LOSS_EPOCHS  # The jump marks the start of a new history.
        state.promise(epoch)
        self._follower.drop_sync()
        self.recovery.stop()
        state.primary = ""
        state.epoch = epoch
        fields: dict[str, object] = {"epoch": epoch, "primary": state.me.name, "in_sync": in_sync}
        if state.register.version == 0:
            fields["on_single_copy"] = state.plan.on_single_copy
        if accepts_loss:
            fields["committed"] = state.committed
        if fence:
            fields["fenced"] = {**state.register.fenced, **fence}
        state.boots_at_takeover = {
            name: link.hello.boot_id for name, link in state.links.items() if link.hello
        }
        state.propose("takeover", **fields)

    def _due_ns(self) -> int:
        """The earliest time at which this node may attempt a takeover (rule 10)."""
        state = self._state
        timing = state.timing
        if self._has_seen_no_primary:
            has_longest_log = self._has_longest_log()
            if has_longest_log:
                return self._started_ns
            if has_longest_log is None and state.register.primary == state.me.name:
                return self._started_ns + timing.boot_grace
        suspected_ns = self._follower.heard_ns + timing.suspect
        lease_over_ns = self._follower.lease_granted_ns + timing.grace
        due_ns = max(suspected_ns, lease_over_ns)
        if self._is_primary_unheard:
            # Two members that reach the register but not each other depose each other in turn.
            # Each waits longer every time, so that a third copy can join one of them.
            doublings = min(self._idle_leaderships, UNHEARD_DOUBLINGS_MAX)
            due_ns = max(due_ns, self._follower.heard_ns + timing.grace * 2**doublings)
        if self._link_down_ns is not None:
            # A primary loses its lease with the link, so there is none to wait for.
            due_ns = min(due_ns, self._link_down_ns + timing.link_down)
        if self._stale_since_ns is not None:
            # A primary in a stale epoch gets time to raise it.
            due_ns = max(due_ns, self._stale_since_ns + 4 * timing.retry)
        if self._has_seen_no_primary:
            due_ns = max(due_ns, self._started_ns + timing.boot_grace)
        due_ns += self._futile_delay_ns
        position = 1 + state.plan.rank(state.me.name)
        return due_ns + position * timing.stagger + takeover_delay_ns(state)

    def _has_longest_log(self) -> bool | None:
        """Whether this node has the longest in-sync log; None until all members have reported.

        After a full restart, the last primary's disk may have lost flushed entries. So that node
        only wins a tie.
        """
        state = self._state
        last_primary = state.register.primary
        own_rank = (state.tail.last_index, last_primary == state.me.name)
        is_longest = True
        for name in state.register.in_sync:
            if name == state.me.name:
                continue
            link = state.links.get(name)
            if link is None or link.hello is None or link.hello.is_primary:
                return None
            peer_rank = (link.hello.last_index, last_primary == name)
            # A spare cannot lead. It is awaited only because it reports what is committed.
            if state.plan.kind(name) == DATA and peer_rank >= own_rank:
                is_longest = False
        return is_longest

    def _initialize_register(self) -> None:
        """Become the first primary of a new register, if this node has the longest log."""
        state = self._state
        if not state.may_initialize_register:
            return
        # Of two equally long logs, the node that comes first in the node list wins.
        own_rank = (state.tail.last_index, -state.plan.rank(state.me.name))
        # A primary under a lost register may have used any epoch that a peer has promised.
        peer_promised = 0
        for name in state.required_peers():
            link = state.links.get(name)
            if link is None or link.hello is None or link.hello.kind == PROMOTED:
                return
            peer_rank = (link.hello.last_index, -state.plan.rank(name))
            if peer_rank > own_rank:
                return
            if state.diverges_from(link.hello):
                return  # The shorter log may be the committed one, so an operator decides.
            peer_promised = max(peer_promised, link.hello.promised)
        recovery = self.recovery
        recovery.on_tick()
        if recovery.lacks_commits_of_dr:
            return
        has_heard_all = all(map(recovery.has_heard, state.required_peers()))
        if has_heard_all and not recovery.knows_of_a_loss:
            self._propose_takeover({state.me.name: state.me.incarnation}, {}, peer_promised)
