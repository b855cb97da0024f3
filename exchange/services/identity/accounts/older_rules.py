"""Copies the controls of a main account to a sub-account that the identity service opens."""

from __future__ import annotations

from itertools import chain
from typing import Any

from exchange.api.v1.risk_service_pb2 import GetRiskSettingsRequest
from exchange.client.errors import ignoring
from exchange.model.store.namespaces import BROKER_LIMITS
from exchange.rpc.access.accounts.kyc_status import find_account
from exchange.rpc.access.accounts.sub_accounts import INHERITED_LIMITS

ServiceContext = Any
"""The `Context` of the service runtime, which is in a layer above this one."""


async def inherit_limits(ctx: ServiceContext, member: str, main: str, account: str) -> None:
    """Give a new sub-account the limits of its main account. It stays a cash account."""
    read = ctx.home.client.portfolios
    limits, own = [(await read(member, name))[0].limits for name in (main, account)]
    before = own.SerializeToString()
    for field in chain(*INHERITED_LIMITS):
        setattr(own, field, getattr(limits, field))
    if record := ctx.records.get(BROKER_LIMITS, f"{member}/{main}"):
        await ctx.put_record(BROKER_LIMITS, f"{member}/{account}", record.value)
    if own.SerializeToString() != before:
        await ctx.client.set_account_limits(member, account, own)


async def inherit_controls(ctx: ServiceContext, member: str, main: str, account: str) -> None:
    """Add the main account's restrictions and runaway limits. Every shard must answer."""
    main_id = find_account(ctx.directory, member, main).account_id
    settings = await ctx.client.whole(GetRiskSettingsRequest(restricted_account_id=main_id))
    for row in settings.restrictions:
        if (row.member, row.account) != (member, main):
            continue  # from a node of an earlier release, which ignores the filter
        row.account = account
        with ignoring("ALREADY_RESTRICTED"):
            await ctx.client.add_restriction(row, f"inherited from {main}")
    read = ctx.home.client.runaway_limits
    own = {x.limits.currency for x in await read(member, account) if x.limits.account}
    for limits in (status.limits for status in await read(member, main)):
        if limits.account and limits.currency not in own:
            limits.account = account
            await ctx.client.set_runaway_limits(limits)
