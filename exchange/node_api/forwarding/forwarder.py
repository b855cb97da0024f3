"""The gRPC handlers that forward a call or pass it to the node's own dispatcher."""

from __future__ import annotations

import asyncio
import hashlib
import logging
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from typing import Any, NoReturn

from google.protobuf.descriptor import MethodDescriptor
from grpc import StatusCode, aio

from exchange.api.v1.runtime_service_pb2 import ForwardingOffer
from exchange.config.node_config import NodeConfig
from exchange.errors import ClientFault, ExchangeError, NotServing, OperatorFault, OutcomeUnknown
from exchange.node_api.forwarding.connections import Connections
from exchange.node_api.forwarding.ports import Peers, Target
from exchange.node_api.forwarding.relay import Interrupted, Refused, metadata_for, relay
from exchange.node_api.forwarding.router import Market, Router
from exchange.rpc.access.access_log import RequestOrigin
from exchange.rpc.access.auth import Metadata, bearer_token, peer_address
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.access.call_source import CallSource, metadata_of
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.access.principal import NOBODY
from exchange.rpc.catalogue import Rpc, describe, hosted_services
from exchange.rpc.dispatch import Context, abort, add_handlers, echo_request_id
from exchange.rpc.request_stream import RequestStream
from exchange.rpc.server_options import TRANSPORT_FACTOR, connection_calls
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.translate.status import answer

log = logging.getLogger("lockstep.gateway")

REVIEW_S = 0.25
BUSY_REVIEW_S = 0.05
"""While calls are being forwarded: how soon this node acts on a change of the primary."""

SECOND_ATTEMPT_S = 0.25
"""By then the link to a primary that has not answered is down too, or the fault is another."""

WARN_AGAIN_S = 60.0
ACCEPTED_TOKENS_MAX = 20_000


class _AnsweredHere(Exception):
    """The node's own dispatcher is to answer a call."""


class _NotAnswered(Exception):
    """No server answered a forwarded call, and it has had no effect."""


class Forwarder:
    """Forwards the calls that a node cannot answer. Event loop thread only.

    Args:
        market: None on an arbiter.
        peers: None for a node that runs alone.
    """

    def __init__(
        self,
        config: NodeConfig,
        credentials: NodeCredentials,
        shutdown: Shutdown,
        market: Market | None,
        peers: Peers | None,
    ) -> None:
        self._config = config
        self._credentials = credentials
        self._shutdown = shutdown
        self._peers = peers
        self._router = Router(market, peers)
        self._connections = Connections(config)
        # The server that answers applies the real limits. These only bound this node's memory,
        # and leave room for other hosts. Anonymous calls count twice towards the total.
        calls = config.limits.calls
        self._callers = CallLimiter(calls_max=2 * TRANSPORT_FACTOR * calls, caller_calls_max=calls)
        self._accepted_tokens: set[bytes] | None = set() if market is None else None
        self._warn_at_s = 0.0

    def route(
        self, method: MethodDescriptor, local: Callable[..., Any], *, is_for_readers: bool
    ) -> Callable[..., Any]:
        """The handler of a node's RPC, around its `local` one. See `Router.for_node_call`."""
        rpc = describe(method)
        if rpc.rules.own_node or self._peers is None:
            return local

        async def handle(request: Any, context: Context) -> bytes | None:
            if not self._router.leads():
                request = _requests(request)
                choose = partial(self._for_node_call, rpc, request, is_for_readers=is_for_readers)
                with suppress(_AnsweredHere):
                    return await self._forward(rpc, choose, request, context)
            if not method.server_streaming:
                response: bytes = await local(request, context)
                return response
            async with aclosing(local(request, context)) as messages:
                async for message in messages:
                    await context.write(message)
            return None

        return handle

    def add_hosted_services(self, server: aio.Server) -> None:
        """Take the calls for the services' processes."""
        for service in hosted_services():
            handlers = {one.name: self._service_handler(describe(one)) for one in service.methods}
            add_handlers(server, service, handlers)

    def is_known(self, metadata: Metadata) -> bool:
        """Whether a call may skip the queue of unauthenticated calls although its key is unknown.

        A forwarded call has passed that queue already. An arbiter has no keys, so it goes by
        the ones that the primary has accepted.
        """
        if self._credentials.sources.is_from_node(metadata):
            return True
        return self._accepted_tokens is not None and _digest(metadata) in self._accepted_tokens

    async def run(self, end_own_streams: Callable[[ExchangeError], None]) -> None:
        """Follow the primary until cancelled. A node that is cut off ends its own streams."""
        while True:
            if self._peers is not None:
                self._peers.publish(self._offer())
            primary = self._router.primary()
            await self._connections.review(primary.node if primary else "")
            if self._router.is_cut_off and self._router.forwards:
                end_own_streams(self._router.no_primary())
            await asyncio.sleep(BUSY_REVIEW_S if self._connections.is_busy else REVIEW_S)

    def end_streams(self) -> None:
        """End the forwarded streams, because this node stops."""
        self._connections.end_streams()

    async def close(self) -> None:
        await self._connections.close()

    def _has_unknown_key(self, metadata: Metadata) -> bool:
        """The key may be newer than this node's copy of the log, so the primary judges it."""
        keys = self._credentials.keys
        return keys.identities.handles(bearer_token(metadata)) and not keys.is_known(metadata)

    def _offer(self) -> ForwardingOffer:
        return ForwardingOffer(
            token=self._credentials.sources.token(),
            certificate=self._credentials.certificate,
            connection_calls=connection_calls(self._config),
            is_enabled=self._router.edition_forwards,
        )

    async def _for_node_call(
        self, rpc: Rpc, request: object, metadata: Metadata, *, is_for_readers: bool
    ) -> list[Target]:
        may_read = is_for_readers and not self._has_unknown_key(metadata)
        if not self._shutdown.begun:
            choose = self._router.for_node_call
            if targets := await choose(rpc, request, metadata, is_for_readers=may_read):
                return targets
        raise _AnsweredHere

    def _service_handler(self, rpc: Rpc) -> Callable[..., Any]:
        async def handle(request: Any, context: Context) -> bytes | None:
            choose = partial(self._router.for_service_call, rpc)
            return await self._forward(rpc, choose, _requests(request), context)

        return handle

    async def _forward(
        self,
        rpc: Rpc,
        choose: Callable[[Metadata], Awaitable[list[Target]]],
        request: bytes | RequestStream[bytes],
        context: Context,
    ) -> bytes | None:
        """A call that has had no effect gets a second attempt, which finds a new primary."""
        metadata = metadata_of(context)
        try:
            with suppress(_NotAnswered):
                return await self._attempt(rpc, await choose(metadata), request, context)
            await asyncio.sleep(SECOND_ATTEMPT_S)
            return await self._attempt(rpc, await choose(metadata), request, context)
        except _NotAnswered:
            await _refuse(context, request, self._unreached(rpc))
        except Refused as refusal:
            if self._accepted_tokens and refusal.code is StatusCode.UNAUTHENTICATED:
                self._accepted_tokens.discard(_digest(metadata))
            await context.abort(refusal.code, refusal.message, refusal.trailers)
        except (ExchangeError, TimeoutError) as error:
            await _refuse(context, request, error)

    async def _attempt(
        self,
        rpc: Rpc,
        targets: list[Target],
        request: bytes | RequestStream[bytes],
        context: Context,
    ) -> bytes | None:
        source = self._source(rpc, context)
        caller = self._callers.enter(NOBODY, lambda: source.peer)
        self._shutdown.enter()
        try:
            echo_request_id(context, source.metadata)
            return await self._relay_to_first(rpc, targets, request, source, context)
        finally:
            self._callers.leave(caller)
            self._shutdown.leave()

    def _source(self, rpc: Rpc, context: Context) -> CallSource:
        try:
            return self._credentials.sources.of(context)
        except ClientFault as fault:
            address = peer_address(context.peer())
            origin = RequestOrigin(
                self._credentials.access_log, NOBODY, address, rpc.method.full_name
            )
            origin.record("refusal", f"{fault.reason}: {fault.message}")
            raise

    async def _relay_to_first(
        self,
        rpc: Rpc,
        targets: list[Target],
        request: bytes | RequestStream[bytes],
        source: CallSource,
        context: Context,
    ) -> bytes | None:
        """Only a server that has not been sent the call is passed over, so it runs at most once."""
        on_answer = partial(self._note_accepted, source.metadata)
        for target in targets:
            if self._connections.is_avoided(target):
                continue
            try:
                with self._connections.to(target) as connection:
                    is_ready = await connection.is_ready()
                    if self._shutdown.begun:
                        break
                    if is_ready:
                        metadata = metadata_for(source, target.offer.token)
                        return await relay(
                            connection, rpc.method, request, metadata, context, on_answer=on_answer
                        )
                await self._connections.discard(connection)
                self._warn(target, "it is down, unreachable, or refuses this node's certificate")
            except Interrupted:
                raise self._interruption(rpc, target) from None
            except OperatorFault as error:
                self._warn(target, str(error))
            self._connections.avoid(target, has_alternative=target is not targets[-1])
        raise _NotAnswered

    def _unreached(self, rpc: Rpc) -> ExchangeError:
        if self._shutdown.begun:
            return NotServing("STOPPING", "this node is stopping; call another one")
        return self._router.no_service(rpc) if rpc.host else self._router.no_primary()

    def _interruption(self, rpc: Rpc, target: Target) -> Exception:
        if rpc.method.server_streaming and not rpc.method.client_streaming:
            return self._unreached(rpc)  # only its client knows where to resume
        if rpc.rules.read:
            return _NotAnswered()
        return OutcomeUnknown(
            f"the call was forwarded to {target.endpoint} and not answered; a command may or may "
            "not take effect: repeat it with the same cl_ord_id or request_id"
        )

    def _note_accepted(self, metadata: Metadata) -> None:
        if self._accepted_tokens is not None and bearer_token(metadata):
            if len(self._accepted_tokens) >= ACCEPTED_TOKENS_MAX:
                self._accepted_tokens.clear()
            self._accepted_tokens.add(_digest(metadata))

    def _warn(self, target: Target, why: str) -> None:
        if time.monotonic() >= self._warn_at_s:
            self._warn_at_s = time.monotonic() + WARN_AGAIN_S
            log.warning("cannot forward calls to %s: %s", target.endpoint, why)


def _requests(request: Any) -> bytes | RequestStream[bytes]:
    return request if isinstance(request, bytes) else RequestStream(request)


def _digest(metadata: Metadata) -> bytes:
    return hashlib.sha256(bearer_token(metadata).encode("utf-8", "replace")).digest()


async def _refuse(
    context: Context, request: bytes | RequestStream[bytes], error: Exception
) -> NoReturn:
    echo_request_id(context, metadata_of(context))
    if isinstance(request, RequestStream):
        await request.hear_first()
    await abort(context, answer(error))
    raise error
