"""One caller's order session on one shard, so that session limits and kill switches apply to it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import AsyncClient, ClientError, OverloadedError
from exchange.client.orders.shared_session import SharedSession
from exchange.link.commands import PlainCommand

IDLE_S = 30.0
BATCH_MAX = 256
"""Commands that the node admits or refuses together."""

Command = PlainCommand | pb.NewOrder | pb.CancelOrder | pb.ReplaceOrder
Result = pb.CommandResult | ClientError | None
"""An error means that the command had no effect; None, that its outcome is unknown."""


@dataclass(slots=True, eq=False)
class _Request:
    command: Command
    reply: asyncio.Future[Result]
    deadline: asyncio.TimerHandle
    is_in_doubt: bool = False

    def settle(self, result: Result, *, is_refusal: bool) -> None:
        """A refusal says nothing about an earlier attempt."""
        self.deadline.cancel()
        _settle(self.reply, None if is_refusal and self.is_in_doubt else result)


class KeySession:
    """Logs on when needed, and sends unanswered commands again after a failover.

    `on_idle` is called once it has logged off for good.
    """

    def __init__(
        self,
        client: AsyncClient,
        spawn: Callable[[Coroutine[Any, Any, None]], object],
        on_idle: Callable[[], object],
    ) -> None:
        self._client, self._spawn, self._on_idle = client, spawn, on_idle
        self._loop = asyncio.get_running_loop()
        self._session: SharedSession | None = None
        self._is_logging_on = self._was_used = False
        self._unsent: list[_Request] = []
        self._sent: dict[int, list[_Request]] = {}
        self._idle = self._loop.call_later(IDLE_S, self._close_if_idle)

    def send(self, command: Command, timeout_s: float) -> asyncio.Future[Result]:
        """Send a command with all others of this loop turn."""
        reply: asyncio.Future[Result] = self._loop.create_future()
        deadline = self._loop.call_later(timeout_s, _settle, reply, None)
        self._unsent.append(_Request(command, reply, deadline))
        self._was_used = True
        if len(self._unsent) == 1:
            self._loop.call_soon(self._flush)
        return reply

    def close(self) -> None:
        """Log off. Requests that wait run into their deadlines."""
        self._idle.cancel()
        self._unsent = []
        if self._session is not None:
            self._session.close()

    def _flush(self) -> None:
        if self._session is None:
            if self._unsent and not self._is_logging_on:
                self._is_logging_on = True
                self._spawn(self._log_on())
            return
        unsent, self._unsent = [one for one in self._unsent if not one.reply.done()], []
        for start in range(0, len(unsent), BATCH_MAX):
            batch = unsent[start : start + BATCH_MAX]
            try:
                self._session.post([one.command for one in batch], partial(self._answer, batch))
            except OverloadedError as error:
                for one in batch:
                    one.settle(error, is_refusal=True)
            except ClientError:  # it has just ended, and `_on_end` is due
                self._unsent += batch
            else:
                self._sent[id(batch)] = batch

    async def _log_on(self) -> None:
        try:
            self._session = await self._client.shared_session(on_end=self._on_end)
        except ClientError as error:
            unsent, self._unsent = self._unsent, []
            for one in unsent:
                one.settle(error, is_refusal=True)
        self._is_logging_on = False
        self._flush()

    def _answer(self, batch: list[_Request], results: Sequence[pb.CommandResult]) -> None:
        del self._sent[id(batch)]
        for one, result in zip(batch, results, strict=True):
            one.settle(result, is_refusal=result.HasField("fault"))

    def _on_end(self, _: ClientError) -> None:
        sent = [one for batch in self._sent.values() for one in batch]
        for one in sent:
            one.is_in_doubt = True
        self._session, self._sent, self._unsent = None, {}, sent + self._unsent
        self._flush()

    def _close_if_idle(self) -> None:
        if self._was_used or self._sent or self._is_logging_on:
            self._was_used = False
            self._idle = self._loop.call_later(IDLE_S, self._close_if_idle)
        else:
            self.close()
            self._on_idle()


def _settle(reply: asyncio.Future[Result], result: Result) -> None:
    if not reply.done():
        reply.set_result(result)
