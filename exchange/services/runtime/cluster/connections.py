"""A process's connections to the cluster: heartbeats to each node, and streams from any of them."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncGenerator, Callable, Container, Sequence
from contextlib import aclosing, suppress
from pathlib import Path
from typing import Any

import grpc

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub, RuntimeServiceStub
from exchange.client import AsyncClient, ClientError, TlsFiles
from exchange.client.errors import error_of, read_fault
from exchange.client.feeds.events import EventCursor, Page
from exchange.client.transport.leader_watch import Takeover
from exchange.client.transport.shard_directory import ShardDirectory
from exchange.client.transport.streams import SEQ_NOT_AVAILABLE, CallEndedError, read_message
from exchange.errors import OperatorFault
from exchange.files.text import read_secret
from exchange.services.runtime.settings import ClusterAccess, Settings

log = logging.getLogger("lockstep.services")

OPERATOR = "services"
PRIMARY, STANDBY = "primary", "standby"
HEARTBEAT_S = 1.0
HEARTBEAT_TIMEOUT_S = 3.0
ARBITER_S = 30.0
RETRY_S = 0.1
RENEW_MS = 25
"""A stream that pauses longer is opened again for an awaited event, at most this often."""
DOWN_S = 3.0
"""A shard without a primary for longer than a failover takes counts as down."""
REFUSED = frozenset({"UNAUTHENTICATED", "PERMISSION_DENIED"})
FINAL = frozenset({"OUT_OF_RANGE", "FAILED_PRECONDITION", "INVALID_ARGUMENT", "UNIMPLEMENTED"})


class NodeMonitor:
    """A service process's connection to one node, with its heartbeat.

    `role` is "" while the node does not answer, and `problem` says why.

    Attributes:
        revoked: issuer and serial number of the certificates that it last reported as revoked.
    """

    def __init__(self, client: AsyncClient) -> None:
        self.client = client
        self.role = self.name = ""
        self.problem = "no answer yet"
        self.is_refused = False
        self.due = asyncio.Event()
        self.revoked: frozenset[tuple[bytes, int]] = frozenset()
        self._revocations_version = ""
        self._streams: set[Any] = set()

    def stream(self, method: str, request: object) -> AsyncGenerator[Any]:
        """The messages of an EventService stream, until the node or its heartbeat fails.

        Raises ClientError if asking this node again would not help.
        """
        return self._messages(self._call(method, request))

    async def events(self, cursor: EventCursor) -> AsyncGenerator[Any]:
        """As `stream`, for a cursor that the caller advances with each message."""
        is_renewed = True

        def renew() -> None:
            nonlocal is_renewed
            pauses = max(request.linger_ms, request.quiet_ms) > RENEW_MS
            # Each call gets as far as it was asked to, so that constant hurry still makes progress.
            if pauses and cursor.is_awaited and cursor.position.seq >= request.awaited_seq:
                is_renewed = True
                call.cancel()

        while is_renewed and self.role:
            request, is_renewed, began = cursor.request(), False, time.monotonic()
            call, cursor.on_hurry = self._call("SubscribeEvents", request), renew
            try:
                async with aclosing(self._messages(call)) as messages:
                    async for message in messages:
                        yield message
                        renew()
            finally:
                cursor.on_hurry = None
            if is_renewed:
                await asyncio.sleep(began + RENEW_MS / 1000 - time.monotonic())

    def _call(self, method: str, request: object) -> Any:
        stub = self.client.line.stub(EventServiceStub)
        return getattr(stub, method)(request, metadata=self.client.metadata)

    async def _messages(self, call: Any) -> AsyncGenerator[Any]:
        self._streams.add(call)
        try:
            with suppress(CallEndedError):
                while (message := await read_message(call)) is not None:
                    yield message
        except grpc.aio.AioRpcError as error:
            fault = read_fault(error)
            if fault.code in FINAL:
                raise error_of(fault) from None
            self.due.set()
        finally:
            self._streams.discard(call)
            call.cancel()

    def drop(self) -> None:
        """End its streams, and count it as unavailable until it answers a heartbeat."""
        if self.role:
            log.info("node %s is unavailable: %s", self.client.endpoints[0], self.problem)
        self.role = ""
        for call in self._streams:
            call.cancel()

    async def heartbeat(self, request: pb.HeartbeatRequest) -> pb.HeartbeatResponse | None:
        """Send one heartbeat; None if it failed."""
        self.client.renew_tls()
        stub = self.client.line.stub(RuntimeServiceStub)
        request.revocations_version = self._revocations_version
        try:
            answer: pb.HeartbeatResponse = await stub.Heartbeat(
                request, metadata=self.client.metadata, timeout=HEARTBEAT_TIMEOUT_S
            )
        except grpc.aio.AioRpcError as error:
            fault = read_fault(error)
            self.problem, self.is_refused = (
                f"{fault.reason}: {fault.message}",
                fault.code in REFUSED,
            )
            self.drop()
            return None
        self.role, self.problem, self.is_refused = answer.role, "", False
        self.name = answer.header.node
        if answer.revocations_version != request.revocations_version:
            self._revocations_version = answer.revocations_version
            self.revoked = frozenset(
                (one.issuer, int(serial, 16))
                for one in answer.revoked
                for serial in one.serial_numbers
            )
        return answer


def client_tls(access: ClusterAccess) -> TlsFiles | None:
    """The credentials that `[cluster]` names. Raises OperatorFault."""
    files = access.ca_file, access.key_file, access.certificate_file
    return TlsFiles(*files, prefix="cluster.") if any(files) else None


class ClusterConnection:
    """A service process's connections to all nodes of one cluster.

    It raises OperatorFault for unusable endpoints or credentials files.

    Attributes:
        lock_id: distinguishes the holders of leases and commit counts, also among clones.
        client: follows the primary.
        shard_directory: shared by its clients, so that a new one can route while home is down.
        covering: the services that use this cluster, but report their health to the home shard.
        forwarding_offers: give the current offer of each service's gRPC port.
        latest: the last answer of the primary, or of another node while there is none.
        ouch_endpoint: of the last primary that answered; no other node accepts logins.
        link_problems: `GatewayLinkDialer.problems` of all its clients.
        access_due: set to send the process's access events without waiting for the next period.
    """

    def __init__(self, settings: Settings, instance: str, lock_id: str = "") -> None:
        self.instance, self.lock_id = instance, lock_id
        self.shard_directory = ShardDirectory()
        self.latest = pb.HeartbeatResponse()
        self.ouch_endpoint = ""
        self.on_tokens: Callable[[pb.HeartbeatResponse], None] = lambda _: None
        self.statuses: Callable[[], list[pb.ServiceStatus]] = list
        self.covering: list[str] = []
        self.forwarding_offers: dict[str, Callable[[], pb.ForwardingOffer]] = {}
        self.link_problems: dict[tuple[str, ...], str] = {}
        self.access_due = asyncio.Event()
        access = settings.cluster
        self._endpoints = settings.endpoints
        self._leaderless_at: float | None = time.monotonic()
        self._token = read_secret(Path(access.token_file)) if access.token_file else None
        self.tls = client_tls(access)
        self._operator = None if self._token or access.certificate_file else OPERATOR
        try:
            self.client = self.connect()
            self.reader = self.connect(followers=True)
        except ValueError as error:
            raise OperatorFault(str(error)) from error
        self.nodes = [NodeMonitor(self.connect([endpoint])) for endpoint in self.client.endpoints]
        self.client.watch_leader(self._on_takeover)

    def _on_takeover(self, takeover: Takeover) -> None:
        nodes = {node.client.endpoints[0]: node for node in self.nodes}
        nodes[takeover.silent].problem = "it is silent, and another node leads"
        nodes[takeover.silent].drop()
        nodes[takeover.successor].due.set()

    def connect(
        self, endpoints: Sequence[str] = (), *, followers: bool = False, routed: bool = False
    ) -> AsyncClient:
        """A new connection with the process's credentials."""
        client = AsyncClient(
            endpoints or self._endpoints,
            operator=self._operator,
            token=self._token,
            tls=self.tls,
            followers=followers,
            routed=routed,
            units="raw",
        )
        client.shard_directory, client.uses_link = self.shard_directory, True
        client.dialer.problems = self.link_problems
        return client

    @property
    def connected(self) -> bool:
        """Whether any data node answers."""
        return any(node.role for node in self.nodes)

    @property
    def has_primary(self) -> bool:
        """Whether a node answers as the primary."""
        return any(node.role == PRIMARY for node in self.nodes)

    @property
    def is_down(self) -> bool:
        """Whether there has been no primary for DOWN_S."""
        return self._leaderless_at is not None and time.monotonic() > self._leaderless_at + DOWN_S

    def ranked(self, preferred: str) -> list[NodeMonitor]:
        """The nodes that answer: those of a role first, a DR site last."""
        live = [node for node in self.nodes if node.role]
        return sorted(live, key=lambda n: (n.role != preferred, n.role not in {PRIMARY, STANDBY}))

    def report_soon(self) -> None:
        """Send the next heartbeats without waiting."""
        for node in self.nodes:
            node.due.set()

    async def report(self) -> None:
        """Send heartbeats to the nodes that answer, and wait for them."""
        await asyncio.gather(*map(self._heartbeat, self.ranked(PRIMARY)))

    async def keep_reporting(self, node: NodeMonitor) -> None:
        """Send heartbeats to one node until cancelled."""
        while True:
            node.due.clear()
            await self._heartbeat(node)
            await asyncio.sleep(RETRY_S)
            period_s = ARBITER_S if "NODE_HAS_NO_MARKET" in node.problem else HEARTBEAT_S
            with suppress(TimeoutError):
                async with asyncio.timeout(period_s - RETRY_S if self.connected else RETRY_S):
                    await node.due.wait()

    async def pages(self, cursor: EventCursor, preferred: str) -> AsyncGenerator[Page]:
        """The event stream, from whichever node has it. Waits out any outage.

        Raises ClientError if the primary and all other reachable nodes refuse the position.
        """
        while True:
            nodes, refusals = list[NodeMonitor](), dict[NodeMonitor, ClientError]()
            while node := next((one for one in self.ranked(preferred) if one not in nodes), None):
                nodes.append(node)
                began = time.monotonic()
                try:
                    async with aclosing(node.events(cursor)) as stream:
                        is_first = True
                        async for message in stream:
                            yield cursor.page(message)
                            may_leave = not is_first and not message.fragment
                            if may_leave and self._has_better(node, preferred, refusals):
                                break
                            is_first = False
                except ClientError as error:
                    refusals[node] = error
                if time.monotonic() > began + HEARTBEAT_S:  # the nodes tried before may be back
                    nodes = [one for one in nodes if one is node or one in refusals]
            has_primary = any(node.role == PRIMARY for node in nodes)
            if len(refusals) == len(nodes) and (has_primary or len(nodes) == len(self.nodes)):
                refusal = refusals[max(nodes, key=lambda node: node.role == PRIMARY)]
                is_behind = refusal.reason == SEQ_NOT_AVAILABLE and cursor.position.seq > int(
                    refusal.fault.metadata.get("newest_seq", "0")
                )
                if has_primary or not is_behind:  # a follower may only be lagging
                    raise refusal
            await asyncio.sleep(RETRY_S)

    def _has_better(
        self, node: NodeMonitor, preferred: str, refused: Container[NodeMonitor]
    ) -> bool:
        """A DR node serves only through an outage: once it is cut off, it still answers."""
        roles = {PRIMARY, STANDBY, preferred}
        return node.role not in roles and any(
            other.role in roles and other not in refused for other in self.nodes
        )

    async def archived_pages(self, cursor: EventCursor) -> AsyncGenerator[Page]:
        """The events after a position that a node can replay from its archive; maybe none.

        Raises ClientError if an archive cannot be read now, or is of another market.
        """
        start = cursor.position
        answered: set[NodeMonitor] = set()
        problems: list[ClientError] = []
        while cursor.position == start and (
            not answered or any(node not in answered for node in self.ranked(STANDBY))
        ):
            if node := next((one for one in self.ranked(STANDBY) if one not in answered), None):
                request = pb.ReplayEventsRequest(events=cursor.request())
                try:
                    async with aclosing(node.stream("ReplayEvents", request)) as stream:
                        async for message in stream:
                            if message.HasField("page"):
                                yield cursor.page(message.page)
                            else:
                                answered.add(node)
                except ClientError as error:
                    answered.add(node)
                    log.warning("node %s: %s", node.client.endpoints[0], error.message)
                    if error.reason != SEQ_NOT_AVAILABLE and error.fault.code != "UNIMPLEMENTED":
                        problems.append(error)
            if node not in answered:
                await asyncio.sleep(RETRY_S)
        if problems and cursor.position == start:
            raise problems[0]

    async def close(self) -> None:
        """Deregister and disconnect."""
        self.statuses, self.covering = list, []
        await asyncio.gather(*map(self._deregister, self.nodes))
        for client in (self.client, self.reader, *(node.client for node in self.nodes)):
            await client.close()

    async def _deregister(self, node: NodeMonitor) -> None:
        """Wait out a moment without lease: a node that misses this takes the process for lost."""
        deadline = time.monotonic() + DOWN_S
        if node.role:
            await self._heartbeat(node)
        while node.problem.startswith("NO_LEASE") and time.monotonic() < deadline:
            await self._heartbeat(node)
            await asyncio.sleep(RETRY_S)

    async def _heartbeat(self, node: NodeMonitor) -> None:
        known = self.latest
        request = pb.HeartbeatRequest(
            instance=self.instance,
            services=self.statuses(),
            tokens_version=known.tokens_version,
            covering=self.covering,
            forwarding_offers={name: offer() for name, offer in self.forwarding_offers.items()},
        )
        answer = await node.heartbeat(request)
        if answer is not None and answer.role == PRIMARY:
            self.ouch_endpoint = answer.ouch_endpoint
        self._leaderless_at = None if self.has_primary else self._leaderless_at or time.monotonic()
        if answer is not None and known is self.latest and node is self.ranked(PRIMARY)[0]:
            self.latest = answer
            if (answer.auth_mode, answer.tokens_version) != (known.auth_mode, known.tokens_version):
                self.on_tokens(answer)
