"""Rule 16: a primary that cannot serve offers the lead to a standby that is better off.

Troubles are ranked, and the lead moves only to a lesser one, so it stays among equals. A primary
that still commits makes a planned switch, under a rate limit. One that serves nothing has no
session to protect, and offers the lead as soon as a standby can take it.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final, Protocol

from replication.identity import DATA
from replication.protocol.health import HealthWatch, is_much_slower
from replication.protocol.messages import Health, TransferOffer
from replication.protocol.node_state import NodeState
from replication.protocol.timing import MS, NS_PER_S

REST_NS: Final = 10 * NS_PER_S
REST_MAX_NS: Final = 40 * NS_PER_S
CALM_NS: Final = 300 * NS_PER_S
"""The rest after a node's planned hand-over doubles, unless the cluster was calm for this long."""


class Trouble(IntEnum):
    """Why a node should not lead, from the least to the worst."""

    NONE = 0
    REPAIR = 1
    SLOW = 2
    CLOCK = 3
    FULL = 4
    UNREACHED = 5
    REGISTER = 6
    STALLED = 7


PATIENCE_NS: Final = {
    Trouble.REPAIR: 1_000 * MS,
    Trouble.SLOW: 250 * MS,  # its measurement already spans two seconds
    Trouble.CLOCK: 3_000 * MS,  # voters that follow the same step do so a moment apart
    Trouble.FULL: 1_500 * MS,
    Trouble.UNREACHED: 2_000 * MS,  # long enough that a standby must hear a gateway twice
    Trouble.STALLED: 0,
}
"""How long a trouble, and a standby's advantage, must last; `Timing.shrink` for the register."""

REASONS: Final = {
    Trouble.REPAIR: "this node needs a restart to repair its data",
    Trouble.SLOW: "this node's disk is much slower than another's",
    Trouble.CLOCK: "the other voters contradict this node's clock",
    Trouble.FULL: "this node's disk is nearly full",
    Trouble.UNREACHED: "gateways reach another node but not this one",
}


class Leader(Protocol):
    """What the rule needs of `Primary`."""

    is_stalled: bool
    is_stepping_aside: bool

    @property
    def needs_confirmation(self) -> bool:
        """Whether commits wait for a change of the register."""

    def answering(self) -> dict[str, int]:
        """The flushed index of each counted member that answers."""


class HandOver:
    """Applies the rule during one leadership."""

    def __init__(self, state: NodeState, leader: Leader, health: HealthWatch) -> None:
        self._state, self._leader, self._health = state, leader, health
        self._since_ns: dict[Trouble, int] = {}
        self._better_ns: dict[tuple[Trouble, str], int] = {}
        self._offered_ns = self._turn = 0

    def on_tick(self, *, is_switching: bool) -> str:
        """Act on the worst trouble. Returns the target of a planned switch to begin, or ""."""
        state, trouble = self._state, self._lasting_trouble()
        text = REASONS.get(trouble, "")
        state.alarm("HAND_OVER", text and f"{text}; handing over if a standby is better off")
        if not self._since_ns:
            self._better_ns.clear()
            return ""
        standbys = {
            name: flushed
            for name, flushed in self._leader.answering().items()
            if state.plan.kind(name) == DATA
        }
        # Nodes that recover together report it a moment apart, so an advantage must last too.
        self._better_ns = {
            (mine, name): self._better_ns.get((mine, name), state.now_ns)
            for mine in self._since_ns
            for name in standbys
            if self._trouble_of(name, mine) < mine
        }
        if trouble is Trouble.STALLED:
            self._step_aside(standbys)
        elif trouble is Trouble.REGISTER and not is_switching:
            self._offer_without_register(standbys)
        elif trouble and not (is_switching or state.is_promoted or state.change.pending):
            return self._switch(trouble)
        return ""

    def on_resume(self, still_ns: int) -> None:
        """A pause of this process does not count towards any patience."""
        now_ns = self._state.now_ns
        self._since_ns = {one: min(ns + still_ns, now_ns) for one, ns in self._since_ns.items()}

    def _lasting_trouble(self) -> Trouble:
        state, own, reports = self._state, self._health.own, self._health.reports().values()
        found = {
            Trouble.REPAIR: self._health.needs_restart and self._are_others_whole(),
            Trouble.SLOW: any(
                is_much_slower(own.least_flush_ns, one.usual_flush_ns) for one in reports
            ),
            Trouble.CLOCK: state.is_clock_outvoted,
            Trouble.FULL: own.is_full,
            Trouble.UNREACHED: own.misses_gateways and any(one.hears_gateways for one in reports),
            Trouble.REGISTER: not state.register_healthy,
            Trouble.STALLED: self._leader.is_stalled,
        }
        self._since_ns = {one: self._since_ns.get(one, state.now_ns) for one in found if found[one]}
        lasting = (
            one
            for one, since_ns in self._since_ns.items()
            if state.now_ns - since_ns >= PATIENCE_NS.get(one, state.timing.shrink)
        )
        return max(lasting, default=Trouble.NONE)

    # Followers restart first: the next primary would not know whom this one has let go.
    def _are_others_whole(self) -> bool:
        register = self._state.register
        absent = set(self._state.plan.data_nodes()) - {*register.in_sync, *register.fenced}
        return not (absent or self._health.restart_requests)

    # What a standby would suffer from as primary, compared with this node's own trouble.
    def _trouble_of(self, name: str, mine: Trouble) -> Trouble:
        own, reports = self._health.own, self._health.reports()
        if (report := reports.get(name)) is None:
            # An earlier release sends no report, but refuses the lead if its clock is wrong.
            is_older = not self._state.understands(name, Health)
            return Trouble.NONE if is_older and mine is Trouble.CLOCK else mine
        if not report.may_lead:
            return Trouble.REGISTER
        has_gateways = own.hears_gateways or any(one.hears_gateways for one in reports.values())
        if has_gateways and not report.hears_gateways:
            return Trouble.UNREACHED
        if not report.has_room:
            return Trouble.FULL
        is_quicker = is_much_slower(own.least_flush_ns, report.usual_flush_ns)
        is_slow = name in self._health.slow or (mine is Trouble.SLOW and not is_quicker)
        otherwise = Trouble.REPAIR if report.needs_restart else Trouble.NONE
        return Trouble.SLOW if is_slow else otherwise

    def _switch(self, trouble: Trouble) -> str:
        health, now_ns = self._health, self._state.now_ns
        troubles = {
            name: self._trouble_of(name, trouble)
            for (mine, name), since_ns in self._better_ns.items()
            if mine is trouble and now_ns - since_ns >= PATIENCE_NS[trouble]
        }
        if not troubles or now_ns < health.rest_until_ns:
            return ""
        least = min(troubles.values())
        is_calm = not health.rest_ns or now_ns - health.rest_until_ns > CALM_NS
        health.rest_ns = REST_NS if is_calm else min(2 * health.rest_ns, REST_MAX_NS)
        health.rest_until_ns = now_ns + health.rest_ns
        return self._in_turn([name for name in troubles if troubles[name] is least])

    # Both stay in sync, as in a planned switch. A standby that also lacks a quorum refuses.
    def _offer_without_register(self, standbys: dict[str, int]) -> None:
        state, tail = self._state, self._state.tail
        level = [name for name, flushed in standbys.items() if flushed == tail.last_index]
        is_settled = state.committed == tail.last_index or self._leader.needs_confirmation
        if level and is_settled and state.now_ns - self._offered_ns > state.timing.retry:
            self._offered_ns = state.now_ns
            offer = TransferOffer(tail.last_index, tail.last_digest, keeps_me=True)
            state.send(self._in_turn(level), offer)

    # Heartbeats stop too, so a standby takes over even if it must refuse the offer.
    def _step_aside(self, standbys: dict[str, int]) -> None:
        state, tail = self._state, self._state.tail
        stuck_at = min(tail.durable_index + 1, tail.last_index)
        ahead = [name for name, flushed in standbys.items() if flushed >= stuck_at]
        if ahead and not self._leader.is_stepping_aside:
            self._leader.is_stepping_aside = True
            state.alarm("DISK_STALLED", "the log was not flushed in time; stepping aside")
            for name in ahead:
                state.send(name, TransferOffer(tail.last_index, tail.last_digest, keeps_me=False))

    # A standby that keeps refusing must not block another.
    def _in_turn(self, names: list[str]) -> str:
        self._turn += 1
        return names[self._turn % len(names)]
