"""Fold the events that have arrived before a call is answered, so that long pages cost no age."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.rpc.call import Call, Handler
from exchange.services.runtime.cluster.live_feed import LiveFeed


def after_catch_up(live: LiveFeed, method: MethodDescriptor, handler: Handler) -> Handler:
    """The policy that starts each call once the event link has been read."""

    async def answer(request: Any, call: Call) -> Any:
        await live.catch_up()
        return await handler(request, call)

    async def stream(request: Any, call: Call) -> AsyncGenerator[Any]:
        await live.catch_up()
        live.hurry()  # the present pause was chosen without this subscriber
        async with aclosing(handler(request, call)) as messages:
            async for message in messages:
                yield message

    return stream if method.server_streaming else answer
