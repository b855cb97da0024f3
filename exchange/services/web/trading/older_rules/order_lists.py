"""Place the web gateway's order lists on a market without the list command.

The orders are sent one after the other. If one is rejected, those before it are canceled, except
an exit whose entry has traded. Meanwhile a replicated record holds all of them, so that any web
process can finish a list that was cut short.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import Annotated

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Record
from exchange.model.store.namespaces import ORDER_LISTS as NAMESPACE
from exchange.services.runtime import Principal, Shard
from exchange.services.web.gateway import Call, WebGateway
from exchange.services.web.market.order_entry import Reports
from exchange.services.web.market.units import Market
from exchange.services.web.problems import RETRIED, Problem, problem_of
from exchange.services.web.trading import orders
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.lists import (
    OPEN,
    ExistingOrder,
    Outcome,
    PartlyFailed,
    PlacedOrder,
    cancel_each,
    digest_of,
    find_placed,
    records_of,
    row_of,
)
from exchange.services.web.trading.orders import LEGS_WITHIN_S, Records
from exchange.services.web.trading.tags import list_id, order_id, read_tags

ABANDONED_S = 5.0
"""A list whose record has not changed for this long is taken over."""

RATE_WAITS_S = (0.25, 1.0)
"""Even the lowest order rate admits one order a second."""

RECHECK_S = 1.0
BY_REQUEST = frozenset({api.CANCEL_REASON_REQUESTED, api.CANCEL_REASON_MASS_CANCEL})


class PendingList(msgspec.Struct, frozen=True):
    """The replicated record of an order list that is being placed one order at a time.

    Attributes:
        rights: of the caller, as in `Principal.rights`.
        commands: each a serialized NewOrder.
        since: when the request came, in seconds.
    """

    rights: Annotated[tuple[str, ...], msgspec.Meta(min_length=5, max_length=5)]
    commands: tuple[bytes, ...]
    since: int


async def send_recorded(
    call: Call, market: Market, commands: list[pb.NewOrder], placed: Records
) -> list[Outcome]:
    """As `_send_rest`, with a Plan that stays if the outcome is unknown."""
    shard = call.ctx.shard_of(market.symbol)
    if shard.is_down:
        raise shard.outage()
    key = digest_of(call.member(), account_of(call), commands[0].cl_ord_id, commands[0].tags)
    plan = PendingList(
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
    outcomes: list[Outcome] = [*map(ExistingOrder, placed)]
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
        outcomes.append(PlacedOrder(command, reports))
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


async def _withdraw(call: Call, market: Market, placed: list[Outcome], problem: Problem) -> Problem:
    """Cancel the start of a list whose next order failed, and return the error for the client."""
    if not placed or problem.code == "OUTCOME_UNKNOWN":
        return problem
    try:
        first, *others = await records_of(call, market, placed)
        outcomes = await cancel_each(call, market, [first])
        if row_of(outcomes[0]).cum_qty:  # an accepted exit protects that fill
            outcomes += map(ExistingOrder, others)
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


async def finish_abandoned(gateway: WebGateway) -> None:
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


async def _take_over(gateway: WebGateway, shard: Shard, key: str, record: Record) -> None:
    """The request was authenticated when it came, so its key is not needed again."""
    if not (plan := shard.directory.records.decoded(NAMESPACE, key, PendingList)):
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
        placed = await find_placed(call, market, commands[0])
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
