"""Place an order list, as one command that the engine accepts or rejects whole (R3.10)."""

from __future__ import annotations

import msgspec

from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.orders.identity import REUSE_ID
from exchange.model.versions.rules_version import RULES_11
from exchange.services.web.gateway import Call
from exchange.services.web.market.order_entry import Rejection
from exchange.services.web.market.units import Market
from exchange.services.web.problems import Problem
from exchange.services.web.trading import orders, retries
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.checks import check_trigger
from exchange.services.web.trading.lists import (
    ExistingOrder,
    LinkedOrder,
    Outcome,
    PlacedOrder,
    digest_of,
    find_placed,
)
from exchange.services.web.trading.older_rules.exit_limits import check_exits
from exchange.services.web.trading.older_rules.order_lists import send_recorded
from exchange.services.web.trading.orders import Records
from exchange.services.web.trading.tags import read_tags


def _name_legs(legs: list[LinkedOrder], list_name: str, kind: str, account: str) -> None:
    """Derive the missing ids from one that the client gave, so that a retry has the same ones."""
    given = [leg.given_id for leg in legs]
    seed = next(filter(None, [list_name, *given]), legs[0].command.cl_ord_id)
    for number, leg in enumerate(legs):
        leg.command.cl_ord_id = given[number] or digest_of(account, seed, str(number))
    for leg in legs:
        if leg.parent is not None:
            leg.command.terms.parent_cl_ord_id = legs[leg.parent].command.cl_ord_id
        if leg.other is not None:
            leg.command.terms.oco_cl_ord_id = legs[leg.other].command.cl_ord_id
    digest = digest_of(*(leg.command.SerializeToString(deterministic=True) for leg in legs), size=4)
    shared = {"name": list_name or digest_of(account, seed), "kind": kind, "digest": digest}
    for number, leg in enumerate(legs):
        tags = msgspec.structs.replace(leg.tags, leg=number, legs=len(legs), **shared)
        leg.command.tags = tags.text()


def _is_fresh(records: Records) -> bool:
    """Whether a list is open or has just traded, so that the same request is a retry."""
    rows = [record.order for record in records]
    is_open, has_traded = any(row.leaves_qty for row in rows), any(row.cum_qty for row in rows)
    return is_open or (has_traded and any(map(orders.is_recent, rows)))


async def _check(
    call: Call, market: Market, legs: list[LinkedOrder], name: str, *, is_named: bool
) -> None:
    """Refuse a name that is in use, and a stop that the engine would release at once."""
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


async def place_list(
    call: Call,
    market: Market,
    legs: list[LinkedOrder],
    kind: str,
    *,
    name: str = "",
    reuses_ids: bool,
) -> list[Outcome]:
    """Place a list, or what a retry finds missing of it, and return each order's outcome.

    With `reuses_ids`, the ids of a finished list start a new one, as on Binance.
    """
    is_named = bool(name or any(leg.given_id for leg in legs))
    _name_legs(legs, name, kind, account_of(call))
    commands = [leg.command for leg in legs]
    records = await find_placed(call, market, commands[0]) if is_named else []
    if not (_is_fresh(records) if reuses_ids else records):
        records, first = [], commands[0].cl_ord_id
        if is_named and not reuses_ids and await orders.last_use(call, "", first):
            raise Problem(409, "DUPLICATE_CL_ORD_ID", f"{first!r} was used with other terms")
        await _check(call, market, legs, name, is_named=is_named)
        if await call.gateway.rules.reaches(call.ctx.shard_of(market.symbol), RULES_11):
            return await _send_whole(call, market, commands)
        if exits := [leg.command for leg in legs if leg.parent is not None]:
            await check_exits(call, market, commands[0], exits)
    if len(records) < len(commands):
        return await send_recorded(call, market, commands, records)
    return [*map(ExistingOrder, records)]


async def _send_whole(call: Call, market: Market, commands: list[pb.NewOrder]) -> list[Outcome]:
    for command in commands:
        command.flags |= REUSE_ID
    try:
        answers = await call.gateway.orders.send_list(call.principal, commands)
    except Rejection as rejection:
        orders.name_shard(call, market, rejection)
        raise
    return [
        PlacedOrder(command, orders.with_terms(command, await retries.restored(call, reports)))
        for command, reports in zip(commands, answers, strict=True)
    ]
