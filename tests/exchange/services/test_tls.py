"""The TLS versions of the listeners, with a cluster that wants client certificates."""

from __future__ import annotations

import asyncio
import ssl
from contextlib import AsyncExitStack

import pytest

from cli.security import pki
from exchange.config.node_config import NodeConfig, TlsConfig
from exchange.services.runtime.definition import load_service, service_names
from tests.service_rig import Venue

UDP = {"itch", "itch-retransmit"}


async def handshake(endpoint, keys, newest=ssl.TLSVersion.TLSv1_3):
    context = ssl.create_default_context(cafile=keys / "ca.pem")
    context.load_cert_chain(keys / "ops.pem", keys / "ops.key")
    context.set_alpn_protocols(["h2", "http/1.1"])
    context.maximum_version = newest
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", endpoint.split(":")[-1], ssl=context)
    except OSError:
        return "refused"
    version = writer.get_extra_info("ssl_object").version()
    writer.transport.abort()
    return version


@pytest.mark.slow
async def test_every_listener_speaks_tls_1_3(tmp_path):
    keys = tmp_path / "pki"
    pki.init(keys, ["n1"], operators=["ops"])
    tls = {
        "certificate_file": f"{keys}/n1.pem",
        "key_file": f"{keys}/n1.key",
        "client_ca_file": f"{keys}/ca.pem",
    }
    cluster = {
        "ca_file": "pki/ca.pem",
        "certificate_file": "pki/ops.pem",
        "key_file": "pki/ops.key",
    }
    async with AsyncExitStack() as cleanup:
        v = Venue(tmp_path, cleanup, secure=False)
        await v.start_node(
            NodeConfig(f"{tmp_path}/node", listen="127.0.0.1:0", tls=TlsConfig(**tls))
        )
        cleanup.push_async_callback(v.stop_node)
        names = [name for name in service_names() if load_service(name).default]
        host = await v.start_services(*names, config={"tls": tls, "cluster": cluster})
        assert {status.state for status in host.statuses()} == {"running"}
        assert await host.shared.link.client.quotes() == []  # served by the marketdata service
        for name, endpoint in (host.endpoints | {"node-grpc": v.endpoint}).items():
            if name not in UDP:
                assert await handshake(endpoint, keys) == "TLSv1.3", name
                older = await handshake(endpoint, keys, ssl.TLSVersion.TLSv1_2)
                assert older == ("TLSv1.2" if name.endswith("-grpc") else "refused"), name
