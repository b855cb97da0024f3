"""The credentials of a whole node while its market closes and opens."""

from __future__ import annotations

import asyncio
import ssl
from pathlib import Path
from unittest import mock

import grpc
import pytest
from grpc import aio
from grpc_health.v1 import health_pb2, health_pb2_grpc

from cli.security import pki
from exchange.client import AsyncClient, Tls
from exchange.config.node_config import NodeConfig, OuchConfig, TlsConfig
from exchange.node.market import host as market_host
from tests.exchange.client.channel.test_order_channel import on_channel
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


@pytest.mark.parametrize("order_path", ["auto", "python"])
async def test_every_listener_reopens_with_the_last_good_files(tmp_path, monkeypatch, order_path):
    monkeypatch.setattr("exchange.rpc.scrape.is_loopback", lambda _: False)  # metrics with TLS
    pki.init(folder := tmp_path / "pki", ["n1"])
    ca, key, certificate = (folder / name for name in ("ca.pem", "operator.key", "operator.pem"))
    context = ssl.create_default_context(cafile=ca)
    context.load_cert_chain(certificate, key)
    settings = NodeConfig(
        str(tmp_path / "data"),
        listen="127.0.0.1:0",
        metrics_listen="127.0.0.1:0",
        ouch=OuchConfig("127.0.0.1:0"),
        tls=TlsConfig(f"{folder}/n1.pem", f"{folder}/n1.key", str(ca)),
        order_path=order_path,
    )
    async with running(settings) as node:
        (folder / "n1.key").write_text("nonsense")
        host = node._host  # noqa: SLF001
        await host.close()
        await host.open(until_leading=True)

        for server in (host._server._ouch._server, host._metrics):  # noqa: SLF001
            _, writer = await asyncio.open_connection(*server.sockets[0].getsockname(), ssl=context)
            writer.transport.abort()
        pems = Tls(*(file.read_bytes() for file in (ca, key, certificate)))
        async with AsyncClient(node.endpoint, tls=pems, timeout=60) as service:
            service.uses_link = True
            assert bool((await on_channel(service)).link) == (node.core.native is not None)
