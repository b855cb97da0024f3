"""One gRPC call whose client and handler share an event loop."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Generator
from contextlib import aclosing
from contextvars import Context
from typing import Any

from grpc import StatusCode, aio

from exchange.cancellation import cancel_until_done

Metadata = tuple[tuple[str, Any], ...]


def status_error(code: StatusCode, details: str, trailing: Metadata = ()) -> aio.AioRpcError:
    """What a client sees of a failed call."""
    return aio.AioRpcError(code, aio.Metadata(), aio.Metadata(*trailing), details)


class _ServicerContext:
    """A stand-in for gRPC's ServicerContext in an in-process call."""

    def __init__(self, metadata: Metadata, timeout_s: float | None) -> None:
        self._metadata = metadata
        self._timeout_s = timeout_s
        self._trailing: Metadata = ()

    def invocation_metadata(self) -> Metadata:
        return self._metadata

    def time_remaining(self) -> float | None:
        return self._timeout_s

    def peer(self) -> str:
        return "ipv4:127.0.0.1:1"

    def auth_context(self) -> dict[str, Any]:
        return {}

    def trailing_metadata(self) -> Metadata:
        return self._trailing

    def set_trailing_metadata(self, trailing: Metadata) -> None:
        self._trailing = trailing

    async def abort(self, code: StatusCode, details: str, trailing: Metadata = ()) -> None:
        raise status_error(code, details, trailing)


class Call:
    """The client's end of an in-process gRPC call: await a unary one, or `read` a stream.

    The dispatcher keeps deadlines.
    """

    def __init__(self, decode: Callable[[bytes], Any] | None) -> None:
        self._decode = decode or bytes
        self._messages: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._ended: asyncio.Future[BaseException | None] = asyncio.Future()
        self._handling: asyncio.Task[None] | None = None

    def start(
        self, handler: Any, request: bytes, options: dict[str, Any], variables: Context
    ) -> None:
        """Run a method's handler with the server's context variables."""
        context = _ServicerContext(tuple(options.get("metadata") or ()), options.get("timeout"))
        work = self._handle(handler, request, context)
        self._handling = asyncio.create_task(work, context=variables)
        self._handling.add_done_callback(self._on_handled)

    def end(self, error: BaseException | None) -> None:
        """End the call and its handler. The client raises `error` after the last message."""
        if self.done():
            return
        self._ended.set_result(error)
        self._messages.put_nowait(None)
        if self._handling and not self._handling.done():
            cancel_until_done(self._handling)

    def cancel(self) -> None:
        """End the call from the client's side."""
        self.end(asyncio.CancelledError())

    def done(self) -> bool:
        return self._ended.done()

    def add_done_callback(self, callback: Callable[[Call], object]) -> None:
        """Call back once the call has ended."""
        self._ended.add_done_callback(lambda _: callback(self))

    async def read(self) -> Any:
        """The next message, or EOF."""
        try:
            message = await self._messages.get()
        except asyncio.CancelledError:
            self.cancel()
            raise
        if message is not None:
            return self._decode(message)
        self._messages.put_nowait(None)
        if error := self._ended.result():
            raise error
        return aio.EOF

    async def write(self, message: object) -> None:
        """Raise the refusal: request streams are not served."""
        await self.read()

    async def __aiter__(self) -> AsyncIterator[Any]:
        while (message := await self.read()) is not aio.EOF:
            yield message

    def __await__(self) -> Generator[Any, None, Any]:
        return self.read().__await__()

    async def _handle(self, handler: Any, request: bytes, context: _ServicerContext) -> None:
        if not handler.response_streaming:
            self._messages.put_nowait(await handler.unary_unary(request, context))
            return
        async with aclosing(handler.unary_stream(request, context)) as messages:
            async for message in messages:
                self._messages.put_nowait(message)

    def _on_handled(self, task: asyncio.Task[None]) -> None:
        if task.cancelled():
            self.end(status_error(StatusCode.UNAVAILABLE, "the handler was cancelled"))
        else:
            self.end(task.exception())
