"""The shard directory as replicated records, and which requests belong to which shard."""

from __future__ import annotations

from functools import cache
from operator import attrgetter
from typing import TYPE_CHECKING, Any

import msgspec

from exchange.model.shard_transfer import ID_BITS

if TYPE_CHECKING:
    from collections.abc import Callable

ENDPOINTS_MAX = 16
ROWS_MAX = 200
"""Rows in one request of ShardService."""

MAP, SYMBOLS, SELF = "shard.map", "shard.symbol", "shard.self"
COPIED, CONTROLS = "shard.copied", "shard.control"
SELF_KEY, HOME_KEY = "name", "home"
SHARED_NAMESPACES = (
    MAP,
    SYMBOLS,
    "auth.user",
    "auth.key",
    "auth.session",
    "auth.policy",
    "kyc.status",
)
"""Copied from the home shard to all others."""

ROUTING_KEY = "lockstep-shards"
"""gRPC metadata: the number of shards that a routing client knows, or PINNED, or MIRROR."""

PINNED, MIRROR = "pinned", "mirror"
WRONG_SHARD, STALE_DIRECTORY = "WRONG_SHARD", "STALE_DIRECTORY"

HOME_ONLY = frozenset(
    "CreateMember UpdateMember CreateAccount UpdateAccount SetAccountLimits SetMemberLimits "  # noqa: SIM905
    "SetFeeSchedule AddRestriction RemoveRestriction CreateApiKey RotateApiKey RevokeApiKey "
    "CreateUser UpdateUser DeleteUser InviteUser SetApprovalPolicy SetKycPolicy "
    "SetKycStatus".split()
)
"""RPCs that change what all shards share, unless they name a symbol."""

ALREADY_SO = frozenset({"WRONG_PHASE", "ALREADY_ENGAGED", "NOT_ENGAGED"})
"""Refusals of a market-wide command by a shard that is already in the wanted state."""

_SYMBOL_PATHS = {
    "SubmitOrder": "order.symbol",
    "MassCancelOrders": "mass_cancel.symbol",
    "CreateInstrument": "instrument.symbol",
    "UpdateInstrument": "instrument.symbol",
    "EngageKillSwitch": "target.symbol",
    "ReleaseKillSwitch": "target.symbol",
    "SetFeeSchedule": "schedule.symbol",
    "AddRestriction": "restriction.symbol",
    "RemoveRestriction": "restriction.symbol",
}


class ShardEntry(msgspec.Struct, frozen=True):
    """A shard in the directory; number 0 is home."""

    number: int
    endpoints: tuple[str, ...]


class Placement(msgspec.Struct, frozen=True):
    """The shard of a symbol. Of two placements, the one with more `moves` is newer."""

    shard: str
    moves: int = 0


class Progress(msgspec.Struct, frozen=True):
    """How far the mirror has brought a shard, and why it cannot go on."""

    seq: int = 0
    problem: str = ""


class Control(msgspec.Struct, frozen=True):
    """The last market-wide halt, resume or kill switch command of one scope."""

    rpc: str
    request: bytes
    request_id: str
    operator: str
    ts_ns: int


def id_base(number: int) -> int:
    """The order and trade ids of a shard start above this."""
    return number << ID_BITS


def shard_number(order_or_trade_id: int) -> int:
    """The number of the shard that issued an id."""
    return order_or_trade_id >> ID_BITS


@cache
def symbol_reader(rpc: str) -> Callable[[Any], str]:
    """Reads the symbol that decides the shard of a request; "" where it names none."""
    if rpc in _SYMBOL_PATHS:
        return attrgetter(_SYMBOL_PATHS[rpc])
    if rpc == "Transfer":
        return lambda request: next((leg.symbol for leg in request.legs if leg.symbol), "")
    return lambda request: getattr(request, "symbol", "")
