"""Interrupt a service between two of its commands, whichever RPCs those are."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any
from unittest.mock import patch

from chaos.outages.venue import Failure
from exchange.client.transport.caller import Caller
from exchange.model.store.namespaces import COMMITS, CONSUMERS
from exchange.rpc.catalogue import rpc_of

TRIPWIRE: ContextVar[Tripwire | None] = ContextVar("tripwire", default=None)
"""That of the service to which the running task belongs."""


class Tripwire:
    """Ends a service after a planned number of its commands, in the outage search.

    Args:
        on_trip: ends the service. No command is sent afterwards.
        trace: gets a line for each command.
    """

    def __init__(self, on_trip: Callable[[Failure], None], trace: Callable[[str], None]) -> None:
        self.is_tripped = False
        self._on_trip = on_trip
        self._trace = trace
        self._failure: Failure | None = None
        self._sent = 0

    def plan(self, failure: Failure | None) -> None:
        """A kill comes before the last command's answer, and a stop before the next command."""
        if self.is_tripped:
            return
        self._failure = failure
        self._sent = 0
        self._trip_if_due()

    async def before(self, request: Any) -> None:
        """Return if a command may be sent."""
        await self._hang_if_due()
        self._sent += 1
        details = (getattr(request, name, "") for name in ("symbol", "namespace", "key", "reason"))
        self._trace(" ".join([rpc_of(request).name, *filter(None, map(str, details))]))

    async def after(self) -> None:
        """Return if the service may see a command's answer."""
        if self._failure and self._failure.is_kill:
            await self._hang_if_due()

    def _trip_if_due(self) -> None:
        if self._failure and self._sent == self._failure.commands and not self.is_tripped:
            self.is_tripped = True
            self._trace("down")
            self._on_trip(self._failure)

    async def _hang_if_due(self) -> None:
        self._trip_if_due()
        if self.is_tripped:
            await asyncio.Event().wait()


@contextmanager
def counting_commands() -> Iterator[None]:
    """Pass the commands of every client through the tripwire of their task."""
    send = Caller._command  # noqa: SLF001 - every unary call ends up there

    async def counted(caller: Caller, method: Any, request: Any, key: str, **options: Any) -> Any:
        tripwire = TRIPWIRE.get()
        if tripwire and tripwire.is_tripped and getattr(request, "namespace", "") == COMMITS:
            raise TimeoutError  # a killed service does not report the commits of its stop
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
