"""End open streams whose credentials were revoked, or whose node has lost the primary.

A revoked stream ends like a disconnect, so cancel-on-disconnect applies. The client then gets the
reason.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from grpc import aio

from exchange.cancellation import cancel_until_done
from exchange.errors import ClientFault, ExchangeError
from exchange.rpc.access.auth import Authenticator
from exchange.rpc.access.call_source import CallSource, CallSources
from exchange.rpc.access.principal import Principal
from exchange.rpc.translate.status import ErrorStatus, answer

log = logging.getLogger("lockstep.gateway")

SELF_END_S = 2.0
"""How long a stream that checks its own caller gets to finish its answers and end."""

Context = aio.ServicerContext[Any, Any]


class _OpenStream:
    """An open gRPC stream, with its authenticated caller and the task that serves it."""

    __slots__ = (
        "context",
        "ends_itself",
        "is_operator_call",
        "may_move",
        "principal",
        "source",
        "task",
    )

    def __init__(
        self, context: Context, source: CallSource, principal: Principal, *, is_operator_call: bool
    ) -> None:
        self.context = context
        self.source = source
        self.may_move = False
        self.principal = principal
        self.is_operator_call = is_operator_call
        self.ends_itself = False
        self.task = asyncio.current_task()


class OpenStreams:
    """Tracks a gRPC server's open streams, and ends those whose credentials were revoked.

    Event loop thread only.

    Args:
        authenticator: identifies the caller of a stream.
        abort: ends a call with a status, and raises one of gRPC's errors.
    """

    def __init__(
        self, authenticator: Authenticator, abort: Callable[[Context, ErrorStatus], Awaitable[None]]
    ) -> None:
        self._authenticator = authenticator
        self._abort = abort
        self._streams: set[_OpenStream] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    @contextmanager
    def enter(
        self,
        context: Context,
        principal: Principal,
        *,
        is_operator_call: bool,
        ends_itself: bool = False,
        source: CallSource | None = None,
        may_move: bool = False,
    ) -> Iterator[None]:
        """Track a stream for the duration of the block. Call it in the task that serves it.

        `may_move`: its client would take the stream from any node.
        """
        source = source or CallSources().of(context)
        stream = _OpenStream(context, source, principal, is_operator_call=is_operator_call)
        stream.may_move = may_move
        stream.ends_itself = ends_itself
        self._streams.add(stream)
        try:
            yield
        finally:
            self._streams.discard(stream)

    def ask_again(self, suspect: Callable[[Principal], bool] = lambda _: True) -> None:
        """Authenticate the streams of `suspect` callers again, and end those that now fail."""
        streams = [stream for stream in self._streams if suspect(stream.principal)]
        if streams:
            self._spawn(self._reauthenticate(streams))

    def end_movable(self, error: ExchangeError) -> None:
        """End the streams that their clients can open on another node."""
        for stream in self._streams:
            if stream.may_move:
                stream.may_move = False
                self._spawn(self._end(stream, error))

    async def _reauthenticate(self, streams: list[_OpenStream]) -> None:
        """Check one stream per event loop turn, because thousands of them must not delay orders."""
        for stream in streams:
            refusal = self._refusal(stream) if stream in self._streams else None
            if refusal is not None:
                log.info("a stream of %s is cut off: %s", _name(stream.principal), refusal.reason)
                self._spawn(self._end(stream, refusal))
            await asyncio.sleep(0)

    def _refusal(self, stream: _OpenStream) -> ClientFault | None:
        try:
            principal = self._authenticator.principal(
                stream.source.metadata,
                stream.source.auth_context,
                is_operator_call=stream.is_operator_call,
            )
        except ClientFault as refusal:
            return refusal
        if principal == stream.principal:
            return None
        return ClientFault(
            "INVALID_TOKEN", "the bearer token is another's now; open the stream again"
        )

    async def _end(self, stream: _OpenStream, refusal: ExchangeError) -> None:
        if stream.task is not None:
            if stream.ends_itself:
                has_ended, _ = await asyncio.wait((stream.task,), timeout=SELF_END_S)
                if has_ended:
                    return
            cancel_until_done(stream.task)
            await asyncio.wait((stream.task,))
        # Aborting raises AbortError, or another of these errors if the client has just left.
        with suppress(aio.BaseError):
            await self._abort(stream.context, answer(refusal))

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


def _name(principal: Principal) -> str:
    return principal.member or principal.operator or "nobody"
