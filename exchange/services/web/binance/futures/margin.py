"""Change leverage and margin mode, and move money between spot, wallet and positions."""

from __future__ import annotations

import logging
from decimal import Decimal
from hashlib import sha256
from typing import Annotated, Literal

import msgspec

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.client import ClientError
from exchange.errors import invalid
from exchange.model.notation.decimals import field_units
from exchange.model.notation.spelling import one_of
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.rpc.translate.money import cash_text
from exchange.services.runtime import Permission
from exchange.services.web.binance.endpoints import BinanceCall, Json, Moment, endpoint
from exchange.services.web.binance.errors import BinanceError, not_served
from exchange.services.web.binance.futures.account import symbol_settings
from exchange.services.web.binance.futures.contracts import notional_cap, number
from exchange.services.web.binance.futures.position_mode import require_rules, side_named
from exchange.services.web.binance.futures.records import income_rows, transaction_id
from exchange.services.web.binance.idempotency import keyed
from exchange.services.web.binance.selection import AnySymbol, OneSymbol, Window
from exchange.services.web.decoding import Amount, ClientId, Id, Name, Params
from exchange.services.web.trading.account import account_of

REFUSED = -2010
DONE = {"code": 200, "msg": "success"}
MODES = {"ISOLATED": perps.MARGIN_MODE_ISOLATED, "CROSSED": perps.MARGIN_MODE_CROSS}
DIRECTIONS = {"MAIN_UMFUTURE": 1, "UMFUTURE_MAIN": -1, "1": 1, "2": -1}
TRANSFERS_MAX = 10_000

log = logging.getLogger("lockstep.web")


class Leverage(OneSymbol, frozen=True):
    """Parameters of Binance's request to change the leverage in a perpetual."""

    leverage: int


class MarginType(OneSymbol, frozen=True):
    """Parameters of Binance's request to switch a perpetual to cross or isolated margin."""

    margin_type: Name


class PositionMargin(OneSymbol, frozen=True):
    """Parameters of Binance's request to add (type 1) or remove (2) isolated margin."""

    amount: Amount
    type: Literal["1", "2"]
    position_side: Name = "BOTH"
    client_tran_id: ClientId = ""


class Transfer(Params, frozen=True):
    """Parameters of Binance's transfer between the spot and the futures wallet.

    Either symbol selects the wallet if the asset has one on several shards.
    """

    type: Name
    asset: Name
    amount: Amount
    from_symbol: Name = ""
    to_symbol: Name = ""
    client_tran_id: ClientId = ""


class Transfers(Params, frozen=True):
    """Parameters of Binance's request for past wallet transfers in one direction."""

    type: Name
    start_time: Moment | None = None
    end_time: Moment | None = None
    current: Id = 1
    size: Annotated[int, msgspec.Meta(ge=1, le=100)] = 10


class AssetMode(Params, frozen=True):
    """Parameters of Binance's multi-assets mode request: true lets other assets be margin."""

    multi_assets_margin: bool


@endpoint("POST /fapi/v1/leverage", "", Permission.TRADE, REFUSED)
async def set_leverage(call: BinanceCall, params: Leverage) -> Json:
    """Change the leverage in one perpetual."""
    pair, leverage = await call.pairs.get(params.symbol), params.leverage
    (contract,) = await call.ctx.client.perpetuals([pair.symbol])
    if not 1 <= leverage <= (most := contract.terms.tiers[0].max_leverage):
        raise BinanceError(-4028, "INVALID_FIELD", f"leverage: {leverage} is not from 1 to {most}")
    await call.client.set_leverage(pair.symbol, leverage, account=account_of(call))
    cap = notional_cap(contract, leverage)
    return {"symbol": pair.name, "leverage": leverage, "maxNotionalValue": cap}


@endpoint("POST /fapi/v1/marginType", "", Permission.TRADE, REFUSED)
async def set_margin_type(call: BinanceCall, params: MarginType) -> Json:
    """Change between cross and isolated margin."""
    pair, mode = (
        await call.pairs.get(params.symbol),
        one_of(params.margin_type, MODES, "marginType"),
    )
    if any(x["marginType"] == mode for x in await symbol_settings(call, AnySymbol(pair.symbol))):
        raise BinanceError(-4046, "NO_CHANGE", "No need to change margin type.")
    await call.client.set_leverage(pair.symbol, mode=MODES[mode], account=account_of(call))
    return DONE


def _direction(kind: str) -> int:
    if kind not in DIRECTIONS:
        raise not_served(f"the transfer type {kind!r}")
    return DIRECTIONS[kind]


def _signed(amount: Decimal, kind: str) -> str:
    if (units := field_units(amount, CASH_DECIMALS, "amount", NOTIONAL_MAX)) <= 0:
        raise invalid("amount", f"{amount} must be greater than 0")
    return cash_text(units * _direction(kind))


@endpoint("POST /fapi/v1/positionMargin", "", Permission.TRADE, REFUSED)
async def move_position_margin(call: BinanceCall, params: PositionMargin) -> Json:
    """Move money between the wallet and an isolated position."""
    side = side_named(params.position_side)
    pair, amount = await call.pairs.get(params.symbol), _signed(params.amount, params.type)
    await require_rules(call, pair.symbol, side)
    with keyed(call, "clientTranId", params.client_tran_id) as key:
        await call.client.move_margin(
            pair.symbol,
            amount,
            isolated=True,
            position_side=side,
            account=account_of(call),
            request_id=key,
        )
    return DONE | {"amount": abs(number(amount)), "type": int(params.type)}


async def _wallet_symbol(call: BinanceCall, params: Transfer) -> str:
    """A retired perpetual counts too, since its wallet may still hold money."""
    pairs, asset = call.in_api(is_futures=True).pairs, params.asset.upper()
    named = await pairs.filter(params.from_symbol or params.to_symbol)
    by_shard = {
        call.ctx.shard_of(x.symbol): x.symbol
        for x in await pairs.all()
        if pairs.serves(x.instrument) and x.instrument.currency == asset and named in {"", x.symbol}
    }
    if not by_shard:
        raise invalid("asset", f"{asset!r} is not the margin asset of {named or 'any perpetual'}")
    if len(by_shard) > 1:
        choices = " or ".join(by_shard.values())
        raise invalid("toSymbol", f"is required, as each shard has its own wallet: {choices}")
    return by_shard.popitem()[1]


@endpoint("POST /sapi/v1/asset/transfer", "", Permission.TRADE, REFUSED)
@endpoint("POST /sapi/v1/futures/transfer", "", Permission.TRADE, REFUSED)
async def transfer(call: BinanceCall, params: Transfer) -> Json:
    """Move money between the spot balance and the futures wallet."""
    amount, symbol = _signed(params.amount, params.type), await _wallet_symbol(call, params)
    try:
        with keyed(call, "clientTranId", params.client_tran_id) as key:
            moved = await call.client.move_margin(
                symbol, amount, account=account_of(call), request_id=key
            )
    except ClientError as error:
        if error.reason != "INSUFFICIENT_BALANCE":
            raise
        raise BinanceError(-5013, error.reason, error.fault.message) from None
    if amount.startswith("-"):
        await _send_home(call, symbol, params.asset.upper(), amount.removeprefix("-"), key)
    if moved.seq:
        return {"tranId": transaction_id(call, symbol, moved.seq)}
    return {"tranId": await _transfer_id(call, symbol, amount)}


async def _send_home(call: BinanceCall, symbol: str, asset: str, amount: str, key: str) -> None:
    """The dialect cannot move funds later, so none stay on a shard where they buy nothing."""
    ctx, shard = call.ctx, call.ctx.shard_of(symbol)
    spot = (x.symbol for x in call.pairs.last_listed() if x.instrument.currency == asset)
    if shard is ctx.home or shard in map(ctx.shard_of, spot):
        return
    try:
        await call.client.transfer_to_shard(
            asset,
            amount,
            from_shard=shard.name,
            to_shard=ctx.home.name,
            account=account_of(call),
            reason=f"margin from {symbol}",
            request_id=sha256(f"home {key}".encode()).hexdigest()[:32],
        )
    except ClientError as error:  # it has left the wallet, so the transfer is confirmed anyway
        log.warning("returned margin may still be on shard %s: %s", shard.name, error)


async def _transfer_id(call: BinanceCall, symbol: str, amount: str) -> int:
    """For a retry: the newest such transfer, or 0. An error would cause a second one."""
    try:
        rows = await income_rows(call, Window(limit=100), symbol, [perps.INCOME_KIND_TRANSFER])
    except ClientError as error:
        log.warning("a transfer is confirmed without its id: %s", error)
        return 0
    return max((transaction_id(call, symbol, x.seq) for x in rows if x.amount == amount), default=0)


@endpoint("GET /sapi/v1/asset/transfer", "", Permission.ACCOUNT_READ)
async def transfers(call: BinanceCall, params: Transfers) -> Json:
    """Past transfers, newest first."""
    sign = _direction(params.type)
    window = Window(start_time=params.start_time, end_time=params.end_time, limit=TRANSFERS_MAX + 1)
    found = await income_rows(call, window, "", [perps.INCOME_KIND_TRANSFER])
    if len(found) > TRANSFERS_MAX:
        raise invalid("startTime", f"the period has over {TRANSFERS_MAX} transfers; shorten it")
    own = [row for row in reversed(found) if number(row.amount) * sign > 0]
    rows = [
        {
            "asset": row.currency,
            "amount": row.amount.removeprefix("-"),
            "type": params.type,
            "status": "CONFIRMED",
            "tranId": transaction_id(call, row.symbol, row.seq),
            "timestamp": call.style.time(row.time.ToNanoseconds()),
        }
        for row in own[(params.current - 1) * params.size :][: params.size]
    ]
    return {"total": len(own), "rows": rows}


@endpoint("GET /fapi/v1/multiAssetsMargin", "", Permission.ACCOUNT_READ)
async def asset_mode(_: BinanceCall) -> Json:
    """Only a perpetual's own currency is margin."""
    return {"multiAssetsMargin": False}


@endpoint("POST /fapi/v1/multiAssetsMargin", "", Permission.TRADE)
async def set_asset_mode(_: BinanceCall, params: AssetMode) -> Json:
    """Confirm single-asset mode."""
    if params.multi_assets_margin:
        raise not_served("multi-assets mode")
    return DONE
