"""The versioned binary schema of replication messages.

A frame consists of MessagePack arrays with fixed positions and types. Any other frame, including
one with an unknown field, is refused with ProtocolError. docs/internals/replication.md lists the
tags. Every message travels in an Envelope that names the cluster, the generation, the epoch and
the primary that its sender recognises (rule 4).
"""

from __future__ import annotations

from typing import Final

import msgspec

from replication.links.port import FRAME_BYTES_MAX
from storage.tail_doubt import TailDoubt

DIGEST_BYTES: Final = 16


class ProtocolError(Exception):
    """A peer sent a malformed replication message, so its link must be closed."""


class Message(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Base class of the log replication messages that nodes exchange."""


class Hello(Message, frozen=True, tag=1):
    """Replication handshake message: a node's identity, versions and log position.

    Both sides send it first on every link, and again after a takeover or a lost sync.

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
    """Replication message with which any node rejects a peer's Hello or stale epoch.

    Attributes:
        code: STALE_EPOCH, or one of the `CODES` in `handshake.py`.
        text: what is wrong and what to do.
        promised: the lowest epoch that the sender accepts.
    """

    code: str
    text: str
    promised: int


class Probe(Message, frozen=True, tag=3):
    """Replication message: the primary asks for a follower's chain digest at `index`."""

    index: int


class ProbeReply(Message, frozen=True, tag=4):
    """Replication message: a follower's chain digest at the probed index; empty if it has none."""

    index: int
    digest: bytes


class Sync(Message, frozen=True, tag=5):
    """Replication message: the primary names the prefix that both logs have in common.

    The log described in the follower's Hello matches up to `index`, and appends follow.

    The follower truncates above `index`, but only if its log still ends where the Hello said. Valid
    entries from an earlier sync may have arrived since.

    Attributes:
        sync_id: identifies this sync in all later messages, until the next Sync.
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
    """Replication message: the primary sends the log entries that follow `prev_index`.

    Attributes:
        sync_id: the sync that it belongs to.
        prev_index: entry before the first one.
        prev_digest: chain digest there.
        entries: consecutive log entries.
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
    """Replication message: the primary asserts its leadership and asks to renew its lease.

    Attributes:
        sync_id: the current sync, 0 before the first.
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
    """Replication message: a follower acknowledges a Sync, an Append or a Heartbeat.

    Attributes:
        sync_id: the follower's current sync, 0 = none.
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
    """Replication message: a follower's digest over all events up to entry `index`."""

    index: int
    digest: bytes


class DigestVerdict(Message, frozen=True, tag=10):
    """Replication message: the primary reports that a follower's event digest differs.

    The two digests were still equal at `last_equal` (0 = unknown).
    """

    index: int
    expected: bytes
    last_equal: int


class SnapshotOffer(Message, frozen=True, tag=11):
    """Replication message: the primary offers a follower a snapshot instead of entries.

    The missing entries are pruned, or slower to replay.

    Attributes:
        sync_id: the sync that this offer begins.
        log_index: entry after which the snapshot was taken.
        chain_digest: the log's chain digest at that entry.
        chunk_count: the number of chunks, at least 1.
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
    """Replication message: a follower requests one chunk, counted from 0, of a snapshot."""

    sync_id: int
    log_index: int
    chunk: int


class SnapshotChunk(Message, frozen=True, tag=13):
    """Replication message: the primary sends one chunk of a snapshot."""

    sync_id: int
    log_index: int
    chunk: int
    data: bytes


class TransferOffer(Message, frozen=True, tag=14):
    """Replication message: the primary offers the lead to a follower.

    The follower takes over at once if its log ends exactly at `last_index`.

    With `keeps_me` the sender stays in the in-sync set. It is False if the sender's disk stalled.
    """

    last_index: int
    last_digest: bytes
    keeps_me: bool


class TransferRefused(Message, frozen=True, tag=15):
    """Replication message: a follower declines a TransferOffer, and the primary stays."""

    text: str


class Health(Message, frozen=True, tag=16):
    """Replication message: a follower reports how well it could serve as primary.

    The first four fields are the node's measurements, which `health.py` describes.

    Attributes:
        may_lead: its clock and its view of the register would let it accept an offer.
        rest_ns: what is left of the rest after the last hand-over that it knows of.
        needs_restart: it must restart for a repair, and waits for MayRestart.
        is_steady: the other standby's reports reach it on time. Sent only if true, and only to
            release 0.6 or later, because earlier ones refuse a longer message.
    """

    least_flush_ns: int
    usual_flush_ns: int
    has_room: bool
    hears_gateways: bool
    may_lead: bool
    rest_ns: int
    needs_restart: bool = False
    is_steady: bool = False


class MayRestart(Message, frozen=True, tag=17):
    """Replication message: the primary permits a follower to restart for a repair.

    Commits do not wait for that follower, and will not while it asks for the restart.
    """


class Fetch(Message, frozen=True, tag=20):
    """Replication message: a recovering node asks for a peer's log position and entries.

    It is sent while nobody leads (`log_recovery.py`), and asks for what follows the sender's log.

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
    """Replication message that answers a Fetch with the sender's log position and entries.

    A digest is None where the sender's log does not have it.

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


class LongerHistories(Message, frozen=True, tag=22):
    """Replication message: a data node names the peers that have older events which it lacks.

    It is sent when they change. On a new link there are none.
    """

    names: tuple[str, ...]


SINCE_RELEASE: Final[dict[type[Message], tuple[int, int]]] = {
    Health: (0, 5),
    MayRestart: (0, 5),
    Fetch: (0, 5),
    Fetched: (0, 5),
    LongerHistories: (0, 6),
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
    | LongerHistories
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
    """A replication message with the cluster, generation, epoch and primary of its sender.

    Attributes:
        cluster: 64-bit hash of the cluster id.
        generation: the sender's cluster generation.
        epoch: the epoch in which the sender leads or follows.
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
    body = envelope.body
    if type(body) is Health and not body.is_steady:
        short_body = (Health.__struct_config__.tag, *msgspec.structs.astuple(body)[:-1])
        return _encoder.encode((*msgspec.structs.astuple(envelope)[:-1], short_body))
    return _encoder.encode(envelope)


def encode_head(cluster: int, generation: int, epoch: int, primary: str) -> bytes:
    """The bytes that precede the body in every frame under this authority."""
    frame_with_nil_body = _encoder.encode((cluster, generation, epoch, primary, None))
    return frame_with_nil_body[:-1]  # MessagePack encodes nil in one byte.


def decode(frame: bytes) -> Envelope:
    """Decode a frame. Raises ProtocolError."""
    if len(frame) > FRAME_BYTES_MAX:
        raise ProtocolError(f"a frame of {len(frame)} bytes; at most {FRAME_BYTES_MAX}")
    try:
        return _decoder.decode(frame)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ProtocolError(f"a frame of {len(frame)} bytes is no message: {error}") from error
