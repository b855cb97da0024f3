"""A service's own gRPC server, with the node's dispatcher, permissions and limits."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

import grpc
from google.protobuf.descriptor import MethodDescriptor, ServiceDescriptor
from grpc_health.v1 import health, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2_grpc
from prometheus_client import CollectorRegistry

from exchange.api.v1.runtime_service_pb2 import ForwardingOffer
from exchange.client import ClientError, OutcomeUnknownError, OverloadedError, UnavailableError
from exchange.config.node_config import NodeConfig
from exchange.errors import ClientFault, NotServing, OperatorFault, Overloaded
from exchange.rpc.access.access_log import AccessLog
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.access.call_source import CallSources
from exchange.rpc.access.principal import NOBODY
from exchange.rpc.access.tls.served_certificates import ServedCertificates
from exchange.rpc.account_scope import AccountScope
from exchange.rpc.call import Call, Handler, Policy
from exchange.rpc.dispatch import Dispatcher
from exchange.rpc.metrics import CallMetrics
from exchange.rpc.reflection_service import ReflectionService
from exchange.rpc.server_options import LAST_WORDS_S, connection_calls, server_options
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.steady_server import build_server
from exchange.services.runtime.access.approvals import ServiceApprovals
from exchange.services.runtime.access.authentication import (
    RECHECK_S,
    Authentication,
    CredentialVerifier,
)
from exchange.services.runtime.access.database_health import DatabaseHealth
from exchange.services.runtime.settings import Settings
from exchange.services.runtime.shard import Shard

if TYPE_CHECKING:
    from exchange.services.runtime.state.store import Store


class GrpcHostContext(Protocol):
    """What a service's gRPC server needs from the context of that service."""

    settings: Settings
    metrics: CollectorRegistry
    access_log: AccessLog
    auth: Authentication
    home: Shard
    stores: list[Store]

    def fail(self, error: BaseException) -> None:
        """End this run of the service."""


class GrpcHost(grpc.aio.ServerInterceptor):
    """A service's own gRPC server on one port, with permissions and limits as on a node."""

    def __init__(
        self,
        ctx: GrpcHostContext,
        verifier: CredentialVerifier,
        apis: Sequence[tuple[ServiceDescriptor, object]],
        policies: Sequence[Policy] = (),
    ) -> None:
        self._ctx, self._verifier = ctx, verifier
        defaults, tls = NodeConfig(data_dir=""), ctx.settings.tls
        limits = defaults.limits
        callers = CallLimiter(calls_max=limits.calls, caller_calls_max=limits.caller_calls)
        self._certificates = ServedCertificates(tls) if tls.certificate_file else None
        self._shutdown, self._health = Shutdown(), DatabaseHealth(callers, ctx.stores)
        self._server = build_server(server_options(defaults), [self])
        self._sources = CallSources(needs_certificate=bool(tls.client_ca_file))
        self._connection_calls = connection_calls(defaults)
        self._dispatcher = Dispatcher(
            verifier.authenticator,
            CallMetrics(ctx.metrics),
            self._shutdown,
            callers,
            access_log=ctx.access_log,
            fail=ctx.fail,
            deadline_s_max=limits.deadline_s_max,
            message_bytes_max=limits.message_bytes,
            sources=self._sources,
            edition=lambda: verifier.reference.directory.edition,
        )
        self._approvals = ServiceApprovals(ctx.home, lambda: ctx.auth.is_open)
        for descriptor, servicer in apis:
            # Errors are relayed twice: of the handler, which also runs after an approval, and
            # of holding the request.
            approvals = partial(self._approvals.policy, servicer)
            self._dispatcher.add_to(
                self._server,
                descriptor,
                servicer,
                policies=(_relay_errors, approvals, _relay_errors, AccountScope(), *policies),
            )
            self._health.set(descriptor.full_name, healthy=True)
        health_pb2_grpc.add_HealthServicer_to_server(self._health, self._server)
        names = [*(descriptor.full_name for descriptor, _ in apis), health.SERVICE_NAME]
        reflection = ReflectionService(names, callers)
        reflection_pb2_grpc.add_ServerReflectionServicer_to_server(reflection, self._server)

    async def intercept_service(
        self,
        continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Any]],
        handler_call_details: grpc.HandlerCallDetails,
    ) -> Any:
        """Let a credential that was issued a moment ago arrive before it is checked."""
        if self._verifier.keys.may_be_behind(dict(handler_call_details.invocation_metadata)):
            await self._ctx.auth.catch_up()
        return await continuation(handler_call_details)

    async def start(self, address: str) -> int:
        """Listen; returns the port."""
        try:
            if self._certificates is None:
                port = self._server.add_insecure_port(address)
            else:
                port = self._server.add_secure_port(address, self._certificates.of_port())
        except RuntimeError as error:
            raise OperatorFault(f"cannot listen on {address}; change grpc_listen") from error
        await self._server.start()
        return port

    def forwarding_offer(self) -> ForwardingOffer:
        """What a node needs to forward calls to this port."""
        return ForwardingOffer(
            token=self._sources.token(),
            certificate=self._certificates.certificate if self._certificates else b"",
            connection_calls=self._connection_calls,
        )

    async def keep_checking(self) -> None:
        """End the streams of revoked callers and reload certificates, until cancelled."""
        while True:
            await asyncio.sleep(RECHECK_S)
            self._dispatcher.streams.ask_again(lambda principal: bool(principal.name))
            if self._certificates is not None:
                self._certificates.alarm(time.time())  # the runner raises it, for all listeners

    async def carry_out_approved(self) -> None:
        """Run the requests that a second person approves, until cancelled."""
        await self._approvals.keep_carrying_out(Call(NOBODY, self._shutdown))

    async def stop(self) -> None:
        self._health.end()
        self._shutdown.begin()
        await self._server.stop(LAST_WORDS_S)
        await self._shutdown.settled(RECHECK_S)


def _relay_errors(method: MethodDescriptor, handler: Handler) -> Handler:
    """Pass on what the cluster answered to a servicer's own call, instead of INTERNAL."""

    async def relay(request: Any, call: Call) -> Any:
        try:
            return await handler(request, call)
        except OverloadedError as error:
            raise Overloaded(error.reason, error.message) from error
        except (UnavailableError, OutcomeUnknownError) as error:
            raise NotServing(error.reason, error.message) from error
        except ClientError as error:
            if not error.fault.is_of_exchange:
                raise
            raise ClientFault(error.reason, error.message, field=error.field) from error

    return handler if method.server_streaming else relay
