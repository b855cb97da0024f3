"""Interrupt a service between two of its commands, whichever RPCs those are."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any
from unittest.mock import patch

from exchange.client.transport.caller import Caller
from exchange.model.store.namespaces import COMMITS, CONSUMERS
from exchange.rpc.catalogue import rpc_of

TRIPWIRE: ContextVar[Tripwire | None] = ContextVar("tripwire", default=None)
"""That of the service to which the running task belongs."""


class Tripwire:
    """Counts the commands of one run of a service.

    Args:
        on_trip: ends the service. No command is sent or answered afterwards.
        trace: gets a line for each command.
    """

    def __init__(self, on_trip: Callable[[], None], trace: Callable[[str], None]) -> None:
        self.is_tripped = False
        self._on_trip = on_trip
        self._trace = trace
        self._left: int | None = None
        self._loses_answer = False

    def arm(self, commands: int, *, loses_answer: bool) -> None:
        """Trip after so many commands: before the last one's answer, or before the next is sent."""
        self._left = commands
        self._loses_answer = loses_answer
        if not commands:
            self._trip()

    def disarm(self) -> None:
        """Let all further commands pass."""
        self._left = None

    async def before(self, request: Any) -> None:
        """Return if a command may be sent."""
        if self._left == 0:
            await self._trip_and_hang()
        if self._left is not None:
            self._left -= 1
        details = (getattr(request, name, "") for name in ("symbol", "namespace", "key", "reason"))
        self._trace(" ".join([rpc_of(request).name, *filter(None, map(str, details))]))

    async def after(self) -> None:
        """Return if the service may see a command's answer."""
        if self._left == 0 and self._loses_answer:
            await self._trip_and_hang()

    def _trip(self) -> None:
        if not self.is_tripped:
            self.is_tripped = True
            self._on_trip()

    async def _trip_and_hang(self) -> None:
        self._trip()
        await asyncio.Event().wait()


@contextmanager
def counting_commands() -> Iterator[None]:
    """Pass the commands of every client through the tripwire of their task."""
    send = Caller._command  # noqa: SLF001 - every unary call ends up there

    async def counted(caller: Caller, method: Any, request: Any, key: str, **options: Any) -> Any:
        tripwire = TRIPWIRE.get()
        if tripwire is None or not _is_command(request):
            return await send(caller, method, request, key, **options)
        await tripwire.before(request)
        answer = await send(caller, method, request, key, **options)
        await tripwire.after()
        return answer

    with patch.object(Caller, "_command", counted):
        yield


def _is_command(request: Any) -> bool:
    """The runtime's periodic reports do not count, because their number depends on timing."""
    rpc = rpc_of(request)
    if rpc.rules.read or rpc.service.name == "RuntimeService":
        return False
    return getattr(request, "namespace", "") not in {COMMITS, CONSUMERS}
