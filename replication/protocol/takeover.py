"""Decide when an in-sync node takes over from the primary, and propose the change.

- Rule 3: only a data node listed in sync with its current incarnation may try. It proposes a higher
  epoch with itself as primary and, except in a planned switch, as the only in-sync member.
- Rule 4: it first promises, durably, to reject lower epochs.
- Rule 13: a restarted promoted node leads once another node has answered it.
- Rule 14: a node whose wall clock is wrong, or not yet compared, does not try.
- Rule 18: a node that may lack committed entries completes its log first (`recovery.py`).
- A new register waits for all data nodes and gives leadership to the longest log, so an empty node
  never overrides one with history. If logs diverge, nobody leads.
- After a promotion it also waits for the DR node, which may be leading through a local register
  that no voter sees. Only that node's log may initialize the register, unless `given_up` is set.

Timeouts decide only when a node tries. After a restart it waits for its peers. The longest log goes
first, and the last primary wins a tie. The rest are staggered by node order, without randomness.
"""

from __future__ import annotations

from replication.identity import DATA, PROMOTED
from replication.protocol.follower import Follower
from replication.protocol.leaderless import PATIENCE, why_nobody_leads
from replication.protocol.messages import TransferOffer, TransferRefused
from replication.protocol.node_state import NodeState
from replication.protocol.recovery import Recovery
from replication.protocol.remote_copy import LOSS_EPOCHS


class Takeover:
    """Detects the primary's failure and attempts a takeover."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state = state
        self._follower = follower
        self.recovery = Recovery(state, follower)
        self._started_ns = state.now_ns
        self._link_down_ns: int | None = None
        self._stale_since_ns: int | None = None
        self._is_new = True  # nobody has led since the start, as far as is known here
        self._accepted = (0, 0)  # a planned switch: the epoch that offered it, and its deadline
        self._forced_until_ns = 0
        self._fence: dict[str, str] = {}

    def heard(self) -> None:
        """Reset the failure timers after a message from a primary in an accepted epoch."""
        self._follower.heard_ns = self._state.now_ns
        self.recovery.stop()
        self._is_new = False
        self._link_down_ns = None
        self._stale_since_ns = None

    def on_lead(self) -> None:
        """Record that this node has become primary. Its timers were about the former one."""
        self._is_new = False
        self._link_down_ns = self._stale_since_ns = None

    def on_other_primary(self) -> None:
        """A lost link to the former primary says nothing about this one."""
        self._link_down_ns = None

    def heard_stale(self) -> None:
        """Note a primary in a stale epoch, and give it time to raise its epoch."""
        if self._stale_since_ns is None:
            self._stale_since_ns = self._state.now_ns

    def on_link_down(self, peer: str) -> None:
        """Both ends see the loss of a link; the primary has no lease from now on."""
        if peer == self._state.primary:
            self._link_down_ns = self._state.now_ns

    def on_relinking(self) -> None:
        """The primary may be connecting again, which a dead process cannot: wait a little longer.

        A takeover for its silence is not delayed.
        """
        state = self._state
        if self._link_down_ns is not None:
            self._link_down_ns = max(self._link_down_ns, state.now_ns - state.timing.link_down // 2)

    def on_resume(self) -> None:
        """Restart the failure timers after this process itself was paused."""
        state = self._state
        self._follower.heard_ns = state.now_ns
        self._follower.granted_ns = state.now_ns
        self._link_down_ns = None if self._link_down_ns is None else state.now_ns

    def force(self, fence: dict[str, str]) -> None:
        """An operator wants this node to take over, and others fenced, while the request lasts."""
        self._forced_until_ns = self._state.now_ns + self._state.timing.request
        self._fence = fence

    def on_tick(self) -> None:
        """Update the NO_PRIMARY alarm, and attempt a takeover if one is due."""
        state = self._state
        link = state.links.get(state.primary)
        if link is not None and link.hello is None:
            self.on_relinking()
        is_forced = state.now_ns <= self._forced_until_ns and state.register.primary in self._fence
        if state.me.kind == DATA:
            is_long = state.now_ns - max(self._follower.heard_ns, self._started_ns) > PATIENCE
            state.alarm("NO_PRIMARY", why_nobody_leads(state, self.recovery) if is_long else "")
        if not state.register_known or not state.register_healthy or not state.may_lead:
            return
        if state.change.pending is not None or state.is_clock_wrong or state.is_clock_unchecked:
            return
        if state.primary and state.register.epoch < state.epoch:
            return  # our register value does not show the current primary yet
        if state.register.version == 0:
            self._begin_register()
        elif self.recovery.applies:
            self._recover()
        elif self._is_complete and self._is_still_offered:
            self._try(dict(state.register.in_sync), {})
        elif (
            self._is_complete
            and self._is_agreed
            and (is_forced or state.now_ns >= self._due_ns() or state.chance("hasty takeover"))
        ):
            self._forced_until_ns = 0
            self._try({state.me.name: state.me.incarnation}, self._fence if is_forced else {})

    def on_offer(self, offer: TransferOffer) -> None:
        """A primary wants to hand over: take over if nothing is missing."""
        state = self._state
        tail = state.tail
        level = (offer.last_index, offer.last_digest) == (tail.last_index, tail.last_digest)
        flushed = not offer.keeps_me or tail.durable_index == tail.last_index
        if not state.register_healthy or state.change.pending is not None:
            why = "the register does not answer here"
        elif not self._is_complete or not state.may_lead:
            why = "this node is not in sync, or fenced"
        elif state.is_clock_wrong:
            why = "the clock here differs from the other voters'"
        elif state.is_clock_unchecked:
            why = "the clock here has not been compared with the other voters' yet"
        elif not level or not flushed:
            why = f"the log here is flushed to {tail.durable_index}, not {offer.last_index}"
        else:
            in_sync = {state.me.name: state.me.incarnation}
            if offer.keeps_me:
                in_sync = dict(state.register.in_sync)
                self._accepted = state.epoch, state.now_ns + state.timing.transfer
            self._try(in_sync, {})
            return
        state.send(state.primary, TransferRefused(why))

    # An offer can overtake the news of the primary's last change, against which the takeover loses.
    @property
    def _is_still_offered(self) -> bool:
        state, (epoch, until_ns) = self._state, self._accepted
        return not state.primary and state.register.epoch == epoch and state.now_ns < until_ns

    def _recover(self) -> None:
        state, recovery = self._state, self.recovery
        if state.now_ns >= self._due_ns() or state.chance("hasty takeover"):
            recovery.on_tick()
            if self._is_agreed and not recovery.obstacle():
                self._try({state.me.name: state.me.incarnation}, {}, recovery.promised)

    # A restored directory keeps its incarnation, so being listed in sync is not enough.
    @property
    def _is_complete(self) -> bool:
        state = self._state
        return state.is_in_sync and not state.lacks_committed and state.doubt is None

    # A promoted node's local register cannot show whether the others continued without it. A peer
    # that answers has not. It leads alone only while its single-copy permission stands.
    @property
    def _is_agreed(self) -> bool:
        state = self._state
        if not state.is_promoted:
            return True
        links = [state.links.get(name) for name in state.plan.data_nodes()]
        answers = [link is not None and link.is_answered for link in links]
        if all(answers):
            return True
        is_patient = state.now_ns - self._started_ns >= state.timing.boot_grace
        return is_patient and (any(answers) or state.register.single_copy_accepted)

    def _try(self, in_sync: dict[str, int], fence: dict[str, str], above: int = 0) -> None:
        state = self._state
        epoch = max(state.register.epoch, state.promised, above) + 1
        if accepts_loss := self.recovery.accepts_loss:
            epoch += LOSS_EPOCHS  # which starts a new history
        in_sync = {name: inc for name, inc in in_sync.items() if name not in fence}
        state.promise(epoch)
        self._follower.leave()
        self.recovery.stop()
        state.primary, state.epoch = "", epoch
        fields: dict[str, object] = {"epoch": epoch, "primary": state.me.name, "in_sync": in_sync}
        if state.register.version == 0:
            fields["on_single_copy"] = state.plan.on_single_copy
        if accepts_loss:
            fields["committed"] = state.committed
        if fence:
            fields["fenced"] = {**state.register.fenced, **fence}
        state.boots_at_takeover = {n: k.hello.boot_id for n, k in state.links.items() if k.hello}
        state.propose("takeover", **fields)

    # The earliest time at which this node may attempt a takeover.
    def _due_ns(self) -> int:
        state = self._state
        timing = state.timing
        if self._is_new:
            is_first = self._is_first()
            if is_first:
                return self._started_ns
            if is_first is None and state.register.primary == state.me.name:
                return self._started_ns + timing.boot_grace
        rank = 1 + state.plan.rank(state.me.name)
        due = self._follower.heard_ns + timing.suspect
        due = max(due, self._follower.granted_ns + timing.grace)
        if self._link_down_ns is not None:
            due = min(due, self._link_down_ns + timing.link_down)
        if self._stale_since_ns is not None:
            due = max(due, self._stale_since_ns + 4 * timing.retry)
        if self._is_new:
            due = max(due, self._started_ns + timing.boot_grace)
        return due + rank * timing.stagger

    # After a full restart: whether this node has the longest in-sync log, with ties going to the
    # last primary; None until all have reported. The last primary's disk may have lost flushed
    # entries.
    def _is_first(self) -> bool | None:
        state = self._state
        mine = (state.tail.last_index, state.register.primary == state.me.name)
        is_first = True
        for name in state.register.in_sync:
            if name == state.me.name:
                continue
            link = state.links.get(name)
            if link is None or link.hello is None or link.hello.is_primary:
                return None
            if state.plan.kind(name) == DATA:  # a spare says what is committed, and cannot lead
                is_first &= (link.hello.last_index, state.register.primary == name) < mine
        return is_first

    def _begin_register(self) -> None:
        state = self._state
        if not state.may_begin:
            return
        mine = (state.tail.last_index, -state.plan.rank(state.me.name))
        promised = 0  # highest of any peer: a primary under the lost register may have used it
        for name in state.heard_first():
            link = state.links.get(name)
            if link is None or link.hello is None or link.hello.kind == PROMOTED:
                return
            if (link.hello.last_index, -state.plan.rank(name)) > mine:
                return
            if state.parts_from(link.hello):
                return  # the shorter log may be the committed one; an operator decides
            promised = max(promised, link.hello.promised)
        recovery = self.recovery
        recovery.on_tick()
        if recovery.lacks_commits_of_dr:
            return
        if all(map(recovery.has_heard, state.heard_first())) and not recovery.knows_of_a_loss:
            self._try({state.me.name: state.me.incarnation}, {}, promised)
