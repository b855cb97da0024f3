"""Copy one gRPC call's messages and status between its client and the server that answers it.

A stream's next message is read only after the last one was written. So a slow client slows the
server's stream, and that server deals with it as with a slow client of its own.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from typing import Any

from google.protobuf.descriptor import MethodDescriptor
from grpc import StatusCode, aio
from grpc._cython.cygrpc import InternalError  # type: ignore[import-not-found]

from exchange.cancellation import cancel_until_done
from exchange.node_api.forwarding.connections import Connection
from exchange.rpc.access.call_source import FORWARDED_KEY, NOT_FROM_A_NODE, CallSource
from exchange.rpc.dispatch import Context
from exchange.rpc.translate.status import DETAILS_KEY

NOT_COPIED = ("grpc-", ":", "user-agent", FORWARDED_KEY)
"""The beginnings of metadata keys that belong to one connection."""

LOST = {StatusCode.UNAVAILABLE, StatusCode.CANCELLED, StatusCode.INTERNAL, StatusCode.UNKNOWN}
"""How gRPC itself reports a broken connection."""

LEGAL_KEY = re.compile(r"[0-9a-z_.-]+")
ILLEGAL_IN_TEXT = re.compile(r"[^ -~]")
"""gRPC receives these characters in metadata, but does not send them."""

STEERING = "ClusterService"
"""Its calls change the primary themselves, so such a change does not cancel them."""

Pairs = Sequence[tuple[str, str | bytes]]


class Interrupted(Exception):
    """A forwarded call ended without the server's answer, and may have taken effect."""


class Refused(Exception):
    """The server ended a forwarded call with an error, which its client is to get unchanged."""

    def __init__(self, error: aio.AioRpcError) -> None:
        super().__init__(error.details())
        self.code = error.code()
        self.message = error.details() or ""
        self.trailers: Pairs = tuple(error.trailing_metadata() or ())


def metadata_for(source: CallSource, token: str) -> Pairs:
    """The client's own metadata, and what the node states about that client."""
    own = [
        (key, ILLEGAL_IN_TEXT.sub("?", value) if isinstance(value, str) else value)
        for key, value in source.metadata.items()
        if not key.startswith(NOT_COPIED) and LEGAL_KEY.fullmatch(key)
    ]
    return own + source.statement(token)


async def relay(
    connection: Connection,
    method: MethodDescriptor,
    request: bytes | AsyncIterator[bytes],
    metadata: Pairs,
    context: Context,
    *,
    on_answer: Callable[[], None],
) -> bytes | None:
    """Forward a call. Returns the response of a unary one, and writes those of a stream.

    `on_answer` is called at the first response. Raises Refused, Interrupted or TimeoutError.
    """
    requests = [request] if isinstance(request, bytes) else []
    start = connection.callable_of(method)
    call = start(*requests, timeout=context.time_remaining(), metadata=metadata)
    if method.containing_service.name != STEERING:
        connection.calls[call] = method.server_streaming
    sender = None
    try:
        if not method.server_streaming:
            response: bytes = await call
            on_answer()
            return response
        if not isinstance(request, bytes):
            sender = asyncio.create_task(_send_all(request, call), name="forward-requests")
        message = await call.read()
        on_answer()
        while message is not aio.EOF:
            await context.write(message)
            message = await call.read()
    except aio.AioRpcError as error:
        raise _ending(error) from error
    except asyncio.CancelledError:
        if (task := asyncio.current_task()) and task.cancelling():
            raise
        raise Interrupted from None  # only the forwarded call was cancelled
    finally:
        connection.calls.pop(call, None)
        call.cancel()
        if sender is not None:
            cancel_until_done(sender)
    return None


async def _send_all(requests: AsyncIterator[bytes], call: Any) -> None:
    """Send a client's messages, and then its half-close. The reader reports why a call ends.

    If the call ends during `call.write`, gRPC replaces the server's status with INTERNAL. The
    method below that one does not.
    """
    with suppress(aio.BaseError, InternalError):
        await call.wait_for_connection()
        async for message in requests:
            await call._cython_call.send_serialized_message(message)  # noqa: SLF001
        await call.done_writing()


def _ending(error: aio.AioRpcError) -> Exception:
    is_of_server = any(key == DETAILS_KEY for key, _ in error.trailing_metadata() or ())
    if error.details() == NOT_FROM_A_NODE:  # it has restarted, and its new offer is on the way
        return Interrupted()
    if not is_of_server and error.code() is StatusCode.DEADLINE_EXCEEDED:
        return TimeoutError()
    if not is_of_server and error.code() in LOST:
        return Interrupted()
    return Refused(error)
