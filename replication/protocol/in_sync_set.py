"""The primary's changes to the in-sync set, proposed to the register one at a time.

- Rule 2: a member counts until the register commits its removal. A joiner must hold every committed
  entry and counts from the proposal on.
- Rule 17: a late or flapping member stays out while two copies remain (`late_members.py`).
- A member that is to restart for a repair leaves first (`repair_restarts.py`).
- If a follower has promised a higher epoch, the primary raises its own within the same leadership.
- Rule 3: the commit index is recorded periodically, which exposes a log restored from an old copy
  even when no other node is left.
- Rule 8: `on_single_copy` decides whether the set may shrink to one. With "spare", the DR node
  catches up and replaces the lost member in a single change.
"""

from __future__ import annotations

from collections.abc import Mapping

from replication.identity import DATA, DR
from replication.protocol.effects import MembershipChanged
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.repair_restarts import RepairRestartScheduler
from replication.register import RegisterValue

SINGLE_COPY_MODES = ("continue", "pause", "spare")
COMMIT_NOTE = "what is committed"
DEGRADE = "`exctl cluster degrade --accept-single-copy`"


class InSyncSetManager:
    """Proposes the primary's changes to the in-sync set: joins, removals and spares."""

    def __init__(self, state: NodeState, primary: Primary) -> None:
        self._state = state
        self._primary = primary
        self._restarts = RepairRestartScheduler(state, primary)
        self._noted_ns = state.now_ns  # when the register last recorded the commit index
        self.pause = ""  # why commits wait for another copy; "" = not paused

    def on_tick(self, *, is_offered: bool = False) -> None:
        """Propose the next change, if one is due and none is under way.

        While the lead is offered to another node, a change would race that node's takeover.
        """
        state = self._state
        if state.change.pending is None and state.register_healthy and not is_offered:
            self._restarts.on_tick(one_is_enough=self._state.one_copy_is_enough)
            self._propose_next_change()
        self._update_alarm()

    def on_register_changed(self, old: RegisterValue, what: str) -> None:
        """Handle a new register value under this leadership; `what` describes the change."""
        state = self._state
        new = state.register
        self._noted_ns = state.now_ns
        if what != COMMIT_NOTE:
            state.out.append(MembershipChanged(new, what))
        for name in sorted(old.in_sync.keys() - {*new.in_sync, *new.fenced, self._restarts.chosen}):
            self._primary.members.on_departure(name)
        if new.epoch != old.epoch:
            state.promise(new.epoch)
            state.epoch = new.epoch
            for name in state.links:
                peer = self._primary.peers.get(name)
                if peer is None or peer.stage is Stage.WAITING:
                    self._primary.ask_hello(name, "a higher epoch of the same leadership")
        for peer in self._primary.peers.values():
            if peer.kind == DR and peer.name not in new.in_sync:
                peer.gets_uncommitted = False
        self._primary.advance()
        if len(new.in_sync) == 1:  # Start any pause now, so no order enters before the next tick.
            self._update_alarm()

    def _propose_next_change(self) -> None:
        """Propose the most urgent change that is due, if there is one."""
        state = self._state
        primary = self._primary
        if primary.required_epoch > state.epoch:
            state.propose("a higher epoch", epoch=primary.required_epoch)
            return
        in_sync = dict(state.register.in_sync)
        followers = [name for name in in_sync if name != state.me.name]
        silent = [name for name in followers if primary.has_failed(name)]
        remaining = {
            name: incarnation for name, incarnation in in_sync.items() if name not in silent
        }
        for peer in primary.peers.values():
            if self._may_join(peer):
                self._propose_join(remaining, peer)
                return
        if silent and (len(remaining) > 1 or self._state.one_copy_is_enough):
            self._propose(f"{', '.join(silent)} left", remaining)
            return
        if len(remaining) == 1 and not self._state.one_copy_is_enough:
            self._bring_in_spare(remaining)
            return
        for name in followers:
            if primary.is_too_slow(name):
                del in_sync[name]
                self._propose(f"{name} left: it acknowledges late", in_sync)
                return
        if primary.needs_confirmation or self._is_note_due:
            state.propose(COMMIT_NOTE)
        elif self._restarts.chosen in in_sync:
            self._release_for_restart(self._restarts.chosen, in_sync)

    def _release_for_restart(self, name: str, in_sync: dict[str, int]) -> None:
        del in_sync[name]
        if len(in_sync) > 1 or self._state.one_copy_is_enough:
            self._propose(f"{name} left: it restarts for a repair", in_sync)
        else:
            self._bring_in_spare(in_sync)

    @property
    def _is_note_due(self) -> bool:
        state = self._state
        is_old = state.now_ns - self._noted_ns >= state.timing.commit_note
        return is_old and state.committed > state.register.committed

    def _may_join(self, peer: FollowerProgress) -> bool:
        """Whether a peer is a healthy, unfenced data node that holds all that may be committed."""
        state = self._state
        return (
            peer.kind == DATA
            and peer.stage is Stage.STREAMING
            and peer.match >= self._primary.join_index
            and peer.name not in state.register.fenced
            and state.register.in_sync.get(peer.name) != peer.hello.incarnation
            and not self._primary.is_unresponsive(peer)
            and not self._primary.is_too_slow(peer.name)
            and peer.name != self._restarts.chosen
        )

    def _propose_join(self, in_sync: Mapping[str, int], joiner: FollowerProgress) -> None:
        """Add a data node to `in_sync`, and drop any spare. A promoted DR node keeps itself."""
        state = self._state
        members = {
            name: incarnation
            for name, incarnation in in_sync.items()
            if state.plan.kind(name) != DR or name == state.me.name
        }
        members[joiner.name] = joiner.hello.incarnation
        left = [
            name
            for name in state.register.in_sync
            if name not in members and state.plan.kind(name) == DATA
        ]
        suffix = f", {', '.join(left)} left" if left else ""
        self._propose(f"{joiner.name} joined{suffix}", members)

    def _bring_in_spare(self, remaining: dict[str, int]) -> None:
        """In "spare" mode, stream all entries to a DR node, and add it once it has caught up."""
        state = self._state
        primary = self._primary
        if state.register.on_single_copy != "spare":
            return
        for peer in primary.peers.values():
            if peer.kind != DR or peer.stage is not Stage.STREAMING:
                continue
            if peer.name in {*state.register.fenced, *remaining, self._restarts.chosen}:
                continue
            peer.gets_uncommitted = True
            if peer.match >= primary.join_index and not primary.is_unresponsive(peer):
                members = {**remaining, peer.name: peer.hello.incarnation}
                self._propose(f"spare {peer.name} joined", members)
                return

    def _propose(self, description: str, in_sync: dict[str, int]) -> None:
        state = self._state
        was_granted = state.recall("the cluster is changing")
        if was_granted:
            # The native machine may have committed more than a joiner holds, so the next tick
            # decides again.
            return
        # An operator's permission to run on one copy ends when another joins (rule 8).
        is_accepted = state.register.single_copy_accepted and len(in_sync) == 1
        state.propose(description, in_sync=in_sync, single_copy_accepted=is_accepted)

    def _update_alarm(self) -> None:
        """Update the COPIES alarm and `pause`."""
        state = self._state
        if len(state.register.in_sync) == 1 and len(state.plan.data_nodes()) > 1:
            text, is_paused = self._single_copy_alarm()
        else:
            text, is_paused = self._silent_member_alarm()
        state.alarm("COPIES", text)
        # Without a register quorum another node may lead, so report a lost lease, not a pause.
        self.pause = text if is_paused and state.register_healthy else ""

    def _single_copy_alarm(self) -> tuple[str, bool]:
        """The alarm text when only this node is in sync, and whether commits are paused."""
        state = self._state
        if not self._primary.may_commit:
            mode = state.register.on_single_copy
            text = (
                f"one copy of the log is left and on_single_copy is {mode!r}: nothing is "
                f"acknowledged until another node is level, or {DEGRADE}"
            )
            return text, True
        text = "one copy of the log is left: the next loss of a disk loses orders"
        if state.is_promoted and not state.register.single_copy_accepted:
            text += f". Should it start again, it waits for another node, but after {DEGRADE}"
        return text, False

    def _silent_member_alarm(self) -> tuple[str, bool]:
        """The alarm text if a member is silent, or "", and whether commits are paused."""
        primary = self._primary
        silent = {name for name in primary.counted_members() if primary.is_silent(name)}
        if not silent:
            return "", False
        text = "a member of the in-sync set is silent; acknowledgements wait for it"
        answering = self._state.register.in_sync.keys() - silent
        # A pause ends sessions. If two copies answer, commits wait only for the shrink.
        if self._state.one_copy_is_enough or len(answering) > 1:
            return text, False
        return f"{text}, or for {DEGRADE}", True
