"""Rule 17: which standbys must leave the in-sync set, and how long they stay out.

- A late member (`lateness.py`) leaves if another member was prompt over the same time. If all are
  late alike, removing one would cost a copy and gain nothing.
- Before it returns, a node must be prompt and connected without a break for its *wait*. Each
  departure lengthens the next wait (`penalty.py`).
- No wait applies to a node without which nothing could commit. But each restart of a member needs a
  register change too (rule 4), so one in a crash loop counts as silent until it has stayed up.
- A new data directory, or `exctl cluster unfence`, clears a node's record.

The records outlive a leadership but not the process. A new primary learns them again, at the cost
of one more stall.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

from replication.penalty import STEP_NS, Penalty
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.lateness import RECOVERED_NS, SLOW_FACTOR, AnswerTimer, LostTime
from replication.protocol.messages import Hello
from replication.protocol.node_state import NodeState
from replication.protocol.timing import NS_PER_S

LATE_STEPS: Final = 5
"""A departure for lateness lengthens the next wait by so many steps, and any other by one."""

SECOND_COPY_CREDIT_NS: Final = 10 * STEP_NS
"""Taken off the wait of a node that may be the second copy, so that only flapping delays it."""

RELIEF_DIVISOR: Final = 10
"""Shortens the wait of a node that could replace a late member."""


@dataclass(slots=True)
class _Record:
    """What the primary knows of one standby's conduct.

    Attributes:
        lost_by_others_ns: what the other standby has cost since this one's bucket was empty.
        is_to_blame: it is late, and another member is not.
        absent_ns: when it was last disconnected or silent, or left the set.
        wait_ns: the wait that its last departure set; 0 once it has returned.
        departures, restarts: give the next wait, and the time that a restarted member must stay up.
        up_long_enough_ns: when that time ends.
    """

    timer: AnswerTimer = field(default_factory=AnswerTimer)
    lost: LostTime = field(default_factory=LostTime)
    hello: Hello | None = None
    lost_by_others_ns: int = 0
    is_to_blame: bool = False
    absent_ns: int = 0
    wait_ns: int = 0
    departures: Penalty = field(default_factory=Penalty)
    restarts: Penalty = field(default_factory=Penalty)
    up_long_enough_ns: int = 0

    def calm_ns(self, now_ns: int) -> int:
        """How long the node has been neither absent nor late."""
        return now_ns - max(self.absent_ns, self.lost.late_ns or 0)

    def recover(self) -> None:
        self.lost.recover()
        self.is_to_blame = False


class LateMembers:
    """Judges the standbys of this node's leaderships by how late and how often they fail."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._records = {
            name: _Record() for name in state.plan.data_nodes() if name != state.me.name
        }

    def is_late(self, name: str) -> bool:
        return name in self._records and self._records[name].lost.is_late

    def must_leave(self, name: str) -> bool:
        """Whether a member is late, and another one was prompt meanwhile."""
        return name in self._records and self._records[name].is_to_blame

    @property
    def are_all_late(self) -> bool:
        """Whether every standby has been late for some time, which points to the primary."""
        return all(record.lost.is_lasting for record in self._records.values())

    def must_wait(self, name: str, other_members: Collection[str]) -> bool:
        """Whether a standby may not join yet. `other_members` are the followers that answer."""
        record = self._records.get(name)
        if record is None:
            return False
        state = self._state
        if not other_members:
            present_ns = state.now_ns - record.absent_ns
            return state.one_copy_is_enough and present_ns < record.wait_ns - SECOND_COPY_CREDIT_NS
        wait_ns = record.wait_ns
        if all(map(self.is_late, other_members)):
            wait_ns //= RELIEF_DIVISOR
        if record.lost.is_late:
            wait_ns += RECOVERED_NS
        return record.calm_ns(state.now_ns) < wait_ns

    def is_in_crash_loop(self, name: str) -> bool:
        """Whether a member has restarted so often that it must first stay up for a while."""
        record = self._records.get(name)
        if record is None:
            return False
        state = self._state
        has_other_copy = any(
            other in state.register.in_sync for other in state.links if other != name
        )
        credit_ns = 0 if has_other_copy else SECOND_COPY_CREDIT_NS
        return state.now_ns < record.up_long_enough_ns - credit_ns

    def on_hello(self, name: str, hello: Hello, *, is_member: bool) -> None:
        """Note which process and directory a standby has. A restart may have cured its lateness."""
        state = self._state
        if name not in state.plan.data_nodes():
            return
        record = self._records.setdefault(name, _Record())
        if record.hello is not None and record.hello.incarnation != hello.incarnation:
            record = self._records[name] = _Record()
        elif record.hello is not None and record.hello.boot_id != hello.boot_id:
            record.recover()
            if is_member:
                was_confirmed = not self.is_in_crash_loop(name)  # which changed the register
                record.up_long_enough_ns = state.now_ns + record.restarts.delay_ns(state.now_ns)
                if was_confirmed:
                    record.restarts.add(state.now_ns)
        record.hello = hello
        record.timer.reset()

    def on_departure(self, name: str) -> None:
        """Set the wait of a node that has changed the register by failing."""
        record = self._records.get(name)
        if record is None:
            return
        now_ns = self._state.now_ns
        record.wait_ns = record.departures.delay_ns(now_ns)
        record.departures.add(now_ns, LATE_STEPS if record.is_to_blame else 1)
        record.absent_ns = now_ns
        if not record.is_to_blame:
            record.recover()
        record.is_to_blame = False

    def pardon(self, name: str) -> None:
        """Clear a standby's record, because an operator vouches for it."""
        if name in self._records:
            self._records[name] = _Record(hello=self._records[name].hello)

    def on_resume(self) -> None:
        """Blame no standby for a pause of this process."""
        for record in self._records.values():
            record.timer.reset()

    def on_tick(
        self,
        peers: Mapping[str, FollowerProgress],
        answering: Collection[str],
        counted: Collection[str],
        usual_flush_ns: int,
    ) -> None:
        """Time the standbys, and update their records and alarms.

        Args:
            peers: the connected followers.
            answering: those that are not silent.
            counted: those that commits wait for.
            usual_flush_ns: of this node's disk.
        """
        state = self._state
        losses = {}
        for name, record in self._records.items():
            if name not in answering:
                record.absent_ns = state.now_ns
            peer = peers.get(name)
            if peer is None or peer.stage is not Stage.STREAMING:
                record.timer.reset()
                continue
            is_joining = name not in counted and not record.lost.is_late
            losses[name] = record.timer.lost_ns(
                state.now_ns, peer, state.tail, usual_flush_ns, is_joining=is_joining
            )
        for name in losses:
            self._add_loss(name, losses, counted)
        for name, record in self._records.items():
            is_member = name in counted
            if is_member:
                record.wait_ns = 0
            recovery_ns = RECOVERED_NS + record.wait_ns
            if record.lost.is_late and record.calm_ns(state.now_ns) >= recovery_ns:
                record.recover()
            state.alarm(f"SLOW_MEMBER_{name}", self._alarm_text(name, is_member=is_member))

    def _add_loss(self, name: str, losses: Mapping[str, int], counted: Collection[str]) -> None:
        record = self._records[name]
        others = [other for other in losses if other != name and other in counted]
        if not record.lost.level_ns:
            record.lost_by_others_ns = 0
        record.lost_by_others_ns += sum(losses[other] for other in others)
        lost_ns = record.lost.level_ns + losses[name]
        has_overflowed = record.lost.add(self._state.now_ns, losses[name])
        if has_overflowed:
            has_prompt_member = not all(map(self.is_late, others))
            is_alone = SLOW_FACTOR * record.lost_by_others_ns < lost_ns
            record.is_to_blame = name in counted and has_prompt_member and is_alone

    def _alarm_text(self, name: str, *, is_member: bool) -> str:
        state = self._state
        record = self._records[name]
        heard_ns = state.last_heard.get(name)
        if heard_ns is None or state.now_ns - heard_ns > RECOVERED_NS:
            return ""  # It is down, which its status shows.
        unfence = f"`exctl cluster unfence {name} --reason repaired`"
        check = "check its disk, its CPU and the network"
        if is_member:
            if self.is_in_crash_loop(name):
                return (
                    f"{name} keeps restarting: read its log. It counts as a copy again once it has "
                    f"stayed up for a while, or at once after {unfence}"
                )
            if record.is_to_blame or record.lost.is_lasting:
                return f"{name} acknowledges late, and orders wait for it: {check}"
            return ""
        wait_ns = record.wait_ns + (RECOVERED_NS if record.lost.is_late else 0)
        if wait_ns < RECOVERED_NS or record.calm_ns(state.now_ns) >= wait_ns:
            return ""
        fault = "acknowledges late" if record.lost.is_late else "keeps failing"
        return (
            f"{name} {fault}: {check}. It counts as a copy again once it has been well for up to "
            f"{round(wait_ns / NS_PER_S)} s, or at once after {unfence}"
        )
