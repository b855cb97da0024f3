"""Limits failed sign-in attempts per user, per address, and per pair of both."""

from __future__ import annotations

import math
import time
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from exchange.errors import Overloaded

WINDOW_S = 300
PAIR_MAX, USER_MAX, ADDRESS_MAX = 5, 20, 50
"""The pair's limit comes first, so that one address cannot lock a user out everywhere."""

WINDOWS_MAX = 200_000


@dataclass(slots=True)
class _Window:
    ends: float
    failures: int = 0


class Throttle:
    """Counts in fixed windows, in memory."""

    def __init__(self) -> None:
        self._windows: OrderedDict[tuple[str | None, str | None], _Window] = OrderedDict()

    @contextmanager
    def attempt(self, user: str, address: str) -> Iterator[None]:
        """Count as failed until the block succeeds, so that parallel attempts gain nothing."""
        now, windows = time.monotonic(), self._windows
        while windows and (len(windows) > WINDOWS_MAX or next(iter(windows.values())).ends <= now):
            windows.popitem(last=False)
        limits: dict[tuple[str | None, str | None], int] = {(None, address): ADDRESS_MAX}
        if user:
            limits |= {(user, address): PAIR_MAX, (user, None): USER_MAX}
        for key, limit in limits.items():
            if key in windows and windows[key].failures >= limit:
                wait_s = math.ceil(windows[key].ends - now)
                message = f"too many failed sign-in attempts; try again in {wait_s} s"
                raise Overloaded("RATE_EXCEEDED", message, retry_after_ms=wait_s * 1000)
        counted = [windows.setdefault(key, _Window(now + WINDOW_S)) for key in limits]
        for window in counted:
            window.failures += 1
        yield
        for window in counted:
            window.failures -= 1
