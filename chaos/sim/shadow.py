"""Compare the native log machine with the Python protocol, input by input (invariant I16)."""

from __future__ import annotations

from collections.abc import Callable
from copy import copy, deepcopy
from typing import Any

from chaos.sim.checks import Violation
from replication.protocol import effects as e
from replication.protocol.log_tail import JournalView
from replication.protocol.messages import encode
from replication.protocol.native_grant import NativeGrant
from replication.protocol.node_state import never
from replication.protocol.replica import Replica

Input = Callable[[Replica], list[e.Effect]]


class ShadowReplica:
    """A Python copy of the replica that runs beside the native log machine, to compare them.

    It is taken at the start of a grant.
    """

    def __init__(self, replica: Replica, log: JournalView, grant: NativeGrant) -> None:
        state = replica._state  # noqa: SLF001
        recent = state.tail._recent  # noqa: SLF001
        given: dict[int, Any] = {id(log): log, id(state.chance): never, id(recent): copy(recent)}
        unchanging = (state.me, state.plan, state.timing, state.register, *state.links.values())
        self.replica = deepcopy(replica, given | {id(one): one for one in unchanging})
        self._name, self._leads, self._committed = state.me.name, grant.leads, grant.committed
        for peer, link in state.links.items():
            if (peer, link.generation) not in grant.links:
                self.replica.on_link_down(state.now_ns, peer, link.generation)

    def compare(self, given: Input | None, frames: list[tuple[str, bytes]], committed: int) -> None:
        """Check the machine's response to an input; None = it was to do nothing."""
        expected = []
        for effect in given(self.replica) if given else ():
            if isinstance(effect, e.SendMessage):
                expected.append((effect.peer, encode(effect.envelope)))
            elif isinstance(
                effect, e.WriteEntries
            ):  # a follower stores this index with the entries
                self._committed = effect.committed
            elif not isinstance(effect, e.Committed | e.SetAlarm):
                raise Violation("I16", f"{self._name}: the machine took what causes {effect}")
        if self._leads:
            self._committed = self.replica.committed_index
        self._same("commit index", committed, self._committed)
        self._same("frames", sorted(frames), sorted(expected))

    def compare_adopted(self, replica: Replica) -> None:
        """Check the real replica, just after it has adopted the machine's progress."""
        self._same("adopted last index", replica.last_index, self.replica.last_index)
        self._same("adopted commit index", replica.committed_index, self.replica.committed_index)

    def _same(self, what: str, native: object, python: object) -> None:
        if native != python:
            raise Violation("I16", f"{self._name}: {what}: {native} natively, {python} in Python")
