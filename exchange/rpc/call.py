"""The authenticated context of a call, as servicers see it."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from google.protobuf.descriptor import MethodDescriptor

from exchange.errors import NotServing
from exchange.rpc.access.principal import Principal
from exchange.rpc.shutdown import Shutdown

if TYPE_CHECKING:
    from exchange.rpc.translate.status import ErrorStatus


class NestedCalls(Protocol):
    """Makes calls inside a stream, with its credentials and the checks of ordinary calls."""

    @property
    def is_forwarded(self) -> bool:
        """Whether the stream's client is connected to another node."""

    def admit(self, rpc: str, delegation: str, routing: str) -> Call:
        """Authenticate a caller, check its permission for an RPC, and set ORIGIN. May raise."""

    def counted(self, call: Call) -> AbstractContextManager[object]:
        """Count one open call of a caller. Raises Overloaded at its limit."""

    async def unary(self, rpc: str, request: Any, call: Call) -> Any:
        """The response of an RPC, with its policies."""

    def stream(self, rpc: str, request: bytes, call: Call) -> AsyncGenerator[bytes]:
        """The serialized messages of a server stream, with its policies."""

    def status(self, error: Exception) -> ErrorStatus:
        """The status for an error. A refusal is audited under ORIGIN."""


class Call(NamedTuple):
    """The context of a gRPC call as a servicer gets it: the caller, and whether we stop.

    Attributes:
        routing: see `shards.ROUTING_KEY`.
        nested: only for a bidirectional stream.
    """

    principal: Principal
    shutdown: Shutdown
    knows_price_scales: bool = True
    routing: str = ""
    nested: NestedCalls | None = None

    def end_of_stream(self) -> NotServing:
        """The error with which a stream ends when the server stops or may not be read any more."""
        if self.shutdown.begun:
            return NotServing("STOPPING", "this node is stopping; reconnect and resume")
        return NotServing(
            "NO_LEASE", "this node has lost touch with the others; reconnect to one and resume"
        )


Handler = Callable[[Any, Call], Any]
Policy = Callable[[MethodDescriptor, Handler], Handler]
"""Wraps the handlers of the RPCs it concerns with a check of the request's content."""
