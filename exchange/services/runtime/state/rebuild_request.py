"""The operator's side of `exctl service rebuild`: ask each active copy, and follow its progress."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.api.v1.shard_service_pb2 import GetShardsRequest
from exchange.client import AsyncClient, NotFoundError
from exchange.errors import OperatorFault
from exchange.feeds.refdata.records import UnreadableRecord, decode_record
from exchange.model.store import histories
from exchange.model.store.namespaces import HISTORIES, REBUILDS
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.state.rewinding import request_key

POLL_S = 0.2
FAILURES_MAX = 3
"""Of runs after the request. The service may have been failing already."""

_IDLE = frozenset({"standby", "lost"})


def check_rebuildable(name: str) -> None:
    """Raise OperatorFault unless a service has derived state."""
    if not load_service(name).rebuilds:
        others = ", ".join(one for one in service_names() if load_service(one).rebuilds)
        raise OperatorFault(
            f"the state of {name} does not follow from the events; restore it from a backup. "
            f"These can be rebuilt: {others}"
        )


async def rebuild_everywhere(
    client: AsyncClient, name: str, on_progress: Callable[[int, int], None]
) -> list[ServiceStatus]:
    """As `rebuild_service`, after the copies on the other shards if those have state."""
    rebuilt: list[ServiceStatus] = []
    if load_service(name).stores_per_shard and client.is_routed:
        await client.refresh_shards()
        for shard_name in list(client.shard_directory.shards)[1:]:
            shard = await client.shard(shard_name)
            if any(one.name == name for one in await shard.services()):
                rebuilt += await rebuild_service(shard, name, on_progress)
    return [*await rebuild_service(client, name, on_progress), *rebuilt]


async def rebuild_service(
    client: AsyncClient, name: str, on_progress: Callable[[int, int], None]
) -> list[ServiceStatus]:
    """Return the active copies once they have caught up, or one fails. Raises OperatorFault.

    `on_progress` gets the events done and their total.
    """

    async def active() -> list[ServiceStatus]:
        copies = [one for one in await client.services() if one.name == name]
        if not any(one.state != "lost" for one in copies):
            raise OperatorFault(f"{name} is not running; start it, then ask again")
        return [one for one in copies if one.state not in _IDLE]

    if load_service(name).stateless_copies:
        venue = await client.call(GetShardsRequest())
        if any(shard.number and shard.name == venue.own for shard in venue.shards):
            raise OperatorFault(f"{name} has no state on {venue.own}; rebuild it on the home shard")
    while not (copies := await active()):  # noqa: ASYNC110 - a standby is about to take over
        await asyncio.sleep(POLL_S)
    restarts = {one.instance: one.restarts for one in copies}
    waiting = {request_key(name, one.instance) for one in copies}
    versions = [await client.put_record(REBUILDS, key, b"") for key in waiting]
    forks = await _forks(client)
    total = histories.distance(forks, 0, max(versions))
    while True:
        await asyncio.sleep(POLL_S)
        copies = await active()
        waiting = {key for key in waiting if await _is_waiting(client, name, key)}
        if any(one.restarts >= restarts.get(one.instance, 0) + FAILURES_MAX for one in copies):
            if waiting:
                await _withdraw(client, waiting)
            return copies
        if copies and not waiting:
            seq = min(one.seq for one in copies)
            on_progress(min(histories.distance(forks, 0, seq), total), total)
            tags = [str(version) for version in versions]
            if seq >= max(versions) and all(_has_restarted(one, tags) for one in copies):
                return copies


def _has_restarted(status: ServiceStatus, tags: list[str]) -> bool:
    """Its last heartbeat may be from before. The notice of a rebuild names the request."""
    return status.state == "running" and any(tag in text for tag in tags for text in status.notices)


async def _is_waiting(client: AsyncClient, name: str, key: str) -> bool:
    if (record := await client.get_record(REBUILDS, key)) is None:
        return False
    if refusal := record.value:
        await _withdraw(client, {key})
        raise OperatorFault(
            f"{name} keeps its state, since it cannot read the first event from log, history or "
            f"archive: {refusal.decode(errors='replace')}"
        )
    return True


async def _withdraw(client: AsyncClient, keys: set[str]) -> None:
    for key in keys:
        with suppress(NotFoundError):
            await client.delete_record(REBUILDS, key)


async def _forks(client: AsyncClient) -> list[histories.Fork]:
    forks = []
    for record in await client.list_records(HISTORIES):
        with suppress(UnreadableRecord):  # they only scale the progress, and the node has an alarm
            forks.append(decode_record(HISTORIES, record.key, record.value, histories.Fork))
    return forks
