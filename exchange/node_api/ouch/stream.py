"""A login's sequenced messages, numbered the same on every node.

They are not stored but made again from the event history. A replicated record has the session's
name and checkpoints, so that a login counts from the nearest one.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import AsyncGenerator, Iterator

import msgspec

from exchange.config.node_config import OuchConfig
from exchange.errors import ClientFault
from exchange.model.store.namespaces import OUCH_SESSIONS as NAMESPACE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.wire.codec import encode_command
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.node_api.ouch.tokens import AdoptedOrders, Adoption
from exchange.protocols.ouch import START_OF_DAY, system_event
from exchange.protocols.soupbintcp import SoupLogin
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused

CHECKPOINT_MESSAGES = 10_000
CHECKPOINT_EVENTS = 100_000
CHECKPOINT_ENTRIES = 2_000
"""A login reads each of its member's entries since the checkpoint, however small."""

CHECKPOINTS_MAX = 64
PAGE = 256
LAST_BATCHES, LAST_EVENTS = 32, 5_000
"""So few are read at once, before more arrive."""

SLICE_S = 0.004
"""Longer than other readers': the member cannot trade until its login has overtaken the market."""


class OuchSessionRecord(msgspec.Struct, omit_defaults=True):
    """The replicated record of an OUCH session: its name, and checkpoints of its numbering.

    A session ends at a fork of the history, after which its numbers would mean other messages.

    Attributes:
        checkpoints: a message number, and the event from which that message is the first.
        history: the first event after the newest fork; 0 = there was none.
        adopted, adopted_since, ended: see `AdoptedOrders`. 0 means that an older release has kept
            the session so far.
        strict: `ouch.strict` when it began.
        days_since, start_ns: with `ouch.day_events`, the event and time at which it began.
    """

    name: str
    trading_day: int
    checkpoints: list[tuple[int, int]]
    history: int = 0
    adopted: list[Adoption] = []
    adopted_since: int = 0
    ended: list[int] = []
    strict: bool = False
    days_since: int = 0
    start_ns: int = 0


class SequencedStream:
    """An OUCH login's position in its sequenced messages, which it replays from the events.

    It raises ClientFault if the login names a position that is gone, and NotServing while this node
    is still copying the events from there.

    Attributes:
        number: of the next message.
        is_new: the session's record must be stored before anything is sent.
        is_live: it has caught up, and its owner counts new messages into `number`.
    """

    def __init__(
        self, core: Core, reports: OuchReportEncoder, login: SoupLogin, config: OuchConfig
    ) -> None:
        self._core, self._reports = core, reports
        self._key = f"{reports.port.member_id}/{reports.port.prefix}"
        self.is_live, self._wanted = False, login.sequence
        self._saved_index, self._saved_at = core.applied_index, time.monotonic()
        day, now = core.statistics.trading_day, core.last_seq + 1
        gone = OuchSessionRecord(
            "", 0, []
        )  # an unreadable session cannot be resumed, only replaced
        found = (
            core.directory.records.decoded_or(NAMESPACE, self._key, OuchSessionRecord, gone) or gone
        )
        first_seq = core.feeds.history.expected_first_seq
        kept = found.checkpoints = [one for one in found.checkpoints if one[1] >= first_seq]
        resumes = bool(login.session) or login.sequence > 1
        history = max(core.feeds.history.fork_starts, default=0)
        goes_on = bool(kept) and found.history == history
        if resumes and not (goes_on and login.session.upper() in {"", found.name}):
            raise ClientFault(
                "NOT_FOUND", "no such session; log in with a blank session and sequence number 1"
            )
        self.is_new = not resumes and (not goes_on or found.trading_day != day)
        if self.is_new:  # it starts with what happened since the last connection
            start = [(1, kept[-1][1] if kept else now)]
            rows = [row for row in found.adopted if goes_on and row[0] not in found.ended]
            found = OuchSessionRecord(
                secrets.token_hex(5).upper(), day, start, history, rows, start[0][1]
            )
            found.strict = config.is_on("ouch.strict", core.directory.edition)
            if config.is_on("ouch.day_events", core.directory.edition):
                found.days_since, found.start_ns = now, time.time_ns()
        elif not found.adopted_since:
            found.adopted_since, self.is_new = now, True
        reports.adopted = AdoptedOrders(found.adopted, found.adopted_since, found.ended)
        reports.is_strict, reports.days_since = found.strict, found.days_since
        self.session = found
        before = [one for one in found.checkpoints if not 0 < login.sequence < one[0]]
        self.number, self._seq = max(before, default=found.checkpoints[0])
        core.feeds.history.refuse_while_copying(self._seq)

    async def replay(self) -> AsyncGenerator[list[bytes]]:
        """Pages of packets that end just below `number`, up to the present. Raises HistoryGone."""
        core = self._core
        if self.session.days_since and self.number == 1:
            self.number = 2
            yield [system_event(self.session.start_ns, START_OF_DAY)]
        while starts := self._next_batches():
            if len(starts) <= LAST_BATCHES and core.last_seq - self._seq <= LAST_EVENTS:
                yield [packet for packets in self._read(starts) for packet in packets]
                continue
            async for page in core.feeds.read_scheduler.pages(self._read(starts), SLICE_S):
                yield [packet for packets in page for packet in packets]

    def _next_batches(self) -> list[int]:
        history = self._core.feeds.history
        starts = history.member_batches(self._reports.port.member_id, self._seq, PAGE)
        if since := self.session.days_since:
            return sorted({*starts, *history.day_ends(max(self._seq, since), PAGE)})[:PAGE]
        return starts

    def _read(self, starts: list[int]) -> Iterator[list[bytes]]:
        for seq in starts:
            batch = self._core.feeds.history.batch_at(seq)
            packets = self._reports.packets(batch)
            if packets and 0 < self._wanted < self.number + len(packets):  # else only counted
                self._core.directory.require_terms(0, batch.head.first_seq)
            self.number, self._seq = self.number + len(packets), batch.head.last_seq + 1
            yield packets

    def is_checkpoint_due(self, period_s: float) -> bool:
        """Whether a login would have far to count. Small entries cause one per period at most."""
        number, seq = self.session.checkpoints[-1]
        return self.is_live and (
            self.number - number >= CHECKPOINT_MESSAGES
            or self._core.last_seq - seq >= CHECKPOINT_EVENTS
            or (
                self._core.applied_index - self._saved_index >= CHECKPOINT_ENTRIES
                and time.monotonic() - self._saved_at >= period_s
            )
        )

    async def save(self) -> None:
        """Store the session with the present position. Raises as `Core.submit`."""
        self._saved_index, self._saved_at = self._core.applied_index, time.monotonic()
        points = self.session.checkpoints
        position = self.number, self._core.last_seq + 1 if self.is_live else self._seq
        if position > points[-1]:
            if position[0] == points[-1][0]:
                points.pop()
            points.append(position)
        if len(points) > CHECKPOINTS_MAX:
            del points[1 : CHECKPOINTS_MAX // 2 : 2]
        value = msgspec.json.encode(self.session)
        command = PutRecord(ANY_VERSION, NAMESPACE, self._key, value, secrets.token_hex(12), "ouch")
        raise_if_refused(await self._core.submit(encode_command(command), 1))
