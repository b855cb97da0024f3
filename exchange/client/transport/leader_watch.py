"""Detect that an unresponsive primary has been replaced.

A primary that is cut off or frozen keeps its connections open and its last health status, so calls
to it would wait for their timeouts. Its successor announces itself through the health service.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from exchange.api.v1.cluster_service_pb2 import GetStatusRequest, GetStatusResponse
from exchange.api.v1.common_pb2 import ResponseHeader
from exchange.cancellation import cancel_until_done
from exchange.client.errors import UnavailableError
from exchange.client.transport.backoff import Backoff
from exchange.client.transport.endpoints import ORDER_SERVICE, Tls, open_channel
from exchange.client.transport.server_names import first_to_connect, one_per_host

HEALTH_WATCH = "/grpc.health.v1.Health/Watch"
GET_STATUS = "/exchange.api.v1.ClusterService/GetStatus"
STATUS_S = 2.0
RETRY_S_FIRST, RETRY_S_MAX = 0.1, 5.0


class Takeover(NamedTuple):
    """A failover that the old primary has not noticed, as a client observes it.

    The node at `successor` leads in `epoch`, and the one at `silent` has not stepped down.
    """

    silent: str
    successor: str
    epoch: int


Listener = Callable[[Takeover], None]
_Key = tuple[asyncio.AbstractEventLoop, tuple[str, ...], Tls | None]
_WATCHES: WeakValueDictionary[_Key, _LeaderWatch] = WeakValueDictionary()


def watch_leader(
    endpoints: tuple[str, ...], tls: Tls | None, listener: Listener
) -> Callable[[], list[asyncio.Task[None]]]:
    """Call `listener` at each takeover. Clients of one loop and cluster share the connections.

    Returns an unsubscribe function, which in turn returns the cancelled tasks to await.
    """
    key = asyncio.get_running_loop(), endpoints, tls
    watch = _WATCHES[key] = _WATCHES.get(key) or _LeaderWatch(endpoints, tls)
    watch.listeners.append(listener)

    def stop() -> list[asyncio.Task[None]]:
        watch.listeners.remove(listener)
        if watch.listeners:
            return []
        del _WATCHES[key]
        return [task for task in watch.tasks if cancel_until_done(task)]

    return stop


class _LeaderWatch:
    """Follows the health of a cluster's nodes, to detect that its primary was replaced."""

    def __init__(self, endpoints: tuple[str, ...], tls: Tls | None) -> None:
        self.listeners: list[Listener] = []
        self._endpoints, self._tls = endpoints, tls
        self._serving: dict[str, ResponseHeader] = {}
        self.tasks = [
            asyncio.create_task(self._follow(endpoint), name="leader-watch")
            for endpoint in endpoints
        ]

    async def _follow(self, endpoint: str) -> None:
        backoff = Backoff(RETRY_S_FIRST, RETRY_S_MAX)
        while True:
            # A node that is down, or whose name does not resolve, leads nothing.
            with suppress(grpc.aio.AioRpcError, UnavailableError):
                connect = partial(open_channel, (endpoint,), self._tls, health_service="")
                names = one_per_host([endpoint, self._endpoints[0]])
                name = await first_to_connect(names, connect) if self._tls else endpoint
                if not name:
                    continue
                channel = connect(authority_of=[name])
                try:
                    await self._read(endpoint, channel, backoff)
                finally:
                    self._serving.pop(endpoint, None)
                    await channel.close()
            await asyncio.sleep(backoff.next_s())

    async def _read(self, endpoint: str, channel: Any, backoff: Backoff) -> None:
        request = HealthCheckRequest(service=ORDER_SERVICE).SerializeToString()
        async for raw in channel.unary_stream(HEALTH_WATCH)(request, wait_for_ready=not self._tls):
            self._serving.pop(endpoint, None)
            if HealthCheckResponse.FromString(raw).status == HealthCheckResponse.SERVING:
                question = GetStatusRequest().SerializeToString()
                answer = await channel.unary_unary(GET_STATUS)(question, timeout=STATUS_S)
                self._leads(endpoint, GetStatusResponse.FromString(answer).header)
            backoff.reset()

    # The endpoints may be of several shards, or be several ways to one node.
    def _leads(self, endpoint: str, header: ResponseHeader) -> None:
        for other, known in list(self._serving.items()):
            is_rival = known.cluster_id == header.cluster_id and known.node != header.node
            if is_rival and known.epoch < header.epoch:
                del self._serving[other]
                for listener in list(self.listeners):
                    listener(Takeover(other, endpoint, header.epoch))
        self._serving[endpoint] = header
