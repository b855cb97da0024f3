"""The account that a key trades, which is its own or its member's first, and its fees."""

from __future__ import annotations

from exchange.client.messages import FeeSchedule
from exchange.model.market.instrument import Account
from exchange.rpc.translate.named import named_account, named_member
from exchange.services.web.gateway import Call

PPM_DECIMALS = 6


def account_of(call: Call) -> str:
    """The account that the caller trades."""
    return own_account(call).name


def own_account(call: Call) -> Account:
    """The directory's entry for the account that the caller trades."""
    directory = call.ctx.directory
    member_id = named_member(directory, call.member()).member_id
    return named_account(directory, member_id, call.account())


async def fee_schedules(call: Call) -> dict[str, FeeSchedule]:
    """The caller's fees by symbol; "" holds the default."""
    settings, member = await call.ctx.reader.risk_settings(), call.member()
    tier = next((row.fee_tier for row in settings.member_limits if row.member == member), 0)
    return {"": FeeSchedule()} | {
        row.symbol: row for row in settings.fee_schedules if row.tier == tier
    }
