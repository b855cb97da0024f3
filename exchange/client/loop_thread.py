"""Run the asynchronous client on an event loop in a thread, and block for its results."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from concurrent.futures import Future, wait
from functools import wraps
from typing import Any, Concatenate, Self

from exchange.cancellation import end_other_tasks
from exchange.client.aio import AsyncClient
from exchange.client.transport.endpoints import AFTER_FORK
from exchange.client.transport.streams import ResumingStream

END_S = 1.0
"""Grace period for other threads' calls to finish after the client closes."""


class LoopThread:
    """An event loop in a daemon thread. It ends with `stop`, and does not exist after a fork."""

    def __init__(self) -> None:
        self._pid = os.getpid()
        self._lock = threading.Lock()  # a call started during shutdown would never finish
        self._is_ending = False
        self._calls: set[Future[Any]] = set()
        self.loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self.loop.run_forever, daemon=True, name="client")
        self._thread.start()

    @property
    def is_over(self) -> bool:
        """Whether new calls are rejected, after `stop` or in a forked child."""
        return self._is_ending or self._pid != os.getpid()

    def run[R](self, awaitable: Awaitable[R]) -> R:
        """Block for an awaitable's result. Ctrl-C cancels it; raises RuntimeError if `is_over`."""
        future = self._begin(awaitable)
        if future is None:
            is_ours = self._pid == os.getpid()
            raise RuntimeError("the client is closed" if is_ours else AFTER_FORK)
        try:
            return future.result()
        except BaseException:
            future.cancel()
            raise

    def stop(self, last: Callable[[], Awaitable[None]] | None = None) -> None:
        """Run `last`, let all calls end, then end the loop and the thread. Safe to call twice."""
        ending = self._begin((last or _nothing)(), is_last=True)
        if ending is None:
            return
        ending.result()
        wait(self._calls.copy(), timeout=END_S)
        # Closed calls leave internal gRPC tasks behind, which must finish before the loop closes.
        asyncio.run_coroutine_threadsafe(end_other_tasks(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()

    def _begin[R](self, awaitable: Awaitable[R], *, is_last: bool = False) -> Future[R] | None:
        if not self.is_over:  # asked before the lock, which may be held for ever after a fork
            with self._lock:
                if not self._is_ending:
                    self._is_ending = is_last
                    future = asyncio.run_coroutine_threadsafe(_awaited(awaitable), self.loop)
                    self._calls.add(future)
                    future.add_done_callback(self._calls.discard)
                    return future
        if isinstance(awaitable, Coroutine):
            awaitable.close()
        return None


async def _nothing() -> None:
    """Default shutdown hook, which does nothing."""


async def _awaited[R](awaitable: Awaitable[R]) -> R:
    return await awaitable


class LoopDriven:
    """Base class of blocking wrappers: an asynchronous client and the thread that runs it."""

    _thread: LoopThread
    _client: AsyncClient


def blocking[**P, R](
    method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[LoopDriven, P], R]:
    """The blocking form of a coroutine method."""

    @wraps(method)  # `help` shows its arguments
    def call(self: LoopDriven, /, *args: P.args, **kwargs: P.kwargs) -> R:
        answer: R = self._thread.run(getattr(self._client, method.__name__)(*args, **kwargs))
        return answer

    return call


class BlockingStream[Item]:
    """Blocking iterator over a stream; as a context manager it closes the stream on exit."""

    def __init__(self, thread: LoopThread, stream: ResumingStream[Item]) -> None:
        self._thread = thread
        self._stream = stream

    def __iter__(self) -> Iterator[Item]:
        return self

    def __next__(self) -> Item:
        try:
            return self._thread.run(anext(self._stream))
        except StopAsyncIteration:
            raise StopIteration from None

    def __enter__(self) -> Self:
        self._thread.run(self._stream.__aenter__())
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the stream, also for a thread that waits for its next item.

        Safe to call twice, and after the client was closed.
        """
        try:
            self._thread.run(self._stream.aclose())
        except RuntimeError:
            if not self._thread.is_over:
                raise


def streaming[**P, Item](
    method: Callable[Concatenate[AsyncClient, P], ResumingStream[Item]],
) -> Callable[Concatenate[LoopDriven, P], BlockingStream[Item]]:
    """The blocking form of a method that returns a stream."""

    @wraps(method)
    def call(self: LoopDriven, /, *args: P.args, **kwargs: P.kwargs) -> BlockingStream[Item]:
        return BlockingStream(self._thread, getattr(self._client, method.__name__)(*args, **kwargs))

    return call
