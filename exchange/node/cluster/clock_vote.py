"""Decide from the other voters' clocks whether this node's can be trusted. No I/O."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import combinations
from typing import NamedTuple

DRIFT = 2e-4
"""How fast two clocks may run apart. An old reading becomes less exact at this rate."""


class ClockReading(NamedTuple):
    """A reading of a voter's wall clock, relative to this machine's monotonic clock.

    So it outlasts its peer, and steps of our own clock.

    Attributes:
        base_ns: the time by which it stamps entries, minus the monotonic time here.
        step_ns: a step of its system clock that the stamps do not follow yet.
        error_ns: half the round trip.
        taken_ns: monotonic.
    """

    base_ns: int
    step_ns: int = 0
    error_ns: int = 0
    taken_ns: int = 0

    def aged(self, now_ns: int) -> ClockReading:
        """This reading, with the error that clock drift has added by now."""
        error_ns = self.error_ns + int((now_ns - self.taken_ns) * DRIFT)
        return self._replace(error_ns=error_ns, taken_ns=now_ns)

    @property
    def stepped(self) -> ClockReading:
        """The clock once it has followed its step."""
        return self._replace(base_ns=self.base_ns + self.step_ns, step_ns=0)

    def agrees(self, other: ClockReading, tolerance_ns: int) -> bool:
        """Whether the two may be within the tolerance. Network delay never makes an outlier."""
        return abs(self.base_ns - other.base_ns) <= tolerance_ns + self.error_ns + other.error_ns


def better(old: ClockReading | None, new: ClockReading) -> ClockReading:
    """Keep the earlier reading while it is more exact and the new one does not contradict it."""
    if old is None or old.aged(new.taken_ns).error_ns >= new.error_ns:
        return new
    return old._replace(step_ns=new.step_ns) if new.agrees(old.aged(new.taken_ns), 0) else new


class ClockVerdict(NamedTuple):
    """Whether a node's clock agrees with the other voters', and whether the node may lead.

    Attributes:
        difference: in words; "" if it agrees with another voter, or knows of none.
        is_outvoted: the two others agree with each other.
        may_lead: False also without a majority, for the clock that is furthest ahead. Market time
            cannot go back, so a fast clock does lasting harm and a slow one does not.
    """

    difference: str = ""
    is_outvoted: bool = False
    may_lead: bool = True


def judge(own: ClockReading, peers: Mapping[str, ClockReading], tolerance_ns: int) -> ClockVerdict:
    """Compare one clock with the others that are known."""
    if not peers or any(own.agrees(peer, tolerance_ns) for peer in peers.values()):
        return ClockVerdict()
    is_outvoted = any(a.agrees(b, tolerance_ns) for a, b in combinations(peers.values(), 2))
    leads_ns = {name: own.base_ns - peer.base_ns for name, peer in sorted(peers.items())}
    difference = " and ".join(
        f"{abs(ns) / 1e9:,.1f} s {'ahead of' if ns > 0 else 'behind'} {name}"
        for name, ns in leads_ns.items()
    )
    return ClockVerdict(difference, is_outvoted, not is_outvoted and min(leads_ns.values()) < 0)
