"""Send, receive and install snapshots between nodes.

The `SnapshotPort` of replication over the stores of one data directory. What is installed was
verified byte for byte; the log keeps nothing that is not in the snapshot or after it.
"""

from __future__ import annotations

import logging

import msgspec

from exchange.config.node_config import RetentionConfig
from exchange.node.cluster.uncompared_log import keep_log
from exchange.node.data.retention import remote_location
from replication.protocol.log_stream import SnapshotDescriptor
from storage.archive import ArchiveChild, ArchiveError
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, EntryNotFoundError
from storage.snapshot_layout import decode_manifest, encode_manifest

log = logging.getLogger("lockstep.node")


class SnapshotExchange:
    """Reads, receives and installs the snapshots that nodes send each other to catch up.

    It implements `replication.snapshot_port.SnapshotPort`.
    """

    def __init__(self, data: DataDirectory, retention: RetentionConfig | None = None) -> None:
        self._data = data
        self._retention = retention or RetentionConfig()
        self._archive = ArchiveChild(data.path, data.note_page_damage)
        self._is_closed = False

    def close(self) -> None:
        """End a read of the archive, or a copy of the log, that is under way."""
        self._is_closed = True
        self._archive.stop()

    def newest(self) -> SnapshotDescriptor | None:
        """The newest snapshot whose bytes are sound."""
        info, refused = self._data.snapshots.newest_sound()
        for one in refused:
            log.error("snapshot at log index %d is not given away: %s", one.log_index, one.why)
        if info is None:
            return None
        return SnapshotDescriptor(
            info.log_index, info.chain_digest, info.chunks, encode_manifest(info)
        )

    def read_chunk(self, log_index: int, chunk: int) -> bytes:
        """One chunk; b"" if the snapshot was deleted meanwhile, or is damaged."""
        try:
            return self._data.snapshots.read_chunk(log_index, chunk)
        except EntryNotFoundError, CorruptionError:
            return b""

    def pruned_digests(self, first: int, last: int) -> list[bytes]:
        """The chain digests of the entries `first` to `last`; none if the archive lacks one."""
        location = remote_location(self._retention, self._data)
        arguments = str(self._data.path), str(first), str(last), *location
        try:
            output = self._archive.run("storage.archive_copy", "digests", *arguments)
        except (ArchiveError, OSError) as error:
            log.warning("cannot compare a peer's entry %d with the archive: %s", first, error)
            return []
        return msgspec.json.decode(output, type=list[bytes])

    def store_chunk(self, log_index: int, chunk: int, data: bytes) -> None:
        self._data.snapshots.put_chunk(log_index, chunk, data)

    def install(self, log_index: int, chain_digest: bytes, manifest: bytes, common: int) -> str:
        """Verify the received snapshot and restart the log after it. Returns the fault, or ""."""
        data, journal = self._data, self._data.journal
        try:
            info = decode_manifest(manifest)
            if (info.log_index, info.chain_digest) != (log_index, chain_digest):
                return f"its manifest is of entry {info.log_index}, offered was {log_index}"
            data.snapshots.adopt(manifest)
        except (ValueError, CorruptionError) as error:
            return str(error)
        first_foreign = max(common + 1, journal.committed_index + 1, journal.first_index)
        if common < 0 and not keep_log(data, first_foreign, lambda: self._is_closed):
            return "the node is stopping"
        if first_foreign <= journal.last_index:
            reason = f"not in the log of the primary, whose snapshot at {log_index} replaces it"
            journal.truncate_suffix(first_foreign, data.quarantine_path, reason)
        journal.begin_after(log_index, chain_digest)
        log.warning("took over a snapshot of entry %d: the log begins there", log_index)
        return ""
