"""Fill a node's archive with the entries that it skipped when it joined by a snapshot.

Otherwise a cluster whose nodes were all rebuilt in turn would have none of its older entries.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import Final

import msgspec

from exchange.config.node_config import NodeConfig
from exchange.node.data.retention import remote_location
from replication.repair.copies import RepairReply, RepairRequest
from storage.archive import ArchiveChild, ArchiveError
from storage.archive_copy import MissingRange
from storage.data_directory import DataDirectory
from storage.log_records import REPLAYABLE_KEY
from storage.presence import exists

log = logging.getLogger("lockstep.node")

BYTES_PER_S: Final = 8 << 20
PAUSE_MIN_S: Final = 0.25
PAUSE_MAX_S: Final = 15.0
SPARE_BYTES: Final = 10 << 30
"""Left free beside the node's disk reserve; a tenth of the disk if that is less."""

_CHILD: Final = "storage.archive_copy"


class ArchiveFiller:
    """Copies the entries that this node lacks from its peers, in the background.

    Its alarm lasts until it has them, or every peer has said that it lacks them too. All progress
    is in the archive's files, so a restart continues where it was. Event loop thread.

    Args:
        peers: gives the names of the other nodes that keep the log.
        ask: sends a request to one of them; None if it does not answer.
        alarm: gets the text that names the missing entries; "" = none.
    """

    def __init__(
        self,
        config: NodeConfig,
        data: DataDirectory,
        peers: Callable[[], Collection[str]],
        ask: Callable[[str, RepairRequest], Awaitable[RepairReply | None]],
        alarm: Callable[[str], None],
    ) -> None:
        self._config, self._data = config, data
        self._peers, self._ask, self._alarm = peers, ask, alarm
        self._child = ArchiveChild(data.path, data.note_page_damage)
        self._has_skipped = asyncio.Event()
        self._missing: MissingRange | None = None
        self._peers_without: set[str] = set()

    def snapshot_installed(self) -> None:
        """The log now begins after a peer's snapshot."""
        self._alarm(_lacking("the entries before the snapshot that it was sent"))
        self._has_skipped.set()

    async def run(self, on_fault: Callable[[BaseException], None]) -> None:
        """Fill the archive now and after each snapshot from a peer, until cancelled."""
        pause_s = PAUSE_MIN_S
        try:
            while True:
                if self._has_skipped.is_set():
                    self._has_skipped.clear()
                    self._missing, pause_s = None, PAUSE_MIN_S
                try:
                    is_complete = await self._fill()
                except (ArchiveError, OSError) as error:
                    self._alarm(f"the archive may lack entries, and cannot be filled: {error}")
                    is_complete = False
                with suppress(TimeoutError):
                    async with asyncio.timeout(None if is_complete else pause_s):
                        await self._has_skipped.wait()
                pause_s = min(2 * pause_s, PAUSE_MAX_S)
        except Exception as error:  # outermost: a failed write to the metadata stops the node
            on_fault(error)
        finally:
            self._child.stop()

    async def _fill(self) -> bool:
        """Copy what the peers offer now; return whether nothing is missing."""
        while not self._has_skipped.is_set():
            self._missing = self._missing or await self._find_missing()
            if self._missing is None:
                break
            if not await self._copy_segment(self._missing):
                return False
            self._missing = None
        if not self._has_skipped.is_set():
            self._alarm("")
        return True

    async def _find_missing(self) -> MissingRange | None:
        self._peers_without.clear()
        if self._data.journal.first_index == 1:
            return None
        limits = self._config.retention
        location = remote_location(limits, self._data)
        output = await self._run_child("find", str(limits.archive_bytes), *location)
        missing: MissingRange | None = msgspec.json.decode(output, type=MissingRange | None)
        return missing

    async def _copy_segment(self, missing: MissingRange) -> bool:
        """Copy the newest missing entries from the first peer that has them."""
        problems = []
        for peer in self._peers():
            try:
                if content := await self._download(peer, missing):
                    wanted = msgspec.json.encode(missing).decode()
                    await self._run_child("import", wanted, stdin=content)
                    log.info("entries up to %d were copied from %s", missing.last, peer)
                    return True
                self._peers_without.add(peer)
            except ArchiveError as error:
                if peer not in self._peers_without:
                    problems.append(f"{peer}: {error}")
        entries = f"entries {missing.first} to {missing.last}"
        state = f"cannot copy from {'; '.join(problems)}"
        self._alarm(_lacking(entries, state) if problems else "")
        return False

    async def _download(self, peer: str, missing: MissingRange) -> bytes:
        """A segment that ends with the missing entries; empty if the peer has none."""
        content = bytearray()
        while True:
            reply = await self._ask(peer, RepairRequest([], segment=(missing, len(content))))
            if reply is None:
                raise ArchiveError("it is down, or runs release 0.4.0 or older")
            if (part := reply.segment) is None:
                return b""
            if part.problem:
                self._peers_without.discard(peer)
                raise ArchiveError(part.problem)
            if part.size:
                self._peers_without.discard(peer)
                self._check_room()
            if peer not in self._peers_without and not content:
                self._alarm(_lacking(f"entries {missing.first} to {missing.last}"))
            content += part.data
            await asyncio.sleep(len(part.data) / BYTES_PER_S or PAUSE_MIN_S)
            if 0 < part.size <= len(content):
                if part.is_migrated:
                    await asyncio.to_thread(self._data.meta.put_many, {REPLAYABLE_KEY: b""})
                return bytes(content)

    def _check_room(self) -> None:
        archive = self._data.archive_path
        disk = shutil.disk_usage(archive if exists(archive) else self._data.path)
        spare = self._config.limits.disk_reserve_bytes + min(disk.total // 10, SPARE_BYTES)
        if disk.free < spare:
            raise ArchiveError(
                f"{archive} would be left with less than {spare >> 20} MiB; grow that disk, or "
                "set retention.archive_bytes"
            )

    async def _run_child(self, action: str, *arguments: str, stdin: bytes = b"") -> bytes:
        path = str(self._data.path)
        return await asyncio.to_thread(
            self._child.run, _CHILD, action, path, *arguments, stdin=stdin
        )


def _lacking(entries: str, state: str = "is copying them") -> str:
    return f"old entries are on fewer hosts: this node lacks {entries}, and {state}"
