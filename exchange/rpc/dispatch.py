"""Dispatch every RPC to its servicer.

    bytes -> authenticate -> decode -> servicer method -> encode -> bytes
                 any error -> status.py -> code, message, ErrorInfo

Binds the methods of a servicer to the RPCs of its service descriptor, and wraps them: decode
(malformed bytes are INVALID_ARGUMENT, not INTERNAL), principal, deadline, `x-request-id` echoed in
the trailing metadata, counters, error mapping. Servicers are plain classes that raise; they see no
grpc. A method that a descriptor names and a servicer lacks is found when the server is built.

Every unary call has a deadline: its own, at most `deadline_s_max`.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import aclosing, asynccontextmanager, contextmanager, nullcontext
from functools import partial
from typing import Any, NamedTuple

import grpc
from google.protobuf.descriptor import MethodDescriptor, ServiceDescriptor
from google.protobuf.message import DecodeError, Message
from grpc import StatusCode, aio

from exchange.errors import ClientFault, InvariantViolation, NotServing, Overloaded, invalid
from exchange.model.notation.price_scale import PRICE_SCALES_KEY
from exchange.model.store.shards import ROUTING_KEY
from exchange.model.venue.editions import LIBRARY_EDITION, default_of
from exchange.rpc.access.access_log import ORIGIN, AccessLog, RequestOrigin
from exchange.rpc.access.auth import PEER_KEY, AuthContext, Authenticator, Metadata, peer_address
from exchange.rpc.access.call_limits.callers import CallerUsage, CallLimiter
from exchange.rpc.access.call_source import CallSource, CallSources
from exchange.rpc.access.key_auth import DELEGATION_KEY
from exchange.rpc.access.open_streams import OpenStreams
from exchange.rpc.access.permissions import GRANTS, OPERATE, Permission, denied, require
from exchange.rpc.access.principal import NOBODY
from exchange.rpc.call import Call, Policy
from exchange.rpc.catalogue import DIRECT_KEY, describe
from exchange.rpc.heartbeats import HAS_FAST_HEARTBEATS, HEARTBEAT_KEY
from exchange.rpc.metrics import CallMetrics, MethodMetrics
from exchange.rpc.request_stream import RequestStream
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.translate.field_checks import (
    STRING_BYTES_MAX,
    check_size,
    check_strings,
    malformed,
)
from exchange.rpc.translate.status import DETAILS_KEY, REASON_KEY, ErrorStatus, answer

log = logging.getLogger("lockstep.gateway")

REQUEST_ID_KEY = "x-request-id"
REQUEST_ID_CHARS_MAX = 128

ORDER_CHANNEL = "exchange.api.v1.OrderService.OrderChannel"
"""It checks its caller at each command, and ends in order so that no outcome is left unknown."""

REFUSALS = frozenset({StatusCode.UNAUTHENTICATED, StatusCode.PERMISSION_DENIED})
ACTIONS = {one for one, (scope, _) in GRANTS.items() if scope == OPERATE} - {Permission.SERVICE}
"""Permissions whose every use is audited."""
SELF_SERVICE = {Permission.OWN_CREDENTIALS, Permission.OWN_ACCOUNTS}
"""Reads under these are exempt, because every customer's console polls them."""

Context = aio.ServicerContext[Any, Any]
Route = Callable[[MethodDescriptor, Callable[..., Any]], Callable[..., Any]]
"""Wraps the gRPC handler of an RPC, to decide whether this server answers a call at all."""


class BoundRpc(NamedTuple):
    """One RPC as the dispatcher has bound it: request type, permission, guard and metrics."""

    name: str
    request_class: type[Message]
    metrics: MethodMetrics
    is_operator_call: bool
    is_query: bool
    guard: Callable[[], None]
    permission: Permission | None


class Dispatcher:
    """Wraps servicers' methods as gRPC handlers, with authentication, limits and errors.

    Args:
        authenticator: tells who calls.
        metrics: counts the calls.
        shutdown: set when the server stops; new calls are then refused.
        callers: who has how many calls open.
        deadline_s_max: the longest a unary call may take, seconds.
        access_log: gets refusals, actions and the origin of commands.
        fail: stops the node; for an invariant that a call saw broken.
        message_bytes_max: of one request; the transport's own bound is wider, so that this one
            answers with a name.
        sources: by default, no forwarded call is accepted.
        edition: returns the venue's, which decides how often streams send heartbeats.

    Attributes:
        streams: that are open.
    """

    def __init__(
        self,
        authenticator: Authenticator,
        metrics: CallMetrics,
        shutdown: Shutdown,
        callers: CallLimiter,
        *,
        access_log: AccessLog,
        fail: Callable[[BaseException], None],
        deadline_s_max: float,
        message_bytes_max: int,
        sources: CallSources | None = None,
        edition: Callable[[], str] = lambda: LIBRARY_EDITION,
    ) -> None:
        self._sources = sources or CallSources()
        self._edition = edition
        self.streams = OpenStreams(authenticator, abort)
        self._authenticator = authenticator
        self._metrics = metrics
        self._shutdown = shutdown
        self._callers = callers
        self._access_log = access_log
        self._fail = fail
        self._deadline_s_max = deadline_s_max
        self._message_bytes_max = message_bytes_max
        self._bound: dict[str, tuple[BoundRpc, str, Callable[..., Any]]] = {}
        self._of_own_node: set[str] = set()

    def add_to(
        self,
        server: aio.Server,
        service: ServiceDescriptor,
        servicer: object,
        *,
        guard: Callable[[], None] = lambda: None,
        policies: Sequence[Policy] = (),
        route: Route = lambda _, handle: handle,
    ) -> None:
        """Serve all RPCs of a service, each bound to the servicer's method of the same name.

        `guard` is called before each; what it raises is the answer. The last of `policies` is
        the first to see a request.
        """
        handlers: dict[str, Callable[..., Any]] = {}
        for method in service.methods:
            metrics = self._metrics.method(_kind_of(method), service.full_name, method.name)
            declared = describe(method)
            rules = declared.rules
            rpc = BoundRpc(
                method.full_name,
                declared.request_class,
                metrics,
                declared.for_operators,
                rules.read,
                guard,
                Permission(rules.permission) if rules.permission else None,
            )
            if rules.own_node:
                self._of_own_node.add(rpc.name)
            behaviour = getattr(servicer, method.name)
            for policy in policies:
                behaviour = policy(method, behaviour)
            self._bound[method.name] = rpc, _kind_of(method), behaviour
            handlers[method.name] = route(method, self._bind(rpc, _kind_of(method), behaviour))
        add_handlers(server, service, handlers)

    def _bind(self, rpc: BoundRpc, kind: str, behaviour: Callable[..., Any]) -> Callable[..., Any]:
        if kind == "unary":
            return self._unary(rpc, behaviour)
        if kind == "server_stream":
            return self._server_stream(rpc, behaviour)
        return self._bidi_stream(rpc, behaviour)

    def _unary(
        self, rpc: BoundRpc, behaviour: Callable[[Any, Call], Awaitable[Message]]
    ) -> Callable[[bytes, Context], Awaitable[bytes]]:
        async def handle(raw: bytes, context: Context) -> bytes:
            rpc.metrics.started()
            self._shutdown.enter()
            begun = time.perf_counter()
            code = StatusCode.CANCELLED
            caller: CallerUsage | None = None
            try:
                call, caller = self._admit(rpc, self._source(rpc, context))
                request = self._decode(rpc, raw)
                waits = rpc.is_query and not call.principal.operator
                turn = caller.turns if waits else nullcontext()
                async with asyncio.timeout(self._deadline_s(context)), turn:
                    response = await behaviour(request, call)
                code = StatusCode.OK
                is_own_read = rpc.is_query and rpc.permission in SELF_SERVICE
                if rpc.permission in ACTIONS and not is_own_read and (origin := ORIGIN.get()):
                    origin.record("action")
                return response.SerializeToString()
            except Exception as error:  # outermost: every error becomes a status, here and once
                told = self._told(rpc.name, error)
                code = told.code
                await abort(context, told)
                raise
            finally:
                rpc.metrics.ended(code, time.perf_counter() - begun)
                self._leave(caller)

        return handle

    def _server_stream(
        self, rpc: BoundRpc, behaviour: Callable[[Any, Call], AsyncIterator[Message | bytes]]
    ) -> Callable[[bytes, Context], AsyncIterator[bytes]]:
        return self._stream(rpc, partial(self._messages, rpc, behaviour))

    async def _messages(
        self,
        rpc: BoundRpc,
        behaviour: Callable[[Any, Call], AsyncIterator[Message | bytes]],
        call: Call,
        caller: CallerUsage,
        raw: bytes,
    ) -> AsyncGenerator[bytes]:
        request = self._decode(rpc, raw)
        with caller.reads(f"{rpc.name} {getattr(request, 'symbol', '')}".strip()):
            messages = behaviour(request, call)
            try:
                async for message in messages:
                    yield message if isinstance(message, bytes) else message.SerializeToString()
            finally:
                await _close(messages)

    def _bidi_stream(
        self, rpc: BoundRpc, behaviour: Callable[[AsyncIterator[bytes], Call], AsyncIterator[bytes]]
    ) -> Callable[[AsyncIterator[bytes], Context], AsyncIterator[bytes]]:
        def open_stream(
            call: Call, _caller: CallerUsage, messages: AsyncIterator[bytes]
        ) -> AsyncIterator[bytes]:
            return behaviour(messages, call)

        return self._stream(rpc, open_stream)

    def _stream(
        self, rpc: BoundRpc, open_stream: Callable[[Call, CallerUsage, Any], AsyncIterator[bytes]]
    ) -> Callable[[Any, Context], AsyncIterator[bytes]]:
        async def handle(received: Any, context: Context) -> AsyncIterator[bytes]:
            rpc.metrics.started()
            self._shutdown.enter()
            begun = time.perf_counter()
            code = StatusCode.CANCELLED
            stream: AsyncIterator[bytes] | None = None
            caller: CallerUsage | None = None
            requests = received if isinstance(received, bytes) else RequestStream(received)
            try:
                source = self._source(rpc, context)
                call, caller = self._admit(rpc, source)
                HAS_FAST_HEARTBEATS.set(self._has_fast_heartbeats(source.metadata))
                if isinstance(requests, RequestStream):
                    call = call._replace(nested=_Nested(self, source))
                stream = open_stream(call, caller, requests)
                with self.streams.enter(
                    context,
                    call.principal,
                    is_operator_call=rpc.is_operator_call,
                    ends_itself=rpc.name == ORDER_CHANNEL,
                    source=source,
                    may_move=not (rpc.name in self._of_own_node or DIRECT_KEY in source.metadata),
                ):
                    async for response in stream:
                        yield response
                code = StatusCode.OK
            except Exception as error:  # outermost: every error becomes a status, here and once
                told = self._told(rpc.name, error)
                code = told.code
                if isinstance(requests, RequestStream):
                    await requests.hear_first()
                await abort(context, told)
                raise
            finally:
                rpc.metrics.ended(code, time.perf_counter() - begun)
                try:
                    await _close(stream)  # its cleanup runs now, not when it is collected
                finally:
                    self._leave(caller)

        return handle

    def _source(self, rpc: BoundRpc, context: Context) -> CallSource:
        try:
            source = self._sources.of(context)
        except ClientFault:
            address = peer_address(context.peer())
            ORIGIN.set(RequestOrigin(self._access_log, NOBODY, address, rpc.name))
            raise
        echo_request_id(context, source.metadata)
        return source

    def _has_fast_heartbeats(self, metadata: Metadata) -> bool:
        return HEARTBEAT_KEY in metadata or bool(default_of(self._edition(), "fast_heartbeats"))

    def _admit(self, rpc: BoundRpc, source: CallSource) -> tuple[Call, CallerUsage]:
        if self._shutdown.begun:
            raise NotServing("STOPPING", "this node is stopping; another one, or this one later")
        call = self._authorize(rpc, source.metadata, source.auth_context, rpc.guard)
        return call, self._callers.enter(call.principal, lambda: source.peer)

    def _authorize(
        self, rpc: BoundRpc, metadata: Metadata, peer: AuthContext, guard: Callable[[], None]
    ) -> Call:
        address = str(metadata[PEER_KEY])
        ORIGIN.set(RequestOrigin(self._access_log, NOBODY, address, rpc.name))
        principal = self._authenticator.principal(
            metadata, peer, is_operator_call=rpc.is_operator_call
        )
        ORIGIN.set(RequestOrigin(self._access_log, principal, address, rpc.name))
        guard()
        if rpc.permission is None:
            raise denied(f"{rpc.name} declares no permission; see options.proto")
        require(principal, rpc.permission)
        routing = str(metadata.get(ROUTING_KEY, ""))
        return Call(principal, self._shutdown, PRICE_SCALES_KEY in metadata, routing)

    def _leave(self, caller: CallerUsage | None) -> None:
        if caller is not None:
            self._callers.leave(caller)
        self._shutdown.leave()

    def _told(self, name: str, error: Exception) -> ErrorStatus:
        told = answer(error)
        if told.code in REFUSALS and (origin := ORIGIN.get()):
            origin.record("refusal", f"{told.reason}: {told.message}")
        if told.code is StatusCode.INTERNAL:
            log.error("%s failed", name, exc_info=error)
        if isinstance(error, InvariantViolation):
            self._fail(error)
        return told

    def _decode(self, rpc: BoundRpc, raw: bytes) -> Message:
        check_size(len(raw), self._message_bytes_max)
        try:
            request = rpc.request_class.FromString(raw)
        except DecodeError as error:
            raise malformed(rpc.request_class.DESCRIPTOR.name, error) from error
        if len(raw) > STRING_BYTES_MAX:
            check_strings(request)
        return request

    def _deadline_s(self, context: Context) -> float:
        # None where the client set no deadline; the stubs say float.
        remaining: float | None = context.time_remaining()
        return self._deadline_s_max if remaining is None else min(remaining, self._deadline_s_max)


# ruff: noqa: SLF001
class _Nested:
    """Runs the calls inside one stream through the dispatcher's checks (`NestedCalls`)."""

    def __init__(self, dispatcher: Dispatcher, source: CallSource) -> None:
        self._dispatcher = dispatcher
        self._metadata = source.metadata
        self._auth_context = source.auth_context
        self._peer = source.peer
        self.is_forwarded = source.is_forwarded

    def admit(self, rpc: str, delegation: str, routing: str) -> Call:
        if rpc not in self._dispatcher._bound:
            raise invalid("stream_rpc", f"this node has no RPC {rpc[:50]!r}")
        metadata = {**self._metadata, ROUTING_KEY: routing}
        if delegation:
            if DELEGATION_KEY in metadata:  # else its caller would gain the service's rights
                raise denied("a channel that is itself delegated cannot delegate")
            metadata[DELEGATION_KEY] = delegation
        bound = self._dispatcher._bound[rpc][0]
        return self._dispatcher._authorize(bound, metadata, self._auth_context, lambda: None)

    @contextmanager
    def counted(self, call: Call) -> Iterator[CallerUsage]:
        callers = self._dispatcher._callers
        caller = callers.enter(call.principal, lambda: self._peer)
        try:
            yield caller
        finally:
            callers.leave(caller)

    async def unary(self, rpc: str, request: Message, call: Call) -> Any:
        bound, _, behaviour = self._dispatcher._bound[rpc]
        bound.guard()
        decoded = self._dispatcher._decode(bound, request.SerializeToString())
        with self.counted(call):
            async with asyncio.timeout(self._dispatcher._deadline_s_max):
                return await behaviour(decoded, call)

    async def stream(self, rpc: str, request: bytes, call: Call) -> AsyncGenerator[bytes]:
        bound, kind, behaviour = self._dispatcher._bound[rpc]
        if kind != "server_stream":
            raise invalid("stream_rpc", f"{rpc} is not a server stream")
        bound.guard()
        with self.counted(call) as caller:
            messages = self._dispatcher._messages(bound, behaviour, call, caller, request)
            async with aclosing(messages):
                async for message in messages:
                    yield message

    def status(self, error: Exception) -> ErrorStatus:
        origin = ORIGIN.get()
        return self._dispatcher._told(origin.action if origin else "a nested call", error)


def add_handlers(
    server: aio.Server, service: ServiceDescriptor, handlers: Mapping[str, Callable[..., Any]]
) -> None:
    """Serve the RPCs of a service with functions that take and give bytes, by the RPCs' names."""
    of_kind: dict[str, Callable[..., grpc.RpcMethodHandler[Any, Any]]] = {
        "unary": grpc.unary_unary_rpc_method_handler,
        "server_stream": grpc.unary_stream_rpc_method_handler,
        "bidi_stream": grpc.stream_stream_rpc_method_handler,
    }
    bound = {one.name: of_kind[_kind_of(one)](handlers[one.name]) for one in service.methods}
    generic = grpc.method_handlers_generic_handler(service.full_name, bound)
    server.add_generic_rpc_handlers((generic,))
    # A registered method has a queue of its own in gRPC: a flood keeps nobody from the others.
    server.add_registered_method_handlers(service.full_name, bound)


def _kind_of(method: MethodDescriptor) -> str:
    if not method.server_streaming:
        return "unary"
    return "bidi_stream" if method.client_streaming else "server_stream"


def echo_request_id(context: Context, metadata: Metadata) -> None:
    """Return the call's `x-request-id` in its trailing metadata."""
    if request_id := metadata.get(REQUEST_ID_KEY):
        context.set_trailing_metadata(((REQUEST_ID_KEY, request_id[:REQUEST_ID_CHARS_MAX]),))


async def _close(stream: object) -> None:
    close = getattr(stream, "aclose", None)
    if close is not None:
        await close()


@asynccontextmanager
async def strangers_call(
    callers: CallLimiter, context: Context, requests: RequestStream[Any] | None = None
) -> AsyncIterator[None]:
    """While a stream is open that is not of this API; it counts as one of its host's.

    Ends the call with TOO_MANY_CALLS at a bound, after the first of `requests`.
    """
    try:
        caller = callers.enter(NOBODY, context.peer)
    except Overloaded as error:
        if requests is not None:
            await requests.hear_first()
        await abort(context, answer(error))
        raise
    try:
        yield
    finally:
        callers.leave(caller)


async def abort(context: Context, told: ErrorStatus) -> None:
    """End the call with a status; always raises grpc's AbortError, which ends the handler."""
    earlier = context.trailing_metadata() or ()
    trailing = (*earlier, (REASON_KEY, told.reason), (DETAILS_KEY, told.details))
    await context.abort(told.code, told.message, trailing)
