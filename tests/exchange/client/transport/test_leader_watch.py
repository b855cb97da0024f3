"""A silent primary is left as soon as its successor serves, and for no other reason."""

from __future__ import annotations

import asyncio
from contextlib import aclosing, asynccontextmanager

import grpc
import pytest
from grpc import aio
from grpc_health.v1 import health_pb2_grpc

from exchange.api.v1.cluster_service_pb2 import GetStatusResponse
from exchange.api.v1.order_service_pb2 import SubscribeExecutionsResponse
from exchange.client import AsyncClient
from exchange.client.transport import leader_watch, streams
from exchange.client.transport.endpoints import ORDER_SERVICE
from exchange.client.transport.leader_watch import Takeover
from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.health_service import HealthService
from exchange.tcp_relay import TcpRelay
from tests.waiting import eventually


class Node:
    """Has a health status, a header, and an execution stream of one message."""

    def __init__(self, name, epoch, cluster_id="c"):
        self.header = {"node": name, "epoch": epoch, "cluster_id": cluster_id}
        self.health = HealthService(CallLimiter(calls_max=100, caller_calls_max=100))
        self.health.set(ORDER_SERVICE, healthy=False)

    async def status(self, *_):
        return GetStatusResponse(header=self.header).SerializeToString()

    async def executions(self, *_):
        yield SubscribeExecutionsResponse(header=self.header).SerializeToString()
        await asyncio.Event().wait()

    @asynccontextmanager
    async def serving(self):
        server = aio.server()
        health_pb2_grpc.add_HealthServicer_to_server(self.health, server)
        stream = {"SubscribeExecutions": grpc.unary_stream_rpc_method_handler(self.executions)}
        status = {"GetStatus": grpc.unary_unary_rpc_method_handler(self.status)}
        server.add_generic_rpc_handlers(
            [
                grpc.method_handlers_generic_handler(ORDER_SERVICE, stream),
                grpc.method_handlers_generic_handler("exchange.api.v1.ClusterService", status),
            ]
        )
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        async with TcpRelay(f"127.0.0.1:{port}") as self.proxy:
            yield self.proxy.address
        await server.stop(None)


@pytest.mark.parametrize("bystander", [("n3", 9, "another shard"), ("n1", 2)])
async def test_a_stream_moves_to_the_successor_without_waiting_for_a_timeout(
    monkeypatch, bystander
):
    monkeypatch.setattr(streams, "SILENCE_S", 3600.0)
    old, other, new, takeovers = Node("n1", 1), Node(*bystander), Node("n2", 2), []
    old.health.set(ORDER_SERVICE, healthy=True)
    async with (
        old.serving() as first,
        other.serving() as second,
        new.serving() as third,
        AsyncClient((first, second, third), member="alice") as client,
        aclosing(client.execution_pages()) as pages,
    ):
        client.watch_leader(takeovers.append)
        assert (await anext(pages)).header.node == "n1"
        (watch,) = (x for key, x in leader_watch._WATCHES.items() if first in key[1])  # noqa: SLF001
        for node, endpoint in ((old, first), (other, second)):
            node.health.set(ORDER_SERVICE, healthy=True)
            await eventually(lambda at=endpoint: at in watch._serving)  # noqa: SLF001
        assert not takeovers
        other.proxy.pause()
        old.proxy.pause()
        new.health.set(ORDER_SERVICE, healthy=True)
        assert (await anext(pages)).header.node == "n2"
    assert takeovers == [Takeover(first, third, 2)]
