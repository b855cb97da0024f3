"""TLS versions and revocation on all listeners, with a cluster that wants client certificates."""

from __future__ import annotations

import asyncio
import shutil
import ssl
from contextlib import AsyncExitStack, asynccontextmanager, suppress

import aiohttp
import pytest

from cli.local.demo.starter_market import set_up
from cli.local.ports import free_ports
from cli.security import pki
from exchange.client import AsyncClient, Tls
from exchange.config.node_config import NodeConfig, TlsConfig
from exchange.protocols import soupbintcp as soup
from exchange.rpc import scrape
from exchange.services.runtime.definition import load_service, service_names
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import Venue, refusal
from tests.waiting import TIMEOUT_S, eventually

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


@pytest.mark.promise("venue/security.md", "TLS 1.3 on the services, and 1.2 only on gRPC")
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
        await eventually(lambda: {status.state for status in host.statuses()} == {"running"})
        assert await host.shared.link.client.quotes() == []  # served by the marketdata service
        for name, endpoint in (host.endpoints | {"node-grpc": v.endpoint}).items():
            if name not in UDP:
                assert await handshake(endpoint, keys) == "TLSv1.3", name
                older = await handshake(endpoint, keys, ssl.TLSVersion.TLSv1_2)
                assert older == ("TLSv1.2" if name.endswith("-grpc") else "refused"), name


def context_of(keys, name):
    context = ssl.create_default_context(cafile=keys / "ca.pem")
    context.load_cert_chain(keys / f"{name}.pem", keys / f"{name}.key")
    return context


def pems_of(keys, name):
    return Tls(*((keys / file).read_bytes() for file in ("ca.pem", f"{name}.key", f"{name}.pem")))


@asynccontextmanager
async def venue_with_one_list(tmp_path):
    """Only the node is given a revocation list."""
    keys = tmp_path / "pki"
    pki.init(keys, ["n1"], operators=["ops", "eve"])
    pki.issue(keys, "member", "alice")
    shutil.copy(keys / "crl.pem", tmp_path)
    files = [f"{keys}/{name}" for name in ("n1.pem", "n1.key", "ca.pem")]
    metrics = [f"127.0.0.1:{port}" for port in free_ports(2)]
    config = {
        "metrics_listen": metrics[0],
        "tls": dict(zip(TlsConfig.__struct_fields__, files, strict=False)),
        "cluster": {
            "ca_file": files[2],
            "certificate_file": "pki/ops.pem",
            "key_file": "pki/ops.key",
        },
        "web": {"listen": "127.0.0.1:0"},
        "fix": {"listen": "127.0.0.1:0"},
    }
    async with AsyncExitStack() as cleanup:
        v, enter = Venue(tmp_path, cleanup, secure=False), cleanup.enter_async_context
        tls = TlsConfig(*files, f"{tmp_path}/crl.pem")
        await v.start_node(
            NodeConfig(f"{tmp_path}/node", listen="127.0.0.1:0", tls=tls, metrics_listen=metrics[1])
        )
        cleanup.push_async_callback(v.stop_node)
        v.admin = await enter(AsyncClient(v.endpoint, tls=pems_of(keys, "ops"), timeout=TIMEOUT_S))
        await set_up(v.admin)
        v.host = await v.start_services("fix", "web", "itch", "marketdata", config=config)
        yield v, keys, metrics


@pytest.mark.promise("venue/security.md", "A revoked certificate is refused by the services too")
@pytest.mark.slow
async def test_the_list_of_the_nodes_covers_every_listener(tmp_path, monkeypatch):
    monkeypatch.setattr(scrape, "is_loopback", lambda _: False)  # so that metrics use TLS
    async with venue_with_one_list(tmp_path) as (v, keys, metrics):
        cleanup, enter = v.cleanup, v.cleanup.enter_async_context
        alice, eve, ops = (context_of(keys, name) for name in ("alice", "eve", "ops"))
        http, key = await enter(aiohttp.ClientSession()), await v.api_key("alice")
        web = v.endpoints["http"]

        async def status(url, tls):
            async with http.get(url, ssl=tls) as response:
                return response.status

        async def replay():
            address = v.endpoints["itch-replay"].split(":")
            reader, writer = await asyncio.open_connection(*address, ssl=alice)
            cleanup.callback(writer.transport.abort)
            return reader, writer

        by_certificate = await Trader(v.endpoints["fix"], ()).logon(tls=alice)
        by_key = await Trader(v.endpoints["fix"], key, "KEYED").logon(tls=alice)
        other = await Trader(v.endpoints["fix"], key, "OTHER").logon(tls=ops)
        socket = await http.ws_connect(f"{web}/api/v1/stream", ssl=alice)
        itch, writer = await replay()
        writer.write(soup.packet(b"L", b" " * 26 + b"%20d" % 1))
        assert (await itch.readexactly(3))[2:] == b"A"
        client = await enter(AsyncClient(v.endpoint, tls=pems_of(keys, "eve"), timeout=TIMEOUT_S))
        service = await client.service_client("marketdata")
        await service.list_instruments()
        assert [await status(f"https://{one}/metrics", eve) for one in metrics] == [200, 200]

        pki.revoke(keys, "alice")
        pki.revoke(keys, "eve")
        shutil.copy(keys / "crl.pem", tmp_path)

        assert "revoked" in await by_certificate.ended()
        await by_key.ended()
        async with asyncio.timeout(TIMEOUT_S):
            _ = [message async for message in socket]
            with suppress(ConnectionError):
                while await itch.read(4096):
                    writer.write(soup.packet(b"R", b""))
        for credentials in ((), key):
            with pytest.raises(ConnectionRefusedError, match="revoked"):
                await Trader(v.endpoints["fix"], credentials, "AGAIN").logon(tls=alice)
        itch, writer = await replay()
        assert b"revoked" in await itch.read()
        assert [await status(f"{web}/api/v3/ping", one) for one in (alice, ops)] == [401, 200]
        assert await refusal(service.list_instruments()) == "CERTIFICATE_REVOKED"
        assert [await status(f"https://{one}/metrics", eve) for one in metrics] == [403, 403]
        await other.expect_nothing_more()
        await other.logout()
