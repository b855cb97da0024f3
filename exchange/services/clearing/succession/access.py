"""Give a ported customer the same access to its new account, under the same controls."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from exchange.api.v1.admin_service_pb2 import UpdateAccountRequest
from exchange.api.v1.perpetual_service_pb2 import POSITION_MODE_HEDGE
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.risk_service_pb2 import GetRiskSettingsRequest
from exchange.client import kill_target, new_id
from exchange.client.errors import ignoring
from exchange.model.enums import KillScope, Standing
from exchange.model.store.namespaces import (
    ACCOUNT_STOPS,
    GATES,
    PORTED_FROM,
    PORTED_TO,
    SUB_ACCOUNTS,
    USERS,
)
from exchange.rpc.access.accounts.kyc_status import (
    APPROVED,
    BLOCKING,
    SUSPENDED,
    KycRecord,
    kyc_status,
)
from exchange.rpc.access.accounts.sub_accounts import sub_accounts
from exchange.rpc.access.identities import User
from exchange.services.clearing.amounts import text
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.defaults.parties import name_of
from exchange.services.clearing.succession.account_view import perpetual_terms, read


async def with_investor(keeper: Bookkeeper, member: int) -> list[int]:
    """A member's accounts that have an investor attached."""
    await keeper.ctx.sync()
    records, market = keeper.ctx.records, keeper.market
    users = (records.decoded_or(USERS, key, User, None) for key, _ in records.items(USERS))
    names = {one.account for one in users if one and one.member == market.members[member]}
    return [key for key in market.accounts_of[member] if market.accounts[key].name in names]


async def copy_controls(keeper: Bookkeeper, old: int, new: int, reason: str) -> None:
    """Copy limits, stops, restrictions, withdrawal holds, position mode and leverage."""
    ctx, market = keeper.ctx, keeper.market
    client, former = ctx.client, tuple(owner(market, old).values())
    member, name = owner(market, new).values()
    await ctx.sync()
    if ctx.is_sharded:
        await client.await_copies()
    (held,) = await ctx.home.client.portfolios(*former)
    with ignoring("NO_CHANGE"):
        limits = held.own_limits if held.HasField("own_limits") else held.limits
        await client.set_account_limits(member, name, limits)
    await _copy_stops(keeper, old, new, reason)
    for row in (await client.whole(GetRiskSettingsRequest(restricted_account_id=old))).restrictions:
        if (row.member, row.account) == former:
            row.member, row.account = member, name
            with ignoring("ALREADY_RESTRICTED"):
                await client.add_restriction(row, reason)
    for status in await ctx.home.client.runaway_limits(*former):
        if status.limits.account == former[1]:
            status.limits.member, status.limits.account = member, name
            with ignoring("NO_CHANGE"):
                await client.set_runaway_limits(status.limits)
    holds = await keeper.look(
        lambda books: [
            (shard, unit, manual)
            for shard in ctx.shards
            for (key, unit), (_, manual) in books.holds_on(shard.number).items()
            if key == old and manual
        ]
    )
    for shard, unit, amount in holds:
        with ignoring("NO_CHANGE"):
            await shard.client.set_withdrawal_hold(member, unit, text(amount), account=name)
    for shard in ctx.shards:
        terms, pools = await perpetual_terms(shard, market), (await read(shard, market, old)).pools
        if pools.position_mode == POSITION_MODE_HEDGE:
            with ignoring("NO_CHANGE"):
                await shard.client.set_position_mode("hedge", member=member, account=name)
        for one in pools.positions:
            if one.symbol in terms:
                leverage = min(one.leverage, terms[one.symbol].tiers[0].max_leverage)
                with ignoring("NO_CHANGE"):
                    await shard.client.set_leverage(
                        one.symbol, leverage, mode=one.mode, member=member, account=name
                    )


async def _copy_stops(keeper: Bookkeeper, old: int, new: int, reason: str) -> None:
    ctx, account = keeper.ctx, keeper.market.accounts[old]
    member, name = owner(keeper.market, new).values()
    gate = ctx.records.decoded_or(GATES, str(old), KycRecord, KycRecord(SUSPENDED))
    is_current = not ctx.records.version(PORTED_TO, name_of(keeper.market, old))
    if is_current and (gate or kyc_status(ctx.records, new)):
        status = gate.status if gate else kyc_status(ctx.records, old) or APPROVED
        state = gate.state if gate else ""
        await ctx.client.call(
            SetKycStatusRequest(member=member, account=name, status=status, state=state)
        )
    if is_current and account.standing == Standing.DISABLED and not (gate and gate.reopens):
        with ignoring("NO_CHANGE"):
            await ctx.client.update_account(member, name, Standing.DISABLED)
    if account.reduce_only and not (gate and gate.reduces):
        with ignoring("NO_CHANGE"):
            await ctx.client.call(
                UpdateAccountRequest(
                    request_id=new_id(), member=member, account=name, reduce_only=True
                )
            )
    was, main, now = (
        ctx.directory.is_killed(KillScope.ACCOUNT, key) for key in (old, account.parent_id, new)
    )
    if was and not (main or now):
        target = kill_target("account", member=member, account=name)
        await ctx.client.engage_kill_switch(target, f"engaged before the {reason}")


async def link_accounts(keeper: Bookkeeper, old: int, new: int) -> None:
    """Send later KYC decisions and payout stops to the new account, then bring the earlier ones."""
    ctx, former, name = keeper.ctx, name_of(keeper.market, old), name_of(keeper.market, new)
    await ctx.client.put_record(PORTED_FROM, name, msgspec.json.encode(former))
    await ctx.put_record(PORTED_TO, former, msgspec.json.encode(name))
    gate = ctx.records.decoded_or(GATES, str(old), KycRecord, KycRecord(SUSPENDED))
    if gate and gate.status in BLOCKING and kyc_status(ctx.records, new) not in BLOCKING:
        await ctx.client.call(
            SetKycStatusRequest(status=gate.status, state=gate.state, **owner(keeper.market, new))
        )
    if stop := ctx.records.get(ACCOUNT_STOPS, former):
        await ctx.client.put_record(ACCOUNT_STOPS, name, stop.value)
        await ctx.client.delete_record(ACCOUNT_STOPS, former)


async def move_users(keeper: Bookkeeper, moves: Mapping[int, int]) -> None:
    """Link the new sub-accounts, disable the old accounts, and attach investors to the new ones."""
    ctx, market = keeper.ctx, keeper.market
    former, member = (owner(market, key)["member"] for key in min(moves.items()))
    names = {market.accounts[old].name: market.accounts[new].name for old, new in moves.items()}
    await ctx.sync()
    for old, new in names.items():
        if subs := [names[x] for x in sub_accounts(ctx.records, former, old) if x in names]:
            await ctx.put_record(SUB_ACCOUNTS, f"{member}/{new}", msgspec.json.encode(subs))
        with ignoring("NO_CHANGE"):
            await ctx.client.update_account(former, old, Standing.DISABLED)
    for user in await ctx.client.list_users(member=former):
        if account := names.get(user.account):
            await ctx.client.update_user(user.name, role=user.role, member=member, account=account)
