"""The primary lets followers restart for a repair: one at a time, and outside the in-sync set."""

from __future__ import annotations

from replication.identity import DR
from replication.protocol.messages import MayRestart
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary


class Restarts:
    """Chooses the follower, during one leadership.

    Attributes:
        chosen: the follower that `Membership` is to keep out of the in-sync set, or "".
    """

    def __init__(self, state: NodeState, primary: Primary) -> None:
        self._state, self._primary = state, primary
        self.chosen = ""
        self._permitted_ns = 0

    def on_tick(self, *, one_is_enough: bool) -> None:
        """Choose, and permit once commits do not need that node. No change may be pending."""
        state, primary = self._state, self._primary
        asking = primary.needing_restart()
        if not (self._permitted_ns and self.chosen in asking):
            spared = (one for one in asking if self._is_spared(one, one_is_enough=one_is_enough))
            self.chosen, self._permitted_ns = next(spared, ""), 0
        is_out = self.chosen and self.chosen not in state.register.in_sync and primary.may_commit
        if is_out and state.now_ns - self._permitted_ns > state.timing.retry:
            self._permitted_ns = state.now_ns
            state.send(self.chosen, MayRestart())

    def _is_spared(self, name: str, *, one_is_enough: bool) -> bool:
        state, primary, register = self._state, self._primary, self._state.register
        staying = {state.me.name, *primary.answering()} - {name}
        if {*state.plan.data_nodes(), *register.in_sync} - {name, *staying, *register.fenced}:
            return False
        if len(staying) > 1:
            return True
        remotes = [
            one.name in primary.peers and not primary.is_answerless(primary.peers[one.name])
            for one in state.plan.nodes
            if one.kind == DR and one.name not in {name, *register.fenced}
        ]
        if one_is_enough:
            return all(remotes)
        return register.on_single_copy == "spare" and name in register.in_sync and any(remotes)
