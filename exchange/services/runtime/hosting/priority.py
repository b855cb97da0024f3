"""A process of consumers yields the CPU only while it keeps up.

The native loops take whatever CPU they get, since they then make smaller entries. On shared cores,
consumers that always yielded would fall behind at half the rate that they can sustain.

Only the session's nice value changes, because without privileges a process cannot lower its own.
Under systemd that has no effect, and the units' weights apply.
"""

from __future__ import annotations

import asyncio
import math
import os
import time
from collections.abc import Iterable
from typing import Final

from storage.platform import set_session_nice

HOLD_S: Final = 30.0
"""How long it has to keep up before it yields again."""


class ConsumerPriority:
    """Raises the priority of this process's session while one of its services is late.

    Args:
        nice: what the process has added to its nice value.
    """

    def __init__(self, nice: int) -> None:
        self._low_nice = os.nice(0)
        self._full_nice = max(self._low_nice - nice, 0)
        self._session_nice = self._low_nice
        self._earlier_newest_seq = 0
        self._late_at = -math.inf

    async def review(self, seqs: Iterable[int | None], newest_seq: int) -> None:
        """Call it about once a second. A service is late if it lacks an event of the last call.

        Args:
            seqs: the services' positions; None for one that follows no stream.
        """
        now = time.monotonic()
        if any(seq is not None and seq < self._earlier_newest_seq for seq in seqs):
            self._late_at = now
        self._earlier_newest_seq = newest_seq
        wanted = self._full_nice if now < self._late_at + HOLD_S else self._low_nice
        if wanted != self._session_nice:
            self._session_nice = wanted
            await asyncio.to_thread(set_session_nice, "self", wanted)
