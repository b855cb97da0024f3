"""Health reports, from which a primary learns whether a standby would serve better (rule 16).

Standbys also report to each other. A primary that finds all of them late cannot tell whether the
fault is its own, but it is if their reports reach each other on time.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from msgspec.structs import replace

from replication.identity import DATA, REPLICA
from replication.protocol.late_members import LateMembers
from replication.protocol.lateness import RECOVERED_NS, SLOW_FACTOR, SLOW_NS, LostTime
from replication.protocol.messages import Health
from replication.protocol.node_state import NodeState
from replication.protocol.timing import MS

REPORT_NS: Final = 250 * MS
REPORT_LASTS_NS: Final = 2_000 * MS
PERMIT_LASTS_NS: Final = 2 * REPORT_NS

STEADY_GAP_NS: Final = REPORT_NS * 3 // 2
STEADY_NS: Final = 10_000 * MS
"""A standby is steady if the other's reports have come without a longer gap for this long."""

STEADY_SINCE_RELEASE: Final = (0, 6)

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
        members: which standbys are late (rule 17).
        own_pauses: the time in which this process did not run while it led.
        rest_until_ns: until when the cluster's rate limit forbids a planned hand-over.
        rest_ns: the length of the last rest that this node began.
        needs_restart: whether this node asks for a restart, to repair its data.
        restart_requests: the peers that do. A request lasts until it is withdrawn or the link ends.
    """

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self.own = HealthReadings()
        self.members = LateMembers(state)
        self.own_pauses = LostTime()
        self.rest_until_ns = 0
        self.rest_ns = 0
        self.needs_restart = False
        self.restart_requests: set[str] = set()
        self._permitted_until_ns = 0
        self._reports: dict[str, _ReceivedReport] = {}
        self._standby_heard_ns = 0  # the last report of the other standby
        self._steady_since_ns = state.now_ns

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
        if state.me.kind == DATA:
            for name in state.plan.data_nodes():
                if name != state.primary and state.runs_release(name, STEADY_SINCE_RELEASE):
                    state.send(name, report)
        if self._is_steady and state.runs_release(state.primary, STEADY_SINCE_RELEASE):
            report = replace(report, is_steady=True)
        state.send(state.primary, report)

    @property
    def _is_steady(self) -> bool:
        now_ns = self._state.now_ns
        is_heard = now_ns - self._standby_heard_ns <= STEADY_GAP_NS
        return is_heard and now_ns - self._steady_since_ns >= STEADY_NS

    def on_standby_report(self) -> None:
        """As a standby, note that a report of the other one has arrived."""
        now_ns = self._state.now_ns
        if now_ns - self._standby_heard_ns > STEADY_GAP_NS:
            self._steady_since_ns = now_ns
        self._standby_heard_ns = now_ns

    def on_primary_tick(self, paused_ns: int) -> None:
        """As primary, record for how long this process did not run before a tick."""
        now_ns = self._state.now_ns
        pauses = self.own_pauses
        pauses.add(now_ns, paused_ns)
        if pauses.late_ns is not None and now_ns - pauses.late_ns >= RECOVERED_NS:
            pauses.recover()

    @property
    def is_late_itself(self) -> bool:
        """As primary, whether this node delays orders while two standbys are in good health.

        With one standby nothing would be gained: orders would still wait for this node.
        """
        if not (self.own_pauses.is_lasting or self.members.are_all_late):
            return False
        well = [
            report
            for report in self.reports().values()
            if report.is_steady and report.usual_flush_ns < SLOW_NS // 2
        ]
        return len(well) > 1

    def on_report(self, name: str, report: Health) -> None:
        """As primary, record a peer's report."""
        state = self._state
        self._reports[name] = _ReceivedReport(state.now_ns, report)
        if report.needs_restart:
            self.restart_requests.add(name)
        else:
            self.restart_requests.discard(name)
        if report.rest_ns:
            self.rest_until_ns = max(self.rest_until_ns, state.now_ns + report.rest_ns)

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
        self.own_pauses.recover()
        self.restart_requests.clear()
