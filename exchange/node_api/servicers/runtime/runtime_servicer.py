"""RuntimeService: the service registry, leases, and help for gateways.

Heartbeats and lease renewals stay in memory, so idle services add nothing to the log. Only a
change of a lease's holder is replicated.
"""

from __future__ import annotations

import asyncio
import hmac
import time
from bisect import insort
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from itertools import groupby
from operator import itemgetter

from exchange.alarms.raised import alarms_of_service
from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.config.installed_services import service_names
from exchange.errors import invalid
from exchange.feeds.readers.lag import lag_events
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import CONSUMERS, LEASES
from exchange.node_api.forwarding.ports import ServiceCopy
from exchange.rpc.access.access_gaps import gap_event
from exchange.rpc.access.auth import TokenAuthenticator
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.access.identities import invalid_token, predates_fork
from exchange.rpc.access.permissions import Permission, allows
from exchange.rpc.call import Call
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.sequencer.ports import PRIMARY

LOST_S = 10.0
SILENT_S = 30.0
"""After this long without a heartbeat, a process's unsent access events count as lost."""

START_S = 10.0
"""Services get this long to report to a node that has just started."""

FORGET_S = 600.0
LEASE_S = 10.0
INSTANCES_MAX = 1000
REPORT_EVENTS_MAX = 1000


def consumer_positions(records: Records) -> dict[str, int]:
    """The last stored event of each registered consumer; 0, which keeps all, if unreadable."""
    names = [name for name, _ in records.items(CONSUMERS)]
    return {name: records.decoded_or(CONSUMERS, name, int, 0) or 0 for name in names}


class RuntimeServicer:
    """The gRPC servicer for services' heartbeats, registry and leases."""

    def __init__(
        self,
        core: Core,
        credentials: NodeCredentials,
        ouch: Callable[[], str],
        expected: Sequence[str] = (),
    ) -> None:
        self._expected, self._installed = expected, service_names()
        self._started_at = time.monotonic()
        self._covered_at: dict[str, float] = {}
        self.gateway_heartbeats = 0
        self._ouch = ouch
        self._core = core
        self._credentials = credentials
        self._instances: dict[str, tuple[float, list[pb.ServiceStatus]]] = {}
        self._offers: dict[str, Mapping[str, pb.ForwardingOffer]] = {}
        self._first_heard_at: dict[str, float] = {}
        self._recorded_until = self._heard_at = self._hearing_since = self._started_at
        self._renewed: dict[str, tuple[int, float]] = {}
        self._lease_change = asyncio.Lock()

    async def Heartbeat(self, request: pb.HeartbeatRequest, call: Call) -> pb.HeartbeatResponse:
        """Register a process's services, and send it the tokens and revocations that changed."""
        core, authenticator = self._core, self._credentials.keys.inner
        self._instances.pop(request.instance, None)
        self._offers.pop(request.instance, None)
        self._watch_silence()
        if len(self._instances) >= INSTANCES_MAX:
            silent_longest = next(iter(self._instances))
            del self._instances[silent_longest]
            del self._offers[silent_longest]
        for service in request.services:
            service.instance = request.instance
            if service.HasField("seq"):
                service.lag_events = lag_events(core.directory.records, service.seq, core.last_seq)
        self._covered_at.update(dict.fromkeys(request.covering[:INSTANCES_MAX], time.monotonic()))
        if request.covering or any(service.endpoints for service in request.services):
            self.gateway_heartbeats += 1
        if request.services:
            self._instances[request.instance] = time.monotonic(), list(request.services)
            self._offers[request.instance] = request.forwarding_offers
            self._note_first_heartbeat(request.instance)
        response = pb.HeartbeatResponse(
            header=response_header(core),
            role=core.role,
            last_seq=core.last_seq,
            auth_mode=authenticator.mode,
            ouch_endpoint=self._ouch(),
        )
        if isinstance(authenticator, TokenAuthenticator):
            response.tokens_version = authenticator.version
            if request.tokens_version != authenticator.version:
                for row in authenticator.rows:
                    response.tokens.add(name=row.name, role=row.role, sha256=row.sha256)
        if lists := self._credentials.revocation_lists:
            response.revocations_version = lists.version
            if request.revocations_version != lists.version:
                for issuer, numbers in groupby(sorted(lists.revoked), key=itemgetter(0)):
                    serials = [f"{serial:x}" for _, serial in numbers]
                    response.revoked.add(issuer=issuer, serial_numbers=serials)
        return response

    def _note_first_heartbeat(self, instance: str) -> None:
        """The time outlasts a clean stop, so that a restarted copy is not taken for a new one."""
        self._first_heard_at[instance] = self._first_heard_at.pop(instance, time.monotonic())
        if len(self._first_heard_at) > 2 * INSTANCES_MAX:
            del self._first_heard_at[next(iter(self._first_heard_at))]

    def _replaced(self) -> set[tuple[str, str]]:
        """The instance and name of each lost service that has a successor, as on a rebuilt host.

        That is a live copy on the same host which first reported later. It replaces one row.
        """
        now = time.monotonic()
        began_at = defaultdict[tuple[str, str], list[float]](list)
        replaced = set()
        for instance, (heard_at, services) in reversed(self._instances.items()):  # live ones first
            for row in services:
                starts = began_at[row.name, row.host]
                if now - heard_at <= LOST_S:
                    insort(starts, self._first_heard_at.get(instance, 0.0))
                elif row.host and starts and starts[-1] > heard_at:
                    starts.pop()
                    replaced.add((instance, row.name))
        return replaced

    def record_lost(self) -> None:
        """Add a `gap` to the access log for the processes that vanished without deregistering.

        Their own markers of an unclean stop may have been destroyed with their host.
        """
        lost = self._unrecorded(LOST_S)
        if not lost:
            return
        heard_at = [self._instances[instance][0] for instance in lost]
        self._recorded_until = max(heard_at)
        names = sorted({row.name for instance in lost for row in self._instances[instance][1]})
        hosts = sorted({self._instances[instance][1][0].host or instance for instance in lost})
        silent_s = time.monotonic() - min(heard_at)
        detail = (
            f"services {', '.join(names)} on {', '.join(hosts)} stopped reporting to node "
            f"{response_header(self._core).node} {silent_s:.0f} s before this record; "
            "their last access events may be lost"
        )
        self._credentials.access_log.add(gap_event(detail))

    def is_alive(self, name: str) -> bool:
        """Whether a copy of a service is active or may take over."""
        now = time.monotonic()
        return any(
            row.name == name and row.state != "failed"
            for heard_at, services in self._instances.values()
            if now - heard_at < LOST_S
            for row in services
        )

    def copies(self, name: str) -> list[ServiceCopy]:
        """The running copies of a service that have a gRPC port, the last one heard from first."""
        since = time.monotonic() - LOST_S
        return [
            ServiceCopy(row.endpoints["grpc"], row.host, self._offers[instance].get(name))
            for instance, (heard_at, services) in reversed(self._instances.items())
            if heard_at > since
            for row in services
            if row.name == name and row.state == "running" and "grpc" in row.endpoints
        ]

    def _watch_silence(self) -> None:
        """Record lost processes. If this node was out of reach, they first get time to report."""
        now = time.monotonic()
        if now - self._heard_at > LOST_S:
            self._hearing_since = now
        self._heard_at = now
        if now - self._hearing_since > LOST_S and self._unrecorded(SILENT_S):
            self.record_lost()

    def _unrecorded(self, silent_s: float) -> list[str]:
        """The instances that have been silent for so long, and have no `gap` yet."""
        until = time.monotonic() - silent_s
        return [
            instance
            for instance, (heard_at, _) in self._instances.items()
            if self._recorded_until < heard_at < until
        ]

    async def ListServices(
        self, request: pb.ListServicesRequest, call: Call
    ) -> pb.ListServicesResponse:
        """Every service heard from in the last FORGET_S, unless a new copy has replaced it."""
        found = []
        replaced = self._replaced()
        for instance, (heard_at, services) in self._instances.items():
            silent_s = time.monotonic() - heard_at
            for service in services if silent_s < FORGET_S else ():
                if (instance, service.name) in replaced:
                    continue
                if silent_s > LOST_S:
                    origin = f" from {service.host}" if service.host else ""
                    service.state, service.healthy = "lost", False
                    service.alarms[:] = [f"no heartbeat for {silent_s:.0f} s{origin}"]
                found.append(service)
        found.sort(key=lambda service: (service.name, service.instance))
        response = pb.ListServicesResponse(header=response_header(self._core))
        if allows(call.principal, Permission.VENUE_READ):
            response.services.extend(found)
            response.absent.extend(self.absent())
            for service in (*response.services, *response.absent):
                reports = alarms_of_service(service, found)
                service.ClearField("raised_alarms")
                service.raised_alarms.extend(reports)
            response.consumers.update(consumer_positions(self._core.directory.records))
        else:
            for one in found:
                response.services.add(
                    name=one.name, state=one.state, healthy=one.healthy, endpoints=one.endpoints
                )
        return response

    def absent(self) -> list[pb.ServiceStatus]:
        """The consumers and expected services that ListServices has no row for.

        Only the primary knows, because services need not report to every node. A consumer that
        is no installed service may be somebody's occasional job, so it is not expected by itself.
        """
        now = time.monotonic()
        if self._core.role != PRIMARY or now - self._started_at < START_S:
            return []
        self._covered_at = {name: at for name, at in self._covered_at.items() if now - at < LOST_S}
        listed = (services for at, services in self._instances.values() if now - at < FORGET_S)
        present = {*self._covered_at, *(one.name for services in listed for one in services)}
        reasons = {
            name: f"events are kept for it until `exctl service forget {name}`"
            for name in consumer_positions(self._core.directory.records)
            if name in self._installed
        } | dict.fromkeys(self._expected, "it is in the node's expected_services")
        return [
            pb.ServiceStatus(name=name, state="absent", alarms=[f"no process runs it; {reason}"])
            for name, reason in sorted(reasons.items())
            if name not in present
        ]

    async def HoldLease(self, request: pb.HoldLeaseRequest, call: Call) -> pb.HoldLeaseResponse:
        """Grant a lease that is free, the caller's own, or has not been renewed for LEASE_S."""
        core, name = self._core, request.name
        for field in ("name", "instance"):
            if not getattr(request, field):
                raise invalid(field, "is required")
        async with self._lease_change:
            core.refuse_commands()
            records, now = core.directory.records, time.monotonic()
            holder = records.decoded_or(LEASES, name, str, "unknown") or ""
            # A new primary does not know of the last renewal, so it waits a full period.
            if holder == request.instance or self._renewed.get(name, (-1,))[0] != core.epoch:
                self._renewed[name] = core.epoch, now
            if holder in {"", request.instance} or now - self._renewed[name][1] > LEASE_S:
                wanted = "" if request.release else request.instance
                if wanted != holder or predates_fork(records, records.version(LEASES, name)):
                    await write_record(core, call, LEASES, name, wanted)
                    holder, self._renewed[name] = wanted, (core.epoch, time.monotonic())
            return pb.HoldLeaseResponse(
                header=response_header(core),
                holder=holder,
                version=records.version(LEASES, name),
                duration_ms=int(LEASE_S * 1000),
            )

    async def ReportAccessEvents(
        self, request: pb.ReportAccessEventsRequest, call: Call
    ) -> pb.ReportAccessEventsResponse:
        """Add a gateway's events to this node's access log."""
        if len(request.events) > REPORT_EVENTS_MAX:
            raise invalid("events", f"{len(request.events)} are more than {REPORT_EVENTS_MAX}")
        for event in request.events:
            self._credentials.access_log.add(event)
        return pb.ReportAccessEventsResponse(header=response_header(self._core))

    async def VerifySignature(
        self, request: pb.VerifySignatureRequest, call: Call
    ) -> pb.VerifySignatureResponse:
        """Release a secret to a gateway that shows a request signed with it."""
        found = self._credentials.keys.identities.credential(request.key)
        if found is None or found.revoked:
            raise invalid_token()
        secret = self._credentials.secret_box.open(found.sealed_secret, request.key)
        expected = hmac.digest(secret.encode(), request.payload, "sha256")
        if not hmac.compare_digest(expected, request.signature):
            raise invalid_token("the signature does not match the request")
        return pb.VerifySignatureResponse(header=response_header(self._core), secret=secret)
