"""The spot requests that place or amend orders, with the profile's checks around them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from exchange.client import ClientError
from exchange.client.messages import Order
from exchange.services.web.binance import trading
from exchange.services.web.binance.endpoints import BinanceCall, Endpoint, Json
from exchange.services.web.binance.errors import (
    BOTH_FAILED,
    CANCEL_REJECTED,
    PARTLY_FAILED,
    BinanceError,
    binance_error,
)
from exchange.services.web.binance.order_shapes import STP_MODES
from exchange.services.web.binance.orders import OrderRef
from exchange.services.web.binance.profile import answers
from exchange.services.web.binance.profile.accounts import AccountUsage
from exchange.services.web.binance.profile.drafts import (
    PREFIXES,
    OrderDraft,
    field_name,
    number,
    spot_draft,
)
from exchange.services.web.binance.profile.settings import MarketRules
from exchange.services.web.binance.profile.spot_filters import SpotFilters
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.services.web.binance.profile.weights import route_of, whole
from exchange.services.web.decoding import convert
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.trading.orders import list_open
from exchange.services.web.trading.tags import order_id

CANCEL_FIELDS = {
    "symbol": "symbol",
    "cancelOrderId": "orderId",
    "cancelOrigClientOrderId": "origClientOrderId",
    "cancelNewClientOrderId": "newClientOrderId",
    "cancelRestrictions": "cancelRestrictions",
}


async def open_orders(call: BinanceCall, account: AccountUsage) -> list[Order]:
    """The account's open spot orders. Its counts are brought up to date with them."""
    rows = [row for row in await list_open(call) if await call.pairs.served(row.symbol)]
    await account.catch_up(call, rows)
    return rows


async def _filters(
    profile: BinanceProfile, call: BinanceCall, fields: Json
) -> tuple[SpotFilters, MarketRules]:
    pair = await call.pairs.get(str(fields["symbol"]))
    rules = profile.rules(pair) or MarketRules()
    return SpotFilters(call, pair, rules, profile.settings), rules


async def place(
    profile: BinanceProfile, call: BinanceCall, endpoint: Endpoint, fields: Json
) -> object:
    """Answer a request of `PREFIXES`."""
    route, account = route_of(endpoint), profile.account(call)
    filters, rules = await _filters(profile, call, fields)
    drafts = [spot_draft(route, prefix, fields) for prefix in PREFIXES[route]]
    if profile.has("symbol_flags"):
        filters.check_flags(route, drafts, fields)
        if (mode := rules.fields.get("defaultSelfTradePreventionMode")) in STP_MODES:
            fields = {"selfTradePreventionMode": mode} | fields
    for prefix, draft in zip(PREFIXES[route], drafts, strict=True):
        await filters.check_terms(draft)
        if draft.kind.startswith("STOP") and draft.stop_price and draft.trailing_delta:
            stop, delta = (field_name(route, prefix, x) for x in ("stopPrice", "trailingDelta"))
            fields = {name: value for name, value in fields.items() if name != delta}
            fields[stop] = await filters.fixed_stop(draft, draft.stop_price, draft.trailing_delta)
    async with account.turn():
        await filters.check_account(drafts, await open_orders(call, account))
        if route == "POST order/test":
            return await endpoint.answer(call, fields)
        if fields.get("orderRateLimitExceededMode") == "CANCEL_ONLY":
            await _cancel_if_limited(call, account, fields)
        response_type = fields.get("newOrderRespType") or "FULL" * (len(drafts) > 1)
        try:
            with account.counting(len(drafts)):
                answer = cast("Json", await endpoint.answer(call, fields))
        except BinanceError as refusal:
            if refusal.code == "PARTLY_FAILED":
                _finish(profile, account, _placed(cast("Json", refusal.data)), response_type)
            raise
        _finish(profile, account, _placed(answer), response_type)
        return answer


def _placed(answer: Json) -> list[Json]:
    """The new orders in the answer to any of these requests."""
    orders = answer.get("orderReports") or [answer.get("newOrderResponse") or answer]
    return [order for order in orders if "orderId" in order]


def _finish(
    profile: BinanceProfile, account: AccountUsage, placed: Iterable[Json], kind: object
) -> None:
    for order in placed:
        account.note(order)
        if profile.has("response_types"):
            answers.spot_order(order, kind)


async def _cancel_if_limited(call: BinanceCall, account: AccountUsage, fields: Json) -> None:
    """With CANCEL_ONLY, a cancel-replace beyond the order count still cancels, and then fails."""
    try:
        account.check_room(1)
    except BinanceError as limited:
        failure = binance_error(limited)[1]
    else:
        return
    old = convert({own: fields[x] for x, own in CANCEL_FIELDS.items() if x in fields}, OrderRef)
    stops = fields.get("cancelReplaceMode") != "ALLOW_FAILURE"
    data: Json = {"newOrderResult": "FAILURE", "newOrderResponse": failure}
    try:
        data |= {"cancelResult": "SUCCESS", "cancelResponse": await trading.cancel(call, old)}
    except (Problem, ClientError) as error:
        if (problem := problem_of(error)).code == "OUTCOME_UNKNOWN":
            raise
        data |= {"newOrderResult": "NOT_ATTEMPTED", "newOrderResponse": None} if stops else {}
        data["cancelResult"] = "FAILURE"
        data["cancelResponse"] = binance_error(problem, CANCEL_REJECTED)[1]
        message, status = "Order cancel-replace failed.", 429 if stops else 400
        raise BinanceError(BOTH_FAILED, "BOTH_FAILED", message, status=status, data=data) from None
    message, status = "Order cancel-replace partially failed.", 429 if stops else 409
    raise BinanceError(PARTLY_FAILED, "PARTLY_FAILED", message, status=status, data=data)


async def amend(
    profile: BinanceProfile, call: BinanceCall, endpoint: Endpoint, fields: Json
) -> object:
    """The new quantity must pass the filters, and an order takes only so many amendments."""
    account, (filters, _) = profile.account(call), await _filters(profile, call, fields)
    if profile.has("symbol_flags"):
        filters.check_flags(route_of(endpoint), [], fields)
    wanted, name = whole(fields, "orderId"), fields.get("origClientOrderId")
    async with account.turn():
        for row in await open_orders(call, account):
            if order_id(row) == wanted if wanted else row.cl_ord_id == name:
                pair = await call.pairs.get(row.symbol)
                price, stop = (number(pair.price_if(x)) for x in (row.price, row.terms.stop_price))
                quantity = number(fields.get("newQty"))
                await filters.check_size(OrderDraft("", "LIMIT", quantity, price, stop))
                filters.check_amends(account.amends[order_id(row)])
        answer = cast("Json", await endpoint.answer(call, fields))
        account.amends[answer["amendedOrder"]["orderId"]] += 1
        return answer
