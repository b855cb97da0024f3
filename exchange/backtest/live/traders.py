"""Members with play money, whose orders are checked against it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from copy import copy
from decimal import Decimal

from exchange.backtest.live.paper import add_margin, log, overdraft
from exchange.backtest.messages import Contract
from exchange.client import AsyncClient, ClientError
from exchange.client.messages import AccountLimits, Portfolio

CASH, COINS = "10000000", "1000"


async def fund_companions(
    operator: AsyncClient, name: str, contracts: Collection[Contract]
) -> None:
    """Give a trader the assets and wallets of further listings. Its account keeps its type."""
    for contract in contracts:
        own = (await operator.portfolios(name))[0]
        if contract.kind == "perpetual":
            if not await _fund_wallet(operator, name, own, contract):
                log.warning("%s is short of funds, so gets no wallet for %s", name, contract.symbol)
            continue
        listed = await operator.get_instrument(contract.symbol)
        held = {balance.currency for balance in own.balances}
        for asset, amount in ((listed.base_asset, COINS), (listed.currency, CASH)):
            if asset and asset not in held:
                await operator.adjust_cash(name, own.account, asset, amount, reason="paper")


async def _fund_wallet(
    operator: AsyncClient, name: str, own: Portfolio, contract: Contract
) -> bool:
    """False if the trader went beyond its funds, which release 0.3.0 allowed."""
    if overdraft(own, contract.currency):
        return False
    try:
        await add_margin(operator, (name, own.account), contract, Decimal(CASH))
    except ClientError as error:
        if error.reason != "INSUFFICIENT_BALANCE":
            raise
        return False
    return True


async def add_trader(
    operator: AsyncClient,
    name: str,
    contracts: Collection[Contract],
    funds: Mapping[str, str] | None = None,
) -> None:
    """Create a member if it is new, and give it each asset that it has never had.

    With a spot pair it has a cash account, and otherwise a margin account, which can sell short
    and hold futures. The wallet for perpetuals gets the same amount as the account.
    """
    listed = {one.symbol: one for one in await operator.list_instruments()}
    coins = {listed[one.symbol].base_asset for one in contracts} - {""}
    if funds is None:
        funds = dict.fromkeys(coins, COINS) | {one.currency: CASH for one in contracts}
    if is_new := name not in {one.name for one in await operator.list_members()}:
        await operator.create_member(name)
    own = (await operator.portfolios(name))[0]
    if is_new or not own.limits.account_type:  # release 0.3.0 left its traders unchecked
        is_cash = coins and all(one.kind != "future" for one in contracts)
        limits = copy(own.limits)
        limits.MergeFrom(
            AccountLimits(account_type="ACCOUNT_TYPE_CASH" if is_cash else "ACCOUNT_TYPE_MARGIN")
        )
        if own.limits.account_type != limits.account_type:
            await operator.set_account_limits(name, own.account, limits)
    for asset in sorted(funds.keys() - {one.currency for one in own.balances}):
        await operator.adjust_cash(name, own.account, asset, funds[asset], reason="paper")
    perpetuals = {one.symbol for one in await operator.perpetuals()}
    for one in contracts:
        if one.symbol in perpetuals and one.currency in funds:
            await add_margin(operator, (name, own.account), one, Decimal(funds[one.currency]))
