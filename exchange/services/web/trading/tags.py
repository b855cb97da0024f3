"""What an order's `tags` hold here: its place in an order list, and its Binance strategy."""

from __future__ import annotations

import functools
from urllib.parse import parse_qsl, urlencode

import msgspec

from exchange.client.messages import Order
from exchange.protocols.gateway_link.reports import AnyReport

PREFIX = "binance:"
FUTURES_KINDS = FUTURES, CLOSE_POSITION = "F", "C"
NO_LIST = -1

Row = Order | AnyReport


class Tags(msgspec.Struct, frozen=True, omit_defaults=True):
    """The order list membership and Binance strategy that are stored in an order's `tags`.

    The names are short because an order has 200 bytes for them.

    Attributes:
        sid, stype: `strategyId` and `strategyType`.
        name, kind: the client id and the contingency type of its list. A futures order has its own
            first client id here, because a replace changes that, and one of FUTURES_KINDS.
        leg, legs: its number in the list, from 0, and how many orders that has.
        first: the order id of leg 0, which is also the list's id; 0 where the list's
            order ids are consecutive.
        digest: of the terms of the whole list, by which a retry is recognised.
        stp: the self-trade prevention mode of a futures order, which reports do not carry.
        act: where a trailing stop starts, in price units; that term ends at activation.
        take: 1 for a trailing stop that was sent as a take-profit order.
        once: a random text, by which no other request counts as a retry of this one.
        ps: the `PositionSide` of a futures order, which its fills do not carry.
    """

    sid: int | None = None
    stype: int | None = None
    kind: str = ""
    leg: int = 0
    legs: int = 0
    first: int = 0
    digest: str = ""
    stp: int = 0
    act: int = 0
    name: str = ""
    take: int = 0
    once: str = ""
    ps: int = 0

    def text(self) -> str:
        """As it is stored."""
        fields = msgspec.to_builtins(self)
        name = fields.pop("name", "")  # last and unescaped, so that any 36 characters fit
        return f"{PREFIX}{urlencode(fields)}|{name}" if fields else ""


NO_TAGS = Tags()


@functools.lru_cache(maxsize=4096)
def read_tags(text: str) -> Tags:
    """Other interfaces may put any text into `tags`, which then means nothing here."""
    if not text.startswith(PREFIX):
        return NO_TAGS
    query, _, name = text.removeprefix(PREFIX).partition("|")
    try:
        return msgspec.convert(dict(parse_qsl(query), name=name), Tags, strict=False)
    except msgspec.ValidationError:
        return NO_TAGS


def order_id(row: Row) -> int:
    """An order keeps it when its symbol moves to another shard."""
    return row.first_order_id or row.order_id


def list_id(row: Row) -> int:
    """The id of an order's list, or NO_LIST."""
    tags = read_tags(row.tags)
    return (tags.first or order_id(row) - tags.leg) if tags.legs else NO_LIST
