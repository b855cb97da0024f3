"""Publish, list and withdraw the venue's announcements."""

from __future__ import annotations

import secrets
from datetime import UTC, datetime, timedelta
from typing import Annotated

import msgspec

from exchange.client import NotFoundError
from exchange.errors import invalid
from exchange.model.store.namespaces import ANNOUNCEMENTS as NAMESPACE
from exchange.rpc.access.identities import hash_secret
from exchange.services.runtime import Permission
from exchange.services.runtime.peers.announcements import Announcement, current_announcements
from exchange.services.web.decoding import ClientId, Name, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.problems import Problem

CURRENT_MAX = 20


class NewAnnouncement(Params, frozen=True):
    """A request to publish an announcement of the venue.

    It is public and stays in the log, so it must hold no personal data.
    """

    headline: Annotated[str, msgspec.Meta(max_length=120)]
    text: Annotated[str, msgspec.Meta(max_length=2000)] = ""
    urgent: bool = False
    hours: Annotated[int, msgspec.Meta(ge=1, le=90 * 24)] = 24
    request_id: ClientId = ""


class AnnouncementRef(Params, frozen=True):
    """Parameters that select one announcement."""

    id: Name


class Announcements(View):
    """The venue's announcements, oldest first."""

    announcements: list[Announcement]


@route("GET", "/announcements", Permission.PUBLIC)
async def list_announcements(call: Call) -> Announcements:
    """List the announcements in force."""
    return Announcements(current_announcements(call.ctx))


@route("POST", "/announcements", Permission.MARKET_CONTROL, status=201)
async def publish_announcement(call: Call, params: NewAnnouncement) -> Announcement:
    """Publish an announcement to the console, WebSocket and FIX."""
    ctx, headline, now = call.ctx, " ".join(params.headline.split()), datetime.now(UTC)
    if not headline:
        raise invalid("headline", "is required")
    key = hash_secret(f"{call.principal.name} {params.request_id or secrets.token_hex()}")[:16]
    content = headline, params.text.strip(), params.urgent
    await ctx.sync()
    current = {one.id: one for one in current_announcements(ctx)}
    if first := current.get(key):
        if (first.headline, first.text, first.urgent) != content:
            raise Problem(409, "ALREADY_EXISTS", f"this requestId published {key}; use a new one")
        return first
    if len(current) >= CURRENT_MAX:
        detail = f"{CURRENT_MAX} announcements are in force; withdraw one first"
        raise Problem(422, "FAILED_PRECONDITION", detail)
    for expired in [name for name, _ in ctx.records.items(NAMESPACE) if name not in current]:
        await _delete(call, expired)
    new = Announcement(key, *content, now, now + timedelta(hours=params.hours))
    await ctx.put_record(NAMESPACE, key, msgspec.json.encode(new))
    ctx.audit("action", call.principal, "publish announcement", key)
    return new


@route("DELETE", "/announcements/{id}", Permission.MARKET_CONTROL)
async def withdraw_announcement(call: Call, params: AnnouncementRef) -> Announcements:
    """Withdraw an announcement, and list the others."""
    if not await _delete(call, params.id):
        raise Problem(404, "NOT_FOUND", f"no announcement {params.id!r}; see GET /announcements")
    call.ctx.audit("action", call.principal, "withdraw announcement", params.id)
    await call.ctx.sync()
    return Announcements(current_announcements(call.ctx))


async def _delete(call: Call, key: str) -> bool:
    try:
        await call.ctx.client.delete_record(NAMESPACE, key)
    except NotFoundError:
        return False
    return True
