"""A login's sequenced messages, numbered the same on every node.

They are not stored but made again from the event history. A replicated record has the session's
name and checkpoints, so that a login counts from the nearest one: backwards, if the earlier ones
are pruned. `checkpoints.py` sees to it that one is left.

None may be left after an offline prune, or after pruning by an older release. The number of lost
messages is then unknown. The session goes on one number above what the client asks for, with the
first message that it cannot have received, and a debug packet reports the gap.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import AsyncGenerator, Iterator
from datetime import UTC, datetime
from typing import Any

from exchange.config.node_config import OuchConfig
from exchange.errors import ClientFault
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.readers.subscription import WHERE_TO_QUERY
from exchange.model.store.namespaces import OUCH_SESSIONS
from exchange.model.units import NS_PER_S
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.node_api.ouch.session_record import (
    Checkpoint,
    OuchSessionRecord,
    key_of,
    read_session,
    store_session,
)
from exchange.node_api.ouch.tokens import AdoptedOrders
from exchange.protocols.ouch import START_OF_DAY, system_event
from exchange.protocols.soupbintcp import SoupLogin
from exchange.rpc.ports import Core

NAMESPACE = OUCH_SESSIONS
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

EVENT_MESSAGES_MAX = 2
"""Of one login: both sides of a trade, a change with its priority update, or a day's end."""


class BeyondSession(ClientFault):
    """An OUCH login asks for a message number that its session has not reached."""

    def __init__(self, wanted: int, next_number: int | None = None) -> None:
        suffix = f", {next_number}" if next_number else ""
        super().__init__(
            "SEQ_NOT_AVAILABLE", f"sequence number {wanted} is beyond the next one{suffix}"
        )


def next_batches(
    history: EventIndex[Any], reports: OuchReportEncoder, seq: int, limit: int
) -> list[int]:
    """The first seqs of the batches from `seq` on that may give a login messages."""
    starts = history.member_batches(reports.port.member_id, seq, limit)
    if since := reports.days_since:
        return sorted({*starts, *history.day_ends(max(seq, since), limit)})[:limit]
    return starts


def _earlier_batches(history: EventIndex[Any], reports: OuchReportEncoder, seq: int) -> list[int]:
    """As `next_batches`, but those before `seq`, newest first."""
    starts = set(history.batches_before(b"M", reports.port.member_id, seq, PAGE))
    if since := reports.days_since:
        starts.update(one for one in history.batches_before(b"D", 0, seq, PAGE) if one >= since)
    return sorted(starts, reverse=True)[:PAGE]


class SequencedStream:
    """An OUCH login's position in its sequenced messages, which it replays from the events.

    It raises ClientFault if the login names a session that has ended, and NotServing while this
    node is still copying events that the login needs. Call `seek` first.

    Attributes:
        number: of the next message.
        wanted: the first number to send, if it is retained; 0 = only new messages.
        gap_notice: says which of the messages that the client asked for are gone; "" if none is.
        is_new: the session's record must be stored before anything is sent.
        is_live: it has caught up, and its owner counts new messages into `number`.
    """

    def __init__(
        self, core: Core, reports: OuchReportEncoder, login: SoupLogin, config: OuchConfig
    ) -> None:
        self._core, self._reports = core, reports
        self._key = key_of(reports.port)
        self.is_live = False
        self.wanted = login.sequence
        self.gap_notice = ""
        self._saved_index, self._saved_at = core.applied_index, time.monotonic()
        self._is_counting_back = False
        found = read_session(core, self._key)
        resumes = bool(login.session) or login.sequence > 1
        goes_on = found.is_resumable(core)
        if resumes and not (goes_on and login.session.upper() in {"", found.name}):
            raise ClientFault(
                "NOT_FOUND", "no such session; log in with a blank session and sequence number 1"
            )
        is_todays = goes_on and found.trading_day == core.statistics.trading_day
        if found.checkpoints:
            self._refuse_while_copying(found, continues=resumes or is_todays)
        self.is_new = not resumes and not (is_todays and self._retained(found))
        if self.is_new:
            found = self._session_after(found, config)
        elif not found.adopted_since:
            found.adopted_since = core.last_seq + 1
            self.is_new = True
        reports.adopted = AdoptedOrders(found.adopted, found.adopted_since, found.ended)
        reports.is_strict, reports.days_since = found.strict, found.days_since
        self.session = found
        self.number, self._seq = found.all_checkpoints[-1]

    def _refuse_while_copying(self, session: OuchSessionRecord, *, continues: bool) -> None:
        """Events that are about to arrive must not be judged as gone, which would be for good."""
        needed_seq = session.undelivered_seq
        if continues:
            usable = [one for one in session.all_checkpoints if not 0 < self.wanted < one.number]
            needed_seq = usable[-1].seq if usable else 0
        history = self._core.feeds.history
        history.refuse_while_copying(max(needed_seq, history.expected_first_seq))

    def _retained(self, session: OuchSessionRecord) -> list[Checkpoint]:
        return [one for one in session.all_checkpoints if one.seq >= self._core.first_seq]

    def _session_after(self, former: OuchSessionRecord, config: OuchConfig) -> OuchSessionRecord:
        """A new session, which starts with what happened since the last connection."""
        core = self._core
        seq = now = core.last_seq + 1
        if former.checkpoints:
            seq = max(former.undelivered_seq, core.first_seq)
            if self.wanted and seq > former.undelivered_seq:
                self._note_gap(f"any reports since session {former.name} was last connected", seq)
        goes_on = former.is_resumable(core)
        session = OuchSessionRecord(
            name=secrets.token_hex(5).upper(),
            trading_day=core.statistics.trading_day,
            checkpoints=[Checkpoint(1, seq)],
            history=max(core.feeds.history.fork_starts, default=0),
            adopted=[row for row in former.adopted if goes_on and row[0] not in former.ended],
            adopted_since=seq,
            strict=config.is_on("ouch.strict", core.directory.edition),
        )
        if config.is_on("ouch.day_events", core.directory.edition):
            session.days_since = now
            session.start_ns = time.time_ns()
        return session

    async def seek(self) -> None:
        """Go to the wanted message or before it; to the oldest retained one if it is gone.

        Raises BeyondSession or HistoryGone.
        """
        session = self.session
        asked = self.wanted
        if not self._retained(session):
            await self._continue_after_unknown_gap()
        retained = self._retained(session) or session.all_checkpoints  # else the read fails
        *earlier, last = session.checkpoints
        kept_seq = self._core.feeds.history.expected_first_seq
        session.checkpoints = [*((n, seq) for n, seq in earlier if seq >= kept_seq), last]
        self.number, self._seq = retained[-1]
        if not asked:
            return
        self.wanted = max(asked, session.first_number)
        self.number, self._seq = max(
            (one for one in retained if one.number <= self.wanted), default=retained[0]
        )
        self._is_counting_back = True
        await self._core.feeds.read_scheduler.read(self._count_back())
        self._is_counting_back = False
        if self.wanted == 1 and self.number == session.first_report_number:
            self.number = 1
        if asked < session.first_number:
            seq = max(self._seq, self._core.first_seq)
            self._note_gap(f"an unknown number of messages from {asked} on", seq)
        elif asked < self.number:
            self._note_gap(f"messages {asked} to {self.number - 1}", self._core.first_seq)

    def _count_back(self) -> Iterator[None]:
        history = self._core.feeds.history
        reports = self._reports
        target = max(self.wanted, self.session.first_report_number)
        while self.number > target and (starts := _earlier_batches(history, reports, self._seq)):
            for seq in starts:
                if self.number <= target:
                    return
                count = len(reports.packets(history.batch_at(seq)))
                self.number -= count
                self._seq = seq
                yield None

    async def _continue_after_unknown_gap(self) -> None:
        """Number the retained messages as if one were lost, so that none arrives twice."""
        core = self._core
        session = self.session
        number = max(self.number, session.first_report_number)
        if self.wanted > number + EVENT_MESSAGES_MAX * (core.last_seq + 1 - self._seq):
            raise BeyondSession(self.wanted)
        first_number = max(self.wanted, number) + 1
        (start,) = await core.feeds.read_scheduler.read(self._find(number + 1, first_number))
        session.checkpoints = [start]
        session.counted = None
        session.counted_back = None
        session.first_number = first_number
        self.is_new = True

    def _find(self, number: int, target: int) -> Iterator[Checkpoint | None]:
        """Yields last the batch of message `target`, if the oldest retained one has `number`."""
        history = self._core.feeds.history
        seq = self._core.first_seq
        login_seq = self._core.last_seq
        while number < target and (starts := next_batches(history, self._reports, seq, PAGE)):
            for start in starts:
                if start > login_seq:  # the client cannot have received it
                    yield Checkpoint(target, start)
                    return
                batch = history.batch_at(start)
                count = len(self._reports.packets(batch))
                if number + count > target:
                    yield Checkpoint(number, start)
                    return
                number += count
                seq = batch.head.last_seq + 1
                yield None
        yield Checkpoint(target, seq)

    def _note_gap(self, missing: str, retained_seq: int) -> None:
        core = self._core
        ts_ns = core.feeds.history.batch_at(min(retained_seq, core.last_seq)).head.ts_ns
        until = datetime.fromtimestamp(ts_ns // NS_PER_S + 1, UTC)
        self.gap_notice = (
            f"missing: {missing} (before {until:%Y-%m-%dT%H:%M:%SZ}), which this node no longer "
            f"keeps; {WHERE_TO_QUERY}"
        )

    async def replay(self) -> AsyncGenerator[list[bytes]]:
        """Pages of packets that end just below `number`, up to the present. Raises HistoryGone."""
        core = self._core
        if self.session.days_since and self.number == 1:
            self.number = 2
            yield [system_event(self.session.start_ns, START_OF_DAY)]
        while starts := next_batches(core.feeds.history, self._reports, self._seq, PAGE):
            if len(starts) <= LAST_BATCHES and core.last_seq - self._seq <= LAST_EVENTS:
                yield [packet for packets in self._read(starts) for packet in packets]
                continue
            async for page in core.feeds.read_scheduler.pages(self._read(starts), SLICE_S):
                yield [packet for packets in page for packet in packets]

    def _read(self, starts: list[int]) -> Iterator[list[bytes]]:
        for seq in starts:
            batch = self._core.feeds.history.batch_at(seq)
            packets = self._reports.packets(batch)
            if packets and 0 < self.wanted < self.number + len(packets):  # else only counted
                self._core.directory.require_terms(0, batch.head.first_seq)
            self.number, self._seq = self.number + len(packets), batch.head.last_seq + 1
            yield packets

    def is_checkpoint_due(self, period_s: float, due_seq: int = 0) -> bool:
        """Whether the newest is before `due_seq`, or a login would have far to count.

        Small entries cause one per period at most.
        """
        number, seq = self.session.checkpoints[-1]
        return self.is_live and (
            seq < due_seq
            or self.number - number >= CHECKPOINT_MESSAGES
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
        position = Checkpoint(self.number, self._core.last_seq + 1 if self.is_live else self._seq)
        if self._is_counting_back:
            self.session.counted_back = position
        elif position > points[-1]:
            if position.number == points[-1][0]:
                points.pop()
            points.append(position)
        if len(points) > CHECKPOINTS_MAX:
            del points[1 : CHECKPOINTS_MAX // 2 : 2]
        await store_session(self._core, self._key, self.session)
