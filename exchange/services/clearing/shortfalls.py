"""Fetch from an account's other shards what one shard lacks for a debit."""

from __future__ import annotations

from collections import Counter
from typing import Any

from exchange.api.v1.risk_service_pb2 import Balance
from exchange.client import NotFoundError, RefusedError, new_id
from exchange.model.market.fences import CLEARING_PREFIX
from exchange.model.money.risk import AccountType
from exchange.rpc.translate.money import cash_amount
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.views import owner
from exchange.services.runtime import Context, Shard


async def cover_debits(
    ctx: Context[Any], market: ClearingMarket, to: Shard, legs: list[Leg], reason: str
) -> None:
    """Move withdrawable funds to the shard that will book some legs. They stay their owner's.

    A repeat finds them there and moves nothing. A cash account waits for a shard that is down.
    """
    debits: Counter[tuple[int, str]] = Counter()
    for leg in legs:
        if not market.security(leg.unit):
            debits[leg.account, leg.unit] -= leg.amount
    for (account, asset), debit in (+debits).items():
        whose, is_cash = (
            owner(market, account),
            market.account_types.get(account) == AccountType.CASH,
        )
        here = await _balance(to, whose, asset)
        free = _amount(here.cash) - _amount(here.reserved if is_cash else here.in_perpetuals)
        lacking = debit - max(free, 0)
        for shard in sorted(ctx.shards, key=lambda one: one.is_down):
            if lacking <= 0 or shard is to:
                continue
            if shard.is_down and is_cash:
                raise shard.outage()
            there = await shard.if_up(_balance(shard, whose, asset)) or Balance()
            if not (part := min(lacking, _amount(there.withdrawable))):
                continue
            try:
                await ctx.client.transfer_to_shard(
                    asset,
                    text(part),
                    from_shard=shard.name,
                    to_shard=to.name,
                    reason=f"for {reason}",
                    request_id=f"{CLEARING_PREFIX}move-{new_id()[-24:]}",
                    **whose,
                )
                lacking -= part
            except RefusedError as error:  # just spent; the debit is due all the same
                ctx.log.warning("shard %s cannot fund %s: %s", shard.name, reason, error.message)


async def cover_overdraft(
    ctx: Context[Any], market: ClearingMarket, to: Shard, balance: tuple[int, str], reason: str
) -> None:
    """As `cover_debits`, for a cash account and asset that the engine has already debited."""
    account, asset = balance
    here = await _balance(to, owner(market, account), asset)
    free = _amount(here.cash) - _amount(here.reserved)
    await cover_debits(ctx, market, to, [Leg(account, asset, free)], reason)


async def require_at_home(ctx: Context[Any], member: str, asset: str, amount: str) -> None:
    """Refuse collateral that the home shard lacks, and say which shards have the funds."""
    first = (await ctx.home.client.portfolios(member))[0]
    free = next((row.withdrawable for row in first.balances if row.currency == asset), "0")
    lacking = fields.number(amount, "amount") - _amount(free)
    if lacking <= 0:
        return
    why, home = f"cannot post {amount}: {free} is withdrawable", ctx.home.name
    held = next((row.withdrawal_hold for row in first.balances if row.currency == asset), "")
    why += f" ({held} is on hold)" if _amount(held) else ""
    others = [shard for shard in ctx.shards if shard.name != home]
    why += f" on the home shard {home}" if others else ""
    for shard in others:
        there = await shard.if_up(
            _balance(shard, {"member": member, "account": first.account}, asset)
        )
        if there and (part := min(lacking, _amount(there.withdrawable))):
            lacking -= part
            why += (
                f"; {shard.name} has {there.withdrawable}: run `exctl shard transfer {member} "
                f"{first.account} {asset} {text(part)} --from {shard.name} --to {home}`"
            )
    raise fields.refused(why)


async def withdrawable(ctx: Context[Any], whose: dict[str, str], asset: str) -> int:
    """What all shards together would let an account withdraw."""
    return sum([_amount((await _balance(x, whose, asset)).withdrawable) for x in ctx.shards])


async def _balance(shard: Shard, whose: dict[str, str], asset: str) -> Balance:
    try:
        (held,) = await shard.client.portfolios(whose["member"], account=whose["account"])
    except NotFoundError:  # the mirror has yet to copy the account, so it has nothing there
        return Balance()
    return next((row for row in held.balances if row.currency == asset), Balance())


def _amount(shown: str) -> int:
    return cash_amount(shown, "balance")
