"""Automatic hand-over (rule 16): an impaired primary offers the lead to a standby.

Troubles are ranked, and the lead moves only to a lesser one, so it stays among equals. A primary
that still commits makes a planned switch, under a rate limit. One that serves nothing has no
session to protect, and offers the lead as soon as a standby can take it.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final, Protocol

from replication.identity import DATA
from replication.protocol import history_rank
from replication.protocol.health import HealthMonitor, HealthReadings, is_much_slower
from replication.protocol.messages import Health, TransferOffer
from replication.protocol.node_state import NodeState
from replication.protocol.timing import MS, NS_PER_S

REST_NS: Final = 10 * NS_PER_S
REST_MAX_NS: Final = 40 * NS_PER_S
CALM_NS: Final = 300 * NS_PER_S
"""The rest after a node's planned hand-over doubles, unless the cluster was calm for this long."""


class Trouble(IntEnum):
    """A reason for a primary to hand over the lead, ranked from the least to the worst."""

    NONE = 0
    REPAIR = 1
    SLOW = 2
    LATE = 3
    CLOCK = 4
    FULL = 5
    UNREACHED = 6
    REGISTER = 7
    STALLED = 8


PATIENCE_NS: Final = {
    Trouble.REPAIR: 1_000 * MS,
    Trouble.SLOW: 250 * MS,  # its measurement already spans two seconds
    Trouble.LATE: 250 * MS,  # and so does this one
    Trouble.CLOCK: 3_000 * MS,  # voters that follow the same step do so a moment apart
    Trouble.FULL: 1_500 * MS,
    Trouble.UNREACHED: 2_000 * MS,  # long enough that a standby must hear a gateway twice
    Trouble.STALLED: 0,
}
"""How long a trouble, and a standby's advantage, must last. REGISTER uses `timing.shrink`."""

REASONS: Final = {
    Trouble.REPAIR: "this node needs a restart to repair its data",
    Trouble.SLOW: "this node's disk is much slower than another's",
    Trouble.LATE: "this node stalls or loses packets, and the standbys do not",
    Trouble.CLOCK: "the other voters contradict this node's clock",
    Trouble.FULL: "this node's disk is nearly full",
    Trouble.UNREACHED: "gateways reach another node but not this one",
}


class HandOverPrimary(Protocol):
    """The part of `Primary` that the automatic hand-over policy reads and sets."""

    is_stalled: bool
    is_stepping_aside: bool

    @property
    def needs_confirmation(self) -> bool:
        """Whether commits wait for a change of the register."""

    def answering_members(self) -> dict[str, int]:
        """The flushed index of each counted member that answers."""


class HandOverPolicy:
    """Decides when an impaired primary hands the lead to a healthier standby (rule 16).

    One instance serves one leadership.
    """

    def __init__(self, state: NodeState, leader: HandOverPrimary, health: HealthMonitor) -> None:
        self._state = state
        self._primary = leader
        self._health = health
        self._trouble_since_ns: dict[
            Trouble, int
        ] = {}  # when each present trouble of this node began
        # Since when a standby has been better off, by this node's trouble and the standby's name.
        self._better_since_ns: dict[tuple[Trouble, str], int] = {}
        self._offered_ns = 0
        self._rotation = 0

    def on_tick(self, *, is_switching: bool) -> str:
        """Act on the worst trouble. Returns the target of a planned switch to begin, or ""."""
        state = self._state
        self._update_troubles()
        worst = self._worst_lasting_trouble()
        reason = REASONS.get(worst, "")
        alarm_text = f"{reason}; handing over if a standby is better off" if reason else ""
        state.alarm("HAND_OVER", alarm_text)
        if not self._trouble_since_ns:
            self._better_since_ns.clear()
            return ""
        flushed_by_standby = {
            name: flushed_index
            for name, flushed_index in self._primary.answering_members().items()
            if state.plan.kind(name) == DATA
        }
        # Nodes that recover together report it a moment apart, so an advantage must last too.
        self._better_since_ns = {
            (own_trouble, name): self._better_since_ns.get((own_trouble, name), state.now_ns)
            for own_trouble in self._trouble_since_ns
            for name in flushed_by_standby
            if self._trouble_of(name, own_trouble) < own_trouble
        }
        if worst is Trouble.STALLED:
            self._step_aside(flushed_by_standby)
        elif worst is Trouble.REGISTER and not is_switching:
            self._offer_without_register(flushed_by_standby)
        elif worst and not (is_switching or state.is_promoted or state.change.pending):
            return self._switch(worst)
        return ""

    def on_resume(self, still_ns: int) -> None:
        """Exclude a pause of this process, `still_ns` long, from the duration of each trouble."""
        now_ns = self._state.now_ns
        self._trouble_since_ns = {
            trouble: min(since_ns + still_ns, now_ns)
            for trouble, since_ns in self._trouble_since_ns.items()
        }

    def _update_troubles(self) -> None:
        """Record which troubles this node has now, and since when."""
        state = self._state
        vitals = self._health.own
        reports = self._health.reports().values()
        is_present = {
            Trouble.REPAIR: self._health.needs_restart and self._are_others_whole(),
            Trouble.SLOW: any(
                is_much_slower(vitals.least_flush_ns, report.usual_flush_ns) for report in reports
            ),
            Trouble.LATE: self._health.is_late_itself,
            Trouble.CLOCK: state.is_clock_outvoted,
            Trouble.FULL: vitals.is_full,
            Trouble.UNREACHED: (
                vitals.misses_gateways and any(report.hears_gateways for report in reports)
            ),
            Trouble.REGISTER: not state.register_healthy,
            Trouble.STALLED: self._primary.is_stalled,
        }
        self._trouble_since_ns = {
            trouble: self._trouble_since_ns.get(trouble, state.now_ns)
            for trouble in is_present
            if is_present[trouble]
        }

    def _worst_lasting_trouble(self) -> Trouble:
        state = self._state
        lasting = (
            trouble
            for trouble, since_ns in self._trouble_since_ns.items()
            if state.now_ns - since_ns >= PATIENCE_NS.get(trouble, state.timing.shrink)
        )
        return max(lasting, default=Trouble.NONE)

    def _are_others_whole(self) -> bool:
        """Whether every unfenced data node is in sync and no follower asks for a restart.

        Followers restart first, because the next primary would not know of their permissions.
        """
        register = self._state.register
        absent = set(self._state.plan.data_nodes()) - {*register.in_sync, *register.fenced}
        return not (absent or self._health.restart_requests)

    def _trouble_of(self, name: str, own_trouble: Trouble) -> Trouble:
        """The trouble that a standby would have as primary, to compare with this node's."""
        vitals = self._health.own
        reports = self._health.reports()
        report = reports.get(name)
        if report is None:
            # An earlier release sends no report, but refuses the lead if its clock is wrong.
            is_earlier_release = not self._state.understands(name, Health)
            if is_earlier_release and own_trouble is Trouble.CLOCK:
                return Trouble.NONE
            return own_trouble
        if not report.may_lead:
            return Trouble.REGISTER
        has_gateways = vitals.hears_gateways or any(
            other.hears_gateways for other in reports.values()
        )
        if has_gateways and not report.hears_gateways:
            return Trouble.UNREACHED
        if not report.has_room:
            return Trouble.FULL
        # A primary that is late itself cannot time the standbys.
        if own_trouble is not Trouble.LATE and self._health.members.is_late(name):
            return Trouble.LATE
        others: list[HealthReadings | Health] = [vitals, *reports.values()]
        is_slow = any(is_much_slower(report.least_flush_ns, one.usual_flush_ns) for one in others)
        is_much_faster = is_much_slower(vitals.least_flush_ns, report.usual_flush_ns)
        if is_slow or (own_trouble is Trouble.SLOW and not is_much_faster):
            return Trouble.SLOW
        return Trouble.REPAIR if report.needs_restart else Trouble.NONE

    def _switch(self, trouble: Trouble) -> str:
        """Choose the target of a planned switch and begin the rest that follows; "" if none."""
        health = self._health
        now_ns = self._state.now_ns
        trouble_by_candidate = {
            name: self._trouble_of(name, trouble)
            for (own_trouble, name), since_ns in self._better_since_ns.items()
            if own_trouble is trouble and now_ns - since_ns >= PATIENCE_NS[trouble]
        }
        if not trouble_by_candidate or now_ns < health.rest_until_ns:
            return ""
        is_calm = not health.rest_ns or now_ns - health.rest_until_ns > CALM_NS
        health.rest_ns = REST_NS if is_calm else min(2 * health.rest_ns, REST_MAX_NS)
        health.rest_until_ns = now_ns + health.rest_ns
        least_trouble = min(trouble_by_candidate.values())
        best_candidates = [
            name for name in trouble_by_candidate if trouble_by_candidate[name] is least_trouble
        ]
        return self._next_in_rotation(best_candidates)

    def _offer_without_register(self, flushed_by_standby: dict[str, int]) -> None:
        """Offer the lead while this node has no register quorum.

        Both nodes stay in sync, as in a planned switch. A standby that also lacks a quorum refuses.
        """
        state = self._state
        tail = state.tail
        caught_up = [name for name, index in flushed_by_standby.items() if index == tail.last_index]
        is_settled = state.committed == tail.last_index or self._primary.needs_confirmation
        if caught_up and is_settled and state.now_ns - self._offered_ns > state.timing.retry:
            self._offered_ns = state.now_ns
            target = self._next_in_rotation(caught_up)
            state.send(target, TransferOffer(tail.last_index, tail.last_digest, keeps_me=True))

    def _step_aside(self, flushed_by_standby: dict[str, int]) -> None:
        """Offer the lead to each standby that has flushed the entry on which this disk hangs.

        Heartbeats stop too, so a standby takes over even if it must refuse the offer.
        """
        state = self._state
        tail = state.tail
        stalled_index = min(tail.durable_index + 1, tail.last_index)
        ahead = [name for name, index in flushed_by_standby.items() if index >= stalled_index]
        if ahead and not self._primary.is_stepping_aside:
            self._primary.is_stepping_aside = True
            state.alarm("DISK_STALLED", "the log was not flushed in time; stepping aside")
            for name in history_rank.longest(state, ahead):
                state.send(name, TransferOffer(tail.last_index, tail.last_digest, keeps_me=False))

    def _next_in_rotation(self, names: list[str]) -> str:
        """Rotate among the candidates, so that one that keeps refusing does not block another."""
        self._rotation += 1
        return history_rank.choose(self._state, names, self._rotation)
