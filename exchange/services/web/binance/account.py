"""Balances and fees."""

from __future__ import annotations

from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_MARGIN
from exchange.client.messages import FeeSchedule
from exchange.model.notation.decimals import decimal_text
from exchange.model.store.namespaces import ASSETS
from exchange.services.runtime import Permission, allows
from exchange.services.web.binance import shapes
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import UNSUPPORTED, BinanceError
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol, Symbols
from exchange.services.web.decoding import Params
from exchange.services.web.trading.account import (
    PPM_DECIMALS,
    account_of,
    fee_schedules,
    own_account,
)

PPM_PER_BP = 100
ROLES = ("maker", "taker", "buyer", "seller")


class AccountParams(Params, frozen=True, forbid_unknown_fields=False):
    """Parameters of Binance's account request, which lists the balances."""

    omit_zero_balances: bool = False


def _rates(call: BinanceCall, fees: FeeSchedule, roles: tuple[str, ...] = ROLES) -> Json:
    ppm = {"maker": fees.maker_ppm, "taker": fees.taker_ppm}
    return {role: call.style.amount(decimal_text(ppm.get(role, 0), PPM_DECIMALS)) for role in roles}


@endpoint("GET account", "account.status", Permission.ACCOUNT_READ)
async def account(call: BinanceCall, params: AccountParams) -> Json:
    """Balances and the default fees. A strict venue also lists the assets that were never held."""
    (portfolio,) = await call.client.portfolios(account=account_of(call))
    fees, rows = (await fee_schedules(call))[""], await shapes.balances(call.pairs, portfolio)
    if params.omit_zero_balances:
        rows = [row for row in rows if float(row["free"]) or float(row["locked"])]
    elif call.style.is_strict:
        pairs = call.pairs.last_listed()
        assets = {x for one in pairs for x in (one.base_asset, one.instrument.currency)}
        zero = dict.fromkeys(("free", "locked"), call.style.amount(""))
        rows += [{"asset": x, **zero} for x in sorted(assets - {row["asset"] for row in rows})]
    has_wallets = bool(call.ctx.records.count(ASSETS))
    rates = {"maker": fees.maker_ppm, "taker": fees.taker_ppm, "buyer": 0, "seller": 0}
    return {
        **{f"{name}Commission": ppm // PPM_PER_BP for name, ppm in rates.items()},
        "commissionRates": _rates(call, fees),
        "canTrade": allows(call.principal, Permission.TRADE),
        "canWithdraw": has_wallets and allows(call.principal, Permission.PAYMENTS),
        "canDeposit": has_wallets,
        **dict.fromkeys(("brokered", "requireSelfTradePrevention", "preventSor"), False),
        "updateTime": call.style.now(),
        "accountType": "SPOT",
        "permissions": ["SPOT"],
        "balances": rows,
        "uid": own_account(call).account_id,
    }


async def commission_fields(
    call: BinanceCall, pair: Pair, suffix: str, roles: tuple[str, ...]
) -> Json:
    """The caller's rates in an instrument. There are no taxes, surcharges or discounts."""
    schedules, nothing = await fee_schedules(call), _rates(call, FeeSchedule(), roles)
    return {
        f"standardCommission{suffix}": _rates(
            call, schedules.get(pair.symbol, schedules[""]), roles
        ),
        f"specialCommission{suffix}": nothing,
        f"taxCommission{suffix}": nothing,
        "discount": {
            "enabledForAccount": False,
            "enabledForSymbol": False,
            "discountAsset": pair.instrument.currency,
            "discount": call.style.amount(""),
        },
    }


@endpoint("GET account/commission", "account.commission", Permission.ACCOUNT_READ)
async def commission(call: BinanceCall, params: OneSymbol) -> Json:
    """The rates in one instrument."""
    pair = await call.pairs.get(params.symbol)
    return {"symbol": pair.name} | await commission_fields(call, pair, "", ROLES)


@endpoint("GET /sapi/v1/asset/tradeFee", "", Permission.ACCOUNT_READ)
@endpoint("GET /sapi/v1/asset/query/trading-fee", "", Permission.ACCOUNT_READ)
async def trade_fees(call: BinanceCall, params: Symbols) -> list[Json]:
    """Maker and taker rates by instrument."""
    schedules, rows = await fee_schedules(call), []
    for pair in await params.pairs(call):
        rates = _rates(call, schedules.get(pair.symbol, schedules[""]), ("maker", "taker"))
        rows.append({"symbol": pair.name} | {f"{x}Commission": rate for x, rate in rates.items()})
    return rows


@endpoint("GET /sapi/v1/margin/interestHistory", "", Permission.ACCOUNT_READ)
async def loan_interest(call: BinanceCall) -> Json:
    """Only a margin account borrows. Clearing charges it by the month, and has no such rows."""
    (portfolio,) = await call.client.portfolios(account=account_of(call))
    if portfolio.limits.account_type == ACCOUNT_TYPE_MARGIN:
        text = f"{portfolio.account} is a margin account; its interest is in its statements"
        raise BinanceError(UNSUPPORTED, "NOT_SERVED", text)
    return {"rows": [], "total": 0}
