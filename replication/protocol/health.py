"""What each data node reports about its ability to serve, and how the reports compare."""

from __future__ import annotations

from typing import Final, NamedTuple

from replication.identity import DATA, REPLICA
from replication.protocol.messages import Health
from replication.protocol.node_state import NodeState
from replication.protocol.timing import MS

REPORT_NS: Final = 250 * MS
REPORT_LASTS_NS: Final = 2_000 * MS
PERMIT_LASTS_NS: Final = 2 * REPORT_NS

SLOW_NS: Final = 50 * MS
SLOW_FACTOR: Final = 4
"""A disk is much slower than another if all its recent flushes exceed both of these."""

RECOVERED_NS: Final = 5_000 * MS
"""A slow disk has recovered once it has stayed within half those limits for this long."""

ALARM_NS: Final = 100 * MS
"""Flushes that stay above this raise an alarm even if no other disk is quicker."""


class Vitals(NamedTuple):
    """What the shell measures on its own node.

    Attributes:
        least_flush_ns, usual_flush_ns: minimum and median of recent flushes; 0 = not known.
        is_full: free disk space is below the reserve, so orders are refused.
        has_room: it is clearly above the reserve.
        hears_gateways: a gateway has just reported to this node.
        misses_gateways: none has for some time, and no order has arrived directly.
    """

    least_flush_ns: int = 0
    usual_flush_ns: int = 0
    is_full: bool = False
    has_room: bool = True
    hears_gateways: bool = False
    misses_gateways: bool = False


def is_much_slower(least_ns: int, others_usual_ns: int) -> bool:
    """Compare one disk's minimum flush time with another's median.

    The minimum rises later and falls sooner than the median, so disks that slow down or recover
    together never seem to differ.
    """
    return others_usual_ns > 0 and least_ns > max(SLOW_NS, SLOW_FACTOR * others_usual_ns)


class HealthWatch:
    """This node's vitals and, on a primary, its peers' reports. It outlives a leadership.

    Attributes:
        slow: the peers whose disks are much slower, and when each was last seen so.
        rest_until_ns: until when the cluster's rate limit forbids a planned hand-over.
        rest_ns: the length of the last rest that this node began.
        needs_restart: whether this node asks for a restart, to repair its data.
        restart_requests: the peers that do. A request lasts until it is withdrawn or the link ends.
    """

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self.own = Vitals()
        self.slow: dict[str, int] = {}
        self.rest_until_ns = self.rest_ns = 0
        self.needs_restart = False
        self.restart_requests: set[str] = set()
        self._permitted_until_ns = 0
        self._reports: dict[str, tuple[int, Health]] = {}

    def on_vitals(self, vitals: Vitals) -> None:
        """Take a measurement, and pass it on to the primary."""
        state, self.own = self._state, vitals
        if vitals.least_flush_ns > ALARM_NS:
            text = f"flushes take over {ALARM_NS // MS} ms here: check this node's disk"
            state.alarm("SLOW_DISK", text)
        elif vitals.usual_flush_ns <= ALARM_NS:
            state.alarm("SLOW_DISK", "")
        if state.me.kind == DATA:
            self._report()

    def ask_restart(self, *, is_needed: bool) -> None:
        """Make, repeat or withdraw this node's request."""
        self.needs_restart = is_needed
        if not is_needed:
            self._permitted_until_ns = 0
        if self._state.me.kind != REPLICA:
            self._report()

    def on_may_restart(self) -> None:
        """The primary permits it, and repeats that for as long as it holds."""
        if self.needs_restart:
            self._permitted_until_ns = self._state.now_ns + PERMIT_LASTS_NS

    @property
    def may_restart(self) -> bool:
        """Whether to restart now. No commit ever waits for a read replica."""
        is_permitted = self._state.now_ns < self._permitted_until_ns
        return self.needs_restart and (is_permitted or self._state.me.kind == REPLICA)

    def _report(self) -> None:
        state, own = self._state, self.own
        if not state.understands(state.primary, Health):
            return
        is_clock_good = not (state.is_clock_wrong or state.is_clock_unchecked)
        report = Health(
            least_flush_ns=own.least_flush_ns,
            usual_flush_ns=own.usual_flush_ns,
            has_room=own.has_room,
            hears_gateways=own.hears_gateways,
            may_lead=state.register_healthy and is_clock_good,
            rest_ns=max(self.rest_until_ns - state.now_ns, 0),
            needs_restart=self.needs_restart,
        )
        state.send(state.primary, report)

    def on_report(self, name: str, report: Health) -> None:
        """As primary: take a peer's report, and judge its disk."""
        state = self._state
        self._reports[name] = state.now_ns, report
        if report.needs_restart:
            self.restart_requests.add(name)
        else:
            self.restart_requests.discard(name)
        if report.rest_ns:
            self.rest_until_ns = max(self.rest_until_ns, state.now_ns + report.rest_ns)
        if not report.usual_flush_ns:
            return
        times = [one.usual_flush_ns for one in (*self.reports().values(), report)]
        best_ns = min(filter(None, [self.own.usual_flush_ns, *times]))
        judged_ns = 2 * report.usual_flush_ns if name in self.slow else report.least_flush_ns
        if is_much_slower(judged_ns, best_ns):
            if name not in self.slow:
                state.alarm(
                    f"SLOW_MEMBER_{name}",
                    f"{name} flushes in {report.usual_flush_ns // MS} ms, another node in "
                    f"{best_ns / MS:.1f} ms: check its disk. Orders wait for it unless two "
                    "quicker copies are in sync",
                )
            self.slow[name] = state.now_ns
        elif name in self.slow and state.now_ns - self.slow[name] > RECOVERED_NS:
            del self.slow[name]
            state.alarm(f"SLOW_MEMBER_{name}", "")

    def reports(self) -> dict[str, Health]:
        """The recent reports, by peer."""
        oldest_ns = self._state.now_ns - REPORT_LASTS_NS
        return {name: one for name, (at_ns, one) in self._reports.items() if at_ns >= oldest_ns}

    def forget_peers(self) -> None:
        """The leadership is over."""
        self._reports.clear()
        self.slow.clear()
        self.restart_requests.clear()
