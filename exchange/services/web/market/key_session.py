"""One caller's order session on one shard, so that session limits and kill switches apply to it."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Coroutine
from typing import Any

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import AsyncClient, ClientError, OverloadedError
from exchange.client.channel.command_tracker import CommandTracker, PendingBatch
from exchange.client.orders.carriers import Carrier, SessionContext
from exchange.client.orders.shared_session import refuse_when_full
from exchange.protocols.gateway_link.commands import PlainCancel, PlainCommand
from exchange.protocols.gateway_link.reports import AnyResult

IDLE_S = 30.0
DEADLINES_S = 0.05
"""The shortest time between two searches for overdue requests."""

Command = PlainCommand | pb.NewOrder | pb.CancelOrder | pb.ReplaceOrder
Result = AnyResult | ClientError | None
"""An error means that the command had no effect; None, that its outcome is unknown."""

_Request = tuple[asyncio.Future[Result], float]
CANCELS = PlainCancel, pb.CancelOrder


class KeySession:
    """One API key's order session on a shard, kept by the web service.

    It logs on when needed, and sends unanswered commands again after a failover.

    `on_idle` is called once it has logged off for good.
    """

    def __init__(
        self,
        client: AsyncClient,
        spawn: Callable[[Coroutine[Any, Any, None]], object],
        on_idle: Callable[[], object],
    ) -> None:
        self._spawn, self._on_idle = spawn, on_idle
        self._loop = asyncio.get_running_loop()
        self._machine = CommandTracker[_Request]()
        self._session = SessionContext(client, self._machine, _answer, self._on_end)
        self._carrier: Carrier | None = None
        self._is_logging_on = self._was_used = self._is_closed = False
        self._idle = self._loop.call_later(IDLE_S, self._close_if_idle)
        self._expires_at = math.inf

    def send(self, command: Command, timeout_s: float) -> asyncio.Future[Result]:
        """Send a command with all others of this loop turn."""
        reply: asyncio.Future[Result] = self._loop.create_future()
        machine, deadline = self._machine, self._loop.time() + timeout_s
        try:
            refuse_when_full(machine.unanswered, are_cancels=type(command) in CANCELS)
        except OverloadedError as error:
            reply.set_result(error)
            return reply
        machine.add(machine.encode(command), (reply, deadline))
        self._was_used = True
        self._expire_at(deadline)
        if len(machine.unsent) == 1:
            self._loop.call_soon(self._flush)
        return reply

    def close(self) -> None:
        """Log off. Requests that wait run into their deadlines."""
        self._idle.cancel()
        self._is_closed = True
        if self._carrier is not None:
            self._carrier.leave()

    def _flush(self) -> None:
        if self._carrier is not None:
            self._carrier.flush()
        elif self._machine.unsent and not (self._is_logging_on or self._is_closed):
            self._is_logging_on = True
            self._spawn(self._log_on())

    async def _log_on(self) -> None:
        try:
            self._carrier = await self._session.log_on()
        except ClientError as error:
            for post in self._machine.drop():
                _settle(post, error, is_refusal=True)
        self._is_logging_on = False
        self._machine.drop(_is_over)
        if self._is_closed:
            self.close()
        self._flush()

    def _on_end(self, _: ClientError) -> None:
        self._carrier = None
        self._machine.requeue()
        self._flush()

    def _expire_at(self, deadline: float) -> None:
        if deadline < self._expires_at:
            self._expires_at = deadline
            self._loop.call_at(deadline, self._expire)

    def _expire(self) -> None:
        machine, now, self._expires_at = self._machine, self._loop.time(), math.inf
        for post in (*machine.sent.values(), *machine.unsent):
            if (deadline := post.tag[1]) <= now:
                _settle(post, None, is_refusal=False)
            else:
                self._expire_at(max(deadline, now + DEADLINES_S))
        machine.drop(_is_over)

    def _close_if_idle(self) -> None:
        if self._was_used or self._machine.sent or self._is_logging_on:
            self._was_used = False
            self._idle = self._loop.call_later(IDLE_S, self._close_if_idle)
        else:
            self.close()
            self._on_idle()


def _is_over(request: _Request) -> bool:
    return request[0].done()


def _answer(post: PendingBatch[_Request]) -> None:
    (result,) = post.results
    _settle(post, result, is_refusal=type(result) is pb.CommandResult and result.HasField("fault"))


def _settle(post: PendingBatch[_Request], result: Result, *, is_refusal: bool) -> None:
    """A refusal says nothing about an earlier attempt."""
    if not (reply := post.tag[0]).done():
        reply.set_result(None if is_refusal and post.is_in_doubt else result)
