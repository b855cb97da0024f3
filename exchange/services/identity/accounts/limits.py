"""A broker's limits on an account, which may be tighter than the venue's but never looser.

The engine keeps one value per limit. A record remembers the venue's value under the broker's; any
value in the engine that the broker did not set is the venue's.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from exchange.api.v1.risk_service_pb2 import AccountLimits
from exchange.errors import invalid
from exchange.model.store.namespaces import BROKER_LIMITS as NAMESPACE
from exchange.rpc.access.accounts.kyc_status import find_account
from exchange.rpc.access.accounts.sub_accounts import main_account
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.services.runtime import Context

FIELDS = ("max_order_notional", "credit_limit", "max_position_display")


class BrokerLimit(msgspec.Struct, frozen=True):
    """One limit of an account, as the venue set it and as its broker tightened it.

    `broker` has two values while one replaces the other. "0" is no limit.
    """

    venue: str
    broker: list[str]


async def limits_of(ctx: Context[Any], member: str, account: str) -> AccountLimits:
    """The limits that were set on the account itself."""
    found = (await ctx.home.client.portfolios(member, account))[0]
    return found.own_limits if found.HasField("own_limits") else found.limits


def _venue_limit(ctx: Context[Any], key: str, limits: AccountLimits, field: str) -> int:
    known = ctx.records.decoded(NAMESPACE, key, dict[str, BrokerLimit]) or {}
    now = cash_text(cash_bound(getattr(limits, field), field))
    is_brokers = field in known and now in known[field].broker
    return cash_bound(known[field].venue if is_brokers else now, field)


async def set_broker_limits(
    ctx: Context[Any], member: str, account: str, wanted: Mapping[str, str]
) -> None:
    """Replace the broker's limits. Raises ClientFault for one beyond the venue's."""
    key, limits = f"{member}/{account}", await limits_of(ctx, member, account)
    main, during, after = main_account(ctx.records, member, account), {}, {}
    inherited = limits if main == account else await limits_of(ctx, member, main)
    is_linked = bool(find_account(ctx.directory, member, account).parent_id)
    for field in FIELDS:
        now = cash_text(cash_bound(getattr(limits, field), field))
        own = ceiling = _venue_limit(ctx, key, limits, field)
        if is_linked or cash_text(own) != now:  # the broker's value may hide a change of the main's
            of_main = _venue_limit(ctx, f"{member}/{main}", inherited, field)
            ceiling = min(ceiling or of_main, of_main or ceiling)
            own = (0 if own == of_main else own) if is_linked else ceiling
        venue, amount = cash_text(own), cash_bound(wanted[field], field)
        if wanted[field].strip() and not amount:
            raise invalid(field, "must be above 0; leave it empty for the venue's limit")
        if 0 < ceiling < amount:
            most = cash_text(ceiling)
            raise invalid(field, f"{cash_text(amount)} is above the venue's limit of {most}")
        if amount and limits.max_position and field == "max_position_display":
            raise invalid(field, "the venue limits this account's positions; leave it empty")
        setattr(limits, field, new := cash_text(amount or own))
        during[field], after[field] = BrokerLimit(venue, [now, new]), BrokerLimit(venue, [new])
    if any(len(set(one.broker)) > 1 for one in during.values()):
        await ctx.put_record(NAMESPACE, key, msgspec.json.encode(during))
        await ctx.client.set_account_limits(member, account, limits)
        await ctx.put_record(NAMESPACE, key, msgspec.json.encode(after))
