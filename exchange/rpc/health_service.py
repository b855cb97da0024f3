"""grpc.health.v1: which services are served now, asked once or watched.

grpcio-health-checking writes to watchers under its status lock, so a stalled watcher would block a
status change. This servicer never waits for one.
"""

from __future__ import annotations

import asyncio
from typing import Any

from grpc import StatusCode
from grpc_health.v1 import health, health_pb2
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.dispatch import strangers_call


class HealthService:
    """The servicer of gRPC's health checks. The process itself (`""`) is healthy at once.

    Args:
        callers: watchers are counted there, by their host.
    """

    def __init__(self, callers: CallLimiter) -> None:
        self._callers = callers
        self._statuses = {health.OVERALL_HEALTH: HealthCheckResponse.SERVING}
        self._changed = asyncio.Event()

    def set(self, service: str, *, healthy: bool) -> None:
        """Tell everybody how a service is."""
        status = HealthCheckResponse.SERVING if healthy else HealthCheckResponse.NOT_SERVING
        if self._statuses.get(service) != status:
            self._statuses[service] = status
            changed, self._changed = self._changed, asyncio.Event()
            changed.set()

    def end(self) -> None:
        """Say of everything that it is not served any more."""
        for service in list(self._statuses):
            self.set(service, healthy=False)

    async def Check(self, request: HealthCheckRequest, context: Any) -> HealthCheckResponse:
        """The status now; NOT_FOUND for a service that there is not."""
        status = self._statuses.get(request.service)
        if status is None:
            await context.abort(StatusCode.NOT_FOUND, f"no service {request.service[:50]!r}")
        return HealthCheckResponse(status=status)

    async def List(self, _request: Any, _context: Any) -> Any:
        """The status of every service now. An older grpcio-health-checking has no such method."""
        statuses = self._statuses.items()
        return health_pb2.HealthListResponse(
            statuses={name: HealthCheckResponse(status=status) for name, status in statuses}
        )

    async def Watch(self, request: HealthCheckRequest, context: Any) -> None:
        """The status now and after each change; who reads slowly is told the newest one."""
        async with strangers_call(self._callers, context):
            told = None
            while True:
                changed = self._changed
                status = self._statuses.get(request.service, HealthCheckResponse.SERVICE_UNKNOWN)
                if status != told:
                    await context.write(HealthCheckResponse(status=status))
                    told = status
                await changed.wait()
