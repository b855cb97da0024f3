"""ClusterService: state of the nodes, digests, snapshots.

One method per RPC that looks; those that steer are in `cluster_control.py`. GetStatus needs no
principal, the others need an operator.
"""

from __future__ import annotations

import asyncio
import json
import math
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import cast

from exchange.alarms.raised import raised_by_node
from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.engine.capture import SnapshotBytes
from exchange.errors import ClientFault
from exchange.feeds.refdata import directory_parts
from exchange.node_api.cluster_ports import ClusterControl
from exchange.node_api.servicers.cluster.cluster_control import register_of
from exchange.node_api.servicers.cluster.maintenance import MaintenanceServicer
from exchange.rpc.access.permissions import Permission, allows
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.ports import Core, Deposition, HostFacts, NodeStatus, StatusCore
from exchange.rpc.translate.header import response_header

RANGE_SEQS_MAX = 100_000
PART_BYTES = 1 << 20
DEPOSITION_KINDS = {
    None: pb.DEPOSITION_KIND_UNSPECIFIED,
    False: pb.DEPOSITION_KIND_TAKEOVER,
    True: pb.DEPOSITION_KIND_HAND_OVER,
}
"""By `Deposition.is_planned`."""


class ClusterServicer(MaintenanceServicer):
    """The gRPC servicer for the nodes' status, state digests and snapshots.

    Args:
        core: the market.
        auth_mode: how callers are authenticated.
        cluster: the cluster; None for a node that runs alone.
    """

    def __init__(
        self, core: StatusCore, auth_mode: str, cluster: ClusterControl | None = None
    ) -> None:
        super().__init__(core, cluster)
        self._auth_mode = auth_mode

    async def GetStatus(self, request: pb.GetStatusRequest, call: Call) -> pb.GetStatusResponse:
        """The nodes, this one first."""
        deposition = await self._core.last_deposition()
        nodes = [_node(status) for status in self._core.status()]
        _describe_alarms(nodes, self._core.alarm_names())
        if resumed_ns := self._core.resumed_ns():
            nodes[0].resume_time.FromNanoseconds(resumed_ns)
        if scrubbed_s := self._core.scrubbed_s():
            nodes[0].scrub_time.FromSeconds(int(scrubbed_s))
        if not allows(call.principal, Permission.VENUE_READ):
            for node in nodes:
                _redact(node)
        elif nodes:  # a stopping arbiter has no row
            _describe_host(nodes[0], self._core.host_facts())
        return pb.GetStatusResponse(
            header=response_header(self._core),
            nodes=nodes,
            last_seq=self._core.last_seq,
            first_seq=self._core.first_seq,
            auth_mode=self._auth_mode,
            register=register_of(self._cluster.register()) if self._cluster else None,
            last_deposition=_deposition(deposition) if deposition else None,
        )

    async def GetDigest(self, request: pb.GetDigestRequest, call: Call) -> pb.GetDigestResponse:
        """Digests after the newest applied entry."""
        operator_of(call.principal)
        result = await self._core.digest()
        return pb.GetDigestResponse(
            header=response_header(self._core),
            log_index=result.log_index,
            state_digest=result.state_digest.hex(),
            events_digest=result.events_digest.hex(),
        )

    async def CreateSnapshot(
        self, request: pb.CreateSnapshotRequest, call: Call
    ) -> pb.CreateSnapshotResponse:
        """Take and store a snapshot."""
        operator_of(call.principal)
        result = await self._core.create_snapshot()
        return pb.CreateSnapshotResponse(
            header=response_header(self._core),
            log_index=result.log_index,
            size_bytes=result.size_bytes,
            state_digest=result.state_digest.hex(),
        )

    async def StreamSnapshot(
        self, request: pb.StreamSnapshotRequest, call: Call
    ) -> AsyncIterator[pb.StreamSnapshotResponse]:
        """The canonical state, in parts."""
        operator_of(call.principal)
        if request.reference_only and hasattr(self._core, "directory"):  # an arbiter has none
            core = cast("Core", self._core)  # like a snapshot, also on a node that refuses reads
            pieces = directory_parts.encode(core.last_seq, core.directory.parts())
            for part in self._parts(
                core.applied_index, await core.feeds.read_scheduler.read(pieces)
            ):
                yield part
            return
        found = await self._core.state()
        try:
            for part in self._parts(found.log_index, [found.payload]):
                yield part
        finally:
            await asyncio.to_thread(found.release)

    def _parts(
        self, log_index: int, pieces: Sequence[SnapshotBytes]
    ) -> Iterator[pb.StreamSnapshotResponse]:
        size = sum(map(len, pieces))
        for piece in pieces:
            for offset in range(0, len(piece), PART_BYTES):
                yield pb.StreamSnapshotResponse(
                    header=response_header(self._core),
                    log_index=log_index,
                    size_bytes=size,
                    part=bytes(piece[offset : offset + PART_BYTES]),
                )

    async def CompareDigests(
        self, request: pb.CompareDigestsRequest, call: Call
    ) -> pb.CompareDigestsResponse:
        """Digest of a range of the event history."""
        operator_of(call.principal)
        start, end = request.start_seq, request.end_seq
        if not 1 <= start <= end < start + RANGE_SEQS_MAX:
            raise ClientFault(
                "INVALID_FIELD",
                f"a range has 1 to {RANGE_SEQS_MAX} sequence numbers, from 1 on",
                field="end_seq",
            )
        found = await self._core.events_range(start, end)
        if request.with_events and found.entry_count > 1:
            raise ClientFault(
                "INVALID_FIELD",
                f"the range holds the events of {found.entry_count} entries; ask for one",
                field="with_events",
            )
        return pb.CompareDigestsResponse(
            header=response_header(self._core),
            oldest_seq=found.oldest_seq,
            newest_seq=found.newest_seq,
            digest=found.digest.hex(),
            entry_count=found.entry_count,
            first_log_index=found.first_log_index,
            last_log_index=found.last_log_index,
            events=found.events if request.with_events else b"",
        )


def _deposition(deposition: Deposition) -> pb.Deposition:
    message = pb.Deposition(
        node=deposition.node,
        epoch=deposition.epoch,
        successor=deposition.successor,
        kind=DEPOSITION_KINDS[deposition.is_planned],
    )
    if deposition.time_ns:
        message.time.FromNanoseconds(deposition.time_ns)
    return message


def _describe_alarms(nodes: Sequence[pb.NodeStatus], own_names: Sequence[str]) -> None:
    """Of another node, this one only knows that it has no link to it."""
    for own in nodes[:1]:
        own.raised_alarms.extend(map(raised_by_node, own_names, own.alarms, strict=False))
    for peer in nodes[1:]:
        peer.raised_alarms.extend(raised_by_node("no-link", text) for text in peer.alarms)


def _describe_host(node: pb.NodeStatus, facts: HostFacts) -> None:
    node.host, node.serves_metrics = facts.host, facts.serves_metrics
    node.lacks_native_engine = facts.lacks_native_engine
    for place, began_s in facts.backup_places:
        node.backup_places[place].seconds = began_s


def _redact(node: pb.NodeStatus) -> None:
    """Hide the host's details, and figures that count hidden and dark orders."""
    node.open_orders = node.pid = node.disk_free_bytes = 0
    node.memory_bytes = node.memory_needed_bytes = node.memory_limit_bytes = 0
    node.tls = node.encrypted = False
    node.overrides.clear()
    node.ClearField("disk_days_left")
    node.ClearField("backup_time")
    node.ClearField("scrub_time")
    node.ClearField("resume_time")
    node.order_path_reason = ""
    node.ClearField("raised_alarms")
    if node.alarms:
        node.alarms[:] = ["an alarm is raised; staff credentials show it"]


def _node(status: NodeStatus) -> pb.NodeStatus:
    node = pb.NodeStatus(
        name=status.name,
        role=status.role,
        endpoint=status.endpoint,
        pid=status.pid,
        healthy=status.healthy,
        epoch=status.epoch,
        durable_seq=status.durable_seq,
        applied_seq=status.applied_seq,
        digest=status.digest,
        lag_ms=status.lag_ms,
        trading_day=status.trading_day,
        open_orders=status.open_orders,
        pending_commands=status.pending_commands,
        subscribers=status.subscribers,
        disk_free_bytes=status.disk_free_bytes,
        disk_days_left=status.disk_days_left if status.disk_days_left < math.inf else None,
        alarms=status.alarms,
        version=status.version,
        engine=status.engine,
        codec=status.codec,
        durability=status.durability,
        kind=status.kind,
        in_sync=status.in_sync,
        committed_seq=status.committed_seq,
        lag_entries=status.lag_entries,
        lag_bytes=status.lag_bytes,
        memory_bytes=status.memory_bytes,
        generation=status.generation,
        may_serve=status.may_serve,
        connected=status.connected,
        queued_bytes=status.queued_bytes,
        rules_version=status.rules_version,
        newest_rules_version=status.newest_rules_version,
        memory_needed_bytes=status.memory_needed_bytes,
        memory_limit_bytes=status.memory_limit_bytes,
        clock_error_ns=status.clock_error_ns,
        tls=status.tls,
        encrypted=status.encrypted,
        order_path=status.order_path,
        order_path_reason=status.order_path_reason,
        overrides={key: json.dumps(value) for key, value in status.overrides},
    )
    node.start_time.FromNanoseconds(status.started_at_ns)
    if status.backup_s:
        node.backup_time.seconds = status.backup_s
    return node
