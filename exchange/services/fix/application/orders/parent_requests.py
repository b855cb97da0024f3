"""Read FIX requests about parent orders, and translate them for the algos service."""

from __future__ import annotations

import re

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.api.v1.common_pb2 import REJECT_REASON_INSTRUCTION_NOT_SUPPORTED
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.fix.session import FULL_ROUTE
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.fields.values import RefusalError, choice, required
from exchange.services.fix.application.parent_checkpoints import ParentNote, digest
from exchange.services.fix.application.peer import FixPeer

_STRATEGIES = {
    "1": "vwap",
    "2": "pov",
    "3": "shortfall",
    "1000": "twap",
    "1001": "iceberg",
    "1002": "sweep",
}
_SIDES = {"1": "buy", "2": "sell", "5": "sell_short"}
_PARAMETERS = (
    "duration",
    "interval",
    "participation",
    "urgency",
    "display_qty",
    "variance",
    "passive",
)


async def note_of(peer: FixPeer, message: FixMessage) -> ParentNote:
    """Translate a new order. Raises RefusalError."""
    symbol = required(message, 55)
    if peer.block(message) or Tag.Currency in message:
        instrument = await peer.instrument(message)
        choice({instrument.currency: 0}, 15, message.get(15, instrument.currency))
        symbol = instrument.symbol
    terms = terms_of(message)
    date = date_of(message)
    if message.get(18):
        raise RefusalError("ExecInst (18) applies to a parent order only in a replace")
    request = pb.SubmitParentRequest(
        request_id=f"fix/{date}/{message[11]}",
        source=digest(peer.session.identity.remote),
        symbol=symbol,
        account=message.get(1, ""),
        side=choice(_SIDES, 54, required(message, 54)),
        strategy=choice(_STRATEGIES, 847, message[847]) if message.get(847) else "route",
        retry_only=False,
        **terms,
    )
    config = peer.config
    tags = (*config.echo_tags, *(tag for _, tag in FULL_ROUTE if config.routing_ids))
    return ParentNote(
        names=["", message[11]],
        date=date,
        side=message[54],
        terms=terms,
        kept={tag: message[tag] for tag in tags if tag in message},
        last=pb.ParentOrder(account=peer.login.principal.account).SerializeToString(),
        request=request.SerializeToString(),
    )


def date_of(message: FixMessage) -> str:
    """The UTC day on which a request was first sent."""
    return message.get(122, message[52])[:8]


def named_order(message: FixMessage) -> str:
    """The ClOrdID or OrderID of the order that a request is about."""
    return message.get(41 if message[35] in "FG" else 11) or message.get(37, "")


def is_new_parent(message: FixMessage) -> bool:
    """Whether a request is a new order with a strategy, or one to be routed."""
    return message[35] == "D" and (847 in message or _is_routed(message))  # noqa: PLR2004 - a tag


def _is_routed(message: FixMessage) -> bool:
    return message.get(100, "").upper() == "SMART"


def terms_of(message: FixMessage) -> dict[str, str]:
    """The terms of an order or replace, by their names in the API. Raises RefusalError."""
    if message.get(100) and not _is_routed(message):
        text = "ExDestination (100) is not supported in a parent order, except for SMART"
        raise RefusalError(text, REJECT_REASON_INSTRUCTION_NOT_SUPPORTED)
    lifetimes = {"0": False} | ({"3": True} if _is_routed(message) else {})
    is_immediate = choice(lifetimes, 59, message.get(59, "0"))
    if choice({"1": False, "2": True}, 40, required(message, 40)) and message[35] == "D":
        required(message, 44)
    named = [pair.partition("=")[::2] for pair in re.findall(r"[^\s;,]+", message.get(848, ""))]
    named += [(entry[958], entry.get(960, "")) for entry in message.group(958, 960)]
    tags_to_names = {38: "qty", 44: "limit", 849: "participation", 111: "display_qty"}
    terms = {name: message[tag] for tag, name in tags_to_names.items() if tag in message}
    if is_immediate:
        terms["time_in_force"] = "ioc"
    for name, value in named:
        if name.lower() not in _PARAMETERS:
            raise RefusalError(
                f"strategy parameter {name[:40]!r} must be one of {', '.join(_PARAMETERS)}"
            )
        terms[name.lower()] = value
    return terms
