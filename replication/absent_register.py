"""The register of a non-voting node, which refuses every change."""

from __future__ import annotations

from collections.abc import Callable

from replication.register import RegisterError, RegisterStatus, RegisterValue


class AbsentRegister:
    """The `ConsensusRegister` of a node without a vote: it keeps its initial value for ever."""

    def __init__(self, initial: RegisterValue) -> None:
        self._initial = initial

    def read(self) -> RegisterValue:
        """The initial value: nothing newer is known here."""
        return self._initial

    def compare_and_set(self, expected_version: int, new: RegisterValue) -> bool:
        """Always raise RegisterError."""
        raise RegisterError("this node has no vote in the register")

    def watch(self, on_change: Callable[[RegisterValue], None]) -> None:
        """Nothing ever changes."""

    def status(self) -> RegisterStatus:
        """Always unhealthy, because this node has no vote."""
        return RegisterStatus(healthy=False, voters=0, leader="")

    def close(self) -> None:
        """No-op: there is nothing to release."""
