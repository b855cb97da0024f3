"""Connections leave the node descriptors for its own files, and are refused beyond that."""

from __future__ import annotations

import subprocess
import sys

import pytest
from grpc import aio

from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.api.v1.cluster_service_pb2_grpc import ClusterServiceStub
from exchange.rpc import server_options
from exchange.rpc.access.call_limits.open_files import OWN_FILES
from tests.exchange.node_api.venue import Venue

RAISE = """
import resource, sys
from exchange.rpc.access.call_limits.open_files import connections_max, raise_open_files
resource.setrlimit(resource.RLIMIT_NOFILE, (int(sys.argv[1]), int(sys.argv[2])))
raise_open_files()
print(resource.getrlimit(resource.RLIMIT_NOFILE)[0], connections_max())
"""


@pytest.mark.parametrize(
    ("soft", "hard", "expected"), [(300, 900, (900, 900 - OWN_FILES)), (60, 60, (60, 30))]
)
def test_a_node_takes_what_it_may_have(soft: int, hard: int, expected: tuple[int, int]) -> None:
    command = [sys.executable, "-c", RAISE, str(soft), str(hard)]  # the limit is the process's
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert tuple(map(int, done.stdout.split())) == expected


@pytest.mark.promise("venue/security.md", "Connections are limited")
async def test_connections_beyond_the_bound_are_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_options, "connections_max", lambda: 2)
    async with Venue() as venue:  # has one
        options = [("grpc.use_local_subchannel_pool", 1)]
        target = f"127.0.0.1:{venue.server.port}"
        async with aio.insecure_channel(target, options) as second:
            await ClusterServiceStub(second).GetStatus(pb.GetStatusRequest())
            async with aio.insecure_channel(target, options) as third:
                with pytest.raises(aio.AioRpcError, match="UNAVAILABLE"):
                    await ClusterServiceStub(third).GetStatus(pb.GetStatusRequest())
            await ClusterServiceStub(second).GetStatus(pb.GetStatusRequest())
