"""Restarts for a repair: the primary permits one follower at a time, out of the in-sync set."""

from __future__ import annotations

from replication.identity import DR
from replication.protocol.messages import MayRestart
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary


class RepairRestartScheduler:
    """Chooses which follower may restart to repair its data, and sends it the permission.

    One instance serves one leadership.

    Attributes:
        chosen: the follower that the primary keeps out of the in-sync set, or "".
    """

    def __init__(self, state: NodeState, primary: Primary) -> None:
        self._state = state
        self._primary = primary
        self.chosen = ""
        self._permitted_ns = 0  # when MayRestart was last sent to it; 0 = not yet

    def on_tick(self, *, one_is_enough: bool) -> None:
        """Choose a follower, and permit its restart once commits do not need it.

        No register change may be pending.
        """
        state = self._state
        primary = self._primary
        requesters = primary.needing_restart()
        is_choice_binding = self._permitted_ns and self.chosen in requesters
        if not is_choice_binding:
            dispensable = (
                name for name in requesters if self._can_spare(name, one_is_enough=one_is_enough)
            )
            self.chosen = next(dispensable, "")
            self._permitted_ns = 0
        if not self.chosen or self.chosen in state.register.in_sync or not primary.may_commit:
            return
        if state.now_ns - self._permitted_ns > state.timing.retry:
            self._permitted_ns = state.now_ns
            state.send(self.chosen, MayRestart())

    def _can_spare(self, name: str, *, one_is_enough: bool) -> bool:
        """Whether the cluster can do without a follower while it restarts."""
        state = self._state
        primary = self._primary
        register = state.register
        staying = {state.me.name, *primary.answering_members()} - {name}
        expected = {*state.plan.data_nodes(), *register.in_sync} - {name, *register.fenced}
        if not expected <= staying:
            return False
        if len(staying) > 1:
            return True
        # Only this node would stay in sync, so the answer depends on the DR nodes.
        dr_answers = [
            node.name in primary.peers and not primary.is_unresponsive(primary.peers[node.name])
            for node in state.plan.nodes
            if node.kind == DR and node.name not in {name, *register.fenced}
        ]
        if one_is_enough:
            return all(dr_answers)
        return register.on_single_copy == "spare" and name in register.in_sync and any(dr_answers)
