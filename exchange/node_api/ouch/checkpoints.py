"""Keep a checkpoint of every OUCH session among the events that each node retains.

A login can number all retained messages from any one retained checkpoint, counting forwards or
backwards. Nodes prune up to a snapshot, and new nodes start at one. So after each snapshot the
primary stores a checkpoint for every session: a connection stores its own, and `CheckpointKeeper`
counts for the others. Until that has happened, `first_needed_seq` holds retention back.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

from exchange.errors import ExchangeError, NotServing
from exchange.model.batches.batch import EventBatch
from exchange.model.store.histories import distance
from exchange.model.store.namespaces import OUCH_SESSIONS
from exchange.node_api.ouch.reports import DAY_END, OuchReportEncoder
from exchange.node_api.ouch.session_record import (
    Checkpoint,
    OuchSessionRecord,
    key_of,
    read_session,
    store_session,
)
from exchange.node_api.ouch.stream import next_batches
from exchange.node_api.ouch.tokens import AdoptedOrders
from exchange.protocols.ouch import SYSTEM_EVENT, OuchPort
from exchange.rpc.ports import Core

log = logging.getLogger("lockstep.gateway")

LOOK_PERIOD_S = 0.25
RETRY_S = 5.0
ROUND_EVENTS = 2_000_000
"""A count is stored after so many events, so that a failover does not undo a long one."""

HELD_EVENTS_MAX = 10_000_000
"""Retention stops waiting beyond this, as under a primary of a release that does not count."""

_NEVER = 1 << 63


class _StoredSession(NamedTuple):
    """An OUCH session as read from its record, with its newest checkpoint."""

    port: OuchPort
    record: OuchSessionRecord
    version: int
    newest: Checkpoint


def _countable_sessions(core: Core, first_seq: int) -> Iterator[_StoredSession]:
    """The sessions that can be resumed, and that have a checkpoint from an event on."""
    for key, stored in core.directory.records.items(OUCH_SESSIONS):
        member, _, prefix = key.partition("/")
        record = read_session(core, key)
        if member.isdecimal() and record.is_resumable(core):
            newest = record.all_checkpoints[-1]
            if newest.seq >= first_seq:
                yield _StoredSession(OuchPort(int(member), prefix), record, stored.version, newest)


def first_needed_seq(core: Core, cut_seq: int) -> int:
    """The first event to keep in place of `cut_seq`, so that each session keeps a checkpoint."""
    history = core.feeds.history
    seqs = (one.newest.seq for one in _countable_sessions(core, history.expected_first_seq))
    held = (seq for seq in seqs if distance(history.forks, seq, cut_seq) <= HELD_EVENTS_MAX)
    return min([cut_seq, *held])


class _MessageCounter:
    """Counts the messages of an OUCH session that has no connection, from its newest checkpoint."""

    def __init__(self, core: Core, session: _StoredSession, *, native: bool) -> None:
        self.session = session
        record = session.record
        self.reports = OuchReportEncoder(session.port, core.directory, native=native)
        # `ended` is not stored: the next session needs the orders whose end was not delivered.
        self.reports.adopted = AdoptedOrders(record.adopted, record.adopted_since or _NEVER, [])
        self.reports.is_strict = record.strict
        self.reports.days_since = record.days_since
        self._number = max(session.newest.number, record.first_report_number)
        self._is_quiet = record.undelivered_seq >= session.newest.seq

    def count(self, batch: EventBatch) -> None:
        """Take the next batch that concerns the member or ends a day."""
        if batch.head.first_seq >= self.session.newest.seq:
            packets = self.reports.packets(batch)
            self._number += len(packets)
            if self._is_quiet and any(len(packet) > SYSTEM_EVENT.size for packet in packets):
                self._is_quiet = False
                self.session.record.quiet_until = batch.head.first_seq

    def record_at(self, seq: int) -> OuchSessionRecord:
        """The record, once all batches before an event are counted."""
        record = self.session.record
        record.counted = Checkpoint(self._number, seq)
        if self._is_quiet:
            record.quiet_until = seq
        return record


class CheckpointKeeper:
    """Has the primary store a checkpoint of each OUCH session after every snapshot.

    Event loop thread only.

    Attributes:
        due_seq: the first event after the newest snapshot. Older checkpoints must be renewed.
    """

    def __init__(
        self, core: Core, is_connected: Callable[[OuchPort], bool], *, native: bool
    ) -> None:
        self._core = core
        self._is_connected = is_connected
        self._is_native = native
        self.due_seq = 0

    async def run(self) -> None:
        """Until cancelled."""
        core = self._core
        done = (0, 0)
        while True:
            await asyncio.sleep(LOOK_PERIOD_S)
            due = core.snapshot_index, core.epoch
            try:
                if core.snapshot_index and due != done and await self._renew():
                    done = due
            except NotServing:
                continue  # another node leads, or none does for now
            except ExchangeError as error:
                log.warning("OUCH sessions get their checkpoints later: %s", error)
                await asyncio.sleep(RETRY_S)
            except Exception:  # outermost: a fault here would stop every next primary too
                log.exception("OUCH sessions got no checkpoints")
                await asyncio.sleep(RETRY_S)

    async def _renew(self) -> bool:
        """Count and store one round. True if no checkpoint was due, or will be after a copy."""
        core = self._core
        core.refuse_commands()
        if core.directory.records.count(OUCH_SESSIONS):
            self.due_seq = await core.feeds.history.first_seq_from(core.snapshot_index + 1)
        sessions = _countable_sessions(core, core.first_seq)
        due = [one for one in sessions if one.newest.seq < self.due_seq]
        offline = [one for one in due if not self._is_connected(one.port)]
        if counters := [_MessageCounter(core, one, native=self._is_native) for one in offline]:
            (end_seq,) = await core.feeds.read_scheduler.read(self._count(counters))
            for counter in counters:
                port, _, version, newest = counter.session
                is_unchanged = (
                    core.directory.records.version(OUCH_SESSIONS, key_of(port)) == version
                )
                if newest.seq < end_seq and is_unchanged and not self._is_connected(port):
                    await store_session(core, key_of(port), counter.record_at(end_seq), version)
        history = core.feeds.history
        return not due and history.expected_first_seq == history.first_seq

    def _count(self, counters: list[_MessageCounter]) -> Iterator[int | None]:
        """Read the events once for all; yields None to allow a pause, and last where it ended."""
        history = self._core.feeds.history
        last_seq = self._core.last_seq
        by_member = defaultdict[int, list[_MessageCounter]](list)
        seq = last_seq + 1
        for counter in counters:
            by_member[counter.session.port.member_id].append(counter)
            seq = min([seq, *next_batches(history, counter.reports, counter.session.newest.seq, 1)])
            yield None
        events = 0
        while seq <= last_seq and events < ROUND_EVENTS:
            for batch in history.batches_from(seq):
                if batch.kinds & DAY_END.mask:
                    concerned = counters
                else:
                    members = batch.overview.concerned.members
                    concerned = [one for member in members for one in by_member.get(member, ())]
                for counter in concerned:
                    counter.count(batch)
                seq = batch.head.last_seq + 1
                events += batch.head.event_count
                yield None
        yield seq
