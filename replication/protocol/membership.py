"""The primary's changes to the in-sync set, proposed to the register one at a time.

- Rule 2: a member counts until the register commits its removal. A joiner must hold every committed
  entry and counts from the proposal on.
- Rule 17: a member with a much slower disk stays out while two quicker copies are in sync.
- A member that is to restart for a repair leaves first (`restarts.py`).
- If a follower has promised a higher epoch, the primary raises its own within the same leadership.
- Rule 3: the commit index is recorded periodically, which exposes a log restored from an old copy
  even when no other node is left.
- Rule 8: `on_single_copy` decides whether the set may shrink to one. With "spare", the DR node
  catches up and replaces the lost member in a single change.
"""

from __future__ import annotations

from collections.abc import Mapping

from replication.identity import DATA, DR
from replication.protocol.effects import Membership as MembershipChanged
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.progress import Progress, Stage
from replication.protocol.restarts import Restarts
from replication.register import RegisterValue

SINGLE_COPY_MODES = ("continue", "pause", "spare")
COMMIT_NOTE = "what is committed"
DEGRADE = "`exctl cluster degrade --accept-single-copy`"


class Membership:
    """Proposes changes to the in-sync set."""

    def __init__(self, state: NodeState, primary: Primary) -> None:
        self._state = state
        self._primary = primary
        self._restarts = Restarts(state, primary)
        self._noted_ns = state.now_ns  # when the register last learned what is committed
        self.pause = ""  # why commits wait for another copy; "" = not paused

    def on_tick(self, *, is_offered: bool = False) -> None:
        """Propose the next change, if one is due and none is under way.

        While the lead is offered to another node, a change would race that node's takeover.
        """
        state = self._state
        if state.change.pending is None and state.register_healthy and not is_offered:
            self._restarts.on_tick(one_is_enough=self._one_is_enough())
            self._next()
        self._alarms()

    def changed(self, old: RegisterValue, what: str) -> None:
        """The register has a new value under this leadership."""
        state = self._state
        new = state.register
        self._noted_ns = state.now_ns
        if what != COMMIT_NOTE:
            state.out.append(MembershipChanged(new, what))
        if new.epoch != old.epoch:
            state.promise(new.epoch)
            state.epoch = new.epoch
            for name in state.links:
                peer = self._primary.peers.get(name)
                if peer is None or peer.stage is Stage.WAITING:
                    self._primary.ask_hello(name, "a higher epoch of the same leadership")
        for peer in self._primary.peers.values():
            if peer.kind == DR and peer.name not in new.in_sync:
                peer.takes_all = False
        self._primary.advance()
        if len(new.in_sync) == 1:  # start any pause now, so no order enters before the next tick
            self._alarms()

    def _next(self) -> None:
        state, primary = self._state, self._primary
        if primary.bump_to > state.epoch:
            state.propose("a higher epoch", epoch=primary.bump_to)
            return
        in_sync = dict(state.register.in_sync)
        joiner = next((p for p in primary.peers.values() if self._may_join(p)), None)
        if joiner is not None:
            self._expand(in_sync, joiner)
            return
        others = [name for name in in_sync if name != state.me.name]
        silent = [name for name in others if primary.is_gone(name) or primary.is_silent(name)]
        left = {name: inc for name, inc in in_sync.items() if name not in silent}
        if silent and (len(left) > 1 or self._one_is_enough()):
            self._propose(f"{', '.join(silent)} left", left)
        elif len(left) == 1 and not self._one_is_enough():
            self._bring_spare(left)
        elif slow := next(filter(primary.is_too_slow, others), ""):
            del in_sync[slow]
            self._propose(f"{slow} left: its disk is slow", in_sync)
        elif primary.needs_confirmation or self._is_note_due:
            state.propose(COMMIT_NOTE)
        elif self._restarts.chosen in in_sync:
            self._release(self._restarts.chosen, in_sync)

    def _release(self, name: str, in_sync: dict[str, int]) -> None:
        del in_sync[name]
        if len(in_sync) > 1 or self._one_is_enough():
            self._propose(f"{name} left: it restarts for a repair", in_sync)
        else:
            self._bring_spare(in_sync)

    @property
    def _is_note_due(self) -> bool:
        state = self._state
        is_old = state.now_ns - self._noted_ns >= state.timing.commit_note
        return is_old and state.committed > state.register.committed

    # Data nodes that hold everything that may be committed; never a fenced one.
    def _may_join(self, peer: Progress) -> bool:
        state = self._state
        return (
            peer.kind == DATA
            and peer.stage is Stage.STREAMING
            and peer.match >= self._primary.must_hold
            and peer.name not in state.register.fenced
            and state.register.in_sync.get(peer.name) != peer.hello.incarnation
            and not self._primary.is_answerless(peer)
            and not self._primary.is_too_slow(peer.name)
            and peer.name != self._restarts.chosen
        )

    def _expand(self, in_sync: Mapping[str, int], joiner: Progress) -> None:
        kinds = self._state.plan.kind
        me = self._state.me.name  # may itself be a promoted DR node
        kept = {n: inc for n, inc in in_sync.items() if kinds(n) != DR or n == me}
        kept[joiner.name] = joiner.hello.incarnation
        self._propose(f"{joiner.name} joined", kept)

    def _one_is_enough(self) -> bool:
        register = self._state.register
        return (
            register.on_single_copy == "continue"
            or register.single_copy_accepted
            or len(self._state.plan.data_nodes()) == 1
        )

    def _bring_spare(self, left: dict[str, int]) -> None:
        state = self._state
        if state.register.on_single_copy != "spare":
            return
        for peer in self._primary.peers.values():
            if peer.kind != DR or peer.name in state.register.fenced:
                continue
            if peer.name in {*left, self._restarts.chosen} or peer.stage is not Stage.STREAMING:
                continue
            peer.takes_all = True
            if peer.match >= self._primary.must_hold and not self._primary.is_answerless(peer):
                incarnation = peer.hello.incarnation
                self._propose(f"spare {peer.name} joined", {**left, peer.name: incarnation})
                return

    def _propose(self, what: str, in_sync: dict[str, int]) -> None:
        if self._state.recall("the cluster is changing"):
            return  # more may have been committed than a joiner holds; the next tick decides again
        accepted = self._state.register.single_copy_accepted and len(in_sync) == 1
        self._state.propose(what, in_sync=in_sync, single_copy_accepted=accepted)

    def _alarms(self) -> None:
        state = self._state
        text, waits = "", False
        copies = len(state.register.in_sync)
        if copies == 1 and len(state.plan.data_nodes()) > 1:
            waits = not self._primary.may_commit
            text = "one copy of the log is left: the next loss of a disk loses orders"
            if state.is_promoted and not state.register.single_copy_accepted:
                text += f". Should it start again, it waits for another node, but after {DEGRADE}"
            if waits:
                mode = state.register.on_single_copy
                text = (
                    f"one copy of the log is left and on_single_copy is {mode!r}: nothing is "
                    f"acknowledged until another node is level, or {DEGRADE}"
                )
        elif silent := set(filter(self._primary.is_silent, self._primary.counted())):
            # A pause ends sessions. If two copies answer, commits wait only for the shrink.
            waits = not self._one_is_enough() and len(state.register.in_sync.keys() - silent) <= 1
            text = "a member of the in-sync set is silent; acknowledgements wait for it"
            if waits:
                text += f", or for {DEGRADE}"
        state.alarm("COPIES", text)
        # Without a register quorum another node may lead, so report a lost lease, not a pause.
        self.pause = text if waits and state.register_healthy else ""
