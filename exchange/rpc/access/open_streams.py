"""Reauthenticate open streams when credentials change.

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
from exchange.errors import ClientFault
from exchange.rpc.access.auth import PEER_KEY, Authenticator, Metadata, peer_address
from exchange.rpc.access.principal import Principal
from exchange.rpc.translate.status import Answer, answer

log = logging.getLogger("lockstep.gateway")

SELF_END_S = 2.0
"""For a stream that checks its own caller to finish its answers and end."""

Context = aio.ServicerContext[Any, Any]


def metadata_of(context: Context) -> Metadata:
    """The metadata of a call, with the caller's address."""
    metadata = dict(context.invocation_metadata() or ())
    metadata[PEER_KEY] = peer_address(context.peer())
    return metadata


class _Stream:
    """One open stream; its caller, and the task that answers it."""

    __slots__ = ("context", "ends_itself", "is_operator_call", "principal", "task")

    def __init__(self, context: Context, principal: Principal, *, is_operator_call: bool) -> None:
        self.context = context
        self.principal = principal
        self.is_operator_call = is_operator_call
        self.ends_itself = False
        self.task = asyncio.current_task()


class OpenStreams:
    """All streams of a server whose callers are known. Event loop thread only.

    Args:
        authenticator: tells who calls.
        abort: ends a call with a status; raises one of gRPC's errors.
    """

    def __init__(
        self, authenticator: Authenticator, abort: Callable[[Context, Answer], Awaitable[None]]
    ) -> None:
        self._authenticator = authenticator
        self._abort = abort
        self._streams: set[_Stream] = set()
        self._work: set[asyncio.Task[None]] = set()

    @contextmanager
    def enter(
        self,
        context: Context,
        principal: Principal,
        *,
        is_operator_call: bool,
        ends_itself: bool = False,
    ) -> Iterator[None]:
        """While a stream is open; in the task that answers it."""
        stream = _Stream(context, principal, is_operator_call=is_operator_call)
        stream.ends_itself = ends_itself
        self._streams.add(stream)
        try:
            yield
        finally:
            self._streams.discard(stream)

    def ask_again(self, suspect: Callable[[Principal], bool] = lambda _: True) -> None:
        """End the streams whose callers are known no more, or are others now."""
        if streams := [stream for stream in self._streams if suspect(stream.principal)]:
            self._begin(self._ask(streams))

    # Each stream in a turn of its own: there may be thousands, and the market goes on.
    async def _ask(self, streams: list[_Stream]) -> None:
        for stream in streams:
            refusal = self._refusal(stream) if stream in self._streams else None
            if refusal is not None:
                log.info("a stream of %s is cut off: %s", _name(stream.principal), refusal.reason)
                self._begin(self._end(stream, refusal))
            await asyncio.sleep(0)

    def _refusal(self, stream: _Stream) -> ClientFault | None:
        context = stream.context
        try:
            found = self._authenticator.principal(
                metadata_of(context),
                context.auth_context() or {},
                is_operator_call=stream.is_operator_call,
            )
        except ClientFault as refusal:
            return refusal
        if found == stream.principal:
            return None
        return ClientFault(
            "INVALID_TOKEN", "the bearer token is another's now; open the stream again"
        )

    async def _end(self, stream: _Stream, refusal: ClientFault) -> None:
        if stream.task is not None:
            if stream.ends_itself and (await asyncio.wait((stream.task,), timeout=SELF_END_S))[0]:
                return
            cancel_until_done(stream.task)
            await asyncio.wait((stream.task,))
        with suppress(aio.BaseError):  # AbortError is the rule; else its client has just gone
            await self._abort(stream.context, answer(refusal))

    def _begin(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._work.add(task)
        task.add_done_callback(self._work.discard)


def _name(principal: Principal) -> str:
    return principal.member or principal.operator or "nobody"
