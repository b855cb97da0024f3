"""Notices that this process was suspended, as it is in a memory snapshot of its machine."""

from __future__ import annotations

import asyncio
import time

GAP_S = 30.0
"""Longer than a live migration's pause, or a correction of a synchronised clock."""
TICK_S = 1.0


def _machine_s() -> float:
    """The machine's own clock, also where a simulation has replaced `time.time`."""
    return time.clock_gettime(time.CLOCK_REALTIME)


class SuspendWatch:
    """Detects that this process was suspended and resumed, as in a VM snapshot.

    A resumed process finds that the wall clock has jumped, once its machine has set it.
    """

    def __init__(self) -> None:
        self._seen_s, self._resumed_ns = _machine_s(), 0

    def resumed_ns(self) -> int:
        """The Unix time of the last resumption; 0 if there was none. Needs `run` to be running."""
        before_s, self._seen_s = self._seen_s, _machine_s()
        if self._seen_s - before_s > GAP_S:
            self._resumed_ns = time.time_ns()
        return self._resumed_ns

    async def run(self) -> None:
        """Read the clock until cancelled."""
        while True:
            self.resumed_ns()
            await asyncio.sleep(TICK_S)
