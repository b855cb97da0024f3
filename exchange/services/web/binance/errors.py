"""Problems as Binance error codes."""

from __future__ import annotations

import re
from http import HTTPStatus

from aiohttp import web

from exchange.model.reject import TEXT, RejectReason
from exchange.services.web.http.responses import json_response
from exchange.services.web.problems import Problem, problem_of

PATHS = re.compile(r"/(api/v[2-9]|[sfdpe]api|futures|ws|ws-api|stream)(/|$)")
FUTURES_PATHS = re.compile(r"/(fapi|futures|ws-fapi|(public|market|private)/(ws|stream))(/|$)")

UNSUPPORTED_COMBINATION, UNSUPPORTED, FILTER = -1014, -1020, -1013
NOT_REQUIRED, BAD_COMBINATION = -1106, -1128
ORDER_REJECTED, CANCEL_REJECTED, AMEND_REJECTED = -2010, -2011, -2038
PARTLY_FAILED, BOTH_FAILED = -2021, -2022

# Clients pick their exception by these exact sentences, so the cause goes into `detail`.
REJECTIONS = {
    "INSUFFICIENT_CASH INSUFFICIENT_POSITION INSUFFICIENT_MARGIN INSUFFICIENT_BALANCE "
    "CREDIT_LIMIT_EXCEEDED": "Account has insufficient balance for requested action.",
    "EXCHANGE_CLOSED INSTRUMENT_HALTED INSTRUMENT_RETIRED INSTRUMENT_EXPIRED": "Market is closed.",
    "POST_ONLY_WOULD_TAKE": "Order would immediately match and take.",
    "WOULD_TRIGGER": "Order would trigger immediately.",
    "OCO_PRICES": "The relationship of the prices for the orders is not correct.",
    "DUPLICATE_CL_ORD_ID": "Duplicate order sent.",
    "TOO_LATE UNKNOWN_ORDER": "Unknown order sent.",
    "CANCEL_RESTRICTED": "Order was not canceled due to cancel restrictions.",
}
FILTERS = {
    "INVALID_PRICE PRICE_NOT_A_TICK_MULTIPLE INVALID_STOP_PRICE": "PRICE_FILTER",
    "PRICE_OUT_OF_BAND PRICE_OUTSIDE_COLLAR": "PERCENT_PRICE",
    "INVALID_QUANTITY QUANTITY_NOT_A_LOT_MULTIPLE BELOW_MIN_ORDER_QTY ABOVE_MAX_ORDER_QTY": (
        "LOT_SIZE"
    ),
    "BELOW_MIN_ORDER_NOTIONAL ABOVE_MAX_ORDER_NOTIONAL": "NOTIONAL",
    "INVALID_DISPLAY_QTY": "ICEBERG_PARTS",
    "INVALID_TRAIL": "TRAILING_DELTA",
    "TOO_MANY_CONTINGENT_ORDERS": "MAX_NUM_ALGO_ORDERS",
    "POSITION_LIMIT_EXCEEDED": "MAX_POSITION",
}
SENTENCES = {name: text for names, text in REJECTIONS.items() for name in names.split()}
BY_REASON = {
    **{
        name: (FILTER, f"Filter failure: {kind}")
        for names, kind in FILTERS.items()
        for name in names.split()
    },
    "ORDER_MISMATCH": (-2039, "Client order ID is not correct for this order ID."),
    "UNKNOWN_SYMBOL": (-1121, "Invalid symbol."),
    "STALE_TIMESTAMP": (-1021, "Timestamp for this request is outside of the recvWindow."),
    "BEYOND_RETENTION": (-2026, ""),
    "NOT_AUTHENTICATED": (-2014, ""),
    "TOO_MANY_ORDERS": (-1127, ""),
    "UNKNOWN_LISTEN_KEY": (-1125, ""),
    "OUTCOME_UNKNOWN": (-1007, ""),
    "ORDER_RATE_EXCEEDED": (-1015, ""),
    "TOO_MANY_CONNECTIONS": (-1034, ""),
    "MALFORMED_MESSAGE": (-1135, ""),
    "NESTED_TOO_DEEP": (-1135, ""),
    "BODY_TOO_LARGE": (-1101, ""),
    "INVALID_COMBINATION": (UNSUPPORTED_COMBINATION, ""),
    "INVALID_BRACKET": (UNSUPPORTED_COMBINATION, ""),
    "NO_CANCEL_PERIOD": (UNSUPPORTED, ""),  # clients take -2011 for an order that is gone
    "RULES_VERSION_TOO_OLD": (UNSUPPORTED, ""),
}
FUTURES_CODES = {
    name: code
    for names, code in {
        "INSUFFICIENT_BALANCE": -2018,
        "INSUFFICIENT_MARGIN INSUFFICIENT_CASH": -2019,
        "WOULD_TRIGGER": -2021,
        "REDUCE_ONLY_WOULD_INCREASE": -2022,
        "POSITION_LIMIT_EXCEEDED": -2027,
        "BELOW_MIN_ORDER_QTY": -4004,
        "ABOVE_MAX_ORDER_QTY": -4005,
        "PRICE_NOT_A_TICK_MULTIPLE INVALID_STOP_PRICE": -4014,
        "QUANTITY_NOT_A_LOT_MULTIPLE": -4023,
        "TOO_MANY_CONTINGENT_ORDERS": -4045,
        "POSITION_SIDE_MISMATCH": -4061,
        "DUPLICATE_CL_ORD_ID": -4116,
        "PRICE_OUT_OF_BAND PRICE_OUTSIDE_COLLAR": -4131,
        "BELOW_MIN_ORDER_NOTIONAL": -4164,
        "POST_ONLY_WOULD_TAKE": -5022,
        "NOTHING_TO_REPLACE": -5027,
    }.items()
    for name in names.split()
}
NO_PRICE = "has no price to value the order at"
"""The engine rejects that as a lack of funds, which would mislead a client."""
UNKNOWN_OUTCOME = (
    "Timeout waiting for response from backend server. "
    "Send status unknown; execution status unknown."
)
QUERY_FIRST = "the request may have taken effect; query the order before you send it again"
BY_STATUS = {400: -1102, 401: -2015, 403: -2015, 429: -1003, 503: -1001}
BAD_REQUESTS = (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY)

# The first pattern that matches "FIELD: PROBLEM" of an invalid field decides.
FIELD_CODES = [
    (re.compile(pattern), code)
    for pattern, code in (
        (r"\w+: (it or \w+ )?is required", -1102),
        (r".*: unknown field; ", -1104),
        (r".*: is given twice; ", -1101),
        (r"recvWindow: ", -1102),
        (r"(timestamp|signature|symbol): ", -1100),
        (r"\w*[sS]ide: ", -1117),
        (r"\w*[tT]imeInForce: ", -1115),
        (r"\w*[sS]trategyType: ", -1134),
        (r"(type|above|below|working|pending|pendingAbove|pendingBelow)(Type)?: ", -1116),
        (r"interval: ", -1120),
        (r"symbolStatus: ", -1122),
        (r"cancelRestrictions: ", -1145),
        (r"timeUnit: ", -1194),
        (r"\w+: \S+ has more than \d+ decimals", -1111),
        (r"\w+: -\S+ must be ", -1100),
        (r"\w+: \S+ must be (greater than 0|above )", FILTER),
        (r"\w+: \S+ is out of range", -1108),
        (r"\w+: .*(Invalid decimal|not a decimal number|, got `|matching regex)", -1100),
    )
]


class BinanceError(Problem):
    """A failed request with its own Binance error code. `data` goes into the error object.

    If its text is Binance's exact message, `cause` says more.
    """

    cause = ""

    def __init__(
        self, number: int, reason: str, detail: str, *, status: int = 400, data: object = None
    ) -> None:
        super().__init__(status, reason, detail)
        self.number, self.data = number, data


def futures_problem(error: Exception) -> Problem:
    """An error with the code of the futures API, where that differs from spot."""
    problem = problem_of(error)
    if isinstance(problem, BinanceError) or problem.code not in FUTURES_CODES:
        return problem
    return BinanceError(FUTURES_CODES[problem.code], problem.code, problem.detail)


def binance_error(problem: Problem, rejected: int = 0) -> tuple[int, dict[str, object]]:
    """The HTTP status and the error object.

    `rejected` is the operation's code for a rejection by the market; 0 for a query.
    """
    code, message = _code(problem, rejected)
    error = {"code": code, "msg": message or problem.detail, "reason": problem.code}
    if NO_PRICE in problem.detail and not message:
        error["msg"] = problem.detail.removeprefix(f"{TEXT[RejectReason.INSUFFICIENT_CASH]}: ")
    if message:
        error["detail"] = QUERY_FIRST if message == UNKNOWN_OUTCOME else problem.detail
    if isinstance(problem, BinanceError):
        error |= {"detail": problem.cause} if problem.cause else {}
        return problem.status, error | ({} if problem.data is None else {"data": problem.data})
    return 400 if problem.status in BAD_REQUESTS else problem.status, error


def _code(problem: Problem, rejected: int) -> tuple[int, str]:
    reason = problem.code
    if isinstance(problem, BinanceError):
        return problem.number, ""
    if reason == "INVALID_FIELD":
        return next((code for form, code in FIELD_CODES if form.match(problem.detail)), -1130), ""
    if reason == "INVALID_TOKEN" and "signature" in problem.detail:
        return -1022, ""
    if reason == "UNKNOWN_ORDER" and not rejected:
        return -2013, "Order does not exist."
    if reason == "OUTCOME_UNKNOWN" and "clientOrderId" in problem.extra:
        return -1007, UNKNOWN_OUTCOME
    if reason in BY_REASON:
        return BY_REASON[reason]
    if reason in SENTENCES or problem.status == HTTPStatus.UNPROCESSABLE_ENTITY:
        return rejected or ORDER_REJECTED, "" if NO_PRICE in problem.detail else SENTENCES.get(
            reason, ""
        )
    return BY_STATUS.get(problem.status, -1000), ""


def error_response(problem: Problem, rejected: int = 0) -> web.StreamResponse:
    """The HTTP response."""
    status, error = binance_error(problem, rejected)
    response = json_response(error, status)
    response.headers.update(problem.headers)
    return response


def is_futures_path(path: str) -> bool:
    """Whether a path is one of the futures API."""
    return bool(FUTURES_PATHS.match(path))


def is_dialect(request: web.Request) -> bool:
    """Whether a request is from a Binance client, which fails on an error without a number."""
    path = request.path
    return bool(PATHS.match(path)) or is_futures_path(path) or "X-MBX-APIKEY" in request.headers


def not_served(what: str, status: int = 400) -> BinanceError:
    """The error for an operation that the dialect does not have."""
    detail = f"{what} is not served; docs/trading/binance.md and binance-futures.md list what is"
    return BinanceError(UNSUPPORTED, "NOT_SERVED", detail, status=status)
