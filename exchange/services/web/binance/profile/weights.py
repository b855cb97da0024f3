"""The weight of each request, from Binance's spot specification and its futures SDK."""

from __future__ import annotations

from collections.abc import Callable

from exchange.services.web.binance.endpoints import Endpoint, Json

Weight = int | Callable[[Json], int]

SPOT_PREFIX = "/api/v3/"
SESSION_WEIGHT = 2
"""Of a connection to the WebSocket API, and of its session and subscription methods."""
FREE_ON_SUCCESS = frozenset(
    {
        *("POST order", "DELETE order", "DELETE openOrders", "POST order/cancelReplace"),
        *("POST order/oco", "POST orderList/oco", "POST orderList/oto", "POST orderList/otoco"),
        "DELETE orderList",
    }
)


def route_of(endpoint: Endpoint) -> str:
    """Such as "GET depth" or "GET /fapi/v1/depth", as it was declared."""
    return f"{endpoint.method} {endpoint.path.removeprefix(SPOT_PREFIX)}"


def whole(fields: Json, name: str) -> int | None:
    """A parameter that is a whole number. The dialect refuses a malformed one."""
    text = str(fields.get(name, ""))
    return int(text) if text.isascii() and text.isdigit() and len(text) <= 20 else None  # noqa: PLR2004


def named_symbols(fields: Json) -> list[str]:
    """The symbols that a request names in `symbol` or `symbols`."""
    names = fields.get("symbol") or fields.get("symbols") or []
    if isinstance(names, list):
        return list(map(str, names))
    return [name.strip('[]" ') for name in str(names).split(",")]


def is_true(fields: Json, name: str) -> bool:
    """Whether a boolean parameter is set."""
    return str(fields.get(name)).lower() in {"true", "1"}


def _given(name: str, with_it: int, without: int) -> Weight:
    return lambda fields: with_it if fields.get(name) else without


def _step(size: int, steps: dict[int, int], beyond: int) -> int:
    return next((weight for most, weight in steps.items() if size <= most), beyond)


def _by_limit(default: int, steps: dict[int, int], beyond: int) -> Weight:
    return lambda fields: _step(whole(fields, "limit") or default, steps, beyond)


def _day_ticker(fields: Json) -> int:
    count = len(named_symbols(fields))
    return _step(count, {20: 2, 100: 40}, 80) if count else 80


def _window_ticker(fields: Json) -> int:
    return min(4 * max(len(named_symbols(fields)), 1), 200)


def _each(prefix: str, names: str, weight: Weight) -> dict[str, Weight]:
    return {prefix + name: weight for name in names.split()}


WEIGHTS: dict[str, Weight] = {
    **_each("GET ", "klines uiKlines avgPrice referencePrice", 2),
    **_each("GET ", "aggTrades order orderList", 4),
    **_each("GET ", "exchangeInfo account allOrders allOrderList account/commission", 20),
    **_each("GET ", "trades historicalTrades", 25),
    **_each("GET ", "myFilters rateLimit/order", 40),
    **_each("GET ", "ticker ticker/tradingDay", _window_ticker),
    **_each("GET ticker/", "price bookTicker", _given("symbol", 2, 4)),
    **{f"{method} userDataStream": 2 for method in ("POST", "PUT", "DELETE")},
    "GET depth": _by_limit(100, {100: 5, 500: 25, 1000: 50}, 250),
    "GET ticker/24hr": _day_ticker,
    "GET openOrders": _given("symbol", 6, 80),
    "GET openOrderList": 6,
    "GET myTrades": _given("orderId", 5, 20),
    "POST order/test": lambda fields: 20 if is_true(fields, "computeCommissionRates") else 1,
    "PUT order/amend/keepPriority": 4,
    **_each(
        "GET /fapi/v1/",
        "klines continuousKlines markPriceKlines indexPriceKlines",
        _by_limit(500, {99: 1, 499: 2, 1000: 5}, 10),
    ),
    **_each("GET /fapi/v1/", "trades userTrades allOrders allAlgoOrders adlQuantile", 5),
    **_each("GET /fapi/v1/", "accountConfig symbolConfig", 5),
    **_each("GET /fapi/v1/", "aggTrades commissionRate", 20),
    **_each("GET /fapi/v1/", "income positionSide/dual multiAssetsMargin", 30),
    **_each("GET /fapi/v1/", "ticker/24hr openOrders openAlgoOrders", _given("symbol", 1, 40)),
    **_each("GET /fapi/", "v1/ticker/price v2/ticker/price", _given("symbol", 1, 2)),
    **_each("GET /fapi/v2/", "account balance positionRisk", 5),
    **_each("GET /fapi/v3/", "account balance positionRisk", 5),
    **_each("POST /fapi/v1/", "order algoOrder", 0),
    "PUT /fapi/v1/order": 0,
    "POST /fapi/v1/batchOrders": 5,
    "PUT /fapi/v1/batchOrders": 5,
    "POST /fapi/v1/countdownCancelAll": 10,
    "GET /fapi/v1/depth": _by_limit(500, {50: 2, 100: 5, 500: 10}, 20),
    "GET /fapi/v1/historicalTrades": 200,
    "GET /fapi/v1/premiumIndex": _given("symbol", 1, 10),
    "GET /fapi/v1/ticker/bookTicker": _given("symbol", 2, 5),
    "GET /fapi/v1/forceOrders": _given("symbol", 20, 50),
    "GET /fapi/v1/fundingInfo": 0,
    "GET /futures/data/openInterestHist": 0,
}
"""Any other request weighs 1."""


def weight_of(route: str, fields: Json) -> int:
    """What a request costs."""
    weight = WEIGHTS.get(route, 1)
    return weight if isinstance(weight, int) else weight(fields)
