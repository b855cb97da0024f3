"""Replicate a store's commit count, for a standby or a host that has lost its own copy of it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from exchange.client import AsyncClient, ClientError
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import COMMITS
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.state.commit_count import CommitCount, CommitLoss, WriterCommits

if TYPE_CHECKING:
    from exchange.services.runtime.state.store import Store

PERIOD_S = 30.0
STEP_COMMITS = 100
"""Of commits that are not original. A report causes some, so without a step an idle log grows."""

REPORT_S = 1.0
ALARM_S = 900.0
ALARM = (
    "its database has lost commits. What follows from the log is recovered; see its notice. "
    f"This is expected after a restore. The alarm ends {ALARM_S / 60:.0f} minutes after it began"
)
NOTICES = {
    CommitLoss.WENT_BACK: (
        "its database went back in time, as an older copy or a lagging standby does. What follows "
        "from the log is recovered; repeat other recent changes, and replicate synchronously"
    ),
    CommitLoss.EMPTIED: (
        "its database is empty, although the service has stored data before. What follows from "
        "the log is recovered; for the rest, restore a backup or correct {service}.database, which "
        "is {url}. An SQLite store moves with `exchange service move-stores`"
    ),
    CommitLoss.REBUILT: "its database {url} was empty, and is rebuilt from the events",
    CommitLoss.TAKEN_OVER: (
        "it has taken over from a copy with another database, whose last changes {url} lacks. What "
        "follows from the log is recovered; repeat other recent changes"
    ),
    CommitLoss.COPIED_OPEN: (
        "its database {url} is a backup or copy of one that was not closed cleanly, so it may lack "
        "the last changes. What follows from the log is recovered; check other recent changes"
    ),
    CommitLoss.NOT_RESTORED: (
        "its database {url} was not restored with the log, and starts empty. It gets back only "
        "what follows from the log"
    ),
}


def reported_counts(records: Records, service: str) -> dict[str, WriterCommits]:
    """A service's last report from each place."""
    keys = [key for key, _ in records.items(COMMITS) if key.startswith(f"{service}#")]
    found = {
        key: records.decoded_or(COMMITS, key, WriterCommits, WriterCommits(0, 0)) for key in keys
    }
    return {key.partition("#")[2]: count for key, count in found.items() if count}


async def report(client: AsyncClient, count: CommitCount) -> bool:
    """Write the count to the log. Returns whether that was possible."""
    value = msgspec.json.encode(count.report)
    try:
        async with asyncio.timeout(REPORT_S):
            await client.put_record(COMMITS, count.key, value)
    except (ClientError, TimeoutError) as error:
        log.info("commit count %s was not replicated: %r", count.row, error)
        return False
    return True


async def keep_reporting(
    client: AsyncClient, count: CommitCount, logged: WriterCommits | None
) -> None:
    """Report progress since the count that the log has from this place, until cancelled."""
    reported = logged.commits if logged and logged.writer == count.report.writer else 0
    while True:
        await asyncio.sleep(PERIOD_S)
        if count.original > reported or count.commits >= reported + STEP_COMMITS:
            commits = count.commits
            if await report(client, count):
                reported = commits


async def watch_moves(records: Records, service: str, store: Store, count: CommitCount) -> None:
    """Raise CannotOpenStore once a copy has replaced the store, as behind a network partition."""
    while True:
        await asyncio.sleep(REPORT_S)
        reported = reported_counts(records, service)
        if count.is_replaced(reported):
            await store.read(partial(count.require_newest, reported=reported))


async def hold_alarm(alarm: Callable[[str], None], lost_at_s: int) -> None:
    """Keep the alarm of a loss raised long enough for monitoring to see it, across restarts."""
    if (left_s := lost_at_s + ALARM_S - time.time()) > 0:
        alarm(ALARM)
        await asyncio.sleep(left_s)
        alarm("")
