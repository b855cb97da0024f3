"""One logon of an order session: a lane of an order channel, or a gRPC stream of its own.

A carrier sends what its `CommandTracker` has queued and feeds it the results. It never reconnects.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.client.channel.command_tracker import (
    CommandMessage,
    CommandTracker,
    PendingBatch,
)
from exchange.client.channel.order_channel import Lane, LaneEnd, LaneKey, OrderChannel, rpc_error
from exchange.client.errors import ClientError, Fault, UnavailableError, read_fault
from exchange.client.transport.caller import CLIENT_CLOSED, Caller
from exchange.client.transport.retry import RetryState
from exchange.client.transport.route import SILENT, NodeConnection, is_cancelled
from exchange.client.transport.streams import CallEndedError, read_message
from exchange.protocols.gateway_link.reports import read_results

LOGON_S = 2.0
"""Timeout of the first logon attempt in seconds; it doubles after each timeout."""

SILENT_S = 1.5
"""With several endpoints, fail over and resend after this long without an expected response."""

SILENT_LOOKS = 4
"""Number of checks into which SILENT_S is divided.

A blocked event loop counts as one check, so a busy client does not blame the node. The limit
doubles each time it is hit, since the node may be doing slow work rather than hanging.
"""

JOINED_MAX = 256
"""Separate posts are joined up to so many commands, which the node admits or refuses together."""

SessionCall = grpc.aio.StreamStreamCall[Any, pb.OrderSessionResponse]
OnEnd = Callable[[ClientError], None]

_BARE_RESULT = bytes(2)
"""The fixed result of one command, without reports."""
_ENDED = Fault("UNAVAILABLE", "STREAM_ENDED", "the exchange ended the stream")


@dataclass(eq=False)
class SessionContext[Tag]:
    """The state of a client's order session that survives reconnects: queue and callbacks.

    Attributes:
        on_answer: gets each post that has all its results, in order.
        on_end: called once for each logon that ends other than by `leave` or `abort`.
        omit_reports: results need not repeat what the member's report stream has.
        open_stream: starts an OrderSession call. With it, only a gateway link is preferred to that.
        skip_bare_results: `on_answer` need not get a success that has no reports.
    """

    caller: Caller
    machine: CommandTracker[Tag]
    on_answer: Callable[[PendingBatch[Tag]], None]
    on_end: OnEnd
    cancel_on_disconnect: bool = False
    omit_reports: bool = False
    open_stream: Callable[[], SessionCall] | None = None
    patience: int = SILENT_LOOKS
    skip_bare_results: bool = False

    async def log_on(self, after: Fault | None = None) -> Carrier:
        """Wait out a failover within the client's timeout. Raises ClientError."""
        loop, caller, logon_s, fault = asyncio.get_running_loop(), self.caller, LOGON_S, after
        attempts = RetryState("", loop.time() + caller.timeout_s)
        caller.watch_leader()
        while True:
            if fault is not None:
                await asyncio.sleep(attempts.wait_s(fault, loop.time()))
            await caller.connected(attempts)
            line = caller.line
            try:
                async with asyncio.timeout(logon_s):
                    return await self._attempt()
            except grpc.aio.AioRpcError as error:
                fault = read_fault(error)
            except TimeoutError:
                fault = Fault("UNAVAILABLE", "LOGON_SILENT", f"no logon within {logon_s} s")
                logon_s *= 2
            except asyncio.InvalidStateError:
                fault = Fault("UNAVAILABLE", "CONNECTION_LOST", "the connection was lost")
            except asyncio.CancelledError, CallEndedError:
                if is_cancelled():
                    raise
                if (fault := caller.why_cancelled(line)) is CLIENT_CLOSED:
                    raise UnavailableError(fault) from None
            caller.failed(fault, line)

    async def _attempt(self) -> Carrier:
        line = self.caller.line
        may_share = self.open_stream is None or self.caller.uses_link
        opened = await self.caller.open_channel(line) if may_share else None
        carrier = _LaneCarrier(self, line, *opened) if opened else _StreamCarrier(self)
        try:
            await carrier.open()
        except BaseException:
            carrier.abort()
            raise
        carrier.on_end = self.on_end
        return carrier


class Carrier(ABC):
    """The transport of one logon of an order session.

    `logon` is the exchange's answer, and `epoch` that of the primary that gave it.
    """

    def __init__(self, session: SessionContext[Any], line: NodeConnection) -> None:
        self.logon, self.epoch = pb.LogonAck(), 0
        self.failure: ClientError | None = None
        self.on_end: OnEnd = lambda _: None  # until its owner has it
        self.is_over = self.has_results = self.is_on_link = False
        self._session, self._machine, self._line = session, session.machine, line
        self._terms = pb.Logon(cancel_on_disconnect=session.cancel_on_disconnect)

    @abstractmethod
    async def open(self) -> None:
        """Log on. Raises as a gRPC call does."""

    def flush(self, *, joins: bool = True) -> None:
        """Send the machine's unsent posts, unless this logon has ended."""
        if not self.is_over:
            most = min(JOINED_MAX, self.logon.commands_max) if joins else 0
            for message in self._machine.messages(most, self.logon.message_bytes_max):
                self._send(message)

    @abstractmethod
    def leave(self) -> None:
        """Log off after what was flushed. No callback is called afterwards."""

    def abort(self) -> None:
        """End at once."""
        self.leave()

    async def finished(self) -> None:  # noqa: B027 - a lane has none
        """Wait until it has no task left."""

    @abstractmethod
    def _send(self, message: CommandMessage) -> None:
        """Write a message in a later turn of the loop."""

    def _logged_on(self, call: object, first: pb.OrderSessionResponse) -> None:
        self.logon, self.epoch = first.logon, first.header.epoch
        self._line.led_in(call, self.epoch)

    def _take(self, results: Sequence[Any]) -> None:
        self.has_results = self.has_results or bool(results)
        try:
            for post in () if self.is_over else self._machine.answer(results):
                if not self.is_over:
                    self._session.on_answer(post)
        except Exception as error:  # outermost: one caller's fault must not end the others' channel
            report = {"message": "the callback of an order session failed", "exception": error}
            asyncio.get_running_loop().call_exception_handler(report)
            self._end(ClientError(Fault("INTERNAL", "INTERNAL", "a callback failed")))
            self.leave()

    def _lost(self, fault: Fault) -> None:
        if not self.is_over and fault is not CLIENT_CLOSED:
            self._session.caller.failed(fault, self._line)
        self._end(UnavailableError(fault))

    def _end(self, error: ClientError) -> None:
        if not self.is_over:
            self.is_over, self.failure = True, error
            asyncio.get_running_loop().call_soon(self._report_end, error)

    def _report_end(self, error: ClientError) -> None:
        self.on_end(error)


class _LaneCarrier(Carrier, Lane):
    """Carries an order session on a lane of a shared order channel."""

    def __init__(
        self,
        session: SessionContext[Any],
        line: NodeConnection,
        channel: OrderChannel,
        key: LaneKey,
    ) -> None:
        Carrier.__init__(self, session, line)
        self._answered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._has_sent = False  # before that, what is in flight belongs to an earlier logon
        terms = pb.LaneOpen(delegation=key.delegation, routing=key.routing, session=self._terms)
        terms.omit_reports = session.omit_reports
        Lane.__init__(self, channel, terms)
        self.is_on_link = channel.link is not None

    async def open(self) -> None:
        await self._answered

    @property
    def is_owed(self) -> bool:
        return self._has_sent and bool(self._machine.sent)

    def receive(self, response: pb.LaneResponse) -> None:
        message = pb.OrderSessionResponse.FromString(response.message)
        if self.logon.session_id:
            self._take(message.results)
        elif not self._answered.done():
            message.logon.message_bytes_max = self.channel.limits.message_bytes_max
            self._logged_on(self.channel.call, message)
            self._answered.set_result(None)

    def receive_records(self, first_no: int, records: bytes) -> None:
        is_bare = records == _BARE_RESULT and self._session.skip_bare_results and not self.is_over
        if is_bare and self._machine.settle_single(first_no):
            self.has_results = True
        else:
            self._take(read_results(records))

    def ended(self, ending: LaneEnd) -> None:
        if self.logon.session_id:
            self._lost(read_fault(ending.error) if ending.error else CLIENT_CLOSED)
        elif ending.error is None:
            self._answered.cancel()
        elif not self._answered.done():
            self._answered.set_exception(ending.error)

    def leave(self) -> None:
        self.is_over = True
        Lane.leave(self)

    def _send(self, message: CommandMessage) -> None:
        self._has_sent = True
        self.channel.send_commands(self.number, message)


class _StreamCarrier(Carrier):
    """Carries an order session on a gRPC stream of its own.

    A separate task writes, because the exchange may stop reading until its results are read.
    """

    _running: set[asyncio.Task[None]] = set()  # noqa: RUF012 - the loop keeps only weak references

    def __init__(self, session: SessionContext[Any]) -> None:
        caller, start = session.caller, session.open_stream
        super().__init__(session, caller.line)
        self._call = start() if start else caller._orders.OrderSession(metadata=caller.metadata)
        self._unwritten: asyncio.Queue[CommandMessage | None] = asyncio.Queue()
        self._owed = self._silent_looks = 0

    async def open(self) -> None:
        await self._call.write(pb.OrderSessionRequest(logon=self._terms))
        if (first := await read_message(self._call)) is None:
            raise rpc_error(grpc.StatusCode.UNAVAILABLE, "the stream ended before the logon")
        self._logged_on(self._call, first)
        self._task = asyncio.create_task(self._read(), name="order-session")
        self._running.add(self._task)
        self._task.add_done_callback(self._running.discard)

    def leave(self) -> None:
        self.is_over = True
        self._unwritten.put_nowait(None)

    def abort(self) -> None:
        self.is_over = True
        self._call.cancel()

    async def finished(self) -> None:
        await asyncio.wait([self._task])

    def _send(self, message: CommandMessage) -> None:
        self._owed += message.size
        self._unwritten.put_nowait(message)

    async def _read(self) -> None:
        tasks = [asyncio.create_task(self._write(), name="order-session-write")]
        if self._session.caller.has_choice:
            tasks.append(asyncio.create_task(self._watch(), name="order-session-watch"))
        fault = CLIENT_CLOSED
        try:
            while (response := await read_message(self._call)) is not None:
                self._silent_looks, self._owed = 0, self._owed - len(response.results)
                self._take(response.results)
            fault = _ENDED
        except grpc.aio.AioRpcError as error:
            fault = read_fault(error)
        except CallEndedError:
            fault = self._session.caller.why_cancelled(self._line)
        finally:
            self._lost(fault)
            for task in tasks:
                cancel_until_done(task)
            await asyncio.wait(tasks)

    async def _write(self) -> None:
        # Ignore write errors: the reader reports the same failure.
        with suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):
            while message := await self._unwritten.get():
                await self._call.write(pb.OrderSessionRequest.FromString(message.request()))
            await self._call.done_writing()
        if self.is_over:
            await asyncio.sleep(LOGON_S)
            self._call.cancel()

    async def _watch(self) -> None:
        while self._silent_looks <= self._session.patience:
            await asyncio.sleep(SILENT_S / SILENT_LOOKS)
            self._silent_looks = self._silent_looks + 1 if self._owed else 0
        self._session.patience *= 2
        self._lost(SILENT)
        self._call.cancel()
