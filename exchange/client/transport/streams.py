"""Streams that resume after a lost connection, with no gap or duplicate.

A stream that is silent for SILENCE_S, three heartbeats, counts as lost.
"""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing
from typing import Any, Protocol, Self, cast

import grpc

from exchange.cancellation import cancel_until_done
from exchange.client.errors import Fault, UnavailableError, read_fault
from exchange.client.transport.caller import CLIENT_CLOSED, Caller
from exchange.client.transport.retry import RetryState
from exchange.client.transport.route import is_cancelled

SILENCE_S = 15.0
SLOW_READER = "SLOW_READER"
SEQ_NOT_AVAILABLE = "SEQ_NOT_AVAILABLE"


class CallEndedError(Exception):
    """The stream was cancelled locally by a task other than its reader."""


class SequencedMessage(Protocol):
    """A stream message that carries a sequence number, from which the stream can resume."""

    @property
    def seq(self) -> int:
        """The stream is complete up to and including this sequence number."""


class HeartbeatMessage(SequencedMessage, Protocol):
    """A stream message that may be a heartbeat."""

    @property
    def heartbeat(self) -> bool:
        """Whether the message is only a heartbeat."""


type Call[Response] = grpc.aio.UnaryStreamCall[Any, Response]


async def messages_of[Message: SequencedMessage](
    caller: Caller,
    open_stream: Callable[[int], Call[Message]],
    start_seq: int,
) -> AsyncGenerator[Message]:
    """Yield a stream's messages indefinitely, reconnecting and resuming as needed.

    Args:
        caller: whose connection.
        open_stream: begins the stream from a sequence number (0 = from now on).
        start_seq: first sequence number wanted.

    Raises:
        UnavailableError: no message within the client's timeout, at the beginning or after a loss,
            or the client was closed.
        ClientError: the stream was refused, for example SeqNotAvailableError.
    """
    loop = asyncio.get_running_loop()
    chance = random.Random()
    next_seq = start_seq
    attempts = RetryState("", loop.time() + caller.timeout_s, chance)
    caller.watch_leader()
    while True:
        await caller.connected(attempts)
        line = caller.line
        call = open_stream(next_seq)
        fault = Fault("UNAVAILABLE", "STREAM_ENDED", "the stream ended")
        silence_s = min(SILENCE_S, caller.timeout_s / 2)  # the first message comes at once
        lives = False
        try:
            while True:
                if getattr(call, "times_itself", False):  # which saves a timer per message
                    message = await read_message(call)
                else:
                    async with asyncio.timeout(silence_s):
                        message = await read_message(call)
                if message is None:
                    break
                yield message
                next_seq = message.seq + 1
                silence_s, lives = SILENCE_S, True
        except grpc.aio.AioRpcError as error:
            fault = read_fault(error)
        except CallEndedError:
            if (fault := caller.why_cancelled(line)) is CLIENT_CLOSED:
                raise UnavailableError(fault) from None
        except TimeoutError:
            fault = Fault("UNAVAILABLE", "STREAM_SILENT", f"silent for {silence_s} s")
        finally:
            call.cancel()
        caller.failed(fault, line)
        if lives:  # the reconnect timeout starts when a working stream is lost
            attempts = RetryState("", loop.time() + caller.timeout_s, chance)
        if fault.reason == SEQ_NOT_AVAILABLE and _is_behind(fault, next_seq, start_seq):
            fault = Fault("UNAVAILABLE", "NODE_IS_BEHIND", "the node has not got there yet")
        if fault.reason != SLOW_READER:  # a slow reader was cut, and may resume at once
            await asyncio.sleep(attempts.wait_s(fault, loop.time()))


# Whether the stream resumed on a lagging follower, which will soon reach its position.
def _is_behind(fault: Fault, next_seq: int, start_seq: int) -> bool:
    newest = int(fault.metadata.get("newest_seq", "0"))
    return next_seq > start_seq and newest + 1 < next_seq


async def read_message[Response](
    call: Call[Response] | grpc.aio.StreamStreamCall[Any, Response],
) -> Response | None:
    """Return a stream's next message, or None when it ends normally.

    Raises AioRpcError otherwise, CallEndedError where another task ended the call.
    """
    try:
        message = await call.read()
    except asyncio.CancelledError:
        if is_cancelled():
            raise
        raise CallEndedError from None
    # EOF is one object, typed as one of many in the stubs.
    return None if message is grpc.aio.EOF else cast("Response", message)


class ResumingStream[Item]:
    """An async iterator over a server stream that resumes after a lost connection.

    The subscription starts on entering `async with`, or else at the first read, and is cancelled on
    exit. `aclose` also ends it, and stops another task's iteration. Reads are cancellation-safe:
    after a timeout, the next read continues without losing an item.

    Reading raises ClientError if the stream cannot be resumed.

    Attributes:
        next_seq: the `start_seq` to resume from; all earlier items were delivered.
    """

    def __init__[Message: SequencedMessage](
        self,
        messages: AsyncGenerator[Message],
        items_of: Callable[[Message], list[Item]],
        start_seq: int = 0,
    ) -> None:
        self.next_seq = start_seq
        self._told_seq = start_seq - 1
        self._messages: AsyncGenerator[Any] = messages
        self._items_of: Callable[[Any], list[Item]] = items_of
        self._items: deque[Item] = deque()
        self._reading: asyncio.Task[Any] | None = None
        self._is_asked = self._is_closed = False

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        if self._is_asked:
            raise RuntimeError("another task waits for the next item of this stream")
        self._is_asked = True
        try:
            while not self._items:
                self.next_seq = self._told_seq + 1
                message = await self._message()
                self._items.extend(self._items_of(message))
                self._told_seq = message.seq
            return self._items.popleft()
        finally:
            self._is_asked = False

    def converted(
        self, prepare: Callable[[Any], Awaitable[Callable[[Item], Any]]]
    ) -> ResumingStream[Any]:
        """Replace this unread stream. `prepare(message)` gives the converter of its items."""
        converters: deque[Callable[[Item], Any]] = deque()

        async def messages() -> AsyncGenerator[Any]:
            async with aclosing(self._messages):
                async for message in self._messages:
                    converters.append(await prepare(message))
                    yield message

        def items_of(message: Any) -> list[Any]:
            return list(map(converters.popleft(), self._items_of(message)))

        return ResumingStream(messages(), items_of, self.next_seq)

    async def next_batch(self) -> list[Item]:
        """The items of one message, possibly none. Afterwards `next_seq` is just past them."""
        if not self._items:
            message = await self._message()
            self._items.extend(self._items_of(message))
            self._told_seq = message.seq
        items = list(self._items)
        self._items.clear()
        self.next_seq = self._told_seq + 1
        return items

    async def __aenter__(self) -> Self:
        """Subscribe, so that all later events are delivered. Errors surface at the first read."""
        try:
            await self._read()
        except BaseException:
            await self.aclose()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """End the stream; safe to call twice."""
        self._is_closed = True  # a reader must not begin another read while this waits
        self._items.clear()
        if self._reading is not None:
            cancel_until_done(self._reading)
            await asyncio.wait((self._reading,))
        await self._messages.aclose()

    async def _message(self) -> Any:
        if self._is_closed:
            raise StopAsyncIteration
        reading = await self._read()
        self._reading = None
        if reading.cancelled():
            raise StopAsyncIteration
        return reading.result()

    # Read in a separate task, because cancelling a waiting generator would close it.
    async def _read(self) -> asyncio.Task[Any]:
        if self._reading is None:
            self._reading = asyncio.create_task(_next_of(self._messages), name="stream-read")
            self._reading.add_done_callback(_look)
        reading = self._reading
        await asyncio.wait((reading,))
        return reading


def news[News: HeartbeatMessage](message: News) -> list[News]:
    """The message itself as the item, unless it is a heartbeat."""
    return [] if message.heartbeat else [message]


async def _next_of[Message: SequencedMessage](messages: AsyncGenerator[Message]) -> Message:
    return await anext(messages)


def _look(reading: asyncio.Task[Any]) -> None:
    """Retrieve the task's exception so that asyncio does not log it as never retrieved."""
    if not reading.cancelled():
        reading.exception()
