"""`exctl digest`: compare every copy of the log in a cluster with the node that answered.

A node can digest its state only at its newest entry, so a copy that is behind gets a moment to
reach the same one. In a busy market it passes that entry instead. Then the newest events that both
nodes have are compared, and the result says that the state was not.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, NamedTuple

from cli.inspection.cluster_view import ASK_S
from cli.inspection.first_difference import RANGE_SEQS
from exchange.client import ClientError

if TYPE_CHECKING:
    from cli.framework.connection import ConnectionSettings
    from exchange.client import AsyncClient
    from exchange.client.messages import GetDigestResponse

EQUAL = "equal"
EVENTS_EQUAL = "events_equal"
DIFFERS = "differs"
UNREACHABLE = "unreachable"
NOT_COMPARED = "not_compared"

CATCH_UP_S = 1.0
CATCH_UP_POLL_S = 0.05


class CopyDigest(NamedTuple):
    """One node's digests after `log_index`, and how they compare; `detail` says what or why."""

    node: str
    result: str
    detail: str = ""
    log_index: int = 0
    state_digest: str = ""
    events_digest: str = ""


async def compare_copies(
    connection: ConnectionSettings, client: AsyncClient, reference: GetDigestResponse
) -> list[CopyDigest]:
    """Every node with a log, by name, against the `reference` that `client` has just returned."""
    nodes = [node for node in (await client.status()).nodes if node.kind != "arbiter"]
    comparison = _Comparison(connection, client, reference)
    copies = await asyncio.gather(*(comparison.of(node.name, node.endpoint) for node in nodes))
    return sorted(copies)


class _Comparison(NamedTuple):
    """Compares nodes with the `reference` digests, which came through `client`."""

    connection: ConnectionSettings
    client: AsyncClient
    reference: GetDigestResponse

    async def of(self, name: str, endpoint: str) -> CopyDigest:
        if name == self.reference.header.node:
            return _copy(self.reference, EQUAL)
        try:
            await self._await_catch_up(endpoint)
            async with self._client_of(endpoint) as other:
                return await self._compare(name, other)
        except ClientError as error:
            result = NOT_COMPARED if error.fault.is_of_exchange else UNREACHABLE
            return CopyDigest(name, result, f"{endpoint}: {error.message}")

    def _client_of(self, endpoint: str, timeout_s: float | None = None) -> AsyncClient:
        return self.connection.client(
            endpoint=endpoint, serving_only=False, timeout_s=timeout_s, routed=False
        )

    async def _await_catch_up(self, endpoint: str) -> None:
        """Poll the status, which is cheap and soon shows a dead node; a digest is neither."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + CATCH_UP_S
        async with self._client_of(endpoint, ASK_S) as other:
            while True:
                applied_index = (await other.status()).nodes[0].applied_seq
                if applied_index >= self.reference.log_index or loop.time() > deadline:
                    return
                await asyncio.sleep(CATCH_UP_POLL_S)

    async def _compare(self, name: str, other: AsyncClient) -> CopyDigest:
        reference = self.reference
        digest = await other.digest()
        header = digest.header
        if (header.cluster_id, header.node) != (reference.header.cluster_id, name):
            answered = f"{header.node} of cluster {header.cluster_id} answers at its address"
            return CopyDigest(name, UNREACHABLE, answered)
        if digest.log_index != reference.log_index:
            return _copy(digest, *await self._compare_events(other))
        if digest.events_digest != reference.events_digest:
            return _copy(digest, DIFFERS, f"events up to entry {digest.log_index}")
        if digest.state_digest != reference.state_digest:
            return _copy(digest, DIFFERS, f"state at entry {digest.log_index}")
        return _copy(digest, EQUAL)

    async def _compare_events(self, other: AsyncClient) -> tuple[str, str]:
        """The result and its detail, for the newest events that both nodes keep."""
        clients = (self.client, other)
        bounds = [await client.compare_digests(1, 1) for client in clients]
        end = min(one.newest_seq for one in bounds)
        start = max(1, end - RANGE_SEQS + 1, *(one.oldest_seq for one in bounds))
        if start > end:
            return NOT_COMPARED, "the two nodes keep no event in common"
        ours, theirs = [await client.compare_digests(start, end) for client in clients]
        if ours.header.node != self.reference.header.node:
            return NOT_COMPARED, "the primary changed meanwhile; try again"
        if max(ours.oldest_seq, theirs.oldest_seq) > start:
            return NOT_COMPARED, "events were pruned meanwhile; try again"
        return EVENTS_EQUAL if ours.digest == theirs.digest else DIFFERS, f"events {start}-{end}"


def _copy(digest: GetDigestResponse, result: str, detail: str = "") -> CopyDigest:
    return CopyDigest(
        digest.header.node,
        result,
        detail,
        digest.log_index,
        digest.state_digest,
        digest.events_digest,
    )
