"""Put up the fence of a default before the books act, and lift it once the engines have (R20.8)."""

from __future__ import annotations

import time
from functools import partial

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import kill_target
from exchange.client.errors import ignoring
from exchange.model.market.default_fence import DEFAULT_DUE, DefaultFence
from exchange.model.store.namespaces import CLEARING_DUE, DEFAULTERS
from exchange.model.store.record_store import VALUE_BYTES_MAX
from exchange.services.clearing import fields
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.defaults import underway
from exchange.services.clearing.defaults.parties import stop_reason
from exchange.services.clearing.defaults.procedure import not_declared
from exchange.services.clearing.defaults.waterfall import ASSESSMENT
from exchange.services.clearing.succession.access import with_investor
from exchange.services.clearing.succession.preview import DefaultPreview, preview
from exchange.services.runtime import Shard

LEVEL_ROUNDS = 3
"""How many rounds a declaration waits for commands that change positions."""
_REQUEST_BYTES_MAX = VALUE_BYTES_MAX - 256
"""It leaves room for the request id, which is set later."""


async def prepare(keeper: Bookkeeper, request: pb.ClearingDefault, found: DefaultPreview) -> None:
    """Stop and fence the member, and set `request.check`. Raises ClientFault.

    The caller holds `keeper.fencing` until the books have the declaration.
    """
    if not await keeper.look(underway.can_fence):
        return
    client, name = keeper.ctx.client, request.member
    member, successor = keeper.market.member(name), keeper.market.account(request.successor)
    if why := await _obstacle(keeper, request, found):
        raise fields.refused(f"{name} was not stopped, as {why}")
    await keeper.open_ledger()
    await put_up(keeper, member, successor, found)  # first, as `lift` undoes the rest by it
    with ignoring("ALREADY_ENGAGED"):
        await client.engage_kill_switch(kill_target("member", member=name), stop_reason(name))
    await stop_payouts(keeper, name)
    await _becomes_level(keeper, member)  # else the books refuse the declaration
    found = await preview(keeper, name, request)
    if why := found.answer.shortfall or await _obstacle(keeper, request, found):
        raise not_declared(name, why)
    await put_up(keeper, member, successor, found)  # a last trade may have raised the loss
    request.check.CopyFrom(await _check(keeper, member, found))


async def _obstacle(keeper: Bookkeeper, request: pb.ClearingDefault, found: DefaultPreview) -> str:
    """Why a declaration that the successor can afford cannot take effect now; "" if it can."""
    member, successor = (
        keeper.market.member(request.member),
        keeper.market.account(request.successor),
    )
    fences = [_wider(keeper, shard, member, successor, found) for shard in keeper.ctx.shards]
    if widest := next((one for one in fences if len(one.value()) > VALUE_BYTES_MAX), None):
        return (
            f"its fence would name {len(widest.accounts):,} accounts, more than a record holds; "
            "add house capital, so that no member is assessed"
        )
    check = await _check(keeper, member, found)
    if request.ByteSize() + check.ByteSize() > _REQUEST_BYTES_MAX:
        return (
            f"its {len(check.investor_accounts):,} accounts with an investor and "
            f"{len(check.margins):,} perpetuals are more than a record holds"
        )
    return "" if await _becomes_level(keeper, member) else underway.NOT_LEVEL


async def _becomes_level(keeper: Bookkeeper, member: int) -> bool:
    is_level = partial(underway.is_level, defaulter=member)
    for _ in range(LEVEL_ROUNDS):
        if await keeper.look(is_level):
            return True
        await keeper.acted()
    return await keeper.look(is_level)


async def _check(keeper: Bookkeeper, member: int, found: DefaultPreview) -> pb.ClearingDefaultCheck:
    investors = await with_investor(keeper, member)
    return pb.ClearingDefaultCheck(investor_accounts=investors, margins=found.margins)


async def put_up(keeper: Bookkeeper, member: int, successor: int, found: DefaultPreview) -> None:
    """Add a defaulter, its successor and those whom its preview assesses. Needs `fencing`."""
    for shard in keeper.ctx.shards:
        await shard.sync()
        await _write(shard, _wider(keeper, shard, member, successor, found))


def _wider(
    keeper: Bookkeeper, shard: Shard, member: int, successor: int, found: DefaultPreview
) -> DefaultFence:
    assessed = {one.party for one in found.answer.shares if one.layer == ASSESSMENT}
    payers = {successor, *map(keeper.market.account, assessed)}
    former = _stored(shard) or DefaultFence(time.time_ns())
    members, paused = former.members | {member}, former.paused | found.paused
    return DefaultFence(former.since_ns, members, former.accounts | payers, paused)


async def lift(keeper: Bookkeeper) -> None:
    """Take out of the fence whom no default needs there, also after an interrupted declaration."""
    shards = [shard for shard in keeper.ctx.shards if not shard.is_down and _stored(shard)]
    if not shards or keeper.fencing.locked():
        return
    async with keeper.fencing:
        await keeper.sync()
        for shard in shards:
            await shard.if_up(_narrow(keeper, shard))


async def stop_payouts(keeper: Bookkeeper, member: str) -> None:
    """Keep a defaulter's money in the venue, whatever becomes of its kill switch."""
    await keeper.ctx.home.client.put_record(DEFAULTERS, member, b"1")


async def allow_payouts(keeper: Bookkeeper, member: str) -> None:
    with ignoring("UNKNOWN_RECORD"):
        await keeper.ctx.home.client.delete_record(DEFAULTERS, member)


async def _narrow(keeper: Bookkeeper, shard: Shard) -> None:
    if not (former := _stored(shard)):
        return
    needed = await keeper.look(partial(underway.still_needed, former))
    for name in await keeper.look(partial(_not_owing, former.members - needed.members)):
        if keeper.ctx.records.version(DEFAULTERS, name):
            await allow_payouts(keeper, name)
    if not shard.number:
        for name in await keeper.look(partial(_not_stopped, former.members - needed.members)):
            await _release(keeper, name)
    await _write(shard, needed)


async def _release(keeper: Bookkeeper, member: str) -> None:
    """Release the kill switch of a declaration that came to nothing. One of staff stays."""
    target = kill_target("member", member=member)
    for switch in await keeper.ctx.home.client.list_kill_switches():
        if switch.target == target and switch.reason == stop_reason(member):
            with ignoring("NOT_ENGAGED"):
                await keeper.ctx.client.release_kill_switch(target, "no default was declared")


def _not_stopped(members: frozenset[int], books: ClearingBooks) -> list[str]:
    cases, names = books.default_cases, books.market.members
    known = sorted(members & names.keys())
    return [names[key] for key in known if key not in cases or cases[key].is_released]


def _not_owing(members: frozenset[int], books: ClearingBooks) -> list[str]:
    cases, names = books.default_cases, books.market.members
    known = sorted(members & names.keys())
    return [names[key] for key in known if key not in cases or cases[key].is_settled]


def _stored(shard: Shard) -> DefaultFence | None:
    record = shard.directory.records.get(CLEARING_DUE, DEFAULT_DUE)
    return DefaultFence.of(record.value) if record else None


async def _write(shard: Shard, fence: DefaultFence) -> None:
    if not fence.members:
        with ignoring("UNKNOWN_RECORD"):
            await shard.client.delete_record(CLEARING_DUE, DEFAULT_DUE)
    elif fence != _stored(shard):
        await shard.client.put_record(CLEARING_DUE, DEFAULT_DUE, fence.value())
    await shard.sync()
