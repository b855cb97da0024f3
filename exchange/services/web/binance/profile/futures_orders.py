"""The futures requests that place or change orders, with the profile's checks around them."""

from __future__ import annotations

from contextlib import suppress
from typing import cast

import msgspec

from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.services.web.binance.endpoints import BinanceCall, Endpoint, Json
from exchange.services.web.binance.errors import ORDER_REJECTED, binance_error
from exchange.services.web.binance.futures import order_entry
from exchange.services.web.binance.profile import answers, formats
from exchange.services.web.binance.profile.drafts import futures_draft
from exchange.services.web.binance.profile.futures_filters import FuturesFilters
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.services.web.decoding import convert, json_object
from exchange.services.web.problems import Problem, problem_of

SINGLE = frozenset(
    {
        *("POST /fapi/v1/order", "POST /fapi/v1/order/test"),
        *("POST /fapi/v1/algoOrder", "PUT /fapi/v1/order"),
    }
)
BATCHES = frozenset({"POST /fapi/v1/batchOrders", "PUT /fapi/v1/batchOrders"})
BATCH_COSTS = {10: 5, 0: 1}
"""A batch of any size counts as five orders in the window of 10 s, and as one in the others."""


async def _check(
    profile: BinanceProfile, call: BinanceCall, method: str, fields: Json, ahead: int = 0
) -> None:
    if not fields.get("symbol"):
        return  # the dialect refuses it
    pair = await call.pairs.get(str(fields["symbol"]))
    if (rules := profile.rules(pair)) is None:
        return
    filters = FuturesFilters(call, pair, rules, profile.settings)
    if method == "PUT":
        ids = {x: fields[x] for x in fields.keys() & {"symbol", "orderId", "origClientOrderId"}}
        with suppress(Problem, ClientError):  # the dialect says why there is no such order
            order = await order_entry.query(call, convert(ids, order_entry.OrderRef))
            fields = {x: order[x] for x in ("type", "reduceOnly", "positionSide")} | fields
    await filters.check_terms(draft := futures_draft(fields))
    if method == "POST":
        await filters.check_count(draft, ahead)


async def single(
    profile: BinanceProfile, call: BinanceCall, endpoint: Endpoint, fields: Json
) -> object:
    """Answer a request of `SINGLE`."""
    account = profile.account(call)
    async with account.turn():
        await _check(profile, call, endpoint.method, fields)
        if not endpoint.rejected:
            return await endpoint.answer(call, fields)
        with account.counting(1):
            answer = cast("Json", await endpoint.answer(call, fields))
    if endpoint.method == "POST" and profile.has("response_types"):
        answers.futures_order(answer, fields.get("newOrderRespType"))
    return answer


def _items(fields: Json) -> list[Json]:
    """Empty if the batch is malformed, which the dialect then says."""
    items = None
    with suppress(Problem):
        items = json_object(f'{{"items":{fields.get("batchOrders")}}}')["items"]
    if not isinstance(items, list) or len(items) > order_entry.BATCH_MAX:
        return []
    return items if all(isinstance(item, dict) for item in items) else []


async def batch(
    profile: BinanceProfile, call: BinanceCall, endpoint: Endpoint, fields: Json
) -> object:
    """Answer a request of `BATCHES`. The dialect gets the orders that pass."""
    account, method = profile.account(call), endpoint.method
    if not (items := _items(fields)):
        return await endpoint.answer(call, fields)
    errors: dict[int, Json] = {}
    passed: list[Json] = []
    async with account.turn():
        for place, item in enumerate(items):
            ahead = sum(x["symbol"] == item.get("symbol") for x in passed if x.get("price"))
            try:
                await formats.check(call, endpoint, item, profile.settings)
                await _check(profile, call, method, item, ahead)
                passed.append({"symbol": ""} | item)
            except (Problem, ClientError, ClientFault) as error:
                errors[place] = binance_error(problem_of(error), ORDER_REJECTED)[1]
        placed: list[Json] = []
        if passed:
            with account.counting(BATCH_COSTS):
                rest = fields | {"batchOrders": msgspec.json.encode(passed).decode()}
                placed = cast("list[Json]", await endpoint.answer(call, rest))
    if method == "POST" and profile.has("response_types"):
        for item, order in zip(passed, placed, strict=True):
            answers.futures_order(order, item.get("newOrderRespType"))
    return [errors.get(place) or placed.pop(0) for place in range(len(items))]
