"""Snapshot download: a follower that is far behind gets a snapshot instead of entries.

The follower requests one chunk at a time, so that memory stays bounded on both sides, and then has
its shell install the snapshot. Entries beyond the common prefix are quarantined, as in any
truncation.
"""

from __future__ import annotations

from replication.protocol.effects import Committed, InstallSnapshot, StoreChunk
from replication.protocol.follower import Follower
from replication.protocol.messages import SnapshotChunk, SnapshotOffer, SnapshotPull
from replication.protocol.node_state import NodeState


class SnapshotDownloader:
    """Downloads the primary's snapshot to a follower, chunk by chunk, and has it installed."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state = state
        self._follower = follower
        self._offer: SnapshotOffer | None = None
        self._next_chunk = 0
        self._asked_ns = 0
        self.is_installing = False

    @property
    def is_active(self) -> bool:
        """Whether a snapshot is being downloaded or installed."""
        return self._offer is not None

    def on_offer(self, offer: SnapshotOffer) -> None:
        """Start the download, or halt if the snapshot would discard committed entries."""
        state = self._state
        if self.is_installing:
            return
        tail = state.tail
        if (offer.told_index, offer.told_digest) != (tail.last_index, tail.last_digest):
            self._follower.resync_reason = "my log ends elsewhere by now"
            return
        committed = self._follower.committed_known
        # `common` is -1 if the logs could not be compared; otherwise they diverge after it.
        were_compared = offer.common >= 0
        if offer.common < committed and (were_compared or committed > offer.log_index):
            # `cut` halts the node, because it refuses to remove committed entries.
            self._follower.cut(max(offer.common, 0))
            return
        self._follower.drop_sync()  # Nothing is appended until the snapshot is in place.
        self._offer = offer
        self._next_chunk = 0
        self._request_chunk()

    def on_chunk(self, message: SnapshotChunk) -> None:
        """Store a chunk, then request the next one or, after the last, the installation."""
        offer = self._offer
        if offer is None or self.is_installing:
            return
        if message.sync_id != offer.sync_id or message.chunk != self._next_chunk:
            return
        self._state.out.append(StoreChunk(offer.log_index, message.chunk, message.data))
        self._next_chunk += 1
        if self._next_chunk < offer.chunk_count:
            self._request_chunk()
            return
        self.is_installing = True
        self._state.out.append(
            InstallSnapshot(
                offer.log_index,
                offer.chain_digest,
                offer.chunk_count,
                offer.manifest,
                offer.common,
            )
        )

    def on_installed(self, log_index: int, chain_digest: bytes) -> None:
        """Reset the log position to the installed snapshot and acknowledge it."""
        state = self._state
        offer = self._offer
        self.abandon()
        state.tail.reset(log_index, chain_digest)
        state.committed = log_index
        state.applied_index = log_index
        self._follower.committed_known = log_index
        state.out.append(Committed(log_index))
        if offer is not None and offer.log_index == log_index:
            self._follower.sync_id = offer.sync_id
            self._follower.ack()

    def on_install_failed(self, why: str) -> None:
        """Request a new sync after a snapshot failed verification. The log is unchanged."""
        self.abandon()
        self._follower.resync_reason = f"the snapshot could not be installed: {why}"

    def on_tick(self) -> None:
        """Request a chunk again if it has not arrived in time."""
        state = self._state
        is_downloading = self._offer is not None and not self.is_installing
        if is_downloading and state.now_ns - self._asked_ns > 4 * state.timing.retry:
            self._request_chunk()

    def abandon(self) -> None:
        """Forget a snapshot that was begun; the stored chunks are overwritten by the next."""
        self._offer = None
        self.is_installing = False

    def link_lost(self) -> None:
        """Abandon the download, but let a running install finish."""
        if not self.is_installing:
            self.abandon()

    def _request_chunk(self) -> None:
        offer = self._offer
        if offer is not None:
            state = self._state
            self._asked_ns = state.now_ns
            pull = SnapshotPull(offer.sync_id, offer.log_index, self._next_chunk)
            state.send(state.primary, pull)
