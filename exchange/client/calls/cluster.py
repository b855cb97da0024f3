"""ClusterService calls: status, digests, snapshots and leadership.

Cluster operations have no idempotency key. They follow redirects, but are not retried once their
outcome is unknown.
"""

from __future__ import annotations

import asyncio
from typing import cast

import grpc

from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.errors import Fault, OutcomeUnknownError, read_fault
from exchange.client.shards.delivery import UnroutedCall as Routed
from exchange.client.transport.retry import RetryState, is_ambiguous
from exchange.model.store.shards import STALE_DIRECTORY
from exchange.model.versions.rules_version import RULES_8

ON_SINGLE_COPY = {
    "spare": pb.ON_SINGLE_COPY_SPARE,
    "continue": pb.ON_SINGLE_COPY_CONTINUE,
    "pause": pb.ON_SINGLE_COPY_PAUSE,
}


class ClusterCalls(PlainCalls):
    """The client's methods for snapshots, leadership and fencing (ClusterService)."""

    async def rules_version(self) -> int:
        """The market's active rules version."""
        return (await self.status()).nodes[0].rules_version or RULES_8

    async def create_snapshot(self) -> pb.CreateSnapshotResponse:
        """Take and store a snapshot now. A retry harmlessly takes another."""
        return await self._call(
            self._cluster.CreateSnapshot, pb.CreateSnapshotRequest(), attempt_s=self.timeout_s
        )

    async def snapshot(self, *, reference_only: bool = False) -> tuple[int, bytes]:
        """Download the answering node's canonical state as (log index, bytes).

        `reference_only` is for services; see `exchange.feeds.refdata.directory_parts`.
        Raises ClientError, also if no complete download succeeds within the timeout.
        """
        loop = asyncio.get_running_loop()
        attempts = RetryState("", loop.time() + self.timeout_s)
        while True:
            await self.connected(attempts)
            line, parts, index, size = self.line, bytearray(), 0, -1
            call = self._cluster.StreamSnapshot(
                pb.StreamSnapshotRequest(reference_only=reference_only),
                metadata=self._metadata,
                timeout=self.timeout_s,
            )
            try:
                async for part in call:
                    index, size = part.log_index, part.size_bytes
                    parts += part.part
                if len(parts) == size:
                    return index, bytes(parts)
                fault = Fault("UNAVAILABLE", "STREAM_ENDED", "the snapshot ended too early")
            except grpc.aio.AioRpcError as error:
                fault = read_fault(error)
            self.failed(fault, line)
            await asyncio.sleep(attempts.wait_s(fault, loop.time()))

    async def transfer_primary(
        self, node: str = "", *, reason: str, validate_only: bool = False
    ) -> pb.Register:
        """Transfer leadership to `node` (default: first in-sync peer); return the new register."""
        request = pb.TransferPrimaryRequest(node=node, reason=reason, validate_only=validate_only)
        return (await self._steer(self._cluster.TransferPrimary, request, "transfer")).register

    async def fence_node(self, node: str, *, reason: str) -> pb.Register:
        """Keep a node out of leadership and of the in-sync set."""
        request = pb.FenceNodeRequest(node=node, reason=reason)
        return (await self._steer(self._cluster.FenceNode, request, f"fence {node}")).register

    async def unfence_node(self, node: str, *, reason: str) -> pb.Register:
        """Let a fenced node rejoin the in-sync set and become primary again."""
        request = pb.UnfenceNodeRequest(node=node, reason=reason)
        return (await self._steer(self._cluster.UnfenceNode, request, f"unfence {node}")).register

    async def degrade(self, *, reason: str) -> pb.Register:
        """Resume a paused primary, accepting acknowledgements with a single copy of the log."""
        request = pb.DegradeRequest(accept_single_copy=True, reason=reason)
        return (await self._steer(self._cluster.Degrade, request, "degrade")).register

    async def set_on_single_copy(self, mode: str, *, reason: str) -> pb.Register:
        """Set the policy for when one log copy is left: "spare", "continue" or "pause".

        Raises ValueError for any other mode.
        """
        if mode not in ON_SINGLE_COPY:
            raise ValueError(f"mode {mode!r} must be one of {', '.join(ON_SINGLE_COPY)}")
        request = pb.SetOnSingleCopyRequest(on_single_copy=ON_SINGLE_COPY[mode], reason=reason)
        return (await self._steer(self._cluster.SetOnSingleCopy, request, mode)).register

    async def promote_dr(
        self, *, accepted_log_index: int, reason: str, halted: bool = False
    ) -> pb.PromoteDrResponse:
        """Promote the answering disaster recovery node, starting a new generation.

        Everything that the old primary acknowledged after `accepted_log_index` is lost.
        `halted`: start under a market-wide halt.
        """
        request = pb.PromoteDrRequest(
            accept_loss=True, accepted_log_index=accepted_log_index, reason=reason, halted=halted
        )
        return await self._steer(self._cluster.PromoteDr, request, "promote dr")

    async def _steer[Question, Answer](
        self,
        method: grpc.aio.UnaryUnaryMultiCallable[Question, Answer],
        request: Question,
        key: str,
    ) -> Answer:
        loop = asyncio.get_running_loop()
        attempts = RetryState(key, loop.time() + self.timeout_s)
        while True:
            await self.connected(attempts)
            attempts.sent += 1
            line = self.line
            left_s = max(attempts.deadline - loop.time(), 0.001)
            try:
                return await method(request, timeout=left_s, metadata=self._metadata)
            except grpc.aio.AioRpcError as error:
                fault = read_fault(error)
            if fault.reason == STALE_DIRECTORY and self.is_routed:  # refused before it did anything
                await self.shards()
                view = self._own_cluster()
                answer = await view._steer(Routed(request).method(view), request, key)
                return cast("Answer", answer)
            self.failed(fault, line)
            if is_ambiguous(fault):
                raise OutcomeUnknownError(fault, key, attempts.sent)
            await asyncio.sleep(attempts.wait_s(fault, loop.time()))
