"""The venue's announcements."""

from __future__ import annotations

from exchange.services.runtime import Permission
from exchange.services.runtime.peers.announcements import watch_announcements
from exchange.services.web.decoding import Params
from exchange.services.web.gateway import Call
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.websocket import Updates, channel


@channel("announcements", Permission.PUBLIC)
async def announcements(call: Call, params: Params, _topic: Topic) -> Updates:  # noqa: ARG001 - read by type
    """All announcements in force."""
    async for found in watch_announcements(call.ctx):
        yield TopicUpdate(found)
