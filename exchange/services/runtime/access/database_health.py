"""The health check with which a gateway asks whether a slow service waits for its database."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any

from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from exchange.client.transport.service_probe import DATABASE_HEALTH
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.health_service import HealthService

if TYPE_CHECKING:
    from exchange.services.runtime.state.store import Store

ANSWER_S = 1.5
REUSE_S = 0.5
"""Anybody may ask, so one query answers all who do within this time."""

# A role sees its own sessions without pg_monitor.
_STUCK_COMMITS = """
    SELECT count(*) FROM pg_stat_activity
    WHERE wait_event = 'SyncRep' AND state_change < clock_timestamp() - interval '1 second'
"""


class DatabaseHealth(HealthService):
    """A service's gRPC health checks. That of DATABASE_HEALTH queries its PostgreSQL stores."""

    def __init__(self, callers: CallLimiter, stores: Sequence[Store]) -> None:
        super().__init__(callers)
        self._stores = stores
        self._probe: asyncio.Future[bool] | None = None
        self._began_at = 0.0

    async def Check(self, request: HealthCheckRequest, context: Any) -> HealthCheckResponse:
        """NOT_SERVING if the server is down or silent, or commits wait for a standby."""
        if request.service != DATABASE_HEALTH:
            return await super().Check(request, context)
        now = asyncio.get_running_loop().time()
        if self._probe is None or (self._probe.done() and now > self._began_at + REUSE_S):
            result = Future[bool]()
            # Its own thread: those of the store may be stuck, and so may this one.
            threading.Thread(target=self._query, args=[result], name="probe", daemon=True).start()
            self._probe, self._began_at = asyncio.wrap_future(result), now
        probe = self._probe
        await asyncio.wait([probe], timeout=max(0, self._began_at + ANSWER_S - now))
        if probe.done() and probe.result():
            return HealthCheckResponse(status=HealthCheckResponse.SERVING)
        return HealthCheckResponse(status=HealthCheckResponse.NOT_SERVING)

    def _query(self, result: Future[bool]) -> None:
        try:
            result.set_result(all(map(_takes_commits, self._stores)))
        except Exception as error:  # outermost: raised again in the check
            result.set_exception(error)


def _takes_commits(store: Store) -> bool:
    import sqlalchemy as sa

    if store.engine.dialect.name != "postgresql":
        return True
    try:
        with store.probe_engine.connect() as db:
            return not db.exec_driver_sql(_STUCK_COMMITS).scalar()
    except sa.exc.OperationalError, sa.exc.TimeoutError:
        return False
