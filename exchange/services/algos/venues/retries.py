"""Repeats calls whose effect must not be lost."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from exchange.client import OverloadedError, PermissionDeniedError, RefusedError
from exchange.services.algos.config import Config
from exchange.services.algos.venues.connector import VENUE_ERRORS
from exchange.services.runtime import Context

POLL_S = 0.25


def refusal_of(error: Exception) -> str:
    """The reason, if the error shows that the call had no effect."""
    if isinstance(error, OverloadedError) and error.reason == "DISK_NEARLY_FULL":
        return error.reason
    return error.reason if isinstance(error, RefusedError | PermissionDeniedError) else ""


async def persist[T](ctx: Context[Config], what: str, attempt: Callable[[], Awaitable[T]]) -> T:
    """Repeat an idempotent call until it succeeds, with an alarm meanwhile."""
    pause_s = 0.0
    while True:
        try:
            result = await attempt()
            if pause_s:
                ctx.alarm(what, "")
            return result
        except VENUE_ERRORS as error:
            if getattr(error, "reason", "") in {"LEASE_LOST", "VERSION_MISMATCH"}:
                raise
            if what not in ctx.alarms:
                ctx.alarm(what, f"retrying: {str(error) or 'no answer'}")
        pause_s = min(pause_s + POLL_S, 2)
        await asyncio.sleep(pause_s)
