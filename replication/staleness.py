"""Track the staleness of a follower's reads.

Under load a follower is never exactly level, so this records when the primary was where the
follower is now.
"""

from __future__ import annotations

from collections import deque
from typing import Final

APART_NS: Final = 5_000_000
"""Minimum interval between samples, which bounds the error of the reported age."""

KEPT: Final = 4_096
"""Most samples kept. Dropping older ones can only overstate the staleness."""


class StalenessTracker:
    """Tracks how stale a follower's reads are, from the primary's reported commit indexes.

    It timestamps each of those indexes until this node reaches it.

    While this node leads itself, `since_ns` is set from outside.
    """

    def __init__(self, now_ns: int) -> None:
        self.since_ns = now_ns
        """Everything that was committed by then is committed here."""
        self._ahead: deque[tuple[int, int]] = deque(maxlen=KEPT)  # (when it was said, index)

    def heard(self, now_ns: int, committed: int, reached: int) -> None:
        """Record the primary's commit index (`committed`) and this node's (`reached`)."""
        ahead = self._ahead
        while ahead and ahead[0][1] <= reached:
            self.since_ns = max(self.since_ns, ahead.popleft()[0])
        if committed <= reached:
            self.since_ns = max(self.since_ns, now_ns)
        elif not ahead or now_ns - ahead[-1][0] >= APART_NS:
            ahead.append((now_ns, committed))
