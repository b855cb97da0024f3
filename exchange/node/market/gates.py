"""The admission gates: one list for both order paths.

While all are open, a command needs only its member's rate and room in the queue. Then orders are
admitted together, and the native path may serve. A closed gate checks each submission.

Load alone can put the event index behind, so the native loop holds orders back for that by itself.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from exchange.errors import Overloaded
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.refdata.directory import Directory
from exchange.node.market.alarms import DISK, FAIRNESS, Alarms
from exchange.node.market.copy_gate import CopyGate
from exchange.node.market.leadership import Leadership
from exchange.node.market.memory_gate import MemoryGate
from exchange.node.market.risk_reducing import passes_disk_reserve
from exchange.sequencer.delay_line import DelayLine
from exchange.sequencer.submission import lowers_risk

NO_ROOM = (
    "the primary's free disk space is below the reserve (limits.disk_reserve_bytes), and only "
    "cancels, halts, kill switches, restrictions and revocations are accepted"
)
"""What members read too; the alarm tells operators where and what to do."""

INDEX_BEHIND = "the event index is behind"

LOOP_BACKLOG_BYTES_MAX = 512 << 20
"""With this much waiting for the index, the native loop stops too. It has held orders back long
before, so only a flood of cancels beside a hung disk gets here."""


class AdmissionGate(NamedTuple):
    """One admission check that can refuse commands before the log, such as a full disk.

    `check` gets the member, the commands and their count, and raises if it refuses them.
    """

    name: str
    is_closed: Callable[[], object]
    check: Callable[[int, bytes, int], None] = lambda *_: None


class AdmissionGates:
    """All admission checks of one market. Any thread may ask which one is closed."""

    def __init__(
        self,
        *,
        leadership: Leadership,
        memory: MemoryGate,
        alarms: Alarms,
        directory: Directory,
        history: EventIndex[Any],
        delays: DelayLine,
        is_traced: Callable[[], bool],
    ) -> None:
        def disk(_: int, body: bytes, __: int) -> None:
            if not passes_disk_reserve(body, directory.records):
                raise Overloaded("DISK_NEARLY_FULL", NO_ROOM, retry_after_ms=5000)

        def fairness(owner: int, body: bytes, _: int) -> None:
            if owner and not lowers_risk(body):
                why = alarms.text_of(FAIRNESS)
                raise Overloaded("FAIRNESS_UNREADABLE", why, retry_after_ms=5000)

        # What lowers risk has the room behind that bound: 64 MiB of events (`applier.py`).
        def index(_: int, body: bytes, __: int) -> None:
            if not lowers_risk(body):
                history.refuse_when_behind()

        self._history = history
        self.copy = copy = CopyGate(directory)
        copy.follow()
        self._all = (
            AdmissionGate(
                "no lease", leadership.refuses_commands, lambda *_: leadership.refuse_commands()
            ),
            AdmissionGate("the mirror has yet to copy", copy.is_closed, copy.admit),
            AdmissionGate("memory is full", lambda: memory.is_closed, memory.admit),
            AdmissionGate("the disk is nearly full", lambda: alarms.text_of(DISK), disk),
            AdmissionGate(
                "unreadable fairness settings", lambda: alarms.text_of(FAIRNESS), fairness
            ),
            AdmissionGate(INDEX_BEHIND, lambda: history.is_behind, index),
            AdmissionGate("fairness delays", lambda: delays.is_on),
            AdmissionGate("order tracing", is_traced),
        )

    def closed(self) -> str:
        """The name of the first closed gate, or ""."""
        for name, is_closed, _ in self._all:
            if is_closed():
                return name
        return ""

    def closed_to_loop(self) -> str:
        """The name of the first closed gate that keeps the native loop from serving, or ""."""
        if self._history.backlog_bytes > LOOP_BACKLOG_BYTES_MAX:
            return INDEX_BEHIND
        for name, is_closed, _ in self._all:
            if name != INDEX_BEHIND and is_closed():
                return name
        return ""

    def admit(self, owner: int, body: bytes, count: int) -> None:
        """Raise Overloaded or NotServing if a gate refuses these commands."""
        for _, is_closed, check in self._all:
            if is_closed():
                check(owner, body, count)
