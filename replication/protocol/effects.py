"""The effects that the replication state machine asks its I/O shell to perform.

The shell must keep these rules, which the types cannot express:

1. Perform the effects of one input in order, those of an earlier input first.
2. `StorePromise`, `TruncateLog`, `InstallSnapshot` and `NewGeneration` are barriers: each is
   durable before any later effect is performed. The other effects may overlap with later ones.
3. `WriteEntries`, `TruncateLog`, `StoreChunk` and `InstallSnapshot` go to the log's single
   writer, in the order of their emission. The writer reports in the same order: `on_durable` after
   a flush, `on_truncated` after a truncation, and `on_installed` when a snapshot is in place.
4. `CompareAndSet` runs in the background and must not delay sends. Its outcome arrives by
   `on_cas_result` and the new value by `on_register`, in either order.
5. Nothing is performed after `HaltNode`, because the process stops (fail-stop).
"""

from __future__ import annotations

import msgspec

from replication.protocol.messages import Envelope
from replication.register import RegisterValue


class Effect(msgspec.Struct, frozen=True):
    """Base class of the I/O actions that the replication state machine asks its shell for."""


class SendMessage(Effect, frozen=True):
    """Replication effect: send a message on a peer's live link, or drop it if there is none."""

    peer: str
    envelope: Envelope


class WriteEntries(Effect, frozen=True):
    """Replication effect: write (index, entry) pairs to a follower's log.

    The shell reports `on_durable` after the flush.

    `committed` is stored in the same transaction; it is never beyond the last of these entries.
    """

    entries: list[tuple[int, bytes]]
    committed: int

    @property
    def size(self) -> int:
        """Bytes of the entries."""
        size = 0
        for _, entry in self.entries:
            size += len(entry)
        return size


class TruncateLog(Effect, frozen=True):
    """Replication effect: quarantine the log entries from `first_removed` on.

    It is a barrier. The shell reports `on_truncated`.
    """

    first_removed: int
    reason: str


class StorePromise(Effect, frozen=True):
    """Replication effect: persist the promise to reject epochs below `epoch`. A barrier."""

    epoch: int


class ClearDoubt(Effect, frozen=True):
    """Replication effect: remove the stored `TailDoubt`, as no acknowledged entry is missing."""


class CompareAndSet(Effect, frozen=True):
    """Replication effect: run a compare-and-set on the consensus register.

    The shell reports `on_cas_result` with `token`.
    """

    token: int
    expected_version: int
    new: RegisterValue


class Committed(Effect, frozen=True):
    """Replication effect: apply and publish the entries up to `index`.

    They are committed, and durable on this node.
    """

    index: int


class RoleChanged(Effect, frozen=True):
    """Replication effect: announce that this node's role, epoch or primary has changed.

    Attributes:
        role: "primary", "standby", "dr", "joining", "fenced" or "stopped".
        epoch: leadership under which entries are written; for a primary constant while it leads.
        primary: who leads, "" = unknown.
    """

    role: str
    epoch: int
    primary: str


class HoldSequencing(Effect, frozen=True):
    """Replication effect: suspend (`on`) or resume sequencing around a planned switch."""

    on: bool


class ReadEntries(Effect, frozen=True):
    """Replication effect: read journal entries for a peer, then report `on_entries_read`.

    Attributes:
        peer: the node that needs the entries.
        link: the generation of its link, by which a result for an older link is recognised.
        first: index of the first entry.
        last: index of the last entry, inclusive. The shell may return fewer entries, and returns
            none if they were pruned meanwhile.
        bytes_max: the size limit of the result, which a single entry may exceed.
    """

    peer: str
    link: int
    first: int
    last: int
    bytes_max: int


class ReadChunk(Effect, frozen=True):
    """Replication effect: read a snapshot chunk for a peer, then report `on_chunk_read`."""

    peer: str
    link: int
    log_index: int
    chunk: int


class ReadPrunedDigests(Effect, frozen=True):
    """Replication effect: read the chain digests of the pruned entries `first` to `last`.

    The shell reports `on_pruned_digests` with all of them, or with none if its archive lacks one.
    """

    peer: str
    first: int
    last: int


class StoreChunk(Effect, frozen=True):
    """Replication effect: store a received snapshot chunk. Chunk 0 starts a new snapshot."""

    log_index: int
    chunk: int
    data: bytes


class InstallSnapshot(Effect, frozen=True):
    """Replication effect: replace a follower's log and state by the downloaded snapshot.

    It is a barrier. The log restarts after (`log_index`, `chain_digest`), and its entries above
    `common` are quarantined, which for -1 is all. The shell reports `on_installed`, or
    `on_install_failed` if the snapshot does not verify.
    """

    log_index: int
    chain_digest: bytes
    chunk_count: int
    manifest: bytes
    common: int


class MembershipChanged(Effect, frozen=True):
    """Replication effect: record in the log a register change made under this leadership."""

    value: RegisterValue
    what: str


class NewGeneration(Effect, frozen=True):
    """Replication effect: store the generation and register value of a promoted DR node.

    It is a barrier. From then on, the node uses a local register of its own.
    """

    value: RegisterValue


class AnswerOperator(Effect, frozen=True):
    """Replication effect: answer an operator's cluster request, such as a transfer or a fence.

    `is_open` means that the request timed out but may still take effect.
    """

    request: int
    ok: bool
    text: str
    is_open: bool = False


class SetAlarm(Effect, frozen=True):
    """Replication effect: raise or update an operator alarm. An empty text clears it."""

    name: str
    text: str


class CloseLink(Effect, frozen=True):
    """Replication effect: close the link of a peer that was refused or broke the protocol."""

    peer: str
    link: int
    why: str


class HaltNode(Effect, frozen=True):
    """Replication effect: stop the node's process (fail-stop)."""

    code: str
    text: str
