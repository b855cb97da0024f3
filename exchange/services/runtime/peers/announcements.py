"""The venue's public announcements, kept as replicated records that every gateway reads."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Annotated, Any

import msgspec

from exchange.model.store.namespaces import ANNOUNCEMENTS as NAMESPACE
from exchange.services.runtime.context import Context

POLL_S = 1.0
Moment = Annotated[datetime, msgspec.Meta(tz=True)]


class Announcement(msgspec.Struct, frozen=True, rename="camel"):
    """A message from the venue to everybody."""

    id: str
    headline: str
    text: str
    urgent: bool
    published_at: Moment
    expires_at: Moment


def current_announcements(ctx: Context[Any]) -> list[Announcement]:
    """The announcements in force, oldest first."""
    found, now = ctx.records.values(NAMESPACE, Announcement), datetime.now(UTC)
    return sorted((one for one in found if now < one.expires_at), key=lambda one: one.published_at)


async def watch_announcements(ctx: Context[Any]) -> AsyncIterator[list[Announcement]]:
    """Yield the announcements in force: now, and whenever they change."""
    shown = None
    while True:
        if (found := current_announcements(ctx)) != shown:
            yield (shown := found)
        await asyncio.sleep(POLL_S)
