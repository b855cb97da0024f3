"""One request under the profile: its weight, its checks and its answer."""

from __future__ import annotations

import time
from typing import cast

import msgspec

from exchange.services.runtime import Permission, allows
from exchange.services.web.binance.endpoints import BinanceCall, Endpoint, Json
from exchange.services.web.binance.errors import CANCEL_REJECTED, UNSUPPORTED
from exchange.services.web.binance.profile import answers, formats, futures_orders, spot_orders
from exchange.services.web.binance.profile.drafts import PREFIXES
from exchange.services.web.binance.profile.limits import RateWindows
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.services.web.binance.profile.weights import (
    FREE_ON_SUCCESS,
    SESSION_WEIGHT,
    route_of,
    weight_of,
)

ORDER_ROUTES = {
    **dict.fromkeys(PREFIXES, spot_orders.place),
    "PUT order/amend/keepPriority": spot_orders.amend,
    **dict.fromkeys(futures_orders.SINGLE, futures_orders.single),
    **dict.fromkeys(futures_orders.BATCHES, futures_orders.batch),
}


def own_endpoints(profile: BinanceProfile) -> list[Endpoint]:
    """The endpoints that only the profile serves."""

    async def order_counts(call: BinanceCall) -> list[Json]:
        account = profile.account(call)
        if not call.style.is_futures:
            await spot_orders.open_orders(call, account)
        return account.orders.rows()

    methods = {"/api/v3": "account.rateLimits.orders", "/fapi/v1": ""}
    return [
        Endpoint(
            "GET",
            f"{root}/rateLimit/order",
            ws_method,
            Permission.ACCOUNT_READ,
            is_signed=True,
            rejected=0,
            function=order_counts,
            takes=None,
        )
        for root, ws_method in methods.items()
    ]


class ProfiledRequest:
    """Applies the Binance profile's weight, checks and response format to one request.

    Call `admit` before the key is checked, and then `answer`.
    """

    def __init__(self, profile: BinanceProfile, call: BinanceCall) -> None:
        self._profile, self._address = profile, profile.address(call)
        self._weight, self._since_ns = 0, time.time_ns()
        self._orders: RateWindows | None = None

    def rate_limits(self) -> list[Json]:
        """The use of the limits that the request has touched."""
        return (self._orders.rows() if self._orders else []) + self._address.weight.rows()

    def admit(self, endpoint: Endpoint | None, fields: Json, *, is_rest: bool) -> None:
        """Charge the weight. Without an `endpoint` it is a method of the WebSocket's session."""
        route = route_of(endpoint) if endpoint else ""
        self._weight = weight_of(route, fields) if route else SESSION_WEIGHT
        self._address.charge(self._weight, self._address.requests if is_rest else None)
        if route.endswith(" userDataStream") and self._profile.has("listen_key"):
            detail = "spot listen keys are retired; use userDataStream.subscribe.signature"
            message, status = "This operation is not supported.", 410 if is_rest else 400
            raise formats.refused(UNSUPPORTED, "listen_key", message, detail, status)

    async def answer(self, call: BinanceCall, endpoint: Endpoint, fields: Json) -> object:
        """The dialect's answer, if the request passes."""
        profile, route = self._profile, route_of(endpoint)
        if not allows(call.principal, endpoint.permission):
            return await endpoint.answer(call, fields)  # it refuses
        await formats.check(call, endpoint, fields, profile.settings)
        if route in ORDER_ROUTES and (call.style.is_futures or fields.get("symbol")):
            self._orders = profile.account(call).orders if endpoint.rejected else None
            answer = await ORDER_ROUTES[route](profile, call, endpoint, fields)
        elif route in formats.WEEKLY and profile.has("query_windows"):
            answer = await formats.weekly_rows(call, endpoint, fields)
        else:
            answer = await self._adjusted(call, route, fields, await endpoint.answer(call, fields))
        if route in FREE_ON_SUCCESS:
            self._address.weight.give_back(self._weight, self._since_ns)
        return answer

    async def _adjusted(
        self, call: BinanceCall, route: str, fields: Json, answer: object
    ) -> object:
        profile = self._profile
        if route == "DELETE openOrders" and not answer and profile.has("empty_cancel"):
            detail = "the symbol has no open orders"
            raise formats.refused(CANCEL_REJECTED, "empty_cancel", "Unknown order sent.", detail)
        if route == "GET myFilters":
            rules = profile.rules(await call.pairs.get(fields["symbol"]))
            return answers.my_filters(rules, profile.settings) if rules else answer
        if route not in {"GET exchangeInfo", "GET /fapi/v1/exchangeInfo"}:
            return answer
        info = cast("Json", answer)
        info["rateLimits"] = msgspec.to_builtins(profile.limits(call))
        if not call.style.is_futures:
            info["exchangeFilters"] = answers.listed(profile.settings.exchange_filters)
        for place, row in enumerate(info["symbols"]):
            if rules := profile.rules(await call.pairs.get(row["symbol"])):
                info["symbols"][place] = answers.symbol(row, rules)
        return info
