"""The shard directory as replicated records, and the ids of each shard."""

from __future__ import annotations

import msgspec

from exchange.model.store.shard_transfer import ID_BITS

ENDPOINTS_MAX = 16
ROWS_MAX = 200
"""Rows in one request of ShardService."""

HALTS = "halt/"
"""In CONTROLS: with an asset class, or 0 for the market, the key of its last halt or resume."""
SELF_KEY, HOME_KEY = "name", "home"
STALE_KEY = "mirror"
HALTED_KEY = "halted"
"""In SELF: the time of the last halted start, in nanoseconds. No older resume is replayed."""

ROUTING_KEY = "lockstep-shards"
"""gRPC metadata: the number of shards that a routing client knows, or PINNED, or MIRROR."""

PINNED, MIRROR = "pinned", "mirror"
WRONG_SHARD, STALE_DIRECTORY = "WRONG_SHARD", "STALE_DIRECTORY"

ALREADY_SO = frozenset({"WRONG_PHASE", "ALREADY_ENGAGED", "NOT_ENGAGED"})
"""Refusals of a market-wide command by a shard that is already in the wanted state."""


class ShardEntry(msgspec.Struct, frozen=True):
    """A shard in the directory; number 0 is home."""

    number: int
    endpoints: tuple[str, ...]


class Placement(msgspec.Struct, frozen=True):
    """The shard of a symbol. Of two placements, the one with more `moves` is newer."""

    shard: str
    moves: int = 0


class MirrorProgress(msgspec.Struct, frozen=True):
    """How far the mirror has copied shared settings to a shard, and why it cannot go on."""

    seq: int = 0
    problem: str = ""


class MarketWideControl(msgspec.Struct, frozen=True):
    """The last market-wide halt, resume or kill switch command of one scope.

    `canceled_ns` is the time of the scope's last halt that canceled orders, or 0.
    """

    rpc: str
    request: bytes
    request_id: str
    operator: str
    ts_ns: int
    canceled_ns: int = 0


def kill_key(scope: int, member: str, account: str) -> str:
    """In CONTROLS: the key of the last command for a kill switch."""
    return f"kill/{scope}/{member}/{account}"


def id_base(number: int) -> int:
    """The order and trade ids of a shard start above this."""
    return number << ID_BITS


def shard_number(order_or_trade_id: int) -> int:
    """The number of the shard that issued an id."""
    return order_or_trade_id >> ID_BITS


def shard_share(limit: int, shares: int) -> int:
    """One shard's share of a limit (R8.15). It is at least 1, because 0 means no limit."""
    return limit and max(limit // shares, 1)
