"""The HTTP client of a test venue's control URL."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from datetime import timedelta
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

PROTOCOL = 1
"""Rises when the client needs a control that earlier venues lack. Release 0.4.0 reports none."""
NO_EDITION = "unnamed"
"""As a setup's edition: send none, not even this package's default."""
ANSWER_S = 600
_FREEZEGUN_FRAMES = 8


class Control:
    """The HTTP client of one test venue's control URL.

    `ending` says how the venue's process has ended, or gives "".
    """

    def __init__(self, url: str, ending: Callable[[], str] = str) -> None:
        self._ending = ending
        self._url = urlsplit(url.strip().rstrip("/"))
        if self._url.scheme != "http" or not self._url.path:
            raise ValueError(f"{url!r:.100} is not the `control` URL of `exchange test-venue`")

    def call(self, name: str, arguments: dict[str, Any], timeout_s: float = ANSWER_S) -> Any:
        """Call a control and return its answer. Raises ValueError for a refusal."""
        with closing(HTTPConnection(self._url.netloc, timeout=timeout_s)) as connection:
            try:
                return self._ask(connection, name, arguments)
            except (ConnectionError, HTTPException):
                if ending := self._ending():
                    raise ConnectionError(ending) from None
                raise

    def _ask(self, connection: HTTPConnection, name: str, arguments: dict[str, Any]) -> Any:
        connection.request("POST", f"{self._url.path}/{name}", encode(arguments))
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        if response.status == HTTPStatus.BAD_REQUEST:
            raise ValueError(json.loads(text)["error"])
        if response.status != HTTPStatus.OK:
            raise RuntimeError(f"the test venue failed in {name}: {text}")
        return json.loads(text)

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Wait until no other process has the turn. It ends with the connection."""
        with closing(HTTPConnection(self._url.netloc)) as connection:
            connection.request("POST", f"{self._url.path}/turn", headers={"Content-Length": "1"})
            with connection.getresponse() as response:
                if response.status != HTTPStatus.OK:
                    raise RuntimeError(f"the test venue refused a turn: {response.reason}")
                yield

    def serve_time(self, number: int) -> None:
        """Give the venue this process's time whenever it asks, until it stops following."""

        def serve() -> None:
            connection = HTTPConnection(self._url.netloc, timeout=ANSWER_S)
            with closing(connection), suppress(OSError, HTTPException):  # the venue has stopped
                while self._ask(connection, "reading", {"number": number, "ns": present_ns()}):
                    pass

        threading.Thread(target=serve, name="lockstep clock", daemon=True).start()


def present_ns(frames: int = _FREEZEGUN_FRAMES) -> int:
    """This process's time. freezegun gives the real time to calls a few frames from `threading`."""
    return present_ns(frames - 1) if frames else round(time.time() * 1e6) * 1000


def encode(arguments: dict[str, Any]) -> str:
    """JSON, with durations, times, paths and decimals as text."""
    return json.dumps(arguments, default=_text)


def _text(value: object) -> str:
    return f"{value.total_seconds():f}s" if isinstance(value, timedelta) else str(value)


def as_sent(setup: dict[str, Any]) -> dict[str, Any]:
    """A setup as the venue's process takes it."""
    edition = {"edition": None} if setup.get("edition") == NO_EDITION else {}
    return with_full_paths(setup) | edition


def with_full_paths(setup: dict[str, Any]) -> dict[str, Any]:
    """A setup for a process with another working folder."""
    full = {key: _full(setup[key]) for key in ("replay", "exchange_info") if key in setup}
    if isinstance(full.get("replay"), str):
        full["replay"] = [full["replay"]]
    return setup | full


def _full(given: Any) -> Any:
    if isinstance(given, (str, os.PathLike)):
        return os.path.abspath(given)  # noqa: PTH100 - a link keeps its name, which has the symbol
    is_list = hasattr(given, "__iter__") and not isinstance(given, dict)
    return list(map(_full, given)) if is_list else given
