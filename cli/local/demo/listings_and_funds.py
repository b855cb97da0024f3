"""What `--demo` adds to an exchange: more stocks, three linked crypto pairs and funds."""

from __future__ import annotations

import asyncio

from cli.local.demo.starter_market import MEMBERS, MIC, demo_instruments, equity
from exchange.client import AsyncClient, instrument
from exchange.client.cluster_view import rules_of
from exchange.client.messages import AccountLimits, Instrument
from exchange.model.versions.rules_version import RULES_9

MAKERS = ("mm1", "mm2")
TAKERS = ("fund1", "fund2")
DEPOSITS = {"USD": 1_000_000, "BTC": 10, "ETH": 100}
SHARES = 1000
ROBOT_FUNDS = 1000
"""The simulated traders get this multiple, so that they can run for days."""

REASON = "demo funding"


def _pair(base: str, quote: str, tick: str, price: str) -> Instrument:
    return instrument(
        f"{base}-{quote}",
        "crypto",
        base_asset=base,
        currency=quote,
        mic=MIC,
        tick_size=tick,
        lot_size="0.001",
        qty_decimals=8,
        reference_price=price,
    )


def _additions() -> list[Instrument]:
    return [
        _pair("ETH", "USD", "0.01", "3000"),
        _pair("ETH", "BTC", "0.000001", "0.05"),
        equity("DEF", "182.40"),
        equity("KLM", "64.15"),
        equity("RST", "411.70"),
    ]


async def furnish(client: AsyncClient) -> list[Instrument]:
    """Add what is missing, and return the instruments to trade.

    An exchange without the starter members and instruments is left alone, and gives none.
    """
    listed = {row.symbol: row for row in await client.list_instruments()}
    names = {row.name for row in await client.list_members()}
    symbols = {row.symbol for row in demo_instruments()}
    if not (symbols <= listed.keys() and names >= {*MEMBERS}):
        return []
    has_assets = rules_of((await client.status()).nodes[0])[0] >= RULES_9
    if has_assets and not listed["BTC-USD"].base_asset:
        await client.update_instrument(
            Instrument(symbol="BTC-USD", base_asset="BTC"), ["base_asset"]
        )
    for row in _additions():
        symbols.add(row.symbol)
        if row.symbol not in listed and (has_assets or not row.base_asset):
            await client.create_instrument(row)
            await client.open_session(row.symbol)
    instruments = [row for row in await client.list_instruments() if row.symbol in symbols]
    for member in (*MEMBERS, *TAKERS):
        if member not in names:
            await client.create_member(member)
    await asyncio.gather(
        *(_open_account(client, member, instruments) for member in (*MEMBERS, *TAKERS))
    )
    return instruments


async def _open_account(client: AsyncClient, member: str, instruments: list[Instrument]) -> None:
    """Make a funded cash account of an unchecked or empty one."""
    portfolio = (await client.portfolios(member))[0]
    if portfolio.limits.account_type and portfolio.balances:
        return
    await fund(client, member, instruments, ROBOT_FUNDS if member in MAKERS + TAKERS else 1)
    if not portfolio.limits.account_type:
        portfolio.limits.MergeFrom(AccountLimits(account_type="ACCOUNT_TYPE_CASH"))
        await client.set_account_limits(member, portfolio.account, portfolio.limits)


async def fund(client: AsyncClient, member: str, instruments: list[Instrument], scale: int) -> None:
    """Give a member cash, coins and shares. The request ids make a rerun harmless."""
    owner = member, member
    for shard in (await client.shard_clients()).values():
        for asset, amount in DEPOSITS.items():
            key = f"demo-{member}-{asset}"
            await shard.adjust_cash(
                *owner, asset, str(amount * scale), reason=REASON, request_id=key
            )
    for row in instruments:
        if not row.base_asset:
            quantity = SHARES * scale * row.lot_size
            await client.adjust_position(
                *owner,
                row.symbol,
                quantity,
                price=row.reference_price,
                reason=REASON,
                request_id=f"demo-{member}-{row.symbol}",
            )
