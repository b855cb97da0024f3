"""Run every check of `exctl doctor`. A new check is a function in one of the two lists."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping

from cli.doctor import market_checks, placement_checks, process_checks
from cli.doctor.process_checks import ProcessReports
from cli.doctor.reachability_checks import reachability
from cli.framework.connection import ConnectionSettings
from exchange.api.v1.runtime_service_pb2 import ListServicesRequest
from exchange.client import AsyncClient, AuthenticationError, ClientError, PermissionDeniedError
from exchange.client.cluster_view import ClusterView
from exchange.model.venue.findings import Finding

PROCESS_CHECKS = (
    process_checks.authentication,
    process_checks.tls,
    process_checks.health,
    process_checks.services,
    process_checks.coverage,
    process_checks.versions,
    process_checks.safeguards,
    process_checks.storage,
    process_checks.disks,
    process_checks.scrubs,
    process_checks.backups,
    process_checks.service_settings,
    placement_checks.placement,
)
MARKET_CHECKS = (
    market_checks.edition,
    market_checks.price_protection,
    market_checks.margin_prices,
    market_checks.second_approver,
    market_checks.limits,
    market_checks.runaway_limits,
    market_checks.day_ends,
    market_checks.withdrawals,
)


async def examine(
    connection: ConnectionSettings, client: AsyncClient, shards: Mapping[str, ClusterView]
) -> list[Finding]:
    """All findings, the serious ones first. A check that cannot run is a serious finding."""
    found: list[Finding] = []
    unchecked: dict[str, ClientError] = {}
    processes = ProcessReports(shards, {})
    try:
        for name, shard in (await client.shard_clients()).items():
            processes.registries[name] = await shard.call(ListServicesRequest())
    except ClientError as error:
        unchecked["services"] = error
    results = await asyncio.gather(*(_run(check(client)) for check in MARKET_CHECKS))
    for check, result in zip(MARKET_CHECKS, results, strict=True):
        if isinstance(result, ClientError):
            unchecked[check.__name__.replace("_", " ")] = result
        else:
            found += result
    found += [one for examine_processes in PROCESS_CHECKS for one in examine_processes(processes)]
    found += await reachability(connection, processes)
    if unchecked:
        problem = f"cannot check {', '.join(unchecked)}: {next(iter(unchecked.values())).message}"
        found.append(Finding("unchecked", problem, "see `exctl status`, then repeat", serious=True))
    return sorted(dict.fromkeys(found), key=lambda one: not one.serious)


async def _run(findings: AsyncIterator[Finding]) -> list[Finding] | ClientError:
    try:
        return [one async for one in findings]
    except AuthenticationError, PermissionDeniedError:
        raise
    except ClientError as error:
        return error
