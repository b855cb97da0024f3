"""Measure the services' lag during `exchange bench`, and decide whether they keep up."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from exchange.api.v1.runtime_service_pb2 import ServiceStatus

SAMPLE_S = 0.5
HEARTBEAT_S = 1.2
"""A service's reported position may be this old."""

LAG_S = 0.4
GROWTH = 0.02
"""A lag is bounded if it ends below LAG_S and this share of the run: 1 s after 30 s."""

PACED_S = 0.8
"""So is one below this, since consumers wait for long pages at any rate."""

END_SHARE = 0.1


class LagWatch:
    """Tracks each service's lag behind the event stream during one step of `exchange bench`.

    A lag is in seconds of that step's events.
    """

    def __init__(self) -> None:
        self._log: list[tuple[float, int]] = []
        self._samples: defaultdict[str, list[tuple[float, int, int]]] = defaultdict(list)
        self._stopped: set[str] = set()

    def add(self, now: float, last_seq: int, services: Iterable[ServiceStatus]) -> None:
        """Note the log's newest event and the services' positions."""
        self._log.append((now, last_seq))
        for row in services:
            if row.state in {"failed", "lost"}:
                self._stopped.add(row.name)
            elif row.HasField("seq"):
                self._samples[row.name].append((now, row.lag_events, last_seq - row.seq))

    def lags_s(self) -> dict[str, float]:
        """Each service's least lag near the end; one that stores in bursts has peaks."""
        elapsed_s = self._elapsed_s
        if not elapsed_s or self._log[-1][1] == self._log[0][1]:
            return {}
        per_s = (self._log[-1][1] - self._log[0][1]) / elapsed_s
        since = self._log[-1][0] - max(END_SHARE * elapsed_s, 1.5 * SAMPLE_S)
        return {
            name: min(
                max(reported / per_s, seen / per_s - HEARTBEAT_S)
                for time, reported, seen in samples
                if time >= min(since, samples[-1][0])
            )
            for name, samples in self._samples.items()
        }

    def behind(self) -> list[str]:
        """The services that did not keep up, or failed."""
        limit_s = max(LAG_S + GROWTH * self._elapsed_s, PACED_S)
        return sorted(self._stopped | {name for name, s in self.lags_s().items() if s > limit_s})

    @property
    def _elapsed_s(self) -> float:
        return self._log[-1][0] - self._log[0][0] if self._log else 0.0
