"""Which commands of members are admitted while the node is at its memory limit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from exchange.errors import Overloaded
from exchange.model.command import LOWERS_RISK, CommandKind
from exchange.model.wire.codec import command_kinds

SPARE_COMMANDS = 100_000
"""Each cancel uses an id, so a member gets only this many more than there are orders."""

_ADMITTED = LOWERS_RISK | {CommandKind.SESSION_OPENED}


class MemoryGate:
    """Refuses members' commands that need memory while the node is at its memory limit.

    It is open until the capacity watch closes it. Event loop thread.
    """

    def __init__(self, on_change: Callable[[], None] = lambda: None) -> None:
        self._on_change = on_change
        self.is_closed = False
        self._allowance = 0
        self._taken: Counter[int] = Counter()

    def set(self, *, closed: bool, orders: int) -> None:
        """Close or open the gate; `orders` is how many the engine holds."""
        if closed != self.is_closed:
            self.is_closed = closed
            self._allowance = orders + SPARE_COMMANDS
            self._taken.clear()
            self._on_change()

    def admit(self, member_id: int, body: bytes, count: int) -> None:
        """Raise Overloaded for what a closed gate refuses; operators (0) always pass."""
        if not (self.is_closed and member_id):
            return
        if not command_kinds(body) <= _ADMITTED:
            why = "new orders and replaces are refused; cancels still work"
        elif self._taken[member_id] >= self._allowance:
            why = f"you have sent {self._allowance} cancels since; ask an operator to cancel"
        else:
            self._taken[member_id] += count
            return
        text = f"the primary is at its memory limit: {why}"
        raise Overloaded("MEMORY_FULL", text, retry_after_ms=5000)
