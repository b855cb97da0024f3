"""The records, in JSON, that say how far transfers and moves between shards have come."""

from __future__ import annotations

import zlib

import msgspec

OUTBOX = "shard.outbox"
"""On the debited shard: a Debit under `MEMBER/ACCOUNT/VERSION`, until its credit is confirmed."""
INBOX = "shard.inbox"
"""On the credited shard: the version of the last Debit credited, under `SHARD/MEMBER/ACCOUNT`."""
MOVES = "shard.move"
"""On the home shard: the last Move of each symbol."""
STEPS = "shard.step"
"""On both shards of a move: the last Step of each symbol there."""

RUNNING, DONE, FAILED = "running", "done", "failed"
EXPORTED, IMPORTED, REFUSED = "exported", "imported", "refused"


class Debit(msgspec.Struct, frozen=True):
    """Funds in flight; `amount` is a decimal number."""

    request_id: str
    asset: str
    amount: str
    to_shard: str
    reason: str


class Move(msgspec.Struct, frozen=True):
    """The intent to move a symbol, and its outcome.

    Attributes:
        moves: the count in the symbol's placement once it is done.
        is_attended: the requester can carry it out, so the service steps in only later.
    """

    number: int
    from_shard: str
    to_shard: str
    moves: int
    cancel_session_orders: bool
    is_attended: bool
    request_id: str
    reason: str
    state: str = RUNNING
    problem: str = ""


class Step(msgspec.Struct, frozen=True):
    """What a shard did in the move with this number."""

    number: int = 0
    state: str = ""
    problem: str = ""


def parcel_of(symbol: str, number: int) -> str:
    """The name of a move's parcel. Moves that are requested together can share a number."""
    return f"{number}-{zlib.crc32(symbol.encode()):08x}"
