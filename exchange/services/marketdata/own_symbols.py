"""Send the clients of a symbol that another shard trades there, so that none reads a dead book."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.feeds.refdata.shard_map import ShardMap
from exchange.rpc.call import Call, Handler


def own_symbols_only(shards: ShardMap, method: MethodDescriptor, handler: Handler) -> Handler:
    """Refuse with WRONG_SHARD. An open stream ends at its next message or heartbeat."""

    def check(request: Any) -> None:
        for symbol in (getattr(request, "symbol", ""), *getattr(request, "symbols", ())):
            shards.refuse_elsewhere(symbol.upper())

    async def checked(request: Any, stream: Any) -> AsyncGenerator[Any]:
        async with aclosing(stream):
            async for message in stream:
                check(request)
                yield message

    def guarded(request: Any, call: Call) -> Any:
        if not shards.own:
            return handler(request, call)
        check(request)
        answer = handler(request, call)
        return checked(request, answer) if method.server_streaming else answer

    return guarded
