"""The primary's log stream: find each follower's common prefix, then send what follows.

Appends are pipelined within each follower's send window. The shell reads entries that are no longer
in memory. A follower gets a snapshot if it needs pruned entries or is very far behind.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from replication.protocol.common_prefix import PrefixSearch
from replication.protocol.effects import ReadChunk, ReadEntries
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.messages import (
    Ack,
    Append,
    Hello,
    Probe,
    ProbeReply,
    SnapshotChunk,
    SnapshotOffer,
    SnapshotPull,
    Sync,
)
from replication.protocol.node_state import NodeState
from replication.protocol.pruned_digests import PrunedDigests
from storage.format import next_chain_digest

APPEND_BYTES: Final = 1024 * 1024
"""Entries in one append, bytes; one entry may exceed it."""

SNAPSHOT_GAP_ENTRIES: Final = 50_000
"""A follower that lacks more entries than this before the newest snapshot gets the snapshot."""

SNAPSHOT_GAP_BYTES: Final = 64 * 1024 * 1024
"""A follower that lacks more bytes than this also gets the snapshot, if that is smaller.

This much replays in a second or two, so a snapshot would save little below it.
"""

FEW_ENTRIES: Final = 32
"""Gaps of fewer entries are streamed without estimating their size."""

SNAPSHOT_CHUNK_BYTES: Final = 1024 * 1024
"""Maximum chunk size (see `storage.snapshot_layout`)."""

_AWAITING_FIRST_ACK: Final = (Stage.SYNCING, Stage.SNAPSHOT)

_NO_COMMON_PREFIX: Final = -1
"""The value of `SnapshotOffer.common` when the two logs are not known to be equal anywhere."""


class SnapshotDescriptor(NamedTuple):
    """Describes the newest snapshot that can be sent to followers. `manifest` is opaque here."""

    log_index: int
    chain_digest: bytes
    chunk_count: int
    manifest: bytes


class LogStream:
    """Streams the primary's log to followers: prefix search, appends and snapshot transfer.

    Args:
        limit: newest entry that this follower may get now.
    """

    def __init__(self, state: NodeState, limit: Callable[[FollowerProgress], int]) -> None:
        self._state = state
        self._limit = limit
        self._last_sync_id = 0
        self.pruned = PrunedDigests(state)
        self.snapshot: SnapshotDescriptor | None = None
        self.snapshot_gap = SNAPSHOT_GAP_ENTRIES

    def begin(self, peer: FollowerProgress, hello: Hello) -> None:
        """Look for the common prefix with a follower that said where its log ends."""
        state = self._state
        tail = state.tail
        peer.hello = hello
        peer.match = 0
        is_prefix = tail.digest(hello.last_index) == hello.last_digest
        if not (is_prefix or self.pruned.prepare(peer)):
            peer.begin(Stage.PROBING, 0, state.now_ns)
            return
        if is_prefix or self.pruned.digest(peer, hello.last_index) == hello.last_digest:
            self._sync_at(peer, hello.last_index)
            return
        low = max(self.pruned.first_index(peer), hello.base_index)
        high = min(tail.last_index, hello.last_index)
        if low > high:  # One log begins after the other ends.
            self._offer_snapshot(peer, _NO_COMMON_PREFIX)
            return
        peer.begin(Stage.PROBING, 0, state.now_ns)
        peer.search = PrefixSearch(low, high, hello.committed)
        state.send(peer.name, Probe(peer.search.asked))

    def on_probe_reply(self, peer: FollowerProgress, reply: ProbeReply) -> None:
        """Narrow the prefix search. When it ends, send a Sync or offer a snapshot."""
        state = self._state
        search = peer.search
        if peer.stage is not Stage.PROBING or search is None or reply.index != search.asked:
            return
        own_digest = self.pruned.digest(peer, reply.index)
        if not (own_digest and reply.digest):
            return  # A pruned entry is not a mismatch. The search restarts after its timeout.
        peer.asked_ns = state.now_ns
        search.answer(reply.index, equal=own_digest == reply.digest)
        if not search.done:
            state.send(peer.name, Probe(search.asked))
            return
        common = search.common
        if common is None and search.first_different <= peer.hello.committed:
            # The logs differ at an entry that the follower has committed, so it must refuse.
            self._offer_snapshot(peer, search.low - 1)
        elif common is None:
            self._offer_snapshot(peer, _NO_COMMON_PREFIX)
        else:
            self._sync_at(peer, common)

    def on_ack(self, peer: FollowerProgress, ack: Ack) -> bool:
        """Record a follower's progress; False if its digest differs and it needs a new sync."""
        state = self._state
        peer.applied_index = ack.applied_index
        if not ack.sync_id or ack.sync_id != peer.sync_id:
            return True
        if ack.durable_index < state.tail.base_index:
            # The entry is pruned here and cannot be compared. A later Ack's digest covers it.
            if peer.stage is Stage.SNAPSHOT:
                peer.asked_ns = 0  # That snapshot is too old now, so the step times out at once.
            return True
        if state.tail.digest(ack.durable_index) != ack.durable_digest:
            return False
        if peer.stage in _AWAITING_FIRST_ACK:
            peer.stage = Stage.STREAMING
            peer.progressed_ns = state.now_ns
            state.alarm(f"NO_SNAPSHOT_FOR_{peer.name}", "")
            state.alarm(f"LOG_DIFFERS_{peer.name}", "")
        sent_index = peer.next_index - 1
        peer.acknowledged(min(ack.durable_index, sent_index), state.now_ns)
        return True

    def pump(self, peer: FollowerProgress) -> None:
        """Send what the follower lacks, as far as the window allows."""
        state = self._state
        tail = state.tail
        while peer.stage is Stage.STREAMING and peer.has_room and not peer.is_reading:
            limit = self._limit(peer)
            first = peer.next_index
            if first > limit:
                return
            if first <= tail.base_index:
                self._offer_snapshot(peer, first - 1)
                return
            if first < tail.first_in_memory:
                peer.is_reading = True
                last = min(limit, tail.first_in_memory - 1)
                state.out.append(ReadEntries(peer.name, peer.link, first, last, APPEND_BYTES))
                return
            bytes_max = 1 if state.chance("small append") else APPEND_BYTES
            records = tail.entries(first, limit, bytes_max)
            entries = [record.entry for record in records]
            self._send_append(peer, entries, records[-1].digest)

    def on_entries_read(self, peer: FollowerProgress, first: int, entries: list[bytes]) -> None:
        """Verify the entries that the shell has read from the journal, and send them."""
        if not peer.is_reading:
            return
        peer.is_reading = False
        if peer.stage is not Stage.STREAMING or first != peer.next_index or not entries:
            return
        digest = self._state.tail.digest(first - 1)
        if digest is None:
            self._offer_snapshot(peer, first - 1)
            return
        for entry in entries:
            digest = next_chain_digest(digest, entry)
        last = first + len(entries) - 1
        if digest != self._state.tail.digest(last):
            self._state.halt(
                "JOURNAL_DIFFERS_FROM_ITS_CHAIN",
                f"entries {first}..{last} as read do not give the chain digest that was written "
                "with them; run `exctl journal verify`",
            )
            return
        self._send_append(peer, entries, digest)
        self.pump(peer)

    def on_pull(self, peer: FollowerProgress, pull: SnapshotPull) -> None:
        """Have the shell read the snapshot chunk that a follower requests."""
        if peer.stage is not Stage.SNAPSHOT or pull.sync_id != peer.sync_id:
            return
        peer.asked_ns = self._state.now_ns
        is_snapshot_gone = peer.count_pull(pull)
        if is_snapshot_gone:
            self._offer_snapshot(peer, peer.offered_common)
            return
        self._state.out.append(ReadChunk(peer.name, peer.link, pull.log_index, pull.chunk))

    def on_chunk_read(self, peer: FollowerProgress, read: ReadChunk, data: bytes | None) -> None:
        """Send the chunk that the shell has read, or offer a newer snapshot if it is gone."""
        if peer.stage is not Stage.SNAPSHOT:
            return
        state = self._state
        alarm_name = f"NO_SNAPSHOT_FOR_{peer.name}"
        if data:
            state.alarm(alarm_name, "")
            state.send(peer.name, SnapshotChunk(peer.sync_id, read.log_index, read.chunk, data))
        elif self.snapshot is not None and self.snapshot.log_index > read.log_index:
            self._offer_snapshot(peer, peer.offered_common)
        else:  # The follower keeps asking, and is offered the next snapshot that is taken.
            problem = f"chunk {read.chunk} of the snapshot at {read.log_index} is gone"
            state.alarm(alarm_name, f"{peer.name} needs a snapshot: {problem}, and none is newer")

    def has_timed_out(self, peer: FollowerProgress) -> bool:
        """Whether a sync or snapshot step has timed out and must restart."""
        state = self._state
        waited_ns = state.now_ns - peer.asked_ns
        retry_intervals = 20 if peer.stage is Stage.SNAPSHOT else 2
        timeout_ns = retry_intervals * state.timing.retry
        return peer.stage is not Stage.STREAMING and waited_ns > timeout_ns

    def _sync_at(self, peer: FollowerProgress, common: int) -> None:
        """Start a sync after the common prefix, or offer a snapshot if that is needed or faster."""
        state = self._state
        # A snapshot discards the follower's events, which this node may have yet to copy.
        if peer.name not in state.longer_histories and self._is_snapshot_faster(common):
            self._offer_snapshot(peer, common)
            return
        digest = state.tail.digest(common)
        if common < state.tail.base_index or digest is None:
            self._offer_snapshot(peer, common)
            return
        self._last_sync_id += 1
        peer.begin(Stage.SYNCING, self._last_sync_id, state.now_ns)
        peer.next_index = common + 1
        sync = Sync(peer.sync_id, common, digest, peer.hello.last_index, peer.hello.last_digest)
        state.send(peer.name, sync)

    def _is_snapshot_faster(self, common: int) -> bool:
        """Whether the follower would catch up faster from the snapshot than from entries."""
        snapshot = self.snapshot
        if snapshot is None:
            return False
        if snapshot.log_index - common > self.snapshot_gap:
            return True
        tail = self._state.tail
        first = max(common, tail.base_index) + 1
        last = min(snapshot.log_index, tail.durable_index)
        if last - first < FEW_ENTRIES:
            return False
        snapshot_bytes = snapshot.chunk_count * SNAPSHOT_CHUNK_BYTES
        return tail.estimate_bytes(first, last) > max(snapshot_bytes, SNAPSHOT_GAP_BYTES)

    def _offer_snapshot(self, peer: FollowerProgress, common: int) -> None:
        state = self._state
        snapshot = self.snapshot
        self._last_sync_id += 1
        peer.begin(Stage.SNAPSHOT, self._last_sync_id, state.now_ns)
        peer.offered_common = common
        if snapshot is None or snapshot.log_index < state.tail.base_index:
            alarm_name = f"NO_SNAPSHOT_FOR_{peer.name}"
            state.alarm(alarm_name, f"{peer.name} needs a snapshot and this node has none to give")
            return
        peer.next_index = snapshot.log_index + 1
        offer = SnapshotOffer(
            sync_id=peer.sync_id,
            log_index=snapshot.log_index,
            chain_digest=snapshot.chain_digest,
            chunk_count=snapshot.chunk_count,
            manifest=snapshot.manifest,
            common=common,
            told_index=peer.hello.last_index,
            told_digest=peer.hello.last_digest,
        )
        state.send(peer.name, offer)

    def _send_append(
        self, peer: FollowerProgress, entries: list[bytes], last_digest: bytes
    ) -> None:
        state = self._state
        prev_index = peer.next_index - 1
        prev_digest = state.tail.digest(prev_index)
        if prev_digest is None:
            self._offer_snapshot(peer, prev_index)
            return
        append = Append(
            peer.sync_id, prev_index, prev_digest, entries, last_digest, state.committed
        )
        state.send(peer.name, append)
        sent_bytes = sum(map(len, entries))
        peer.sent(prev_index + len(entries), sent_bytes, state.now_ns)
