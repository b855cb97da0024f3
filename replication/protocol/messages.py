"""The versioned binary schema of replication messages.

No pickle, no code, no unknown field: a frame is msgpack arrays, each field at its place and of its
type, or it is refused with ProtocolError. docs/internals/replication.md has the table. Every
message travels in an Envelope that says for which cluster, generation and epoch it was sent and
whom its sender takes for primary (rule 4).

Directions: P = from the primary, F = from a follower, B = both.
"""

from __future__ import annotations

from typing import Final

import msgspec

from replication.links.port import FRAME_BYTES_MAX
from storage.tail_doubt import TailDoubt

DIGEST_BYTES: Final = 16


class ProtocolError(Exception):
    """A peer sent a malformed message; its link must be closed."""


class Message(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Root of all messages."""


class Hello(Message, frozen=True, tag=1):
    """B. Sent first on every link, and again after a takeover or a lost sync.

    Attributes:
        schema: the sender's SCHEMA_VERSION.
        software: its program version.
        name: its node name, which must match the link's.
        kind: DATA, DR, REPLICA or ARBITER; PROMOTED for a promoted DR node.
        incarnation: id of its data directory.
        boot_id: id of this run of its process.
        promised: the lowest epoch that it accepts.
        is_primary: it leads in the envelope's epoch.
        base_index: last entry pruned from its log; 0 = none.
        last_index: newest entry of its log.
        last_digest: chain digest at that entry.
        committed: its commit index.
        wants_reply: the receiver must send its own Hello.
        why: the reason for sending, for diagnostics; "" on a new link.
        engine_version: its active rules version. Optional so that a schema 1 Hello still decodes
            and can be refused with a clear reason.
    """

    schema: int
    software: str
    name: str
    kind: str
    incarnation: int
    boot_id: int
    promised: int
    is_primary: bool
    base_index: int
    last_index: int
    last_digest: bytes
    committed: int
    wants_reply: bool
    why: str
    engine_version: int = 0


class Refused(Message, frozen=True, tag=2):
    """B. The sender rejects the receiver.

    Attributes:
        code: STALE_EPOCH, or one of `greeting.CODES`.
        text: what is wrong and what to do.
        promised: the lowest epoch that the sender accepts.
    """

    code: str
    text: str
    promised: int


class Probe(Message, frozen=True, tag=3):
    """P. Which chain digest do you have at `index`?"""

    index: int


class ProbeReply(Message, frozen=True, tag=4):
    """F. The digest at `index`; empty where the log does not have it."""

    index: int
    digest: bytes


class Sync(Message, frozen=True, tag=5):
    """P. The log described in the follower's Hello matches up to `index`; appends follow.

    The follower truncates above `index`, but only if its log still ends where the Hello said. Valid
    entries from an earlier sync may have arrived since.

    Attributes:
        sync_id: names this agreement in all that follows, until the next one.
        index: end of the common prefix.
        digest: chain digest there.
        told_index: `last_index` of the Hello that this answers.
        told_digest: `last_digest` of it.
    """

    sync_id: int
    index: int
    digest: bytes
    told_index: int
    told_digest: bytes


class Append(Message, frozen=True, tag=6):
    """P. Entries that follow `prev_index`.

    Attributes:
        sync_id: the agreement it belongs to.
        prev_index: entry before the first one.
        prev_digest: chain digest there.
        entries: consecutive.
        last_digest: chain digest after the last one.
        committed: newest entry that the primary knows as committed.
    """

    sync_id: int
    prev_index: int
    prev_digest: bytes
    entries: list[bytes]
    last_digest: bytes
    committed: int


class Heartbeat(Message, frozen=True, tag=7):
    """P. Asserts leadership and requests a lease renewal.

    Attributes:
        sync_id: the agreement, 0 before the first.
        sent_ns: on the primary's monotonic clock; comes back in the Ack.
        sent_index: newest entry that was sent to this follower.
        committed: newest entry that the primary knows as committed.
        register_version: version of the register that the primary acts on; 0 without a lease,
            when it may have been deposed.
    """

    sync_id: int
    sent_ns: int
    sent_index: int
    committed: int
    register_version: int


class Ack(Message, frozen=True, tag=8):
    """F. Answer to Sync, Append and Heartbeat.

    Attributes:
        sync_id: the agreement.
        durable_index: every entry up to it is flushed here.
        durable_digest: chain digest there.
        echo_ns: `sent_ns` of the newest heartbeat received, 0 = none.
        applied_index: newest entry fed to the engine.
    """

    sync_id: int
    durable_index: int
    durable_digest: bytes
    echo_ns: int
    applied_index: int


class DigestReport(Message, frozen=True, tag=9):
    """F. Running digest over all events, after the entry `index` was applied."""

    index: int
    digest: bytes


class DigestVerdict(Message, frozen=True, tag=10):
    """P. The follower's report differs: both were still equal at `last_equal` (0 = unknown)."""

    index: int
    expected: bytes
    last_equal: int


class SnapshotOffer(Message, frozen=True, tag=11):
    """P. Offers a snapshot, because the missing entries are pruned or slower to replay.

    Attributes:
        sync_id: the agreement it begins.
        log_index: entry after which it was taken.
        chain_digest: of the log there.
        chunk_count: from 1.
        manifest: what storage and engine need to check it; opaque here.
        common: both logs are known to be equal up to here, -1 = nowhere.
        told_index: `last_index` of the Hello that this answers, as in Sync.
        told_digest: `last_digest` of it.
    """

    sync_id: int
    log_index: int
    chain_digest: bytes
    chunk_count: int
    manifest: bytes
    common: int
    told_index: int
    told_digest: bytes


class SnapshotPull(Message, frozen=True, tag=12):
    """F. Send chunk `chunk` (from 0) of the snapshot at `log_index`."""

    sync_id: int
    log_index: int
    chunk: int


class SnapshotChunk(Message, frozen=True, tag=13):
    """P. One chunk."""

    sync_id: int
    log_index: int
    chunk: int
    data: bytes


class TransferOffer(Message, frozen=True, tag=14):
    """P. Asks the follower to take over now if its log ends exactly at `last_index`.

    With `keeps_me` the sender stays in the in-sync set. It is False if the sender's disk stalled.
    """

    last_index: int
    last_digest: bytes
    keeps_me: bool


class TransferRefused(Message, frozen=True, tag=15):
    """F. Declines a TransferOffer; the primary continues to lead."""

    text: str


class Health(Message, frozen=True, tag=16):
    """F. How well a node could serve; `health.Vitals` explains the first four fields.

    Attributes:
        may_lead: its clock and its view of the register would let it accept an offer.
        rest_ns: what is left of the rest after the last hand-over that it knows of.
        needs_restart: for a repair; it waits for MayRestart.
    """

    least_flush_ns: int
    usual_flush_ns: int
    has_room: bool
    hears_gateways: bool
    may_lead: bool
    rest_ns: int
    needs_restart: bool = False


class MayRestart(Message, frozen=True, tag=17):
    """P. Commits do not wait for the receiver, and will not while it asks for a restart."""


class Fetch(Message, frozen=True, tag=20):
    """B. While nobody leads: describe your log, and send what follows mine (`recovery.py`).

    Attributes:
        boot_id, register_version: of the sender; the answer counts only while they last.
        last_index, last_digest: the end of its log.
        doubt_after: it may have lost entries after this one.
        promise: an epoch to promise first, if no primary is heard; 0 = none.
    """

    boot_id: int
    register_version: int
    last_index: int
    last_digest: bytes
    doubt_after: int
    wants_entries: bool
    promise: int


class Fetched(Message, frozen=True, tag=21):
    """B. Answers a Fetch. A digest is None where the sender's log does not have it.

    Attributes:
        entries: those after `asked.last_index`, or some of them.
        digest: the chain digest after them.
        digest_at_doubt: the one at `asked.doubt_after`.
        last_index, last_digest, committed, doubt, promised, boot_id: of the sender.
    """

    asked: Fetch
    entries: list[bytes]
    digest: bytes | None
    digest_at_doubt: bytes | None
    last_index: int
    last_digest: bytes
    committed: int
    doubt: TailDoubt | None
    promised: int
    boot_id: int


SINCE_RELEASE: Final[dict[type[Message], tuple[int, int]]] = {
    Health: (0, 5),
    MayRestart: (0, 5),
    Fetch: (0, 5),
    Fetched: (0, 5),
}
"""Earlier releases close the link on these messages, so ask `NodeState.understands` first."""

Body = (
    Hello
    | Refused
    | Probe
    | ProbeReply
    | Sync
    | Append
    | Heartbeat
    | Ack
    | DigestReport
    | DigestVerdict
    | SnapshotOffer
    | SnapshotPull
    | SnapshotChunk
    | TransferOffer
    | TransferRefused
    | Health
    | MayRestart
    | Fetch
    | Fetched
)

FROM_PRIMARY = (
    Probe,
    Sync,
    Append,
    Heartbeat,
    DigestVerdict,
    SnapshotOffer,
    SnapshotChunk,
    TransferOffer,
    MayRestart,
)
"""Messages that only a primary sends; a receiver checks the epoch of each."""


class Envelope(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A message and the authority under which it was sent.

    Attributes:
        cluster: 64-bit hash of the cluster id.
        generation: of the cluster.
        epoch: of the primary that the sender is or follows.
        primary: name of that primary, "" = none known.
        body: the message.
    """

    cluster: int
    generation: int
    epoch: int
    primary: str
    body: Body


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Envelope)


def encode(envelope: Envelope) -> bytes:
    """The frame of an envelope."""
    return _encoder.encode(envelope)


def encode_head(cluster: int, generation: int, epoch: int, primary: str) -> bytes:
    """The bytes that precede the body in every frame under this authority."""
    return _encoder.encode((cluster, generation, epoch, primary, None))[:-1]


def decode(frame: bytes) -> Envelope:
    """The envelope in a frame. Raises ProtocolError."""
    if len(frame) > FRAME_BYTES_MAX:
        raise ProtocolError(f"a frame of {len(frame)} bytes; at most {FRAME_BYTES_MAX}")
    try:
        return _decoder.decode(frame)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ProtocolError(f"a frame of {len(frame)} bytes is no message: {error}") from error
