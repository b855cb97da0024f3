"""Hedge mode: the account's setting, and the `positionSide` of requests, orders and fills."""

from __future__ import annotations

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest
from exchange.client import ClientError
from exchange.client.messages import ExecutionReport
from exchange.model.enums import OrderFlag, PositionSide
from exchange.model.orders.forced import forced_cause
from exchange.model.orders.position_side import position_side_of
from exchange.model.versions.rules_version import RULES_12
from exchange.services.runtime import Permission
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.errors import BinanceError
from exchange.services.web.decoding import Params
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.tags import FUTURES_KINDS, Row, read_tags

SIDE_NAMES: dict[int, str] = {0: "BOTH", **{side.value: side.name for side in PositionSide}}
_SIDES = {name: side for side, name in SIDE_NAMES.items()}
_MISMATCH = -4061
_REFUSALS = {
    "NO_CHANGE": (-4059, "No need to change position side."),
    "OPEN_ORDERS_EXIST": (-4067, ""),
    "POSITIONS_EXIST": (-4068, ""),
}


class PositionMode(Params, frozen=True):
    """Parameters of Binance's request to change the position mode: true is hedge mode."""

    dual_side_position: bool


def side_named(name: str) -> int:
    """The `PositionSide` of a request; 0 for BOTH."""
    if (side := _SIDES.get(name.upper())) is None:
        detail = f"positionSide: {name!r} is neither BOTH nor, for hedge mode, LONG or SHORT"
        raise BinanceError(_MISMATCH, "INVALID_FIELD", detail)
    return side


def side_of(row: Row) -> int:
    """The `PositionSide` of an order. A report without terms has it if the dialect placed it."""
    if side := row.terms.position_side or read_tags(row.tags).ps:
        return side
    is_hedged = forced_cause(row) and row.flags & OrderFlag.REDUCE_ONLY
    return position_side_of(row.side, row.flags) if is_hedged else 0


async def is_hedged(call: BinanceCall) -> bool:
    """Whether the caller's account is in hedge mode."""
    state = await call.client.perpetual_account(account_of(call))
    return bool(state.position_mode == perps.POSITION_MODE_HEDGE)


async def sides_of_fills(call: BinanceCall, fills: list[ExecutionReport]) -> dict[int, int]:
    """By order id. In hedge mode, the orders of other interfaces are looked up."""
    sides = {fill.order_id: side_of(fill) for fill in fills}
    unknown = {
        fill.order_id
        for fill in fills
        if not (forced_cause(fill) or read_tags(fill.tags).kind in FUTURES_KINDS)
    }
    for number in sorted(unknown) if unknown and await is_hedged(call) else ():
        request = GetOrderRecordRequest(order_id=number, member=call.member())
        sides[number] = (await call.history.order(request)).order.terms.position_side
    return sides


def require_one_way(position_side: str) -> None:
    """Refuse a request that is meant for hedge mode."""
    if side := side_named(position_side):
        raise _mismatch(side)


async def require_rules(call: BinanceCall, symbol: str, side: int) -> None:
    """Under older rules every account is in one-way mode, which the engine cannot say itself."""
    if side and not await call.gateway.rules.reaches(call.ctx.shard_of(symbol), RULES_12):
        require_one_way(SIDE_NAMES[side])


async def require_mode(call: BinanceCall, side: int) -> None:
    """For a request that does not reach the engine."""
    if bool(side) != await is_hedged(call):
        raise _mismatch(side)


def _mismatch(side: int) -> BinanceError:
    problem = "needs hedge mode; send BOTH" if side else "is for one-way mode; send LONG or SHORT"
    detail = f"positionSide: {SIDE_NAMES[side]} {problem}"
    return BinanceError(_MISMATCH, "POSITION_SIDE_MISMATCH", detail)


@endpoint("GET /fapi/v1/positionSide/dual", "", Permission.ACCOUNT_READ)
async def position_mode(call: BinanceCall) -> Json:
    """Whether the account has a long and a short in each perpetual."""
    return {"dualSidePosition": await is_hedged(call)}


@endpoint("POST /fapi/v1/positionSide/dual", "", Permission.TRADE)
async def set_position_mode(call: BinanceCall, params: PositionMode) -> Json:
    """Clients set their mode at the start, and expect -4059 if it is on."""
    mode = "hedge" if params.dual_side_position else "one_way"
    try:
        await call.client.set_position_mode(mode, account=account_of(call))
    except ClientError as error:
        is_so = error.reason == "RULES_VERSION_TOO_OLD" and not params.dual_side_position
        if (reason := "NO_CHANGE" if is_so else error.reason) not in _REFUSALS:
            raise
        code, sentence = _REFUSALS[reason]
        raise BinanceError(code, reason, sentence or error.fault.message) from None
    return {"code": 200, "msg": "success"}
