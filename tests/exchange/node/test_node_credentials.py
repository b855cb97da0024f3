"""The credentials of a whole node while its market closes and opens."""

from __future__ import annotations

from pathlib import Path
from unittest import mock

import grpc
from grpc import aio
from grpc_health.v1 import health_pb2, health_pb2_grpc

from cli.security import pki
from exchange.config.node_config import NodeConfig, TlsConfig
from exchange.node.market import host as market_host
from tests.node_rig import STOCK, running, send
from tests.waiting import eventually


async def test_files_that_somebody_spoiled_do_not_end_a_node_whose_market_opens_again(
    tmp_path: Path,
) -> None:
    """As after a snapshot of another node; they are an alarm before it and after it."""
    folder = tmp_path / "pki"
    pki.init(folder, ["n1"])
    tls = TlsConfig(*(str(folder / file) for file in ("n1.pem", "n1.key", "ca.pem", "crl.pem")))
    settings = NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0", tls=tls)
    with mock.patch.object(market_host, "DISK_CHECK_PERIOD_S", 0.005):
        async with running(settings) as node:
            (folder / "n1.key").write_text("nonsense")
            (folder / "crl.pem").write_text("nonsense")
            await eventually(lambda: len(node.core.alarms.texts) == 2)
            host = node._host  # noqa: SLF001 - a node that runs alone never does this
            assert host is not None
            await host.close()
            await host.open(until_leading=True)
            assert len(node.core.alarms.texts) == 2
            await send(node, *STOCK)
            pair = ((folder / f"operator.{kind}").read_bytes() for kind in ("key", "pem"))
            proof = grpc.ssl_channel_credentials((folder / "ca.pem").read_bytes(), *pair)
            async with aio.secure_channel(node.endpoint, proof) as channel:
                health = health_pb2_grpc.HealthStub(channel)
                await health.Check(health_pb2.HealthCheckRequest(), timeout=10)
