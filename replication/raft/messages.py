"""The strict schema of Raft messages, without pickle.

Messages <-> bytes (MessagePack, `[kind, field, ...]`). Numbers and lists are bounded here; whether
entries fit together is `transport.py`. `to_boot` is the boot id of the process that is spoken to:
what was meant for an earlier one is dropped.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

RAFT_PROTOCOL: Final = 1
ENTRIES_IN_MESSAGE_MAX: Final = 1_000_000

Number = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=255)]


class RaftMessage(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Base class of Raft messages."""


class WireEntry(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A Raft log entry inside an AppendEntries message, whose index follows from its position.

    `command` includes pysyncobj's kind byte.
    """

    term: Number
    command: Annotated[bytes, msgspec.Meta(min_length=1)]


class VoterGreeting(RaftMessage, frozen=True, tag=1):
    """The first Raft message in each direction: a voter's process, journal and log position.

    Attributes:
        protocol: RAFT_PROTOCOL.
        boot: of the sender's process.
        store_id: of the sender's journal; another one than before is an emptied disk.
        standing: of that store, as `RaftJournal.standing`.
        remembered: the store id that the sender remembers of the receiver; 0 = none.
        term: newest that the sender knows.
        voters: as the sender is configured, sorted.
        last_index: where the sender's log ends.
        seen_term: newest that the sender heard from the receiver.
        seen_index: how far the receiver's log went with the leader of that term.
    """

    protocol: int
    boot: Number
    store_id: Number
    standing: Annotated[int, msgspec.Meta(ge=0, le=2)]
    remembered: Number
    term: Number
    voters: Annotated[tuple[Name, ...], msgspec.Meta(max_length=9)]
    last_index: Number = 0
    seen_term: Number = 0
    seen_index: Number = 0


class RequestVote(RaftMessage, frozen=True, tag=2):
    """Raft's RequestVote message: a candidate asks for a vote in `term`."""

    to_boot: Number
    term: Number
    last_index: Number
    last_term: Number


class Vote(RaftMessage, frozen=True, tag=3):
    """The Raft message that grants a vote. Refusals are not sent."""

    to_boot: Number
    term: Number


class AppendEntries(RaftMessage, frozen=True, tag=4):
    """Raft AppendEntries; without entries a heartbeat. Entries follow `prev_index` gaplessly."""

    to_boot: Number
    term: Number
    commit_index: Number
    prev_index: Number
    prev_term: Number
    entries: Annotated[tuple[WireEntry, ...], msgspec.Meta(max_length=ENTRIES_IN_MESSAGE_MAX)]


class AppendEntriesReply(RaftMessage, frozen=True, tag=5):
    """A Raft follower's reply to AppendEntries.

    Attributes:
        term: of the Append that is answered.
        next_index: the next that the leader should send.
        is_reset: the Append did not fit; go back to `next_index`.
        is_matched: all below `next_index` is held, and durable.
    """

    to_boot: Number
    term: Number
    next_index: Number
    is_reset: bool
    is_matched: bool


class SubmitCommand(RaftMessage, frozen=True, tag=6):
    """The Raft message that forwards a register command to the leader, for its log."""

    to_boot: Number
    command: Annotated[bytes, msgspec.Meta(min_length=1)]


class TimeoutNow(RaftMessage, frozen=True, tag=7):
    """The Raft message with which the leader asks a voter to stand for election at once."""

    to_boot: Number
    term: Number


class RequestLeadership(RaftMessage, frozen=True, tag=8):
    """The Raft message with which the preferred voter asks the leader for a TimeoutNow.

    It is sent once that voter reaches all others.
    """

    to_boot: Number


AnyMessage = (
    VoterGreeting
    | RequestVote
    | Vote
    | AppendEntries
    | AppendEntriesReply
    | SubmitCommand
    | TimeoutNow
    | RequestLeadership
)

_DECODER: msgspec.msgpack.Decoder[AnyMessage] = msgspec.msgpack.Decoder(AnyMessage)


def pack_message(message: AnyMessage) -> bytes:
    return msgspec.msgpack.encode(message)


def unpack_message(frame: bytes) -> AnyMessage:
    """Read a message. Raises msgspec.DecodeError."""
    return _DECODER.decode(frame)
