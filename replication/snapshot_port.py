"""The snapshot transfer protocol that a node implements. Manifests are opaque here."""

from __future__ import annotations

from typing import Protocol

from replication.protocol.log_stream import SnapshotDescriptor


class SnapshotPort(Protocol):
    """Interface through which replication reads, receives and installs a node's snapshots.

    It is called on the replicator's threads, and each method is atomic.
    """

    def newest(self) -> SnapshotDescriptor | None:
        """The newest valid snapshot that can be sent to a follower."""

    def read_chunk(self, log_index: int, chunk: int) -> bytes:
        """One chunk of a stored snapshot, from 0; b"" where it is gone."""

    def pruned_digests(self, first: int, last: int) -> list[bytes]:
        """The chain digests of the entries `first` to `last`; none if the archive lacks one."""

    def store_chunk(self, log_index: int, chunk: int, data: bytes) -> None:
        """Store a chunk of an incoming snapshot; chunk 0 starts a new one."""

    def install(self, log_index: int, chain_digest: bytes, manifest: bytes, common: int) -> str:
        """Verify the received snapshot and durably replace the log and state with it.

        The log keeps nothing: what it had above `common` is quarantined first, which for -1 is all.

        Returns:
            "" when done, else why the snapshot was refused; then nothing was changed.
        """
