"""Place order lists.

The orders are sent one after the other. If one is rejected, those before it are canceled, except
an exit whose entry has traded. Meanwhile a replicated record holds all of them, so that any web
process can finish a list that was cut short.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, NamedTuple

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Record, decode_record
from exchange.services.runtime import Permission, Principal, Shard
from exchange.services.web.binance import orders
from exchange.services.web.binance.account import account_of
from exchange.services.web.binance.endpoints import Caller, Json, endpoint
from exchange.services.web.binance.errors import ORDER_REJECTED, PARTLY_FAILED, Refusal
from exchange.services.web.binance.exit_limits import check_exits
from exchange.services.web.binance.list_requests import Leg, ListRequest
from exchange.services.web.binance.order_lists import LEGS_WITHIN_S, Records, cancel_each, legs_of
from exchange.services.web.binance.order_shapes import list_id
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.placement import check_trigger
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.binance.tags import NO_TAGS, Tags, read_tags
from exchange.services.web.decoding import convert
from exchange.services.web.gateway import Gateway
from exchange.services.web.problems import RETRIED, Problem, problem_of

NAMESPACE = "web.order_list"
ABANDONED_S = 5.0
"""A list whose record has not changed for this long is taken over."""

RATE_WAITS_S = (0.25, 1.0)
"""Even the lowest order rate admits one order a second."""

RECHECK_S = 1.0
OPEN = frozenset({"NEW", "PARTIALLY_FILLED", "PENDING_NEW"})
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


async def _placed(call: Caller, pair: Pair, first: pb.NewOrder) -> Records:
    """The orders of the last list that began with this one."""
    earlier = await orders.last_use(call, pair.symbol, first.cl_ord_id)
    if earlier is None or earlier.order.tags != first.tags:
        return []
    return await legs_of(call, earlier)


def _is_fresh(records: Records) -> bool:
    """Whether a list is open or has just traded, so that the same request is a retry."""
    rows = [record.order for record in records]
    is_open, has_traded = any(row.leaves_qty for row in rows), any(row.cum_qty for row in rows)
    return is_open or (has_traded and any(map(orders.is_recent, rows)))


async def _check(
    call: Caller, pair: Pair, legs: list[Linked], name: str, *, is_named: bool
) -> None:
    """Refuse what would fail only after the first order, which may have traded by then."""
    await orders.require_tags(call, pair)
    ids = {leg.command.cl_ord_id for leg in legs}
    for row in await orders.open_orders(call) if is_named else ():
        if name and read_tags(row.tags).name == name:
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"the list {name!r} is open")
        if row.cl_ord_id in ids:
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"the order {row.cl_ord_id!r} is open")
    for leg in legs:
        entry = None if leg.parent is None else legs[leg.parent].command
        await check_trigger(call, pair, leg.command, entry)
    if exits := [leg.command for leg in legs if leg.parent is not None]:
        await check_exits(call, pair, legs[0].command, exits)


async def place_list(
    call: Caller, pair: Pair, legs: list[Linked], kind: str, *, name: str = "", reuses_ids: bool
) -> list[Json]:
    """Place a list, or what a retry finds missing of it, and return the response of each order.

    With `reuses_ids`, the ids of a finished list start a new one, as on Binance.
    """
    is_named = bool(name or any(leg.given_id for leg in legs))
    _name_legs(legs, name, kind, account_of(call))
    commands = [leg.command for leg in legs]
    records = await _placed(call, pair, commands[0]) if is_named else []
    if not (_is_fresh(records) if reuses_ids else records):
        records, first = [], commands[0].cl_ord_id
        if is_named and not reuses_ids and await orders.last_use(call, "", first):
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"{first!r} was used with other terms")
        await _check(call, pair, legs, name, is_named=is_named)
    if len(records) < len(commands):
        return await _send_recorded(call, pair, commands, records)
    return [orders.as_response(pair, record) for record in records]


async def _place(
    call: Caller, fields: Json, kind: str, read: Callable[[ListRequest], list[Leg]]
) -> Json:
    symbol = convert({name: fields[name] for name in fields.keys() & {"symbol"}}, OneSymbol).symbol
    pair = await call.pairs.get(symbol)
    request = ListRequest(fields, pair, call.account())
    legs = [
        Linked(leg.command, leg.parent, leg.other, leg.params.new_client_order_id, leg.params.tags)
        for leg in read(request)
    ]
    reports = await place_list(call, pair, legs, kind, name=request.name, reuses_ids=True)
    is_open = any(one["status"] in OPEN for one in reports)
    return {
        "orderListId": reports[0]["orderListId"],
        "contingencyType": kind,
        "listStatusType": "EXEC_STARTED" if is_open else "ALL_DONE",
        "listOrderStatus": "EXECUTING" if is_open else "ALL_DONE",
        "listClientOrderId": read_tags(legs[0].command.tags).name,
        "transactionTime": reports[-1]["transactTime"],
        "symbol": pair.name,
        "orders": [
            {name: one[name] for name in ("symbol", "orderId", "clientOrderId")} for one in reports
        ],
        "orderReports": reports,
    }


async def _send_recorded(
    call: Caller, pair: Pair, commands: list[pb.NewOrder], placed: Records
) -> list[Json]:
    """As `_send_rest`, with a Plan that stays if the outcome is unknown."""
    shard = call.ctx.shard_of(pair.symbol)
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
        reports = await _send_rest(call, pair, commands, placed)
    except Problem as problem:
        if problem.code != "OUTCOME_UNKNOWN":
            await _forget(shard, key, version)
        raise
    await _forget(shard, key, version)
    return reports


async def _forget(shard: Shard, key: str, version: int) -> None:
    with suppress(ClientError):  # it has been taken over, or will be
        await shard.client.delete_record(NAMESPACE, key, expected_version=version)


async def _send_rest(
    call: Caller, pair: Pair, commands: list[pb.NewOrder], placed: Records
) -> list[Json]:
    """Send the orders that follow the `placed` ones, and return the responses of all."""
    reports = [orders.as_response(pair, record) for record in placed]
    for command in commands[len(placed) :]:
        if reports:
            if reports[0]["status"] not in OPEN and not float(reports[0]["executedQty"]):
                break  # such as an IOC entry that found nothing: its exits would never start
            tags = msgspec.structs.replace(read_tags(command.tags), first=reports[0]["orderId"])
            command.tags = tags.text()
        try:
            reports.append(await _send(call, pair, command, RATE_WAITS_S if reports else ()))
        except (Problem, ClientError) as error:
            raise await _withdraw(call, pair, reports, problem_of(error)) from None
    return reports


async def _send(call: Caller, pair: Pair, command: pb.NewOrder, waits: tuple[float, ...]) -> Json:
    """Send an order, and again after each of the `waits` while the order rate refuses it."""
    for seconds in waits:
        try:
            return await orders.send(call, pair, command, is_named=True)
        except Problem as problem:
            if problem.code != "ORDER_RATE_EXCEEDED":
                raise
        await asyncio.sleep(seconds)
    return await orders.send(call, pair, command, is_named=True)


async def _withdraw(call: Caller, pair: Pair, placed: list[Json], problem: Problem) -> Problem:
    """Cancel the start of a list whose next order failed, and return the error for the client."""
    if not placed or problem.code == "OUTCOME_UNKNOWN":
        return problem
    try:
        records = [await orders.find(call, pair.symbol, one["orderId"], "") for one in placed]
        reports = await cancel_each(call, pair, records[:1], "")
        if float(reports[0]["executedQty"]):  # an accepted exit protects that fill
            reports += [orders.as_response(pair, record) for record in records[1:]]
        else:
            reports += await cancel_each(call, pair, records[1:], "")
    except (Problem, ClientError) as error:
        detail = f"a part of list {placed[0]['orderListId']} may be open: {problem}; then {error}"
        return Problem(503, "OUTCOME_UNKNOWN", detail)
    if not any(float(one["executedQty"]) for one in reports):
        return problem
    rest = "the first exit stays" if reports[-1]["status"] in OPEN else "the rest is canceled"
    detail = f"an order of the list has traded, and a later one failed: {problem}; {rest}"
    data = {"orderReports": reports}
    return Refusal(PARTLY_FAILED, "PARTLY_FAILED", detail, status=409, data=data)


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
    plan = decode_record(NAMESPACE, key, record.value, Plan)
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
    call = Caller(gateway, owner, "", gateway.spellings.current(""), commands[0].account)
    is_late = time.time() - plan.since > LEGS_WITHIN_S
    try:
        pair = await call.pairs.get(commands[0].symbol)
        placed = await _placed(call, pair, commands[0])
        if not placed and not is_late:  # the first order may still be on its way
            return
        is_given_up = any(one.cancel_reason in BY_REQUEST for one in placed)
        if 0 < len(placed) < len(commands) and not is_given_up:
            if is_late:  # its owner may have acted on what it found
                await cancel_each(call, pair, placed, "")
                detail = f"list {list_id(placed[0].order)} was cut short too long ago"
                raise Problem(409, "TOO_LATE", f"{detail}, and its open orders are canceled")
            await _send_rest(call, pair, commands, placed)
    except (Problem, ClientError, ClientFault) as error:
        if problem_of(error).status in RETRIED:
            raise
        name = read_tags(commands[0].tags).name
        await call.ctx.notice(f"order list {name!r} of {call.member()} is incomplete: {error}")
    await _forget(shard, key, version)


@endpoint("POST orderList/oco", "orderList.place.oco", Permission.TRADE, ORDER_REJECTED)
async def place_oco(call: Caller, params: Json) -> Json:
    """Two orders, of which the first to trade cancels the other."""
    return await _place(call, params, "OCO", ListRequest.oco)


@endpoint("POST order/oco", "orderList.place", Permission.TRADE, ORDER_REJECTED)
async def place_former_oco(call: Caller, params: Json) -> Json:
    """The same with Binance's older parameters."""
    return await _place(call, params, "OCO", ListRequest.former_oco)


@endpoint("POST orderList/oto", "orderList.place.oto", Permission.TRADE, ORDER_REJECTED)
async def place_oto(call: Caller, params: Json) -> Json:
    """An entry with one exit."""
    return await _place(call, params, "OTO", ListRequest.oto)


@endpoint("POST orderList/otoco", "orderList.place.otoco", Permission.TRADE, ORDER_REJECTED)
async def place_otoco(call: Caller, params: Json) -> Json:
    """An entry with two exits."""
    return await _place(call, params, "OTO", ListRequest.otoco)
