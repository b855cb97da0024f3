"""Which account a request is about, and whether money may leave it."""

from __future__ import annotations

import asyncio
import time
from datetime import UTC, datetime
from typing import Any, NamedTuple

from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_MARGIN
from exchange.errors import ClientFault, invalid
from exchange.model.enums import KillScope, Standing
from exchange.model.money.clearing_holds import EXERCISED_PREFIX, HELD_THROUGH, number_in
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.rpc.access.account_stops import require_no_default
from exchange.rpc.access.credential_rule import change_key, last_change
from exchange.rpc.access.kyc_status import BLOCKING, find_account, kyc_status
from exchange.rpc.access.own_accounts import own_accounts
from exchange.rpc.access.sub_accounts import main_account
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.rpc.translate.named import named_member
from exchange.services.funding.payment import Payment, digest
from exchange.services.runtime import Context, Principal

CLEARING_WAIT_S, CLEARING_POLL_S = 3.0, 0.02


class PayoutsWait(ClientFault):
    """Refuses a hand-over for a reason of the venue, not of the account."""

    def __init__(self, message: str) -> None:
        super().__init__("FAILED_PRECONDITION", message)


class Owner(NamedTuple):
    """An account."""

    member: str
    account: str
    account_id: int

    @property
    def name(self) -> str:
        """MEMBER/ACCOUNT."""
        return f"{self.member}/{self.account}"


def member_of(request: Any, caller: Principal) -> str:
    """The member that a request names. Only staff may name another than their own, or none."""
    if caller.operator:
        return str(request.member)
    if request.member not in {"", caller.member}:
        raise ClientFault("NOT_YOURS", "a member can name only itself; leave `member` empty")
    return caller.member


async def owner_of(ctx: Context[Any], request: Any, caller: Principal) -> Owner:
    """The account of a request, as of now. Raises ClientFault."""
    if not (member := member_of(request, caller) or caller.member):
        raise invalid("member", "is required")
    await ctx.home.sync()
    return named_owner(ctx, f"{member}/{request.account}")


def named_owner(ctx: Context[Any], name: str) -> Owner:
    """The account MEMBER/ACCOUNT. Raises ClientFault."""
    member, _, account = name.partition("/")
    found = find_account(ctx.directory, member, account)
    return Owner(member, found.name, found.account_id)


def require_open(ctx: Context[Any], name: str) -> None:
    """Refuse an account that may not make payments now."""
    member, _, account = name.partition("/")
    found = find_account(ctx.directory, member, account)
    if (main := main_account(ctx.records, member, account)) != account:
        raise invalid("account", f"{account} is a sub-account; use the main account, {main}")
    if (status := kyc_status(ctx.records, found.account_id)) in BLOCKING:
        message = f"account {name} cannot make payments while its KYC status is {status}"
        raise ClientFault("KYC_REQUIRED", message)
    if {found.standing, named_member(ctx.directory, member).standing} != {Standing.ACTIVE}:
        raise refused(f"account {name} or its member is disabled")


def require_no_kill_switch(ctx: Context[Any], name: str) -> None:
    """Refuse to pay out of an account under its own, its member's or the market's kill switch."""
    member, _, account = name.partition("/")
    found = find_account(ctx.directory, member, account)
    targets = (KillScope.ACCOUNT, found.account_id), (KillScope.MEMBER, found.member_id)
    if any(ctx.directory.is_killed(*target) for target in targets):
        raise refused(f"account {name} cannot withdraw until the venue releases its kill switch")
    if ctx.directory.is_killed(KillScope.MARKET, 0):
        raise refused("nobody can withdraw until the venue releases the market's kill switch")


def credential_hold(ctx: Context[Any], name: str) -> tuple[datetime, str] | None:
    """The end and the cause of the hold after a change of credentials, while it lasts."""
    change = last_change(ctx.records, change_key(ctx.records, *name.split("/", 1)))
    ends = change.held_since + ctx.config.hold_hours * 3600
    is_held = ctx.config.hold_hours and ends > time.time()
    return (datetime.fromtimestamp(ends, UTC), change.held_for) if is_held else None


def require_no_hold(ctx: Context[Any], name: str) -> None:
    """Refuse to pay out of an account whose credentials have just changed."""
    if hold := credential_hold(ctx, name):
        raise ClientFault(
            "WITHDRAWALS_HELD",
            f"withdrawals are held until {hold[0]:%Y-%m-%d %H:%M} UTC, after a change of the "
            f"account's {hold[1]}",
        )


def venue_accounts(ctx: Context[Any]) -> set[int]:
    """The venue's own accounts, with the insurance funds of all shards."""
    return own_accounts(*(shard.directory for shard in ctx.shards))


async def await_clearing(ctx: Context[Any]) -> None:
    """Give clearing a moment to see trades and exercises. Until then R12.4 keeps the proceeds."""
    deadline = time.monotonic() + CLEARING_WAIT_S
    for shard in ctx.shards:
        records = shard.directory.records
        if shard.is_down or not records.get(CLEARING_PROGRESS, HELD_THROUGH):
            continue
        last_trade_id = (await shard.client.capacity()).last_trade_id
        while record := records.get(CLEARING_PROGRESS, HELD_THROUGH):
            keys = (key for key, _ in records.items(CLEARING_PROGRESS, EXERCISED_PREFIX))
            has_exercise = next(keys, "").startswith(EXERCISED_PREFIX)
            is_level = number_in(record.value) >= last_trade_id and not has_exercise
            if is_level or time.monotonic() > deadline:
                break
            await asyncio.sleep(CLEARING_POLL_S)


async def withdrawable(ctx: Context[Any], payment: Payment) -> dict[str, int]:
    """What each shard would let go of the asset, home first. Refuses an account in debt.

    The engine sees only its own shard, and lets an account without a type sell what it lacks.
    """
    if payment.account_id not in venue_accounts(ctx):
        require_no_default(ctx.records, payment.member)
    free = {}
    for shard in ctx.shards:
        if shard.is_down:
            raise shard.outage()
        (held,) = await shard.client.portfolios(payment.member, account=payment.account)
        debts = [row.currency for row in held.balances if row.HasField("call_deadline")]
        if held.limits.account_type != ACCOUNT_TYPE_MARGIN:
            debts += [row.currency for row in held.balances if row.cash.startswith("-")]
            debts += [
                row.symbol for row in held.holdings if row.qty < 0 and not held.limits.account_type
            ]
        if debts:
            raise refused(f"account {payment.owner} owes {debts[0]}; cover that first")
        amounts = (row.withdrawable for row in held.balances if row.currency == payment.asset)
        free[shard.name] = cash_amount(next(amounts, ""), "withdrawable")
    return free


async def on_hold(ctx: Context[Any], payment: Payment) -> int:
    """The withdrawal hold on the asset. That of clearing is the same on every shard."""
    (held,) = await ctx.home.client.portfolios(payment.member, account=payment.account)
    holds = (row.withdrawal_hold for row in held.balances if row.currency == payment.asset)
    return cash_amount(next(holds, ""), "withdrawal_hold")


async def bring_home(ctx: Context[Any], payment: Payment, free: dict[str, int]) -> None:
    """Move what the home shard lacks for a withdrawal there. It stays the account's."""
    lacking = payment.amount - free[ctx.home.name]
    for shard in ctx.shards[1:]:
        if (part := min(lacking, free[shard.name])) > 0:
            lacking -= part
            await ctx.client.transfer_to_shard(
                payment.asset,
                cash_text(part),
                from_shard=shard.name,
                to_shard=ctx.home.name,
                member=payment.member,
                account=payment.account,
                reason=f"for withdrawal {payment.id}",
                request_id=digest(payment.id, payment.asset, payment.amount, shard.name),
            )


def refused(message: str) -> ClientFault:
    """The error for a valid request that cannot be carried out now."""
    return ClientFault("FAILED_PRECONDITION", message)
