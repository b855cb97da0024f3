"""The event below which a node has pruned on purpose.

A history that begins above it has a gap, such as a peer's snapshot leaves, and the node copies the
missing events. One that begins at it is as long as this node's retention wants, or as that of a
peer which lacks nothing.
"""

from __future__ import annotations

import threading
from typing import Final

from storage.meta import LmdbMeta

EVENT_FLOOR_KEY: Final = "event_floor"
ADOPTED_FLOOR_KEY: Final = "event_floor_adopted"


class EventFloor:
    """The first event that retention or an operator has not given up, stored in the metadata.

    Attributes:
        seq: 1 if nothing was pruned.
    """

    def __init__(self, meta: LmdbMeta) -> None:
        self._meta = meta
        self._raising = threading.Lock()
        self.seq = int(meta.get(EVENT_FLOOR_KEY) or 1)

    @property
    def proven_seq(self) -> int:
        """The floor; but 1 while it is an adopted one, which may hide the gap of a rebuild."""
        return 1 if self.seq == int(self._meta.get(ADOPTED_FLOOR_KEY) or 0) else self.seq

    def adopt(self, first_seq: int) -> None:
        """Record the floor of a directory that has none, at its first event; 0 = it has no event.

        Release 0.5.0 and earlier recorded no floor, and may have pruned to make room. Call it
        before a snapshot can be installed, whose gap would otherwise pass for such pruning.
        """
        if self._meta.get(EVENT_FLOOR_KEY) is None:
            self.seq = max(first_seq, 1)
            value = b"%d" % self.seq
            self._meta.put_many({EVENT_FLOOR_KEY: value, ADOPTED_FLOOR_KEY: value})

    def raise_to(self, seq: int) -> None:
        """Give up the events below `seq`. Call it before deleting them. Durable on return."""
        with self._raising:
            if seq > self.seq:
                self._meta.put_many({EVENT_FLOOR_KEY: b"%d" % seq})
                self.seq = seq
