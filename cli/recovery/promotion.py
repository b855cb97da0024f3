"""Promote the DR node of every shard that has lost its site."""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from cli.framework.connection import ConnectionSettings
from cli.inspection.cluster_view import ask_shards
from exchange.client import ClientError
from exchange.client.cluster_view import ClusterView, rules_of
from exchange.client.errors import Fault, RefusedError
from exchange.client.messages import GetDrStatusResponse, PromoteDrResponse

PATIENCE_S: Final = 15.0
"""A DR node refuses while it has heard from the primary lately."""

RETRY_S: Final = 0.25


class PromotionCandidate(NamedTuple):
    """The DR node that `exctl venue promote` would promote, for a shard without a primary."""

    shard: str
    endpoint: str
    status: GetDrStatusResponse
    rules_version: int
    silent: list[str]


async def candidates(connection: ConnectionSettings) -> list[PromotionCandidate]:
    """The DR nodes to promote. Raises ClientError if a shard has no primary and no DR node."""
    views = await ask_shards(connection)
    if not any(view.answers for view in views.values()):
        raise next(error for view in views.values() for error in view.errors.values())
    lost = {name: view for name, view in views.items() if not view.leading}
    return [await _best(connection, name, view) for name, view in lost.items()]


async def promote(
    connection: ConnectionSettings, one: PromotionCandidate, reason: str
) -> PromoteDrResponse:
    """Promote under a halt, and wait until the node serves. Raises ClientError."""
    deadline = asyncio.get_running_loop().time() + PATIENCE_S
    async with connection.client(endpoint=one.endpoint, serving_only=False, routed=False) as client:
        done = None
        while done is None:
            try:
                done = await client.promote_dr(
                    accepted_log_index=one.status.durable_seq, reason=reason, halted=True
                )
            except ClientError as error:
                is_late = asyncio.get_running_loop().time() > deadline
                if error.reason != "PRIMARY_IS_ALIVE" or is_late:
                    raise
                await asyncio.sleep(RETRY_S)
    async with connection.client(endpoint=one.endpoint, routed=False) as client:
        client.timeout_s = max(client.timeout_s, PATIENCE_S)
        await client.status()
    return done


async def _best(
    connection: ConnectionSettings, shard: str, view: ClusterView
) -> PromotionCandidate:
    what = f"shard {shard}" if shard else "the cluster"
    own = list(zip(view.endpoints, (answer.nodes[0] for answer in view.answers), strict=True))
    sites = [(endpoint, node) for endpoint, node in own if node.kind == "dr"]
    if not sites:
        message = f"{what} has no primary and no DR node answers; restore it, or name --shard"
        raise RefusedError(Fault("FAILED_PRECONDITION", "NO_DR_NODE", message))
    endpoint, node = max(sites, key=lambda site: site[1].durable_seq)
    async with connection.client(endpoint=endpoint, serving_only=False, routed=False) as client:
        status = await client.dr_status()
    return PromotionCandidate(shard, endpoint, status, rules_of(node)[0], sorted(view.errors))
