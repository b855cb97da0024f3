"""An order session: batched, pipelined commands with results in order.

After a lost connection the session logs on again and resends all unanswered commands, in order and
with the same ids. The exchange applies each once (RULEBOOK R10) and marks duplicates `poss_dup`.
With cancel_on_disconnect nothing is resent: the orders are cancelled and pending commands raise
OutcomeUnknownError.

    send() -> unanswered (FIFO) -> writer task -> stream -> exchange
    send() <- results of the head <- reader task

A separate task writes, because cancelling a gRPC write ends the whole stream. Cancelling `send`
therefore leaves the session intact, and commands already posted still execute.

Invariant: commands reach the exchange in the order of the calls of `send`, and no more of them are
unanswered than the exchange allows.
"""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Self

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.errors import (
    ClientError,
    Fault,
    OutcomeUnknownError,
    UnavailableError,
    read_fault,
)
from exchange.client.orders.commands import Command
from exchange.client.transport.caller import CLIENT_CLOSED, Caller, Metadata
from exchange.client.transport.retry import Attempts
from exchange.client.transport.route import SILENT
from exchange.client.transport.streams import CallEndedError, read_message
from exchange.link.commands import put_command

if TYPE_CHECKING:
    from exchange.api.v1.order_service_pb2_grpc import OrderServiceAsyncStub

LOGON_S = 2.0
"""Timeout of the first logon attempt in seconds; it doubles after each timeout."""

SILENT_S = 1.5
"""With several endpoints, fail over and resend after this long without an expected response."""

SILENT_LOOKS = 4
"""Number of checks into which SILENT_S is divided.

A blocked event loop counts as one check, so a busy client does not blame the node. The limit
doubles each time it is hit, since the node may be doing slow work rather than hanging.
"""

MESSAGE_BYTES_SPARE = 1024
COMMAND_BYTES_SPARE = 24
"""Tags, lengths and the request_no around a command in its message."""

LEFT = Fault("CANCELLED", "SESSION_LEFT", "the session was left before the answer")
"""Fault for commands still pending when an exception exits the session."""

SessionCall = grpc.aio.StreamStreamCall[Any, pb.OrderSessionResponse]


@dataclass(eq=False, slots=True)
class _Unanswered:
    """An in-flight message and the results received for it so far."""

    message: pb.OrderSessionRequest
    done: asyncio.Future[list[pb.CommandResult]]
    results: list[pb.CommandResult] = field(default_factory=list)


class OrderSession:
    """A pipelined order stream. Tasks on one event loop may call `send` concurrently.

    Attributes:
        logon: the exchange's answer to the newest logon: session_id and bounds.
        reconnects: how often the session had to log on again.
        on_failure: called when the session ends with an error.
    """

    def __init__(
        self,
        caller: Caller,
        stub: OrderServiceAsyncStub,
        metadata: Metadata,
        *,
        cancel_on_disconnect: bool,
        reconnect: bool = True,
    ) -> None:
        self.logon = pb.LogonAck()
        self.reconnects = 0
        self.on_failure: Callable[[ClientError], None] = lambda _: None
        self._caller = caller
        self._stub = stub
        self._metadata = metadata
        self._cancel_on_disconnect = cancel_on_disconnect
        self._reconnect = reconnect and not cancel_on_disconnect
        self._call: SessionCall | None = None
        self._line = caller.line
        self._silent_looks = 0
        self._patience = SILENT_LOOKS
        self._silent: SessionCall | None = None
        self._unanswered: deque[_Unanswered] = deque()
        self._unwritten: deque[_Unanswered] = deque()  # a suffix of `_unanswered`
        self._posted = asyncio.Event()
        self._in_flight = 0
        self._room = asyncio.Event()  # set when in-flight capacity is freed
        self._posting = asyncio.Lock()  # one caller of post at a time
        self._reader: asyncio.Task[None] | None = None
        self._watch: asyncio.Task[None] | None = None
        self._failure: ClientError | None = None
        self._next_no = 1

    async def __aenter__(self) -> Self:
        """Log on. Raises ClientError if the exchange cannot be reached or refuses."""
        call = self._call = await self._log_on(self._attempts())
        self._reader = asyncio.create_task(self._run(call), name="order-session")
        if self._caller.has_choice:
            self._watch = asyncio.create_task(self._leave_the_silent(), name="order-session-watch")
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Wait for pending commands, then log off. After an exception, log off at once."""
        if kind is not None and self._failure is None:
            self._fail(UnavailableError(LEFT))
        await self.close()

    @property
    def has_failed(self) -> bool:
        """Whether the session ended with an error."""
        return self._failure is not None

    async def send(self, commands: Iterable[Command]) -> list[pb.CommandResult]:
        """Execute commands in order and return their results in the same order.

        To pipeline messages, call it from several tasks or use `post`. A command that the exchange
        did not admit has `fault` set in its result; it was not executed and is not retried.

        Raises:
            OutcomeUnknownError: the connection was lost, and reconnecting timed out or
                is disabled (cancel_on_disconnect); or the client was closed.
            ClientError: the exchange ended the session.
        """
        waiting = await self.post(commands)
        return [result for part in waiting for result in await part]

    async def post(
        self, commands: Iterable[Command]
    ) -> Sequence[asyncio.Future[list[pb.CommandResult]]]:
        """Send commands without waiting for the results, one future per message.

        Returns once they are queued, waiting while the in-flight limit is reached. Raises as
        `send`.
        """
        waiting: list[asyncio.Future[list[pb.CommandResult]]] = []
        async with self._posting:
            for message in self._messages(commands):
                await self._wait_for_room(len(message.commands))
                self._raise_failure()
                loop = asyncio.get_running_loop()
                item = _Unanswered(message, loop.create_future())
                waiting.append(item.done)
                if not self._unanswered:
                    self._silent_looks = 0
                self._unanswered.append(item)
                self._unwritten.append(item)
                self._in_flight += len(message.commands)
                self._posted.set()
        return waiting

    async def close(self) -> None:
        """Wait for pending commands, then log off. Safe to call twice."""
        if self._reader is None:
            return
        reader, self._reader = self._reader, None
        try:
            await self._wait_for_room(self.logon.in_flight_max)  # includes abandoned commands
            if self._failure is None and self._call is not None:
                with suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):  # already closed
                    await self._call.done_writing()
                await asyncio.wait([reader], timeout=LOGON_S)
        finally:
            if self._watch is not None:
                self._watch.cancel()
            if self._call is not None:
                self._call.cancel()
            reader.cancel()
            await asyncio.wait([reader])

    # ---- writing

    def _messages(self, commands: Iterable[Command]) -> Iterable[pb.OrderSessionRequest]:
        bytes_max = self.logon.message_bytes_max - MESSAGE_BYTES_SPARE
        commands_max = self.logon.commands_max
        message = pb.OrderSessionRequest()
        size = count = 0
        for command in commands:
            item_size = command.ByteSize() + COMMAND_BYTES_SPARE
            if count and (count >= commands_max or size + item_size > bytes_max):
                yield message
                message = pb.OrderSessionRequest()
                size = count = 0
            put_command(message.commands.add(), self._next_no, command)
            self._next_no += 1
            size += item_size
            count += 1
        if count:
            yield message

    async def _wait_for_room(self, count: int) -> None:
        while self._failure is None and self._in_flight:
            if count <= self.logon.in_flight_max - self._in_flight:
                return
            self._room.clear()
            await self._room.wait()

    # Runs concurrently with the reader, because the exchange may stop reading until we read. On a
    # new connection it first resends every unanswered message.
    async def _write(self, call: SessionCall) -> None:
        self._unwritten = self._unanswered.copy()
        # Ignore write errors: the reader reports the same failure.
        with suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):
            while True:
                while self._unwritten:
                    await call.write(self._unwritten.popleft().message)
                self._posted.clear()
                await self._posted.wait()

    # ---- reading

    async def _run(self, call: SessionCall) -> None:
        try:
            while (fault := await self._serve(call)) is not None:
                self._call = None
                call = self._call = await self._again(fault)
        except ClientError as error:
            self._fail(error)
        except RuntimeError:  # closed while there was no connection
            self._fail(UnavailableError(CLIENT_CLOSED))
        finally:
            if self._failure is None and (self._unanswered or self._reader is not None):
                self._fail(UnavailableError(LEFT))  # never leave a caller waiting forever

    async def _serve(self, call: SessionCall) -> Fault | None:
        """Write and read on one connection; the fault that ended it, None after a log-off."""
        writing = asyncio.create_task(self._write(call), name="order-session-write")
        try:
            return await self._read(call)
        finally:
            writing.cancel()
            await asyncio.wait([writing])

    async def _read(self, call: SessionCall) -> Fault | None:
        """Take results until the stream ends; the fault that ended it, None after a log-off."""
        try:
            while True:
                response = await read_message(call)
                if response is None:
                    break
                self._silent_looks = 0
                self._take(response.results)
        except grpc.aio.AioRpcError as error:
            return read_fault(error)
        except CallEndedError:
            if self._silent is call:
                return SILENT
            return self._why_cancelled()
        if self._unanswered or self._reader is not None:
            return Fault("UNAVAILABLE", "STREAM_ENDED", "the exchange ended the stream")
        return None

    async def _leave_the_silent(self) -> None:
        while True:
            await asyncio.sleep(SILENT_S / SILENT_LOOKS)
            self._silent_looks += 1
            call = self._call
            if call is None or not self._unanswered or self._silent is call:
                continue
            if self._silent_looks > self._patience:
                self._patience *= 2
                self._silent = call
                call.cancel()

    # Hot path: work per message rather than per result.
    def _take(self, results: Sequence[pb.CommandResult]) -> None:
        taken = 0
        while taken < len(results):
            item = self._unanswered[0]
            wanted = len(item.message.commands) - len(item.results)
            part = results[taken : taken + wanted]
            taken += len(part)
            item.results += part
            if len(part) == wanted:
                self._unanswered.popleft()
                self._in_flight -= len(item.results)
                if not item.done.done():
                    item.done.set_result(item.results)
        self._room.set()

    # ---- connections

    def _attempts(self) -> Attempts:
        now = asyncio.get_running_loop().time()
        return Attempts("", now + self._caller.timeout_s, random.Random())

    async def _again(self, fault: Fault) -> SessionCall:
        self._caller.failed(fault, self._line)
        if not self._reconnect:
            raise UnavailableError(fault)
        attempts = self._attempts()
        await asyncio.sleep(attempts.wait_s(fault, asyncio.get_running_loop().time()))
        call = await self._log_on(attempts)
        self.reconnects += 1
        return call

    async def _log_on(self, attempts: Attempts) -> SessionCall:
        """Open a stream and log on. Raises ClientError."""
        loop = asyncio.get_running_loop()
        logon_s = LOGON_S
        self._caller.watch_leader()
        while True:
            await self._caller.connected(attempts)
            self._line = self._caller.line
            call = self._stub.OrderSession(metadata=self._metadata)
            try:
                async with asyncio.timeout(logon_s):
                    logon = pb.Logon(cancel_on_disconnect=self._cancel_on_disconnect)
                    await call.write(pb.OrderSessionRequest(logon=logon))
                    first = await read_message(call)
                if first is not None:
                    self.logon = first.logon
                    self._line.led_in(call, first.header.epoch)
                    self._silent_looks = 0
                    for item in self._unanswered:
                        item.results.clear()  # the whole message is resent
                    return call
                fault = Fault("UNAVAILABLE", "STREAM_ENDED", "the stream ended before the logon")
            except grpc.aio.AioRpcError as error:
                fault = read_fault(error)
            except TimeoutError:
                fault = Fault("UNAVAILABLE", "LOGON_SILENT", f"no logon within {logon_s} s")
                logon_s *= 2
            except CallEndedError:
                fault = self._why_cancelled()
            except asyncio.InvalidStateError:
                fault = Fault("UNAVAILABLE", "CONNECTION_LOST", "the connection was lost")
            call.cancel()
            self._caller.failed(fault, self._line)
            await asyncio.sleep(attempts.wait_s(fault, loop.time()))

    def _why_cancelled(self) -> Fault:
        if (fault := self._caller.why_cancelled(self._line)) is CLIENT_CLOSED:
            raise UnavailableError(fault) from None
        return fault

    def _fail(self, error: ClientError) -> None:
        self._failure = error
        self.on_failure(error)
        keys = tuple(_key(item) for part in self._unanswered for item in part.message.commands)
        for part in self._unanswered:
            if not part.done.done():
                part.done.set_exception(OutcomeUnknownError(error.fault, keys[0], 1, keys))
                part.done.exception()  # avoids asyncio's "never retrieved" log message
        self._unanswered.clear()
        self._unwritten.clear()
        self._in_flight = 0
        self._room.set()

    def _raise_failure(self) -> None:
        if self._failure is not None:
            raise self._failure
        if self._reader is None:
            raise RuntimeError("the session is not open")


def _key(item: pb.OrderCommand) -> str:
    key: str = getattr(item, item.WhichOneof("command") or "submit").cl_ord_id
    return key
