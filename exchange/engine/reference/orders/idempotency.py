"""R10.1: the deduplication records of cl_ord_ids and request_ids.

A fingerprint is taken over the kind and the content of a command, not over the session that carried
it: a command repeated over another session is the same command. What is remembered:

- every command of a known member with a cl_ord_id, under member, id and scope, also a refused
  one; but not one refused as DUPLICATE_CL_ORD_ID, nor any reject whose cl_ord_id already means
  something else: the first meaning stands;
- every admin command under (0, request_id), whichever operator sent it, and every SessionOpened
  under (member_id, request_id).

The memory is that of the trading day (`State.begin_trading_day`). Names of its last minute stay
known until the next one ends: where trading goes on, an answer may be lost just before the end and
asked for just after it. So do the request_ids of a member, and those of operators for 24 hours: who
sends a deposit again may be a person who hears of the lost answer the next morning.
"""

from __future__ import annotations

import msgspec
import xxhash

from exchange.model.event import EventKind, OrderState
from exchange.model.units import NS_PER_S

LATE_NAMES_NS = 60 * NS_PER_S
"""How long before the end of a trading day a name is used that the next day still knows."""

LATE_REQUESTS_NS = 24 * 60 * 60 * NS_PER_S
"""The same for the request_id of an operator."""

NAMING = (EventKind.ACCEPTED.value, EventKind.REPLACED.value)
"""The outcomes by which an id becomes the id of an order."""

OPERATORS = 0
"""Stands for the member in the memory of requests; members count from 1."""


class RememberedOrder(msgspec.Struct, frozen=True, gc=False):
    """The original outcome of a member's command, kept so that a retry gets the same answer.

    Attributes:
        fingerprint: of its content, 128 bits.
        outcome: EventKind of its acknowledgement or reject.
        reason: reject or cancel reason, else 0.
        order_id: the order it was about, 0 where none is known.
        orig_cl_ord_id: as the command gave it, "" for a new order.
        ts_ns: when it was decided.
        refused: the order as it was refused, None unless it is a refused new order.
    """

    fingerprint: int
    outcome: int
    reason: int
    order_id: int
    orig_cl_ord_id: str
    ts_ns: int
    refused: OrderState | None = None


class RememberedRequest(msgspec.Struct, frozen=True, gc=False):
    """The original outcome of an admin command, decided at `ts_ns`; `reason` 0 = accepted."""

    fingerprint: int
    target_id: int
    reason: int
    ts_ns: int
    detail: str


def is_late_request(owner: int, ts_ns: int, ended_ns: int) -> bool:
    """Whether a request stays known although the trading day ended at `ended_ns`.

    Args:
        owner: OPERATORS, or the member whose it is.
        ts_ns: when it was decided.
        ended_ns: when the day was due to end.
    """
    return ts_ns + (LATE_NAMES_NS if owner else LATE_REQUESTS_NS) >= ended_ns


def fingerprint(kind: int, content: bytes) -> int:
    """128-bit identity of a command: its kind and content."""
    return xxhash.xxh3_128_intdigest(bytes((kind,)) + content)
