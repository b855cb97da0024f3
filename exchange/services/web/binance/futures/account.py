"""Balances, positions and settings of the futures account."""

from __future__ import annotations

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.model.enums import PositionSide
from exchange.services.runtime import Permission, allows
from exchange.services.web.binance.account import commission_fields
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.futures.contracts import (
    adl_quantile,
    asset_view,
    contracts,
    number,
    position_view,
    unused_position,
)
from exchange.services.web.binance.futures.position_mode import SIDE_NAMES
from exchange.services.web.binance.selection import AnySymbol, OneSymbol
from exchange.services.web.trading.account import account_of

TOTALS = (
    *("initialMargin", "maintMargin", "walletBalance", "unrealizedProfit", "marginBalance"),
    *("positionInitialMargin", "openOrderInitialMargin", "crossWalletBalance", "crossUnPnl"),
)
MAIN_ASSET = "USDT"

State = perps.GetPerpetualAccountResponse


async def _state(call: BinanceCall) -> State:
    return await call.client.perpetual_account(account_of(call))


async def _assets(call: BinanceCall, state: State) -> list[Json]:
    listed = {pair.instrument.currency for pair in await call.pairs.listed()}
    assets = sorted(listed | {wallet.currency for wallet in state.wallets})
    return [asset_view(call.style, state, asset) for asset in assets]


async def _every_position(call: BinanceCall, state: State, symbol: str = "") -> list[Json]:
    used = {(row.symbol, int(row.position_side)): row for row in state.positions}
    sides = [*PositionSide] if state.position_mode == perps.POSITION_MODE_HEDGE else [0]
    return [
        position_view(pair, used.get((pair.symbol, side)) or unused_position(contract, side))
        for pair, contract in await contracts(call.ctx.client, call.pairs, symbol)
        for side in sides
    ]


async def _open_positions(call: BinanceCall, state: State, name: str = "") -> list[Json]:
    symbol = await call.pairs.filter(name)
    return [
        position_view(await call.pairs.get(row.symbol), row)
        for row in state.positions
        if symbol in {"", row.symbol} and (number(row.qty) or number(row.order_margin))
    ]


async def _totals(call: BinanceCall, state: State) -> Json:
    """As on Binance, the totals count one asset: USDT, or else the first."""
    assets = await _assets(call, state)
    names = [row["asset"] for row in assets] or [MAIN_ASSET]
    main = asset_view(call.style, state, MAIN_ASSET if MAIN_ASSET in names else names[0])
    return {
        **{f"total{name[0].upper()}{name[1:]}": main[name] for name in TOTALS},
        **{name: main[name] for name in ("availableBalance", "maxWithdrawAmount")},
        "assets": assets,
    }


@endpoint("GET /fapi/v2/account", "account.status", Permission.ACCOUNT_READ)
async def account_v2(call: BinanceCall) -> Json:
    """Settings, balances, and a position in every perpetual."""
    state = await _state(call)
    positions = {"positions": await _every_position(call, state)}
    return await _configuration(call, state) | await _totals(call, state) | positions


@endpoint("GET /fapi/v3/account", "v2/account.status", Permission.ACCOUNT_READ)
async def account_v3(call: BinanceCall) -> Json:
    """Balances, and the perpetuals with a position or orders."""
    state = await _state(call)
    return await _totals(call, state) | {"positions": await _open_positions(call, state)}


@endpoint("GET /fapi/v2/balance", "account.balance", Permission.ACCOUNT_READ)
@endpoint("GET /fapi/v3/balance", "v2/account.balance", Permission.ACCOUNT_READ)
async def balances(call: BinanceCall) -> list[Json]:
    """The wallet of each currency."""
    rows = await _assets(call, await _state(call))
    return [x | {"accountAlias": account_of(call), "balance": x["walletBalance"]} for x in rows]


@endpoint("GET /fapi/v2/positionRisk", "account.position", Permission.ACCOUNT_READ)
async def every_position(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """A position in every perpetual, even an empty one."""
    return await _every_position(call, await _state(call), params.symbol)


@endpoint("GET /fapi/v3/positionRisk", "v2/account.position", Permission.ACCOUNT_READ)
async def open_positions(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """The perpetuals with a position or orders."""
    return await _open_positions(call, await _state(call), params.symbol)


@endpoint("GET /fapi/v1/adlQuantile", "", Permission.ACCOUNT_READ)
async def adl_quantiles(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """Where each position is in the deleveraging queue."""
    symbol = await call.pairs.filter(params.symbol)
    state = await call.client.perpetual_account(account_of(call), with_rank=True)
    found: dict[str, dict[str, int]] = {}
    for row in state.positions:
        if not row.adl_count or symbol not in {"", row.symbol}:
            continue
        quantiles = found.setdefault(row.symbol, {"LONG": 0, "SHORT": 0})
        if row.position_side and row.mode == perps.MARGIN_MODE_CROSS:  # both show the higher
            highest = max(adl_quantile(row), quantiles["LONG"])
            quantiles |= {"LONG": highest, "SHORT": highest, "HEDGE": 0}
        else:
            quantiles |= {"BOTH": 0} | {SIDE_NAMES[row.position_side]: adl_quantile(row)}
    return [
        {"symbol": (await call.pairs.get(name)).name, "adlQuantile": quantiles}
        for name, quantiles in found.items()
    ]


@endpoint("GET /fapi/v1/symbolConfig", "", Permission.ACCOUNT_READ)
async def symbol_settings(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """Leverage and margin mode by perpetual."""
    return [
        {
            "symbol": row["symbol"],
            "marginType": "ISOLATED" if row["isolated"] else "CROSSED",
            "isAutoAddMargin": False,
            "leverage": int(row["leverage"]),
            "maxNotionalValue": row["maxNotionalValue"],
        }
        for row in await every_position(call, params)
        if row["positionSide"] != "SHORT"  # it has the settings of the long
    ]


@endpoint("GET /fapi/v1/accountConfig", "", Permission.ACCOUNT_READ)
async def configuration(call: BinanceCall) -> Json:
    """Deposits and withdrawals are transfers between the caller's own wallets here."""
    return await _configuration(call, await _state(call))


async def _configuration(call: BinanceCall, state: State) -> Json:
    settings, member = await call.ctx.reader.risk_settings(), call.member()
    may_trade = allows(call.principal, Permission.TRADE)
    return {
        "feeTier": next((x.fee_tier for x in settings.member_limits if x.member == member), 0),
        **dict.fromkeys(("canTrade", "canDeposit", "canWithdraw"), may_trade),
        "dualSidePosition": state.position_mode == perps.POSITION_MODE_HEDGE,
        "multiAssetsMargin": False,
        "tradeGroupId": -1,
        "updateTime": 0,
    }


@endpoint("GET /fapi/v1/commissionRate", "", Permission.ACCOUNT_READ)
async def commission(call: BinanceCall, params: OneSymbol) -> Json:
    """The fee rates in one perpetual."""
    pair = await call.pairs.get(params.symbol)
    rates = (await commission_fields(call, pair, "", ("maker", "taker")))["standardCommission"]
    return {"symbol": pair.name} | {f"{role}CommissionRate": x for role, x in rates.items()}
