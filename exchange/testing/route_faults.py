"""Faults of any REST route or WebSocket API call, which a test chooses by method and path."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from http import HTTPStatus
from typing import NamedTuple

from aiohttp import web

from exchange.model.notation.spelling import suggestion
from exchange.services.web.binance.api_socket import SESSION_METHODS
from exchange.services.web.binance.endpoints import ENDPOINTS
from exchange.services.web.binance.errors import BY_STATUS, BinanceError, is_futures_path
from exchange.services.web.problems import Problem

HTTP_METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")
_VERSION = re.compile(r"^/\w+/v\d+/")
_UNKNOWN_CODE = -1000


class RequestRoute(NamedTuple):
    """The method and path of a request to a test venue, which injected faults are matched against.

    A WebSocket API call also has its REST twin's method and path.
    """

    method: str
    path: str
    ws_method: str = ""

    @classmethod
    def of_call(cls, ws_method: str, socket_path: str) -> RequestRoute:
        """The route of a WebSocket API call."""
        name, is_futures = ws_method.removeprefix("v3/"), is_futures_path(socket_path)
        for one in ENDPOINTS:
            if name and one.ws_method == name and is_futures_path(one.path) == is_futures:
                return cls(one.method, one.path, name)
        return cls("", socket_path, name)

    def __str__(self) -> str:
        return self.ws_method or f"{self.method} {self.path}"

    @property
    def changes_orders(self) -> bool:
        """Whether it cancels or amends."""
        return self.method in {"DELETE", "PUT", "PATCH"} and "order" in self.path.lower()


class RouteFault(NamedTuple):
    """An error answer that a test venue injects into a REST route or WebSocket API call.

    Status 0 is a time-out. An empty method or path matches any.
    """

    method: str = ""
    path: str = ""
    is_accepted: bool = False
    is_silent: bool = False
    status: int = 0
    code: int | None = None
    message: str = ""

    def applies_to(self, route: RequestRoute) -> bool:
        """A path without a leading slash is compared with what follows the API's version."""
        path = route.path if self.path.startswith("/") else _VERSION.sub("", route.path)
        return self.method in {"", route.method, route.ws_method} and fnmatchcase(
            path, self.path or "*"
        )

    def problem(self) -> Problem:
        """The error to answer with."""
        if not self.status:
            detail = "the exchange did not answer in time; the request may have taken effect"
            return Problem(HTTPStatus.SERVICE_UNAVAILABLE, "OUTCOME_UNKNOWN", detail)
        status = HTTPStatus(self.status)
        code = BY_STATUS.get(status, _UNKNOWN_CODE) if self.code is None else self.code
        return BinanceError(code, status.name, self.message or status.phrase, status=self.status)

    def checked(self, app: web.Application) -> RouteFault:
        """The fault in its usual spelling. Raises ValueError if no request can meet it."""
        method, path = self.method.strip(), self.path.strip()
        method = method.upper() if method.upper() in HTTP_METHODS else method
        if self.status and self.status not in set(HTTPStatus):
            raise ValueError(f"status: {self.status} is not an HTTP status, such as 429 or 502")
        fault, routes = self._replace(method=method, path=path), list(_routes(app, path))
        if not any(map(fault.applies_to, routes)):
            names = {x for one in routes for x in (one.path, _VERSION.sub("", one.path))}
            calls = {*HTTP_METHODS, *(one.ws_method for one in routes)}
            wrong, known = (path, names) if method in calls else (method, calls)
            hint = "" if wrong in known else suggestion(wrong, sorted(known))
            hint = hint or '; write them like method="DELETE", path="/api/v3/order"'
            raise ValueError(f"no route has the method {method!r:.50} and path {path!r:.100}{hint}")
        return fault


def _routes(app: web.Application, wanted: str) -> Iterable[RequestRoute]:
    """All served routes. One with a variable part takes the wanted path if that fits."""
    for route in app.router.routes():
        path = route.resource.canonical if route.resource else ""
        pattern = re.sub(r"\{\w+\}", "*", path)
        fits = fnmatchcase(wanted, pattern) or fnmatchcase(wanted, _VERSION.sub("", pattern))
        yield RequestRoute(route.method, wanted if fits and pattern != path else path)
    yield from (RequestRoute(one.method, one.path, one.ws_method) for one in ENDPOINTS)
    for socket_path in ("/ws-api/v3", "/ws-fapi/v1"):
        yield from (RequestRoute("", socket_path, name) for name in SESSION_METHODS)


def call_in(message: str | bytes) -> tuple[object, str]:
    """The id and the method of a WebSocket API request. The method is "" if it has none."""
    try:
        found = json.loads(message)
    except ValueError, RecursionError:
        return None, ""  # the gateway answers that
    return (
        (found.get("id"), str(found.get("method", ""))) if isinstance(found, dict) else (None, "")
    )
