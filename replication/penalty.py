"""A delay that grows with each failure and fades slowly, which keeps flapping from the register.

The register's journal is never compacted, so whatever a flapping node or link can repeat must
become rare. If each repeat first waits for the penalty, repeats settle at about one an hour,
however fast the flapping is. The first few hardly wait at all.
"""

from __future__ import annotations

from typing import Final

STEP_NS: Final = 1_000_000_000
FORGIVEN_EVERY_NS: Final = 3_600 * STEP_NS
"""The penalty shrinks by one step in this time."""


class Penalty:
    """A delay in ns that each failure lengthens, and time shortens.

    Args:
        free_steps: so many recent failures cause no delay.
    """

    def __init__(self, free_steps: int = 0) -> None:
        self._credit_ns = free_steps * STEP_NS
        self._level_ns = 0
        self._raised_ns = 0

    def delay_ns(self, now_ns: int) -> int:
        return max(self._level_at(now_ns) - self._credit_ns, 0)

    def add(self, now_ns: int, steps: int = 1) -> None:
        """Record a failure."""
        self._level_ns = self._level_at(now_ns) + steps * STEP_NS
        self._raised_ns = now_ns

    def _level_at(self, now_ns: int) -> int:
        forgiven_ns = (now_ns - self._raised_ns) * STEP_NS // FORGIVEN_EVERY_NS
        return max(self._level_ns - forgiven_ns, 0)
