"""Place order lists.

The orders are sent one after the other. If one is rejected, those before it are canceled, except
an exit whose entry has traded. Meanwhile a replicated record holds all of them, so that any web
process can finish a list that was cut short.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
from contextlib import suppress
from typing import Annotated, NamedTuple

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2 import OrderRecord
from exchange.client import ClientError, new_id
from exchange.client.messages import ExecutionReport
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Record
from exchange.model.store.namespaces import ORDER_LISTS as NAMESPACE
from exchange.services.runtime import Principal, Shard
from exchange.services.web.gateway import Call, Gateway
from exchange.services.web.market.order_entry import Reports
from exchange.services.web.market.units import Market
from exchange.services.web.problems import RETRIED, Problem, problem_of
from exchange.services.web.trading import orders
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.checks import check_exits, check_trigger
from exchange.services.web.trading.orders import LEGS_WITHIN_S, Records, legs_of
from exchange.services.web.trading.tags import NO_TAGS, Row, Tags, list_id, order_id, read_tags

ABANDONED_S = 5.0
"""A list whose record has not changed for this long is taken over."""

RATE_WAITS_S = (0.25, 1.0)
"""Even the lowest order rate admits one order a second."""

RECHECK_S = 1.0
OPEN = frozenset({api.ORD_STATUS_NEW, api.ORD_STATUS_PARTIALLY_FILLED, api.ORD_STATUS_SUSPENDED})
BY_REQUEST = frozenset({api.CANCEL_REASON_REQUESTED, api.CANCEL_REASON_MASS_CANCEL})


class Plan(msgspec.Struct, frozen=True):
    """The record of a list that is being placed.

    Attributes:
        rights: of the caller, as in `Principal.rights`.
        commands: each a serialized NewOrder.
        since: when the request came, in seconds.
    """

    rights: Annotated[tuple[str, ...], msgspec.Meta(min_length=5, max_length=5)]
    commands: tuple[bytes, ...]
    since: int


class Linked(NamedTuple):
    """An order of a list. `parent` and `other` are the numbers of those that it is linked to."""

    command: pb.NewOrder
    parent: int | None = None
    other: int | None = None
    given_id: str = ""
    tags: Tags = NO_TAGS


class Found(NamedTuple):
    """An order that an earlier attempt has placed."""

    record: OrderRecord


class Sent(NamedTuple):
    """An order that this request has placed."""

    command: pb.NewOrder
    reports: Reports


class Canceled(NamedTuple):
    """An order before its cancel. Without a `report` it had ended, and `record` says how."""

    record: OrderRecord
    request_id: str
    report: ExecutionReport | None = None


Outcome = Found | Sent | Canceled


class PartlyFailed(Problem):
    """An order of a list has traded, and a later one failed."""

    def __init__(self, detail: str, outcomes: list[Outcome]) -> None:
        super().__init__(409, "PARTLY_FAILED", detail)
        self.outcomes = outcomes


def row_of(one: Outcome) -> Row:
    """The newest known state of an order."""
    if isinstance(one, Sent):
        return one.reports[-1]
    return one.report if isinstance(one, Canceled) and one.report else one.record.order


def _digest(*parts: bytes | str, size: int = 11) -> str:
    data = b"\0".join(part.encode() if isinstance(part, str) else part for part in parts)
    return hashlib.blake2s(data, digest_size=size).hexdigest()


def _name_legs(legs: list[Linked], list_name: str, kind: str, account: str) -> None:
    """Derive the missing ids from one that the client gave, so that a retry has the same ones."""
    given = [leg.given_id for leg in legs]
    seed = next(filter(None, [list_name, *given]), legs[0].command.cl_ord_id)
    for number, leg in enumerate(legs):
        leg.command.cl_ord_id = given[number] or _digest(account, seed, str(number))
    for leg in legs:
        if leg.parent is not None:
            leg.command.terms.parent_cl_ord_id = legs[leg.parent].command.cl_ord_id
        if leg.other is not None:
            leg.command.terms.oco_cl_ord_id = legs[leg.other].command.cl_ord_id
    digest = _digest(*(leg.command.SerializeToString(deterministic=True) for leg in legs), size=4)
    shared = {"name": list_name or _digest(account, seed), "kind": kind, "digest": digest}
    for number, leg in enumerate(legs):
        tags = msgspec.structs.replace(leg.tags, leg=number, legs=len(legs), **shared)
        leg.command.tags = tags.text()


async def _placed(call: Call, market: Market, first: pb.NewOrder) -> Records:
    """The orders of the last list that began with this one."""
    earlier = await orders.last_use(call, market.symbol, first.cl_ord_id)
    if earlier is None or earlier.order.tags != first.tags:
        return []
    return await legs_of(call, earlier)


def _is_fresh(records: Records) -> bool:
    """Whether a list is open or has just traded, so that the same request is a retry."""
    rows = [record.order for record in records]
    is_open, has_traded = any(row.leaves_qty for row in rows), any(row.cum_qty for row in rows)
    return is_open or (has_traded and any(map(orders.is_recent, rows)))


async def _check(
    call: Call, market: Market, legs: list[Linked], name: str, *, is_named: bool
) -> None:
    """Refuse what would fail only after the first order, which may have traded by then."""
    await orders.require_tags(call, market)
    ids = {leg.command.cl_ord_id for leg in legs}
    for row in await orders.list_open(call) if is_named else ():
        if name and read_tags(row.tags).name == name:
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"the list {name!r} is open")
        if row.cl_ord_id in ids:
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"the order {row.cl_ord_id!r} is open")
    for leg in legs:
        entry = None if leg.parent is None else legs[leg.parent].command
        await check_trigger(call, market, leg.command, entry)
    if exits := [leg.command for leg in legs if leg.parent is not None]:
        await check_exits(call, market, legs[0].command, exits)


async def place_list(
    call: Call, market: Market, legs: list[Linked], kind: str, *, name: str = "", reuses_ids: bool
) -> list[Outcome]:
    """Place a list, or what a retry finds missing of it, and return each order's outcome.

    With `reuses_ids`, the ids of a finished list start a new one, as on Binance.
    """
    is_named = bool(name or any(leg.given_id for leg in legs))
    _name_legs(legs, name, kind, account_of(call))
    commands = [leg.command for leg in legs]
    records = await _placed(call, market, commands[0]) if is_named else []
    if not (_is_fresh(records) if reuses_ids else records):
        records, first = [], commands[0].cl_ord_id
        if is_named and not reuses_ids and await orders.last_use(call, "", first):
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"{first!r} was used with other terms")
        await _check(call, market, legs, name, is_named=is_named)
    if len(records) < len(commands):
        return await _send_recorded(call, market, commands, records)
    return [*map(Found, records)]


async def _send_recorded(
    call: Call, market: Market, commands: list[pb.NewOrder], placed: Records
) -> list[Outcome]:
    """As `_send_rest`, with a Plan that stays if the outcome is unknown."""
    shard = call.ctx.shard_of(market.symbol)
    if shard.is_down:
        raise shard.outage()
    key = _digest(call.member(), account_of(call), commands[0].cl_ord_id, commands[0].tags)
    plan = Plan(
        call.principal.rights,
        tuple(command.SerializeToString() for command in commands),
        int(time.time()),
    )
    version = await shard.client.put_record(NAMESPACE, key, msgspec.json.encode(plan))
    try:
        outcomes = await _send_rest(call, market, commands, placed)
    except Problem as problem:
        if problem.code != "OUTCOME_UNKNOWN":
            await _forget(shard, key, version)
        raise
    await _forget(shard, key, version)
    return outcomes


async def _forget(shard: Shard, key: str, version: int) -> None:
    with suppress(ClientError):  # it has been taken over, or will be
        await shard.client.delete_record(NAMESPACE, key, expected_version=version)


async def _send_rest(
    call: Call, market: Market, commands: list[pb.NewOrder], placed: Records
) -> list[Outcome]:
    """Send the orders that follow the `placed` ones, and return the outcomes of all."""
    outcomes: list[Outcome] = [*map(Found, placed)]
    for command in commands[len(placed) :]:
        if outcomes:
            first = row_of(outcomes[0])
            if first.ord_status not in OPEN and not first.cum_qty:
                break  # such as an IOC entry that found nothing: its exits would never start
            tags = msgspec.structs.replace(read_tags(command.tags), first=order_id(first))
            command.tags = tags.text()
        try:
            reports = await _send(call, market, command, RATE_WAITS_S if outcomes else ())
        except (Problem, ClientError) as error:
            raise await _withdraw(call, market, outcomes, problem_of(error)) from None
        outcomes.append(Sent(command, reports))
    return outcomes


async def _send(
    call: Call, market: Market, command: pb.NewOrder, waits: tuple[float, ...]
) -> Reports:
    """Send an order, and again after each of the `waits` while the order rate refuses it."""
    for seconds in waits:
        try:
            return await orders.send_order(call, market, command, reuses_id=True)
        except Problem as problem:
            if problem.code != "ORDER_RATE_EXCEEDED":
                raise
        await asyncio.sleep(seconds)
    return await orders.send_order(call, market, command, reuses_id=True)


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
            outcomes.append(Canceled(record, name, await orders.withdraw(call, record, name)))
            request_id = ""
        except Problem as problem:
            if problem.code != "TOO_LATE":
                raise
            ended = await orders.find(call, market.symbol, record.order.order_id, "")
            outcomes.append(Canceled(ended, name))
    return outcomes


async def _withdraw(call: Call, market: Market, placed: list[Outcome], problem: Problem) -> Problem:
    """Cancel the start of a list whose next order failed, and return the error for the client."""
    if not placed or problem.code == "OUTCOME_UNKNOWN":
        return problem
    try:
        first, *others = await records_of(call, market, placed)
        outcomes = await cancel_each(call, market, [first])
        if row_of(outcomes[0]).cum_qty:  # an accepted exit protects that fill
            outcomes += map(Found, others)
        else:
            outcomes += await cancel_each(call, market, others)
    except (Problem, ClientError) as error:
        detail = f"a part of list {list_id(row_of(placed[0]))} may be open: {problem}; then {error}"
        return Problem(503, "OUTCOME_UNKNOWN", detail)
    rows = [*map(row_of, outcomes)]
    if not any(row.cum_qty for row in rows):
        return problem
    rest = "the first exit stays" if rows[-1].ord_status in OPEN else "the rest is canceled"
    detail = f"an order of the list has traded, and a later one failed: {problem}; {rest}"
    return PartlyFailed(detail, outcomes)


async def finish_abandoned(gateway: Gateway) -> None:
    """Finish the lists whose process died or got no answer, until canceled."""
    ctx = gateway.ctx
    seen: dict[tuple[Shard, str, Record], float] = {}
    while True:
        await asyncio.sleep(RECHECK_S)
        now = time.monotonic()
        plans = (
            (shard, key, record)
            for shard in ctx.shards
            if not shard.is_down
            for key, record in shard.directory.records.items(NAMESPACE)
        )
        seen = {plan: seen.get(plan, now) for plan in plans}
        for plan in [plan for plan, since in seen.items() if now - since >= ABANDONED_S]:
            seen[plan] = now
            try:
                await _take_over(gateway, *plan)
            except (Problem, ClientError, ClientFault) as error:
                ctx.log.warning("order list %s is not finished yet: %s", plan[1], error)


async def _take_over(gateway: Gateway, shard: Shard, key: str, record: Record) -> None:
    """The request was authenticated when it came, so its key is not needed again."""
    if not (plan := shard.directory.records.decoded(NAMESPACE, key, Plan)):
        return
    try:
        version = await shard.client.put_record(
            NAMESPACE, key, record.value, expected_version=record.version
        )
    except ClientError as error:
        if error.reason == "VERSION_MISMATCH":  # another process came first
            return
        raise
    member, operator, user, role, account = plan.rights
    owner = Principal(member, operator, user, role, account)
    commands = [pb.NewOrder.FromString(data) for data in plan.commands]
    call = Call(gateway, owner, "", chosen_account=commands[0].account)
    is_late = time.time() - plan.since > LEGS_WITHIN_S
    try:
        market = await call.markets.get(commands[0].symbol)
        placed = await _placed(call, market, commands[0])
        if not placed and not is_late:  # the first order may still be on its way
            return
        is_given_up = any(one.cancel_reason in BY_REQUEST for one in placed)
        if 0 < len(placed) < len(commands) and not is_given_up:
            if is_late:  # its owner may have acted on what it found
                await cancel_each(call, market, placed)
                detail = f"list {list_id(placed[0].order)} was cut short too long ago"
                raise Problem(409, "TOO_LATE", f"{detail}, and its open orders are canceled")
            await _send_rest(call, market, commands, placed)
    except (Problem, ClientError, ClientFault) as error:
        if problem_of(error).status in RETRIED:
            raise
        name = read_tags(commands[0].tags).name
        await call.ctx.notice(f"order list {name!r} of {call.member()} is incomplete: {error}")
    await _forget(shard, key, version)
