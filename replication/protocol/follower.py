"""The follower role of log replication, which keeps the log identical to the primary's.

It handles messages whose epoch has already been checked (`epoch_fencing.py`). Rules:

- The log is truncated only where chain digests show that it diverges. Removed entries are
  quarantined. The node halts rather than remove an entry known to be committed.
- An append must continue the log and its digest chain. On a mismatch the node sends a new Hello,
  and the primary searches for the common prefix again.
- Only flushed entries are acknowledged.
- Only committed entries reach the engine.
"""

from __future__ import annotations

from replication.protocol.effects import Committed, TruncateLog, WriteEntries
from replication.protocol.lost_history import KEEP_THIS_COPY
from replication.protocol.messages import Ack, Heartbeat, Probe, ProbeReply, Sync
from replication.protocol.messages import Append as AppendMessage
from replication.protocol.node_state import NodeState
from storage.format import next_chain_digest


class Follower:
    """The follower role of log replication: verifies, writes and acknowledges entries.

    Setting `resync_reason` makes the replica request a new sync at the end of the input.
    """

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self.sync_id = 0  # 0 = not synced with the primary
        self.heard_ns = state.now_ns  # when the primary last sent anything
        self.lease_granted_ns = state.now_ns - state.timing.grace  # the last answered heartbeat
        self.echo_ns = 0  # `sent_ns` of the newest heartbeat, which every Ack repeats
        self.led_ns: int | None = None  # last heartbeat of a primary with a quorum and a lease
        self.committed_known = state.committed  # committed and in this log, flushed or not
        self.resync_reason = ""
        self.is_prefix_of_primary = True  # whether this log is a prefix of the latest primary's
        self.primary_end = 0  # where the primary's log ended at its last Hello
        self._hello_sender = ""
        self._resync_asked_ns = 0

    def follow(self, primary: str, epoch: int) -> None:
        """Follow a primary. A new one needs a new sync; a higher epoch of the same does not."""
        state = self._state
        if primary != state.primary:
            self.sync_id = 0
            self.echo_ns = 0
        state.primary = primary
        state.epoch = epoch
        self.heard_ns = state.now_ns

    def on_hello(self, last_index: int) -> None:
        """Record the primary's log end, all of which may be committed; ours is unverified."""
        self.primary_end = last_index
        self._hello_sender = self._state.primary
        self.is_prefix_of_primary = False

    @property
    def verified_index(self) -> int:
        """Newest entry that is flushed here and surely in the log of the newest primary heard."""
        durable_index = self._state.tail.durable_index
        if self.is_prefix_of_primary:
            return durable_index
        return min(durable_index, self.committed_known)

    def drop_sync(self) -> None:
        """Invalidate the current sync, so that appends are ignored until the next one."""
        self.sync_id = 0
        self.echo_ns = 0

    def on_deposed(self) -> None:
        """Become a follower after leading, with no lease granted and no sync."""
        self.drop_sync()
        self.committed_known = max(self.committed_known, self._state.committed)
        self.heard_ns = self._state.now_ns

    def on_probe(self, probe: Probe) -> None:
        """Reply with the chain digest at the probed index."""
        digest = self._state.tail.digest(probe.index)
        self._state.send(self._state.primary, ProbeReply(probe.index, digest or b""))

    def on_sync(self, sync: Sync) -> None:
        """Accept the common prefix and truncate the entries above it (rule 6)."""
        tail = self._state.tail
        if tail.digest(sync.index) != sync.digest:
            self.resync_reason = f"entry {sync.index} is not the one that was agreed on"
            return
        # A Sync that answers an older Hello could truncate entries that were committed since.
        if (sync.told_index, sync.told_digest) != (tail.last_index, tail.last_digest):
            self.resync_reason = f"my log ended at {sync.told_index} then, at {tail.last_index} now"
            return
        if sync.index < tail.last_index:
            is_truncated = self.cut(sync.index)
            if not is_truncated:
                return
        self.sync_id = sync.sync_id
        self.is_prefix_of_primary = True
        self.ack()

    def cut(self, last_kept: int) -> bool:
        """Quarantine what is above `last_kept`; False, and halted, if some of it is committed."""
        state = self._state
        tail = state.tail
        if last_kept < self.committed_known:
            state.halt(
                "COMMITTED_ENTRIES_WOULD_BE_CUT",
                f"primary {state.primary!r} of epoch {state.epoch} has another log from entry "
                f"{last_kept + 1} on, but this node knows entries up to {self.committed_known} "
                f"as committed. {KEEP_THIS_COPY}",
            )
            return False
        reason = (
            f"not in the log of {state.primary!r}, primary of epoch {state.epoch}: "
            f"entries {last_kept + 1}..{tail.last_index} were never committed"
        )
        state.out.append(TruncateLog(last_kept + 1, reason))
        tail.cut(last_kept)
        return True

    def on_append(self, message: AppendMessage) -> None:
        """Verify that the entries continue the log, and queue them for writing."""
        state = self._state
        tail = state.tail
        if not self.sync_id or message.sync_id != self.sync_id:
            return  # The message belongs to an obsolete sync, and a new one is under way.
        if (message.prev_index, message.prev_digest) != (tail.last_index, tail.last_digest):
            self.resync_reason = (
                f"an append after {message.prev_index}, my log ends {tail.last_index}"
            )
            return
        digests: list[bytes] = []
        digest = tail.last_digest
        for entry in message.entries:
            digest = next_chain_digest(digest, entry)
            digests.append(digest)
        if digest != message.last_digest:
            self.resync_reason = (
                f"entries after {message.prev_index} do not give the digest they came with"
            )
            return
        indexed_entries: list[tuple[int, bytes]] = []
        for entry, entry_digest in zip(message.entries, digests, strict=True):
            index = tail.last_index + 1
            tail.push(index, entry, entry_digest)
            indexed_entries.append((index, entry))
        if indexed_entries:
            self._raise_committed_known(message.committed)
            state.out.append(WriteEntries(indexed_entries, self.committed_known))
        self.advance_commit(message.committed)

    def on_heartbeat(self, beat: Heartbeat, *, is_taking_snapshot: bool) -> None:
        """Check for lost messages, then acknowledge the heartbeat, which renews the lease."""
        self.echo_ns = beat.sent_ns
        state = self._state
        primary_has_lease = bool(beat.register_version)
        if primary_has_lease:
            self.led_ns = state.now_ns
        if beat.sync_id != self.sync_id and not is_taking_snapshot:
            # The primary uses a sync that this node has abandoned or never received. Without a new
            # Hello, both sides would wait for each other.
            if beat.sync_id and state.now_ns - self._resync_asked_ns > state.timing.retry:
                self._resync_asked_ns = state.now_ns
                self.resync_reason = f"no agreement {beat.sync_id} is known here"
                return
        elif self.sync_id:
            if beat.sent_index > state.tail.last_index:
                self.resync_reason = f"entries up to {beat.sent_index} were sent and did not come"
                return
            self.advance_commit(beat.committed)
            if primary_has_lease and self._has_regained_tail:  # rule 18
                state.clear_doubt()
        self.lease_granted_ns = state.now_ns
        self.ack()

    def on_durable(self) -> None:
        """After a flush, advance the commit index and acknowledge."""
        self.advance_commit(self.committed_known)
        if self.sync_id:
            self.ack()

    def ack(self) -> None:
        """Report to the primary how far the log is flushed."""
        state = self._state
        tail = state.tail
        ack = Ack(
            self.sync_id, tail.durable_index, tail.durable_digest, self.echo_ns, state.applied_index
        )
        state.send(state.primary, ack)

    def advance_commit(self, committed: int) -> None:
        """Advance the commit index towards `committed`, up to the last flushed entry."""
        state = self._state
        self._raise_committed_known(committed)
        commit_index = min(self.committed_known, state.tail.durable_index)
        if commit_index > state.committed:
            state.committed = commit_index
            state.out.append(Committed(commit_index))

    @property
    def _has_regained_tail(self) -> bool:
        """Whether this log holds every entry that the primary had at its Hello.

        That includes all that was committed with this node's help before it started.
        """
        state = self._state
        return self._hello_sender == state.primary and state.tail.durable_index >= self.primary_end

    def _raise_committed_known(self, committed: int) -> None:
        committed_in_log = min(committed, self._state.tail.last_index)
        self.committed_known = max(self.committed_known, committed_in_log)
