"""Binance's rules for the form of a request: numbers, ids, symbols, parameters and periods."""

from __future__ import annotations

import math
import re
import time
from decimal import Decimal
from typing import cast

from exchange.model.units import DAY_NS
from exchange.services.runtime import Permission
from exchange.services.web.binance.endpoints import (
    SIGNING_FIELDS,
    BinanceCall,
    Endpoint,
    Json,
    start_ns,
)
from exchange.services.web.binance.errors import BAD_COMBINATION, BinanceError
from exchange.services.web.binance.profile.settings import ProfileSettings
from exchange.services.web.binance.profile.weights import named_symbols, route_of, whole
from exchange.services.web.problems import Problem

DIGITS_MAX = 20
NUMBER = re.compile(r"^([0-9]{1,20})(\.[0-9]{1,20})?$")
SPOT_ID = re.compile(r"^[a-zA-Z0-9-_]{1,36}$")
FUTURES_ID = re.compile(r"^[.A-Z:/a-z0-9_-]{1,36}$")
SYMBOL = re.compile(r"^[A-Z0-9-_.]{1,20}$")
AMOUNT_NAME = re.compile(r"(\w*[pP]rice|\w*[qQ]uantity|\w+Qty|callbackRate)")
ID_NAME = re.compile(r"\w*[cC]lient(Order|Algo)Id")
ENUMS = [
    (re.compile(name), number, message)
    for name, number, message in (
        (r"side|(working|pending)Side", -1117, "Invalid side."),
        (r"\w*[tT]imeInForce", -1115, "Invalid timeInForce."),
        (r"type|(above|below|working|pending(Above|Below)?)Type", -1116, "Invalid orderType."),
    )
]
ALSO_READ = {"GET exchangeInfo": {"permissions", "showPermissionSets"}}
NOT_READ = {
    "GET order": {"newClientOrderId", "cancelRestrictions"},
    "GET trades": {"fromId", "startTime", "endTime"},
    "GET historicalTrades": {"startTime", "endTime"},
}
"""Parameters that the dialect takes, and Binance does not."""
FUTURES_DEPTHS = (5, 10, 20, 50, 100, 500, 1000)
WEEK_NS = 7 * DAY_NS
WEEKLY = ("GET /fapi/v1/userTrades", "GET /fapi/v1/allOrders", "GET /fapi/v1/allAlgoOrders")
DAY_WINDOW = DAY_NS, -1127, "More than 24 hours between startTime and endTime."
WINDOWS = {
    **dict.fromkeys(("GET myTrades", "GET allOrders", "GET allOrderList"), DAY_WINDOW),
    **dict.fromkeys(WEEKLY, (WEEK_NS, -4165, "Maximum time interval is 7 days.")),
    "GET /fapi/v1/aggTrades": (
        DAY_NS // 24,
        -1127,
        "More than 1 hours between startTime and endTime.",
    ),
}
NOT_WITH_TIMES = {"GET myTrades": {"fromId", "orderId"}, "GET /fapi/v1/userTrades": {"fromId"}}


def refused(number: int, rule: str, message: str, detail: str, status: int = 400) -> BinanceError:
    """An error with Binance's message. Its `detail` has the cause, and the name of the rule."""
    refusal = BinanceError(number, "BINANCE_PROFILE", message, status=status)
    refusal.cause = f"{detail} (rule {rule} of the Binance profile)"
    return refusal


def text_of(value: object) -> str:
    """A parameter as text. On a WebSocket it may be a JSON number."""
    is_number = isinstance(value, Decimal) and abs(value.adjusted()) <= DIGITS_MAX
    return f"{value:f}" if is_number else str(value)


def _illegal(rule: str, name: str, value: object, form: re.Pattern[str]) -> BinanceError:
    message = (
        f"Illegal characters found in parameter '{name:.40}'; legal range is '{form.pattern}'."
    )
    return refused(-1100, rule, message, f"{name:.40} is {text_of(value)!r:.60}")


def _check_numbers(fields: Json) -> None:
    """Prices and quantities have no sign and no exponent."""
    for name, value in fields.items():
        if AMOUNT_NAME.fullmatch(name) and value and not NUMBER.fullmatch(text_of(value)):
            raise _illegal("number_format", name, value, NUMBER)


def _check_ids(fields: Json, *, is_futures: bool) -> None:
    """Client ids are short, and have few signs."""
    form = FUTURES_ID if is_futures else SPOT_ID
    for name, value in fields.items():
        if ID_NAME.fullmatch(name) and value and not form.fullmatch(text := str(value)):
            if is_futures and all(map(form.fullmatch, set(text))):
                detail = f"{name:.40} has {len(text)} characters, and 36 are allowed"
                raise refused(-4015, "id_format", "Client order id is not valid.", detail)
            raise _illegal("id_format", name, value, form)


async def _check_symbols(call: BinanceCall, fields: Json) -> None:
    """A symbol has only the spelling of `exchangeInfo`."""
    names = named_symbols(fields)
    for name in names:
        try:
            pair = await call.pairs.get(name)
            listed = pair.name if call.pairs.serves(pair.instrument) else ""
        except Problem:
            listed = ""
        if name == listed:
            continue
        if not (SYMBOL.fullmatch(name) or call.style.is_futures):
            raise _illegal("symbol_format", "symbol", name, SYMBOL)
        detail = f"{name!r:.50} is not in exchangeInfo" + f"; send {listed}" * bool(listed)
        raise refused(-1121, "symbol_format", "Invalid symbol.", detail)
    if len(set(names)) < len(names):
        message = "Symbol is present multiple times in the list."
        raise refused(-1151, "symbol_format", message, "name each symbol once")


def _missing(name: str) -> BinanceError:
    message = f"Mandatory parameter '{name}' was not sent, was empty/null, or malformed."
    return refused(-1102, "parameters", message, f"{name} has no default")


def _check_spot_parameters(endpoint: Endpoint, fields: Json) -> None:
    """Every parameter is read and has a value."""
    route, takes = route_of(endpoint), endpoint.takes
    if takes != Json:  # those endpoints refuse unknown fields themselves
        read = {*(takes.__struct_encode_fields__ if takes else ()), *ALSO_READ.get(route, ())}
        read.update(() if endpoint.permission is Permission.PUBLIC else SIGNING_FIELDS)
        if unread := sorted(fields.keys() - (read - NOT_READ.get(route, set()))):
            message = (
                f"Not all sent parameters were read; read '{len(fields) - len(unread)}' "
                f"parameter(s) but was sent '{len(fields)}'."
            )
            raise refused(-1104, "parameters", message, f"leave out {', '.join(unread):.200}")
    for name, value in fields.items():
        if value == "":
            message = f"Parameter '{name:.40}' was empty."
            raise refused(-1105, "parameters", message, "give it a value, or leave it out")
    if route == "POST order/cancelReplace" and "cancelReplaceMode" not in fields:
        raise _missing("cancelReplaceMode")
    if endpoint.method == "POST":
        _check_spelling(fields)


def _check_futures_parameters(route: str, fields: Json) -> None:
    """The dialect has defaults and free values where Binance has none."""
    if route == "GET /fapi/v1/depth" and whole(fields, "limit") not in {None, *FUTURES_DEPTHS}:
        detail = f"limit is one of {', '.join(map(str, FUTURES_DEPTHS))}"
        raise refused(-4021, "parameters", "Invalid depth limit.", detail)
    if route.startswith("POST") and "side" in fields:
        _check_spelling(fields)
        if fields.get("type") == "LIMIT" and not fields.get("timeInForce"):
            raise _missing("timeInForce")


def _check_spelling(fields: Json) -> None:
    for name, value in fields.items():
        for form, number, message in ENUMS:
            if form.fullmatch(name) and not re.fullmatch(r"[A-Z_]*", str(value)):
                raise refused(number, "parameters", message, f"write {value!r:.40} in capitals")


def _check_window(route: str, fields: Json) -> None:
    """A query covers a limited period."""
    start, end = whole(fields, "startTime"), whole(fields, "endTime")
    if (start, end) != (None, None) and (others := NOT_WITH_TIMES.get(route, set()) & {*fields}):
        message = "Combination of optional parameters invalid."
        detail = f"send {min(others)} without startTime and endTime"
        raise refused(BAD_COMBINATION, "query_windows", message, detail)
    if route in WINDOWS and start is not None and end is not None:
        most_ns, number, message = WINDOWS[route]
        if start_ns(end) - start_ns(start) > most_ns:
            raise refused(number, "query_windows", message, "ask for the period in parts")


async def check(
    call: BinanceCall, endpoint: Endpoint, fields: Json, settings: ProfileSettings
) -> None:
    """Apply those of these rules that are on, to a request or to one order of a batch."""
    route, is_futures = route_of(endpoint), call.style.is_futures
    if settings.has("parameters") and is_futures:
        _check_futures_parameters(route, fields)
    elif settings.has("parameters"):
        _check_spot_parameters(endpoint, fields)
    if settings.has("symbol_format"):
        await _check_symbols(call, fields)
    if settings.has("number_format"):
        _check_numbers(fields)
    if settings.has("id_format"):
        _check_ids(fields, is_futures=is_futures)
    if settings.has("query_windows"):
        _check_window(route, fields)


async def weekly_rows(call: BinanceCall, endpoint: Endpoint, fields: Json) -> list[Json]:
    """Without an end or an id, a `WEEKLY` query covers the week from its start, or the last one."""
    rows = cast("list[Json]", await endpoint.answer(call, fields))
    if {"endTime", "fromId", "orderId", "algoId"} & {*fields}:
        return rows
    style, start = call.style, whole(fields, "startTime")
    first = style.time(time.time_ns() - WEEK_NS if start is None else start_ns(start))
    last = math.inf if start is None else first + style.time(WEEK_NS)
    return [row for row in rows if first <= (row.get("time") or row["createTime"]) <= last]
