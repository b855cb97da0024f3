"""Note the events in which an offline FIX session has no reports, before the nodes drop them.

A session that comes back after the nodes' retention then needs no News about missing reports.
Whether it had open orders would not be enough: a bust or a liquidation is reported without one.

The scan shares the event loop with order entry, so it reads at most ROWS_MAX reports of a member in
a period. If it falls behind the retention, or the gateway is down for that long, the News is sent.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from contextlib import aclosing
from dataclasses import dataclass, field
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.client import ClientError, SeqNotAvailableError
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.units import NS_PER_S
from exchange.services.fix import restores
from exchange.services.fix.application.checkpoints import STAFF
from exchange.services.fix.application.execution_reports.shared_feeds import TRADE_AMENDMENTS
from exchange.services.fix.application.peer import newest_seq
from exchange.services.fix.config import Config
from exchange.services.fix.store import SessionStore, StoredJournal
from exchange.services.runtime import Context, Shard

TOPIC = "quiet"
PERIOD_S = 3600.0
OFFLINE_S = 3600.0
"""A session is scanned once it has stored nothing for this long."""
ROWS_MAX = 50_000


class QuietRange(NamedTuple):
    """Events without a report for a FIX session. It is stored under the shard's number.

    Attributes:
        start_seq, end_seq: those after the first and up to the second.
        has_other_reports: the member has reports in them, which a drop copy would get.
        is_final: the range cannot grow, because a report follows or the next events are gone.
    """

    start_seq: int
    end_seq: int
    has_other_reports: bool = False
    is_final: bool = False


def is_quiet(journal: StoredJournal, shard: Shard, end_seq: int, *, is_drop_copy: bool) -> bool:
    """Whether a session is known to have no reports from its position up to an event."""
    note = journal.notes(TOPIC).get(shard.number)
    if note is None:
        return False
    quiet = QuietRange(*note)
    is_covered = quiet.start_seq <= journal.position(shard.number) and end_seq <= quiet.end_seq
    return is_covered and not (is_drop_copy and quiet.has_other_reports)


@dataclass
class _Activity:
    """The newest events with reports in a part of a member's execution stream.

    Attributes:
        end_seq: the last event that was read.
        by_order_session: for the orders of each.
        common_seq: of the reports that may concern all of the member's sessions.
    """

    end_seq: int = 0
    by_order_session: dict[int, int] = field(default_factory=dict)
    common_seq: int = 0

    def add(self, report: ExecutionReport) -> None:
        self.by_order_session[report.session_id] = report.exec_id
        if (
            report.source in FORCED_SOURCES
            or report.exec_type in TRADE_AMENDMENTS
            or report.cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY
        ):
            self.common_seq = report.exec_id

    def extend(self, quiet: QuietRange, order_sessions: dict[int, int]) -> QuietRange:
        """A session's range with these events, or else its final one."""
        seqs = self.by_order_session
        own_seqs = (seqs.get(session_id, 0) for session_id in order_sessions)
        if max([self.common_seq, *own_seqs]) > quiet.end_seq:
            return quiet._replace(is_final=True)
        has_others = quiet.has_other_reports or max(seqs.values(), default=0) > quiet.end_seq
        return QuietRange(quiet.start_seq, max(quiet.end_seq, self.end_seq), has_others)


class QuietRangeScanner:
    """Extends the quiet ranges of the offline FIX sessions on one shard. It takes none over."""

    def __init__(self, ctx: Context[Config], store: SessionStore, shard: Shard) -> None:
        self._ctx = ctx
        self._store = store
        self._shard = shard

    async def run(self) -> None:
        """Scan once in each period, until cancelled."""
        await self._shard.loaded()
        while True:
            try:
                for member, ranges in (await self._open_ranges()).items():
                    await self._shard.if_up(self._scan(member, ranges))
            except self._store.outages as error:
                self._ctx.log.warning("offline FIX sessions were not scanned: %s", error)
            await asyncio.sleep(PERIOD_S)

    async def _open_ranges(self) -> dict[str, dict[str, QuietRange]]:
        """The ranges that may grow, by member and SenderCompID."""
        number = self._shard.number
        offline_since_ns = time.time_ns() - OFFLINE_S * NS_PER_S
        ranges: dict[str, dict[str, QuietRange]] = defaultdict(dict)
        for row in self._store.sessions():
            if row.revision > offline_since_ns:
                continue
            await asyncio.sleep(0)
            journal = StoredJournal(self._store, row)
            position = journal.position(number)
            quiet = QuietRange(*journal.notes(TOPIC).get(number, (0, 0)))
            if quiet.start_seq != position:
                quiet = QuietRange(position, position)
            if position and not quiet.is_final and number not in journal.notes(restores.TOPIC):
                ranges[row.member.removeprefix(STAFF)][row.comp_id] = quiet
        return ranges

    async def _scan(self, member: str, ranges: dict[str, QuietRange]) -> None:
        """Read the member's reports once for all of its sessions, and store the results."""
        shard = self._shard
        store = self._store
        loads = shard.loads
        start_seq = min(quiet.end_seq for quiet in ranges.values())
        activity = None
        try:
            activity = await self._read(member, start_seq)
        except SeqNotAvailableError as error:
            lost_seq = max(start_seq, error.oldest_seq - 2)
            ranges = {name: quiet for name, quiet in ranges.items() if quiet.end_seq <= lost_seq}
        except ClientError as error:
            self._ctx.log.warning("offline FIX sessions of %s were not scanned: %s", member, error)
            return
        for comp_id, quiet in ranges.items():
            await asyncio.sleep(0)
            row = store.session(comp_id)
            if row is None or shard.loads != loads:  # The log may have gone back.
                continue
            # These are loaded after the reports, in case the session has logged on meanwhile.
            order_sessions = StoredJournal(store, row).order_sessions
            if activity is None:
                result = quiet._replace(is_final=True)
            else:
                result = activity.extend(quiet, order_sessions)
            if result != quiet:
                store.put_note(comp_id, TOPIC, shard.number, result)

    async def _read(self, member: str, after_seq: int) -> _Activity:
        client = self._shard.client
        end_seq = await newest_seq(client, member)
        activity = _Activity()
        row_count = 0
        async with aclosing(client.execution_pages(after_seq + 1, member=member)) as pages:
            async for page in pages:
                for report in page.reports:
                    activity.add(report)
                activity.end_seq = page.seq
                row_count += len(page.reports)
                if page.seq >= end_seq or row_count >= ROWS_MAX:
                    break
        return activity
