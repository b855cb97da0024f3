"""Errors as RFC 9457 problem details."""

from __future__ import annotations

import logging
import math
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

import msgspec
from aiohttp import web

from exchange.client import ClientError, HistoryDivergedError
from exchange.errors import ClientFault, ExchangeError
from exchange.rpc.translate.status import answer

DETAIL_CHARS_MAX = 1000
TITLES = {413: "Request Entity Too Large", 414: "Request-URI Too Long", 422: "Unprocessable Entity"}
"""As released; Python has other phrases for these."""
RETRIED = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE)
STATUSES = {
    "INVALID_ARGUMENT": 400,
    "OUT_OF_RANGE": 400,
    "UNAUTHENTICATED": 401,
    "PERMISSION_DENIED": 403,
    "NOT_FOUND": 404,
    "ALREADY_EXISTS": 409,
    "ABORTED": 409,
    "FAILED_PRECONDITION": 422,
    "RESOURCE_EXHAUSTED": 429,
    "UNAVAILABLE": 503,
    "CANCELLED": 503,
    "DEADLINE_EXCEEDED": 503,
}

log = logging.getLogger("lockstep.web")


class Problem(Exception):
    """A failed web request, answered as an RFC 9457 problem document.

    `code` is part of the API; `extra` adds members to the document.
    """

    def __init__(self, status: int, code: str, detail: str, **extra: str) -> None:
        self.detail = detail[:DETAIL_CHARS_MAX].encode(errors="replace").decode()
        super().__init__(self.detail)
        self.status = status
        self.code = code
        self.extra = {name: value for name, value in extra.items() if value}
        self.headers = {"Retry-After": "1"} if status in RETRIED else {}
        if status == HTTPStatus.UNAUTHORIZED:
            self.headers["WWW-Authenticate"] = "Bearer"

    def fields(self) -> dict[str, object]:
        """What HTTP and WebSocket errors have in common."""
        return {"status": self.status, "code": self.code, "detail": self.detail, **self.extra}

    def document(self) -> bytes:
        """The application/problem+json body."""
        title = TITLES.get(self.status) or HTTPStatus(self.status).phrase
        return msgspec.json.encode({"type": "about:blank", "title": title, **self.fields()})

    def response(self) -> web.Response:
        return web.Response(
            status=self.status,
            body=self.document(),
            content_type="application/problem+json",
            headers=self.headers,
        )


@contextmanager
def retried_with(field: str, key: str) -> Iterator[None]:
    """Add a command's idempotency key, which the caller may not have chosen, to a 5xx answer."""
    try:
        yield
    except ClientError as error:
        problem = problem_of(error)
        if not key or problem.status < HTTPStatus.INTERNAL_SERVER_ERROR:
            raise
        problem.extra[field] = key
        raise problem from error


def _fork_fields(error: HistoryDivergedError) -> dict[str, str]:
    """The bounds are in the numbers that reports carry, which on several shards name the shard."""
    if not error.first_seq:
        return {}
    base = int(error.fault.metadata.get("id_base", "0"))
    return {
        "forkSeq": str(base + error.fork_seq),
        "firstSeq": str(base + error.first_seq),
        "fromSeq": str(error.resume_seq),
    }


def problem_of(error: Exception) -> Problem:
    """Translate any error. An unexpected one is logged and reported as a 500."""
    match error:
        case Problem():
            return error
        case ClientError(fault=fault):
            status = 503 if fault.reason == "OUTCOME_UNKNOWN" else STATUSES.get(fault.code, 502)
            fork = _fork_fields(error) if isinstance(error, HistoryDivergedError) else {}
            problem = Problem(status, fault.reason, fault.message, field=error.field, **fork)
            if oldest_ns := fault.metadata.get("oldest_ns"):
                problem.extra["oldestNs"] = oldest_ns
            if fault.retry_after_s:
                problem.headers["Retry-After"] = str(math.ceil(fault.retry_after_s))
            return problem
        case ClientFault(reason="INVALID_FIELD"):
            return Problem(400, error.reason, error.message, field=error.field)
        case ExchangeError() | TimeoutError():
            code, reason, message, _ = answer(error)
            if code.name in STATUSES:
                return Problem(STATUSES[code.name], reason, message)
    log.error("request failed", exc_info=error)
    detail = "the web service failed and logged why; a command may or may not have taken effect"
    return Problem(500, "INTERNAL", detail)
