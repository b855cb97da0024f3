"""Perpetuals and an account's share in them, as the cluster reports them."""

from __future__ import annotations

from collections.abc import Iterable
from fractions import Fraction
from functools import partial
from typing import Any

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.client import AsyncClient
from exchange.model.units import CASH_SCALE
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.money import cash_text
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.futures.position_mode import SIDE_NAMES
from exchange.services.web.binance.pairs import Pair, Pairs, Style

ADL_QUANTILES = 5


def total(style: Style, *amounts: str) -> str:
    """The exact sum of displayed amounts; "" is 0."""
    return style.amount(cash_text(int(sum(Fraction(x or 0) for x in amounts) * CASH_SCALE)))


def number(text: str) -> float:
    """For the few fields that are JSON numbers. Clients need whole ones without a fraction."""
    value = Fraction(text or 0)
    return int(value) if value.denominator == 1 else float(value)


async def contracts(
    client: AsyncClient, pairs: Pairs, symbol: str = ""
) -> list[tuple[Pair, perps.Perpetual]]:
    """One perpetual, or all that are listed."""
    wanted = [await pairs.get(symbol)] if symbol else await pairs.listed()
    if not wanted:  # spot clients ask too, also on a venue without perpetuals
        return []
    rows = {row.symbol: row for row in await client.perpetuals([x.symbol for x in wanted])}
    return [(pair, rows[pair.symbol]) for pair in wanted if pair.symbol in rows]


def notional_cap(contract: perps.Perpetual, leverage: int) -> str:
    """The largest position value at a leverage; "" if no tier allows it."""
    tiers = reversed(contract.terms.tiers)
    return next((tier.notional_cap for tier in tiers if tier.max_leverage >= leverage), "")


def unused_position(contract: perps.Perpetual, side: int = 0) -> perps.PerpetualPosition:
    """The settings of an account that has never used a perpetual."""
    return perps.PerpetualPosition(
        symbol=contract.symbol,
        currency=contract.currency,
        leverage=contract.terms.default_leverage,
        mode=perps.MARGIN_MODE_CROSS,
        position_side=api_enum(side),
        mark_price=contract.mark_price,
        max_notional=notional_cap(contract, contract.terms.default_leverage),
    )


def position_view(pair: Pair, row: perps.PerpetualPosition) -> Json:
    """A position, with the fields of all versions of `positionRisk` and `account`."""
    style, amount = pair.style, pair.style.amount
    is_isolated = row.mode == perps.MARGIN_MODE_ISOLATED
    return {
        "symbol": pair.name,
        "positionSide": SIDE_NAMES[row.position_side],
        "positionAmt": amount(row.qty),
        **dict.fromkeys(("entryPrice", "breakEvenPrice"), amount(row.entry_price)),
        "markPrice": amount(row.mark_price),
        **dict.fromkeys(("unRealizedProfit", "unrealizedProfit"), amount(row.unrealised)),
        "liquidationPrice": amount(row.liquidation_price),
        "notional": amount(row.notional),
        "leverage": str(row.leverage),
        **dict.fromkeys(("maxNotional", "maxNotionalValue"), row.max_notional),
        "marginAsset": row.currency,
        "marginType": "isolated" if is_isolated else "cross",
        "isolated": is_isolated,
        "isAutoAddMargin": "false",
        "isolatedWallet": amount(row.isolated_margin),
        "isolatedMargin": total(style, row.isolated_margin, row.unrealised if is_isolated else ""),
        "initialMargin": total(style, row.initial_margin, row.order_margin),
        "positionInitialMargin": amount(row.initial_margin),
        "openOrderInitialMargin": amount(row.order_margin),
        "maintMargin": amount(row.maintenance_margin),
        "updateTime": style.now(),
    }


def adl_quantile(row: perps.PerpetualPosition) -> int:
    """From 4 for the fifth of a side that is deleveraged first, to 0."""
    return ADL_QUANTILES - 1 - (row.adl_rank - 1) * ADL_QUANTILES // row.adl_count


def asset_view(style: Style, account: perps.GetPerpetualAccountResponse, asset: str) -> Json:
    """The wallets and positions of one currency, summed over all shards."""

    def summed(rows: Iterable[Any], *fields: str) -> str:
        own = (row for row in rows if row.currency == asset)
        return total(style, *(getattr(row, field) for row in own for field in fields))

    wallets, positions = partial(summed, account.wallets), partial(summed, account.positions)
    balance, unrealised = wallets("balance", "isolated_margin"), positions("unrealised")
    return {
        "asset": asset,
        "walletBalance": balance,
        "unrealizedProfit": unrealised,
        "marginBalance": total(style, balance, unrealised),
        "maintMargin": positions("maintenance_margin"),
        "initialMargin": total(style, positions("initial_margin"), wallets("order_margin")),
        "positionInitialMargin": positions("initial_margin"),
        "openOrderInitialMargin": wallets("order_margin"),
        "crossWalletBalance": wallets("balance"),
        "crossUnPnl": wallets("unrealised"),
        "availableBalance": wallets("available"),
        "maxWithdrawAmount": wallets("transferable"),
        "marginAvailable": True,
        "updateTime": style.now(),
    }
