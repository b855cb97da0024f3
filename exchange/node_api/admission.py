"""gRPC interceptor that queues unauthenticated calls behind authenticated ones.

It runs on the headers, before the message is read.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import aclosing
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from grpc import StatusCode, aio

from exchange.config.node_config import LimitsConfig
from exchange.errors import ClientFault
from exchange.rpc.access.auth import Metadata
from exchange.rpc.access.call_limits.connection_shedding import ConnectionShedder
from exchange.rpc.access.call_limits.disconnect import ConnectionCloser
from exchange.rpc.access.call_limits.unauthenticated import UnauthenticatedQueue
from exchange.rpc.dispatch import Context, abort
from exchange.rpc.translate.field_checks import malformed
from exchange.rpc.translate.status import answer

HEALTH = "/grpc.health.v1.Health/"
HEALTH_FACTOR = 10
"""So many times the rate of other calls: every client begins with this one, thousands at once when
another node leads."""

MESSAGE_S = 3.0
"""Within which the message of a stranger's call must be there; a part of it takes memory."""

type Handler = grpc.RpcMethodHandler[Any, Any]


class AdmissionInterceptor(aio.ServerInterceptor):
    """gRPC interceptor that queues unauthenticated calls behind authenticated ones.

    Args:
        is_known: whether the metadata of a call holds valid credentials.
        strangers: the line for those of others.
        health: theirs for questions about the health of this node.
    """

    def __init__(
        self,
        is_known: Callable[[Metadata], bool],
        strangers: UnauthenticatedQueue,
        health: UnauthenticatedQueue,
    ) -> None:
        self._is_known = is_known
        self._strangers = strangers
        self._health = health
        self._for_strangers: dict[Handler | None, Handler] = {}

    async def intercept_service(
        self,
        continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler | None]],
        handler_call_details: grpc.HandlerCallDetails,
    ) -> Handler | None:
        """The handler that the server found, or one that waits for its turn first."""
        found = await continuation(handler_call_details)
        if self._is_known(dict(handler_call_details.invocation_metadata)):
            return found
        handler = self._for_strangers.get(found)
        if handler is None:
            is_health = found is not None and handler_call_details.method.startswith(HEALTH)
            line = self._health if is_health else self._strangers
            handler = self._for_strangers[found] = _after_turn(found, line)
        return handler


def build_door(is_known: Callable[[Metadata], bool], limits: LimitsConfig) -> AdmissionInterceptor:
    """The door of a node with these limits."""
    end = ConnectionCloser().end
    waiting, heard = (
        ConnectionShedder(limits.calls, end),
        ConnectionShedder(limits.caller_calls, end),
    )
    rate = limits.stranger_rate
    return AdmissionInterceptor(
        is_known,
        UnauthenticatedQueue(rate, waiting, heard),
        health=UnauthenticatedQueue(HEALTH_FACTOR * rate, waiting, heard),
    )


# For gRPC it reads a stream, whatever the method is. Other handlers hear of a call with its
# message, so who sends none would hold calls that nobody counts.
def _after_turn(handler: Handler | None, strangers: UnauthenticatedQueue) -> Handler:
    async def handle(requests: AsyncIterator[Any], context: Context) -> None:
        async with strangers.turn_of(context.peer()):
            if handler is None:
                await context.abort(StatusCode.UNIMPLEMENTED, "Method not found!")
            await _answer(handler, requests, context)

    return grpc.stream_stream_rpc_method_handler(
        handle,
        response_serializer=handler.response_serializer if handler else None,
    )


async def _answer(handler: Handler, requests: AsyncIterator[Any], context: Context) -> None:
    behaviour: Any = handler.stream_stream or handler.unary_stream or handler.unary_unary
    if not handler.request_streaming:
        request = await _decode(handler, await _message(context), context)
    else:
        request = _decoded(handler, requests, context) if handler.request_deserializer else requests
    answered = behaviour(request, context)
    if isinstance(answered, AsyncGenerator):
        async with aclosing(answered):
            async for response in answered:
                await context.write(response)
    elif (response := await answered) is not None:
        await context.write(response)


async def _decoded(
    handler: Handler, requests: AsyncIterator[bytes], context: Context
) -> AsyncIterator[Any]:
    async for raw in requests:
        yield await _decode(handler, raw, context)


# Here, since gRPC calls a message that is none an error of ours, and writes twenty lines about it.
async def _decode(handler: Handler, raw: bytes, context: Context) -> Any:
    decode: Any = handler.request_deserializer
    try:
        return decode(raw) if decode else raw
    except DecodeError as error:
        await abort(context, answer(malformed("request", error)))


async def _message(context: Context) -> Any:
    message: Any = aio.EOF
    try:
        async with asyncio.timeout(MESSAGE_S):
            message = await context.read()
    except TimeoutError:
        pass  # as if there were none
    if message is aio.EOF:
        await abort(context, answer(ClientFault("MALFORMED_MESSAGE", "the call has no message")))
    return message
