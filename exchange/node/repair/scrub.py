"""Run `storage.scrub` now and then, and sort what it finds by the repair that it needs."""

from __future__ import annotations

import asyncio
import json
import re
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from exchange.cancellation import TaskGroup
from exchange.config.node_config import ScrubConfig
from exchange.node.repair.history import count_repairs, record_repair
from exchange.node.repair.restart import request_repair
from storage.archive_gap import GAP
from storage.child import CRASHES, child_environment
from storage.data_directory import DataDirectory
from storage.log_records import last_hole
from storage.pages import DATA_FILE
from storage.segment import ARCHIVE, QUARANTINE
from storage.tail_doubt import DOUBT_KEY
from storage.verify_content import StorageFault

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

FIRST_PASS_S: Final = 300.0
LOOK_PERIOD_S: Final = 0.5


class Scrubber:
    """Runs the background check of a node's stored data, and tracks the damage that it finds.

    Event loop thread only.

    Args:
        alarm: sets an alarm by name.
        renew_snapshot: takes a snapshot; False if that is not possible now.

    Attributes:
        finished_s: when the last whole pass ended, in Unix time; 0 before the first.
        needs_restart: damage that only the next start can repair; "" if there is none.
        segments: the damaged archive and quarantine files, the newest first.
        wants_snapshot: set it, from any thread, to have one taken although none is damaged.
    """

    def __init__(
        self,
        config: ScrubConfig,
        data: DataDirectory,
        alarm: Callable[[str, str], None],
        renew_snapshot: Callable[[], Awaitable[bool]],
    ) -> None:
        self._config, self._data, self._alarm = config, data, alarm
        self._renew_snapshot = renew_snapshot
        self.finished_s = 0.0
        self.needs_restart = self._found_by_pass = ""
        self.segments: list[str] = []
        self.wants_snapshot = False

    async def run(self, on_fault: Callable[[BaseException], None]) -> None:
        """Look for damage until cancelled."""
        try:
            async with TaskGroup() as group:
                group.create_task(self._scrub_on())
                group.create_task(self._watch())
        except ExceptionGroup as errors:  # outermost: a failed write stops the node
            on_fault(errors.exceptions[0])

    # The first pass begins at once if the start has left damaged entries.
    async def _scrub_on(self) -> None:
        journal, pause_s = self._data.journal, self._config.pause_s
        journal.sound_record(last_hole(self._data.meta))
        await asyncio.sleep(0 if journal.damaged else min(FIRST_PASS_S, pause_s))
        while self._config.cpu_percent:
            try:
                await self._scrub()
                self._alarm("scrub", "")
            except OSError as error:
                self._alarm("scrub", f"stored data could not be checked: {error}")
            await asyncio.sleep(pause_s)

    # Keeps the alarm current, and a sound snapshot that is newer than any damaged entry.
    async def _watch(self) -> None:
        journal, snapshots = self._data.journal, self._data.snapshots
        seen: set[int] = set()
        while True:
            await asyncio.sleep(LOOK_PERIOD_S)
            self._update_repair_request()
            found = journal.damaged.copy()
            kept = range(journal.first_index, journal.last_index + 1)
            journal.damaged.difference_update([index for index in found if index not in kept])
            lasting, seen = found & seen, found
            self._alarm("damage", self._describe(lasting))
            is_exposed = (
                lasting and snapshots.newest_index <= max(lasting) < journal.committed_index
            )
            if self.wants_snapshot:
                self.wants_snapshot = False  # first, so that a request made meanwhile stays
                if not await self._renew_snapshot():
                    self.wants_snapshot = True
            if (snapshots.has_damage or is_exposed) and await self._renew_snapshot():
                if snapshots.has_damage:
                    record_repair(self._data.path, "a damaged snapshot was replaced")
                await asyncio.to_thread(snapshots.delete_damaged)

    def metrics(self) -> Iterator[Metric]:
        """The scrub's Prometheus metrics."""
        damaged = len(self._data.journal.damaged) + len(self.segments)
        damaged += bool(self.needs_restart) + self._data.snapshots.has_damage
        text = "End of the last whole scrub; 0 = none since the start"
        yield GaugeMetricFamily("exchange_scrub_timestamp_seconds", text, value=self.finished_s)
        text = "Entries and files that are known to be damaged"
        yield GaugeMetricFamily("exchange_storage_damaged", text, value=damaged)
        text = "Repairs of this data directory, also before a restart"
        yield CounterMetricFamily(
            "exchange_storage_repaired", text, value=count_repairs(self._data.path)
        )

    def _describe(self, entries: set[int]) -> str:
        found = []
        if entries:
            found.append(f"no good copy of log entry {min(entries)} is in reach")
        if len(entries) > 1:
            found.append(f"nor of {len(entries) - 1} more")
        if self._data.snapshots.has_damage:
            found.append("a snapshot is to be replaced")
        if self.needs_restart:
            found.append(f"{self.needs_restart}; see `exctl journal verify`")
        if self.segments:
            found.append(f"{self.segments[0]} is unreadable: restore it or move it away")
        return f"stored data is damaged, so check the disk: {'; '.join(found)}" if found else ""

    async def _scrub(self) -> None:
        faults = await self._one_pass()
        if faults:  # a truncation or a snapshot install during a pass can look like damage
            places = {(one.file, one.database) for one in faults}
            faults = [one for one in await self._one_pass() if (one.file, one.database) in places]
        segments = {ARCHIVE, GAP, QUARANTINE}
        self.segments = [one.file for one in faults if Path(one.file).suffix in segments]
        others = [f"{one.file}: {one.what}" for one in faults if one.file not in self.segments]
        self._found_by_pass = others[0] if others else ""
        self._update_repair_request()
        self.finished_s = time.time()

    def _update_repair_request(self) -> None:
        damage = self._data.page_damage or self._found_by_pass
        if damage != self.needs_restart:
            request_repair(self._data.path, damage)
            self.needs_restart = damage

    # Returns one fault for each file whose damage the running node cannot repair.
    async def _one_pass(self) -> list[StorageFault]:
        path = str(self._data.path)
        child = await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", "storage.scrub", path, str(self._config.cpu_percent)),
            env=child_environment(),
            stdout=asyncio.subprocess.PIPE,
        )
        faults: dict[str, StorageFault] = {}
        try:
            while child.stdout and (line := await child.stdout.readline()):
                fault = StorageFault(**json.loads(line))
                if not fault.file:  # a key is out of reach, for example
                    raise OSError(fault.what)
                if not self._queue_repair(fault):
                    faults.setdefault(fault.file, fault)
            status = await child.wait()
        finally:
            if child.returncode is None:
                child.kill()
        if status in CRASHES:
            faults[path] = StorageFault(path, "", "", "a damaged page crashed the check", "")
        elif status and not any(Path(file).name == DATA_FILE for file in faults):
            raise OSError(f"the check ended with status {status}; the node's log has its output")
        return list(faults.values())

    def _queue_repair(self, fault: StorageFault) -> bool:
        journal = self._data.journal
        if fault.key == DOUBT_KEY:  # replication settles it
            return True
        if fault.database.startswith("snapshot"):
            self._data.snapshots.has_damage = True
            return True
        entry = re.fullmatch(r"index (\d+)", fault.key)
        if fault.database != "log" or not entry:
            return False
        journal.sound_record(int(entry[1]))
        return int(entry[1]) in journal.damaged
