"""Find the last change of primary in what a node already stores.

| Source | Gives | Lacks |
|---|---|---|
| the register's Raft journal, on voters | both nodes, the epoch, planned or not | the time |
| the `EpochStarted` entries of the log | both nodes, the epoch, the time | what was pruned |

Both are replayed or read again after a restart, and released nodes write them too. A primary that
restarts and leads again has deposed nobody.
"""

from __future__ import annotations

import asyncio
import logging
from bisect import bisect_left
from collections.abc import Callable, Iterator
from typing import NamedTuple

from exchange.model.command import EpochStarted
from exchange.model.layout import CodecError
from exchange.model.wire.codec import command_records, decode_command, decode_entry_head
from exchange.rpc.ports import Deposition
from replication.log_view import EntryJournal
from replication.raft.register import RaftRegister
from replication.register import ConsensusRegister
from storage.errors import EntryNotFoundError, StorageError

log = logging.getLogger("lockstep.node")

SEARCH_WAIT_S = 0.25
"""How long a status call waits for the log to be searched. It must answer on a hung disk too."""


class LeadershipStart(NamedTuple):
    """The first log entry of a leadership: its primary, epoch and time stamp."""

    node: str
    epoch: int
    time_ns: int


class DepositionFinder:
    """Reports the last deposition on a node with a log. Event loop thread.

    The log is searched on another thread, and only when it has a new epoch.
    """

    def __init__(self, journal: EntryJournal, register: ConsensusRegister) -> None:
        self._journal = journal
        self._register = register
        self._starts: list[LeadershipStart] = []
        self._searched_epoch = 0
        self._search: asyncio.Task[None] | None = None

    async def last(self, epoch: int, applied_index: int) -> Deposition | None:
        """The last deposition known to a node that follows `epoch`; None if it knows of none."""
        if self._searched_epoch < epoch:
            if self._search is None or self._search.done():
                search = asyncio.to_thread(self._search_log, epoch, applied_index)
                self._search = asyncio.create_task(search, name="depositions")
            done, _ = await asyncio.wait([self._search], timeout=SEARCH_WAIT_S)
            for task in done:
                task.result()
        return merge(registered_deposition(self._register), self._starts)

    async def close(self) -> None:
        """Wait for a search that still reads the journal."""
        if self._search is not None:
            await asyncio.wait([self._search])

    def _search_log(self, epoch: int, applied_index: int) -> None:
        journal = self._journal
        last_index = min(applied_index, journal.last_index)
        if last_index < journal.first_index:
            return
        try:
            logged_epoch = decode_entry_head(journal.read(last_index)).epoch
            if logged_epoch > self._searched_epoch:
                self._starts = recent_starts(journal, last_index)
                self._searched_epoch = logged_epoch
        except EntryNotFoundError as error:
            log.info("the log was pruned during a search, which the next status repeats: %s", error)
        except (StorageError, CodecError) as error:
            log.warning("cannot search the log for the last change of primary: %s", error)
            self._searched_epoch = epoch


def registered_deposition(register: ConsensusRegister) -> Deposition | None:
    """The last deposition in the register's history, without a time. Only voters have one."""
    change = register.last_primary_change if isinstance(register, RaftRegister) else None
    if change is None:
        return None
    return Deposition(change.former, change.epoch, change.successor, is_planned=change.is_planned)


def deposition_logger(register: RaftRegister, node_name: str) -> Callable[[object], None]:
    """A watcher of the register that logs each deposition of this node once per process."""
    logged_epoch = 0

    def on_change(_value: object) -> None:
        nonlocal logged_epoch
        change = register.last_primary_change
        if change is None or change.former != node_name or change.epoch == logged_epoch:
            return
        logged_epoch = change.epoch
        how = "planned hand-over" if change.is_planned else "takeover"
        log.warning(
            "%s was deposed at epoch %d by %s (%s)", node_name, change.epoch, change.successor, how
        )

    return on_change


def recent_starts(journal: EntryJournal, last_index: int) -> list[LeadershipStart]:
    """The leaderships of the last primary, newest first, and then its predecessor's last one."""
    starts: list[LeadershipStart] = []
    for start in _starts_backwards(journal, last_index):
        starts.append(start)
        if start.node != starts[0].node:
            break
    return starts


def merge(registered: Deposition | None, starts: list[LeadershipStart]) -> Deposition | None:
    """The newer of the register's deposition and that in `recent_starts`, with what both know."""
    logged = None
    if starts and starts[-1].node != starts[0].node:
        successor = starts[-2]
        logged = Deposition(starts[-1].node, successor.epoch, successor.node, successor.time_ns)
    if registered is None or (logged is not None and logged.epoch > registered.epoch):
        return logged
    times = {start.epoch: start.time_ns for start in starts}
    return registered._replace(time_ns=times.get(registered.epoch, 0))


def _starts_backwards(journal: EntryJournal, last_index: int) -> Iterator[LeadershipStart]:
    def epoch_at(index: int) -> int:
        return decode_entry_head(journal.read(index)).epoch

    while kept := range(journal.first_index, last_index + 1):
        first_of_epoch = kept[bisect_left(kept, epoch_at(last_index), key=epoch_at)]
        entry = journal.read(first_of_epoch)
        for command in map(decode_command, command_records(entry)):
            if isinstance(command, EpochStarted):
                yield LeadershipStart(command.node, command.epoch, decode_entry_head(entry).ts_ns)
        last_index = first_of_epoch - 1
