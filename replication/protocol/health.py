"""Health reports from followers to the primary, and detection of slow disks (rule 17)."""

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


class HealthReadings(NamedTuple):
    """A node's own health measurements: flush times, disk space and contact with gateways.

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


class _ReceivedReport(NamedTuple):
    """A follower's `Health` report, with the time at which the primary received it."""

    received_ns: int
    report: Health


class HealthMonitor:
    """Sends this node's health reports and, on a primary, evaluates those of the followers.

    It outlives a leadership.

    Attributes:
        slow: the peers whose disks are much slower, and when each was last seen so.
        rest_until_ns: until when the cluster's rate limit forbids a planned hand-over.
        rest_ns: the length of the last rest that this node began.
        needs_restart: whether this node asks for a restart, to repair its data.
        restart_requests: the peers that do. A request lasts until it is withdrawn or the link ends.
    """

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self.own = HealthReadings()
        self.slow: dict[str, int] = {}
        self.rest_until_ns = 0
        self.rest_ns = 0
        self.needs_restart = False
        self.restart_requests: set[str] = set()
        self._permitted_until_ns = 0
        self._reports: dict[str, _ReceivedReport] = {}

    def on_vitals(self, vitals: HealthReadings) -> None:
        """Record this node's measurements, update SLOW_DISK, and report to the primary."""
        state = self._state
        self.own = vitals
        if vitals.least_flush_ns > ALARM_NS:
            text = f"flushes take over {ALARM_NS // MS} ms here: check this node's disk"
            state.alarm("SLOW_DISK", text)
        elif vitals.usual_flush_ns <= ALARM_NS:
            state.alarm("SLOW_DISK", "")
        if state.me.kind == DATA:
            self._send_report()

    def ask_restart(self, *, is_needed: bool) -> None:
        """Make, repeat or withdraw this node's request to restart for a repair."""
        self.needs_restart = is_needed
        if not is_needed:
            self._permitted_until_ns = 0
        if self._state.me.kind != REPLICA:
            self._send_report()

    def on_may_restart(self) -> None:
        """Record the primary's permission to restart, which lapses unless it is repeated."""
        if self.needs_restart:
            self._permitted_until_ns = self._state.now_ns + PERMIT_LASTS_NS

    @property
    def may_restart(self) -> bool:
        """Whether to restart now. No commit ever waits for a read replica."""
        is_permitted = self._state.now_ns < self._permitted_until_ns
        return self.needs_restart and (is_permitted or self._state.me.kind == REPLICA)

    def _send_report(self) -> None:
        state = self._state
        if not state.understands(state.primary, Health):
            return
        vitals = self.own
        is_clock_good = not (state.is_clock_wrong or state.is_clock_unchecked)
        report = Health(
            least_flush_ns=vitals.least_flush_ns,
            usual_flush_ns=vitals.usual_flush_ns,
            has_room=vitals.has_room,
            hears_gateways=vitals.hears_gateways,
            may_lead=state.register_healthy and is_clock_good,
            rest_ns=max(self.rest_until_ns - state.now_ns, 0),
            needs_restart=self.needs_restart,
        )
        state.send(state.primary, report)

    def on_report(self, name: str, report: Health) -> None:
        """As primary, record a peer's report and compare its disk with the others."""
        state = self._state
        self._reports[name] = _ReceivedReport(state.now_ns, report)
        if report.needs_restart:
            self.restart_requests.add(name)
        else:
            self.restart_requests.discard(name)
        if report.rest_ns:
            self.rest_until_ns = max(self.rest_until_ns, state.now_ns + report.rest_ns)
        if report.usual_flush_ns:
            self._update_slow(name, report)

    def _update_slow(self, name: str, report: Health) -> None:
        """Mark a peer's disk as slow or as recovered, by comparing it with the fastest disk."""
        state = self._state
        medians_ns = [self.own.usual_flush_ns, report.usual_flush_ns]
        medians_ns += [other.usual_flush_ns for other in self.reports().values()]
        fastest_ns = min(median_ns for median_ns in medians_ns if median_ns)
        was_slow = name in self.slow
        # Doubling the median halves the limits, which a slow disk must meet to recover.
        compared_ns = 2 * report.usual_flush_ns if was_slow else report.least_flush_ns
        if is_much_slower(compared_ns, fastest_ns):
            if not was_slow:
                state.alarm(
                    f"SLOW_MEMBER_{name}",
                    f"{name} flushes in {report.usual_flush_ns // MS} ms, another node in "
                    f"{fastest_ns / MS:.1f} ms: check its disk. Orders wait for it unless two "
                    "quicker copies are in sync",
                )
            self.slow[name] = state.now_ns
        elif was_slow and state.now_ns - self.slow[name] > RECOVERED_NS:
            del self.slow[name]
            state.alarm(f"SLOW_MEMBER_{name}", "")

    def reports(self) -> dict[str, Health]:
        """The recent reports, by peer."""
        oldest_ns = self._state.now_ns - REPORT_LASTS_NS
        return {
            name: received.report
            for name, received in self._reports.items()
            if received.received_ns >= oldest_ns
        }

    def forget_peers(self) -> None:
        """Discard the peers' reports when this node stops leading."""
        self._reports.clear()
        self.slow.clear()
        self.restart_requests.clear()
