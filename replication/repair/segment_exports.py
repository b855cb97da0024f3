"""Serve pruned entries to the peers that lack them (`storage.archive_copy`)."""

from __future__ import annotations

from concurrent.futures import Future, ThreadPoolExecutor
from typing import Final

import msgspec

from replication.repair.copies import SegmentPart
from storage.archive import ArchiveChild, ArchiveError, archived
from storage.archive_copy import MissingRange
from storage.data_directory import DataDirectory
from storage.log_records import REPLAYABLE_KEY

PART_BYTES: Final = 256 << 10


class SegmentExports:
    """The segments that peers are downloading from this node, at most one for each.

    A child process prepares them, so that neither a link nor an order waits for that.
    """

    def __init__(self, data: DataDirectory) -> None:
        self._data = data
        self._child = ArchiveChild(data.path, data.note_page_damage)
        self._worker = ThreadPoolExecutor(1, "archive-export")
        self._exports: dict[str, tuple[MissingRange, Future[bytes]]] = {}

    def part(self, peer: str, wanted: MissingRange, offset: int) -> SegmentPart | None:
        """Answer a peer, on its link's thread; None if this node lacks those entries too."""
        exported, export = self._exports.get(peer, (None, None))
        if export is None or exported != wanted:
            try:
                if not self._may_have(wanted.last):
                    return None
            except OSError as error:
                return SegmentPart(problem=str(error))
            arguments = "export", str(self._data.path), msgspec.json.encode(wanted).decode()
            export = self._worker.submit(self._child.run, "storage.archive_copy", *arguments)
            self._exports[peer] = wanted, export
        if not export.done():
            return SegmentPart()
        try:
            content = export.result()
        except (ArchiveError, OSError) as error:
            del self._exports[peer]
            return SegmentPart(problem=str(error))
        end = offset + PART_BYTES
        if end >= len(content):
            del self._exports[peer]
        is_migrated = self._data.meta.get(REPLAYABLE_KEY) == b""
        return SegmentPart(content[offset:end], len(content), is_migrated) if content else None

    def close(self) -> None:
        """End a running export. The links must have stopped."""
        self._child.stop()
        self._worker.shutdown(cancel_futures=True)

    def _may_have(self, index: int) -> bool:
        journal = self._data.journal
        if index >= journal.first_index:
            return index <= journal.last_index
        return any(low <= index <= high for low, high, _ in archived(self._data.archive_path))
