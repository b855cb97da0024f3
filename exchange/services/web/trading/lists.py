"""The orders of a list, and how they are found and canceled."""

from __future__ import annotations

import hashlib
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.client import new_id
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.web.gateway import Call
from exchange.services.web.market.order_entry import Reports
from exchange.services.web.market.units import Market
from exchange.services.web.problems import Problem
from exchange.services.web.trading import orders
from exchange.services.web.trading.orders import Records, legs_of
from exchange.services.web.trading.tags import NO_TAGS, Row, Tags, order_id

OPEN = frozenset({api.ORD_STATUS_NEW, api.ORD_STATUS_PARTIALLY_FILLED, api.ORD_STATUS_SUSPENDED})


class LinkedOrder(NamedTuple):
    """One order of an order list, such as OCO, before it is sent.

    `parent` and `other` are the numbers of those that it is linked to.
    """

    command: pb.NewOrder
    parent: int | None = None
    other: int | None = None
    given_id: str = ""
    tags: Tags = NO_TAGS


class ExistingOrder(NamedTuple):
    """An order of a list that an earlier attempt of the same request has placed."""

    record: OrderRecord


class PlacedOrder(NamedTuple):
    """An order of a list that this request has placed, with its execution reports."""

    command: pb.NewOrder
    reports: Reports


class CanceledOrder(NamedTuple):
    """The result of cancelling one order of a list, with the order as it was before.

    Without a `report` it had ended, and `record` says how.
    """

    record: OrderRecord
    request_id: str
    report: AnyReport | None = None


Outcome = ExistingOrder | PlacedOrder | CanceledOrder


class PartlyFailed(Problem):
    """An order of a list has traded, and a later one failed; only before rules version 11."""

    def __init__(self, detail: str, outcomes: list[Outcome]) -> None:
        super().__init__(409, "PARTLY_FAILED", detail)
        self.outcomes = outcomes


def row_of(one: Outcome) -> Row:
    """The newest known state of an order."""
    if isinstance(one, PlacedOrder):
        return one.reports[-1]
    return one.report if isinstance(one, CanceledOrder) and one.report else one.record.order


def digest_of(*parts: bytes | str, size: int = 11) -> str:
    """A short name that depends on all the parts."""
    data = b"\0".join(part.encode() if isinstance(part, str) else part for part in parts)
    return hashlib.blake2s(data, digest_size=size).hexdigest()


async def find_placed(call: Call, market: Market, first: pb.NewOrder) -> Records:
    """The orders of the last list that began with this one."""
    earlier = await orders.last_use(call, market.symbol, first.cl_ord_id)
    if earlier is None or earlier.order.tags != first.tags:
        return []
    return await legs_of(call, earlier)


async def records_of(call: Call, market: Market, placed: list[Outcome]) -> Records:
    """The present state of these orders."""
    return [await orders.find(call, market.symbol, order_id(row_of(one)), "") for one in placed]


async def cancel_each(
    call: Call, market: Market, records: Records, request_id: str = ""
) -> list[Outcome]:
    """Each order's final state. The entry goes first, so that no fill comes without its exit."""
    outcomes: list[Outcome] = []
    for record in records:
        name = request_id or new_id()
        try:
            outcomes.append(CanceledOrder(record, name, await orders.withdraw(call, record, name)))
            request_id = ""
        except Problem as problem:
            if problem.code != "TOO_LATE":
                raise
            ended = await orders.find(call, market.symbol, record.order.order_id, "")
            outcomes.append(CanceledOrder(ended, name))
    return outcomes
