"""Choose the node that receives a client's calls as leadership moves.

    home line    all endpoints; gRPC's health checking picks those that serve (endpoints.py)
    direct line  the one node that a NOT_LEADER answer named

    home --NOT_LEADER names a leader--> direct --it fails, or names nobody--> home, reopened
    any  --no answer in time, or NO_LEASE, and there are several endpoints--> home, reopened
    any  --a silent primary was replaced (leader_watch.py)--> home, reopened; its calls fail
    home --it connects only under another endpoint's name (server_names.py)--> home, reopened

A hung node keeps its connections and last health status, but never becomes ready on a new channel.
An abandoned channel closes when its last call ends.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, cast
from weakref import WeakSet

import grpc

from exchange.api.v1.order_service_pb2 import OrderChannelResponse
from exchange.cancellation import cancel_until_done
from exchange.client.channel.gateway_link import GatewayLinkDialer
from exchange.client.channel.order_channel import (
    ORDER_CHANNEL,
    Metadata,
    OrderChannel,
    RpcError,
    rpc_error,
)
from exchange.client.errors import Fault, UnavailableError
from exchange.client.transport.connection_diagnosis import (
    CLOSED,
    OTHER_NAME,
    UNHEALTHY,
    tls_fault,
    what_it_wants,
)
from exchange.client.transport.endpoints import (
    Tls,
    addresses_of,
    first_outside,
    needs_resolving,
    open_channel,
    parse_endpoints,
    target_of,
)
from exchange.client.transport.leader_watch import Listener, Takeover, watch_leader
from exchange.client.transport.server_names import first_to_connect, one_per_host
from exchange.rpc.catalogue import stub_class

NOT_LEADER, NO_LEASE = "NOT_LEADER", "NO_LEASE"
MOVED_REASONS = frozenset({NOT_LEADER, "STOPPING", "NODE_FENCED", "JOINING"})
DIRECT_S = 0.5
"""Connection timeout for the leader named in a redirect."""

HEALTH_CHECK = "/grpc.health.v1.Health/Check"
PROBLEM_S = 0.2
"""Timeout of the diagnostic health check; a failed channel reports its error immediately."""

RESOLVE_S = 1.0
"""Shortest time between two lookups of the host names."""

LOOK_S = 0.1
SURE_LOOKS = 3
"""Failed connection checks, at most LOOK_S apart, before probing the node's TLS requirements."""

GONE_CODES = frozenset({"UNAVAILABLE", "CANCELLED", "DEADLINE_EXCEEDED", "UNKNOWN", "INTERNAL"})
SILENT_REASONS = frozenset({"DEADLINE_EXCEEDED", "STREAM_SILENT", "LOGON_SILENT", "SESSION_SILENT"})
SILENT = Fault("UNAVAILABLE", "SESSION_SILENT", "the node owed answers and gave none")
REPLACED = Fault("UNAVAILABLE", "NODE_REPLACED", "the node is silent, and another one leads now")


class NeverConnects(Exception):
    """A permanent connection failure, such as a TLS mismatch; the message gives the cause."""


class NodeConnection:
    """A client's gRPC connection: the channel, its stubs, and the calls that run on it.

    Attributes:
        was_replaced: its calls were cancelled, because the primary is another node now.
        has_orders: an order command has been sent on it.
        order_channels: the newest one for each set of credentials.
    """

    def __init__(
        self,
        connect: Callable[..., Any],
        *,
        is_direct: bool,
        host: str = "",
        cluster: Sequence[str] = (),
    ) -> None:
        self.open, self.host, self._cluster = connect, host, tuple(cluster)
        self.channel: grpc.aio.Channel = connect()
        self.is_direct = is_direct
        self.was_replaced = self.has_orders = False
        self.order_channels: dict[Metadata, OrderChannel] = {}
        self._stubs: dict[str | type, Any] = {}
        self._calls: dict[Any, int] = {}
        self._is_left = False
        self._closing: asyncio.Task[None] | None = None

    def stub(self, name: str | type) -> Any:
        """The stub of a service's name, or of a generated stub class."""
        if name not in self._stubs:
            self._stubs[name] = (stub_class(name) if isinstance(name, str) else name)(self.channel)
        return self._stubs[name]

    def open_order_channel(
        self,
        metadata: Metadata,
        on_silent: Callable[[], None] | None,
        dialer: GatewayLinkDialer | None = None,
    ) -> OrderChannel:
        """Start an order channel."""
        method: Any = self.channel.stream_stream(
            ORDER_CHANNEL, None, OrderChannelResponse.FromString
        )
        call = method(metadata=metadata)
        self.hold(call)
        dial = partial(dialer.connect, self._cluster, self.host, call.done) if dialer else None
        opened = OrderChannel(call, on_silent, self._why_cancelled, dial)
        self.order_channels[metadata] = opened
        opened.is_retired = self._is_left
        return opened

    def hold(self, call: Any) -> None:
        """Stay open until `call` has ended."""
        self._calls[call] = 0
        call.add_done_callback(self._ended)

    def led_in(self, call: Any, epoch: int) -> None:
        """Note the epoch of the primary that answers a call."""
        if call in self._calls:
            self._calls[call] = epoch

    def leave(self) -> None:
        """Retire the connection: it closes once its running calls end."""
        self._is_left = True
        for order_channel in self.order_channels.values():
            order_channel.is_retired = True
        self._close_if_unused()

    def replace(self, epoch: int) -> None:
        """Cancel the calls that may be on a primary from before `epoch`."""
        self.was_replaced = True
        for call in [call for call, known in self._calls.items() if known < epoch]:
            call.cancel()

    async def close(self) -> None:
        """End all calls."""
        self.was_replaced = False
        await self.channel.close()
        for order_channel in self.order_channels.values():
            await order_channel.finished()

    def _why_cancelled(self) -> RpcError | None:
        return (
            rpc_error(grpc.StatusCode.UNAVAILABLE, REPLACED.message) if self.was_replaced else None
        )

    def _ended(self, call: object) -> None:
        del self._calls[call]
        self._close_if_unused()

    def _close_if_unused(self) -> None:
        if self._is_left and not self._calls and self._closing is None:
            loop = asyncio.get_running_loop()
            self._closing = loop.create_task(self.channel.close(), name="close-channel")


class ClusterRoute:
    """Keeps a client's connections to a cluster, and selects the one to the current primary.

    Use it from one event loop.

    Args:
        endpoints: as `parse_endpoints` gives them.
        tls: None = without TLS.
        health_service: go to nodes that serve this service; "" = to any that runs. With a single
            endpoint there is nothing to choose, so it is asked whatever it says.
        keeps_inside: never follow a leader to another machine.
    """

    def __init__(
        self,
        endpoints: Sequence[str],
        tls: Tls | None,
        health_service: str,
        *,
        keeps_inside: bool = False,
    ) -> None:
        self._endpoints = endpoints
        self._keeps_inside = keeps_inside
        self._tls = tls
        self._health_service = health_service if len(endpoints) > 1 else ""
        self._direct_to = ""
        self._lines: WeakSet[NodeConnection] = (
            WeakSet()
        )  # a retired line lives as long as its calls
        self._stop_watching: Callable[[], list[asyncio.Task[None]]] | None = None
        self._listeners: list[Listener] = []
        self._target = target_of(endpoints)
        self._resolving: asyncio.Task[None] | None = None
        self._names = one_per_host(endpoints) if tls else [endpoints[0]]
        self._name = endpoints[0]
        self._naming: asyncio.Task[None] | None = None
        self._credentials = tls and tls.current()
        self._others: dict[tuple[str, ...], ClusterRoute] = {}
        self.current = self._home()

    def to(self, endpoints: tuple[str, ...], health_service: str = "") -> ClusterRoute:
        """A route to other servers with the same TLS settings. It closes with this one."""
        if self._keeps_inside and (outside := first_outside(endpoints)):
            raise ValueError(f"{outside} is another machine; a token is sent there only with TLS")
        key = (health_service, *endpoints)
        if key not in self._others:
            route = ClusterRoute(
                endpoints, self._tls, health_service, keeps_inside=self._keeps_inside
            )
            self._others[key] = route
        return self._others[key]

    @property
    def has_choice(self) -> bool:
        """Whether another node can be asked when one does not answer."""
        return len(self._endpoints) > 1

    def stub(self, name: str | type) -> Any:
        """Return a stub that sends each call over the connection current at that time."""
        return cast("Any", _RoutedStub(self, name))

    def watch_leader(self, listener: Listener | None = None) -> None:
        """From now on, leave a silent primary as soon as it is replaced, and tell `listener`."""
        if listener is not None:
            self._listeners.append(listener)
        if self._stop_watching is None and self._health_service:
            self._stop_watching = watch_leader(tuple(self._endpoints), self._tls, self._on_takeover)

    def _on_takeover(self, takeover: Takeover) -> None:
        lines = list(self._lines)
        self._go(self._home())
        for line in lines:
            line.replace(takeover.epoch)
        for listener in self._listeners:
            listener(takeover)

    def renew(self) -> bool:
        """Go to a new line if the TLS files have changed. Returns whether they have."""
        before, self._credentials = self._credentials, self._tls and self._tls.current()
        if before != self._credentials:
            self._go(self._home())
        return before != self._credentials

    def on_fault(self, fault: Fault, line: NodeConnection) -> None:
        """Switch connections if `fault` calls for it; faults on retired lines are ignored."""
        if line is not self.current or self.renew():
            return
        leader = fault.metadata.get("leader_endpoint", "") if fault.reason == NOT_LEADER else ""
        if leader and self._keeps_inside and first_outside([leader]):
            leader = ""
        if leader and leader != self._direct_to:
            self._go(self._direct(leader))
        elif (self.has_choice and fault.reason == NO_LEASE) or (
            self._leads_nowhere(fault) if line.is_direct else self._is_silent(fault)
        ):  # an order channel would stay there
            self._go(self._home())

    @property
    def is_ready(self) -> bool:
        """Whether the current line is connected."""
        return self.current.channel.get_state() is grpc.ChannelConnectivity.READY

    async def ready(self, deadline: float) -> None:
        """Return once the current line is connected.

        Raises:
            TimeoutError: still not connected at `deadline`.
            NeverConnects: a TLS error that retrying cannot fix.
        """
        loop = asyncio.get_running_loop()
        while True:
            line = self.current
            if line.channel.get_state(try_to_connect=True) is grpc.ChannelConnectivity.READY:
                return
            at_most = min(deadline, loop.time() + DIRECT_S) if line.is_direct else deadline
            try:
                async with asyncio.timeout_at(at_most):
                    await self._connected(line)
            except TimeoutError:
                if not line.is_direct:
                    raise
                if line is self.current:
                    self._go(self._home())
                if loop.time() >= deadline:
                    raise
            except grpc.aio.UsageError:
                if line is self.current:
                    raise
                continue  # another task left this line meanwhile, and it closed
            else:
                if line is self.current:
                    return

    async def _connected(self, line: NodeConnection) -> None:
        looks, began = 0, time.monotonic()
        while line is self.current and not self.renew():
            state = line.channel.get_state(try_to_connect=True)
            if state is grpc.ChannelConnectivity.READY:
                return
            if needs_resolving(self._endpoints) and (not self._resolving or self._resolving.done()):
                self._resolving = asyncio.create_task(self._resolve(), name="resolve")
            has_failed = state is grpc.ChannelConnectivity.TRANSIENT_FAILURE
            is_late = not line.is_direct and (has_failed or time.monotonic() > began + LOOK_S)
            if is_late and len(self._names) > 1 and (not self._naming or self._naming.done()):
                self._naming = asyncio.create_task(self._find_name(line), name="find-name")
            if has_failed and not line.is_direct:
                looks += 1
                if why := await self._tls_fault(looks):
                    raise NeverConnects(why)
            with suppress(TimeoutError):
                async with asyncio.timeout(LOOK_S):
                    await line.channel.wait_for_state_change(state)

    async def _resolve(self) -> None:
        """Follow host names that have moved or come back, without blocking the event loop."""
        with suppress(UnavailableError, ValueError):  # keep the last addresses that were usable
            target = await asyncio.to_thread(target_of, self._endpoints)
            if target != self._target:
                self._target = target
                self._go(self._home())
        await asyncio.sleep(RESOLVE_S)

    async def _find_name(self, line: NodeConnection) -> None:
        names = sorted(self._names, key=self._name.__ne__)
        name = await first_to_connect(names, line.open)
        is_ready = self.current.channel.get_state() is grpc.ChannelConnectivity.READY
        if name not in {"", self._name} and not is_ready:
            self._name = name
            self._go(self._home())

    async def _probe(self, endpoints: Sequence[str], *, waits: bool, **options: Any) -> str:
        async with open_channel(endpoints, self._tls, health_service="", **options) as channel:
            return await _ask(channel, waits=waits)

    async def _own_problem(self) -> str:
        """The error text of the current line, unless that is only about another node's name."""
        problem = await _ask(self.current.channel, waits=False)
        if len(self._names) > 1 and tls_fault(problem) == OTHER_NAME:
            each = (self._probe([x], waits=False, authority_of=[x]) for x in self._endpoints)
            return next(filter(tls_fault, await asyncio.gather(*each)), "")
        return problem

    # A TLS error is not fatal while any node answers: another node can still take over.
    async def _tls_fault(self, looks: int) -> str:
        problem = await self._own_problem()
        why = tls_fault(problem)
        if CLOSED in problem and looks == SURE_LOOKS:  # a stopping node also closes it, but once
            why = await what_it_wants(addresses_of(self._endpoints), has_tls=self._tls is not None)
        if why and self._health_service and await self.problem() == UNHEALTHY:
            return ""
        return why

    async def problem(self) -> str:
        """Return gRPC's error text for the current connection failure; "" if unknown."""
        if self._health_service:
            probe = partial(self._probe, self._endpoints, waits=True, target=self._target)
            if "" in await asyncio.gather(*(probe(authority_of=[one]) for one in self._names)):
                return UNHEALTHY
        return await self._own_problem()

    async def close(self) -> None:
        """End all calls and close every line."""
        if self._resolving:
            cancel_until_done(self._resolving)
        stop, self._stop_watching = self._stop_watching, list  # and never start again
        ending = stop() if stop else []
        if self._naming and cancel_until_done(self._naming):
            ending.append(self._naming)
        await asyncio.gather(*(line.close() for line in self._lines))
        if ending:
            await asyncio.wait(ending)
        await asyncio.gather(*(route.close() for route in self._others.values()))

    @staticmethod
    def _leads_nowhere(fault: Fault) -> bool:
        if fault.is_of_exchange:  # NO_LEASE and the like: it leads, or will in a moment
            return fault.reason in MOVED_REASONS
        return fault.code in GONE_CODES

    def _is_silent(self, fault: Fault) -> bool:
        return self.has_choice and not fault.is_of_exchange and fault.reason in SILENT_REASONS

    def _go(self, line: NodeConnection) -> None:
        left, self.current = self.current, line
        left.leave()

    def _home(self) -> NodeConnection:
        self._direct_to = ""
        return self._open(self._endpoints, self._health_service, is_direct=False)

    def _direct(self, endpoint: str) -> NodeConnection:
        self._direct_to = endpoint
        return self._open(parse_endpoints(endpoint), "", is_direct=True)

    def _open(self, endpoints: Sequence[str], service: str, *, is_direct: bool) -> NodeConnection:
        named = endpoints[0] if is_direct else self._name
        connect = partial(
            open_channel,
            endpoints,
            self._tls,
            health_service=service,
            target="" if is_direct else self._target,
            authority_of=[named] if len(endpoints) > 1 else (),
        )
        host = named.rpartition(":")[0].strip("[]")
        line = NodeConnection(connect, is_direct=is_direct, host=host, cluster=self._endpoints)
        self._lines.add(line)
        return line


def is_cancelled() -> bool:
    """Return whether this task is being cancelled, as opposed to just its gRPC call."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


async def _ask(channel: grpc.aio.Channel, *, waits: bool) -> str:
    ask: Any = channel.unary_unary(HEALTH_CHECK)
    try:
        await ask(b"", timeout=PROBLEM_S, wait_for_ready=waits)
    except grpc.aio.AioRpcError as error:
        return error.details() or error.code().name
    except asyncio.CancelledError:
        if is_cancelled():
            raise
        return grpc.StatusCode.CANCELLED.name  # another task closed the channel
    return ""


class _RoutedStub:
    """A gRPC stub proxy that forwards each method to the client's current connection."""

    def __init__(self, route: ClusterRoute, name: str | type) -> None:
        self._route = route
        self._name = name

    def __getattr__(self, method: str) -> Any:
        return _RoutedMethod(self._route, self._name, method)


class _RoutedMethod(NamedTuple):
    """An RPC bound to a cluster's route. Its names let a client send it to another shard."""

    route: ClusterRoute
    stub: str | type
    name: str

    def __call__(self, *args: Any, **options: Any) -> Any:
        line = self.route.current
        begun = getattr(line.stub(self.stub), self.name)(*args, **options)
        line.hold(begun)
        return begun
