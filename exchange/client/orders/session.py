"""An order session: batched, pipelined commands with results in order.

After a lost connection the session logs on again and resends all unanswered commands, in order and
with the same ids. The exchange applies each once (RULEBOOK R10) and marks duplicates `poss_dup`.
With cancel_on_disconnect nothing is resent: the orders are cancelled and pending commands raise
OutcomeUnknownError.

Cancelling `send` leaves the session intact, and commands already posted still execute.

Invariant: commands reach the exchange in the order of the calls of `send`, and no more of them are
unanswered than the exchange allows.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Self

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.client.channel.command_tracker import CommandMessage, CommandTracker, PendingBatch
from exchange.client.errors import (
    ClientError,
    Fault,
    OutcomeUnknownError,
    UnavailableError,
)
from exchange.client.orders.carriers import LOGON_S, Carrier, SessionContext
from exchange.client.orders.commands import Command
from exchange.client.transport.caller import CLIENT_CLOSED, Caller, Metadata

if TYPE_CHECKING:
    from exchange.api.v1.order_service_pb2_grpc import OrderServiceAsyncStub

log = logging.getLogger("lockstep.client")

LEFT = Fault("CANCELLED", "SESSION_LEFT", "the session was left before the answer")
"""Fault for commands still pending when an exception exits the session."""

_Results = asyncio.Future[list[pb.CommandResult]]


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
        self._reconnect = reconnect and not cancel_on_disconnect
        self._machine = CommandTracker[_Results]()
        self._session = SessionContext(
            *(caller, self._machine, self._on_answer, self._on_end, cancel_on_disconnect),
            open_stream=lambda: stub.OrderSession(metadata=metadata),
        )
        self._carrier: Carrier | None = None
        self._reconnecting: asyncio.Task[None] | None = None
        self._is_open = False
        self._room = asyncio.Event()  # set when in-flight capacity is freed
        self._posting = asyncio.Lock()  # one caller of post at a time
        self._failure: ClientError | None = None

    async def __aenter__(self) -> Self:
        """Log on. Raises ClientError if the exchange cannot be reached or refuses."""
        self._carrier = await self._session.log_on()
        self.logon, self._is_open = self._carrier.logon, True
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
        waiting: list[_Results] = []
        async with self._posting:
            try:
                for message in self._machine.split(commands, self.logon):
                    await self._wait_for_room(message.size)
                    self._raise_failure()
                    waiting.append(asyncio.get_running_loop().create_future())
                    self._machine.add(message, waiting[-1])
            finally:
                self._flush()
        return waiting

    async def close(self) -> None:
        """Wait for pending commands, then log off. Safe to call twice."""
        if not self._is_open or self._carrier is None:
            return
        self._is_open = False
        try:
            await self._wait_for_room(self.logon.in_flight_max)  # includes abandoned commands
            if self._failure is None:
                self._carrier.leave()
                with suppress(TimeoutError):
                    async with asyncio.timeout(LOGON_S):
                        await self._carrier.finished()
        finally:
            if self._failure is None and self._machine.unanswered:
                self._fail(UnavailableError(LEFT))  # never leave a caller waiting forever
            self._carrier.abort()
            if self._reconnecting is not None:
                cancel_until_done(self._reconnecting)
                await asyncio.wait([self._reconnecting])
            await self._carrier.finished()

    def _flush(self) -> None:
        if self._carrier is not None:
            self._carrier.flush()

    async def _wait_for_room(self, count: int) -> None:
        while self._failure is None and (unanswered := self._machine.unanswered):
            if count <= self.logon.in_flight_max - unanswered:
                return
            self._flush()
            self._room.clear()
            await self._room.wait()

    def _on_answer(self, post: PendingBatch[_Results]) -> None:
        if not post.tag.done():
            post.tag.set_result(post.results)
        self._room.set()

    def _on_end(self, error: ClientError) -> None:
        if self._failure is not None or not (self._is_open or self._machine.unanswered):
            return
        if self._reconnect and error.fault is not CLIENT_CLOSED:
            self._reconnecting = asyncio.create_task(self._again(error.fault), name="order-session")
        else:
            self._fail(error)

    async def _again(self, fault: Fault) -> None:
        try:
            self._carrier = await self._session.log_on(fault)
        except ClientError as error:
            self._fail(error)
        except Exception as error:  # outermost: nobody reads this task's result
            fault = CLIENT_CLOSED
            if self._session.caller.is_open or not isinstance(error, RuntimeError):
                log.exception("the order session could not log on again")
                fault = Fault("INTERNAL", "LOGON_FAILED", f"could not log on again: {error!r}")
            self._fail(UnavailableError(fault))
        except BaseException:
            if self._failure is None and (self._is_open or self._machine.unanswered):
                self._fail(UnavailableError(LEFT))  # never leave a caller waiting forever
            raise
        else:
            self.logon = self._carrier.logon
            self.reconnects += 1
            self._machine.requeue()
            self._carrier.flush(joins=False)

    def _fail(self, error: ClientError) -> None:
        self._failure = error
        if self._carrier is not None:
            self._carrier.abort()
        self.on_failure(error)
        self._machine.requeue()
        posts = self._machine.drop()
        keys = tuple(key for post in posts for key in _keys(post.message))
        for post in posts:
            if not post.tag.done():
                post.tag.set_exception(OutcomeUnknownError(error.fault, keys[0], 1, keys))
                post.tag.exception()  # avoids asyncio's "never retrieved" log message
        self._room.set()

    def _raise_failure(self) -> None:
        if self._failure is not None:
            raise self._failure
        if not self._is_open:
            raise RuntimeError("the session is not open")


def _keys(message: CommandMessage) -> list[str]:
    items = pb.OrderSessionRequest.FromString(message.request()).commands
    return [getattr(item, item.WhichOneof("command") or "submit").cl_ord_id for item in items]
