"""Renewal, the public certificate and node names, as a client sees them."""

from __future__ import annotations

import asyncio
import shutil
import ssl
from contextlib import AsyncExitStack

import pytest

from cli.local.ports import free_port
from cli.security import pki
from exchange.client import AsyncClient, TlsFiles, UnavailableError
from exchange.config import NodeConfig, TlsConfig
from exchange.services.runtime.access import certificates
from tests.service_rig import Venue
from tests.waiting import eventually

CLUSTER = {
    "ca_file": "pki/ca.pem",
    "certificate_file": "pki/operator.pem",
    "key_file": "pki/operator.key",
}


def pair(name):
    return {"certificate_file": f"{name}.pem", "key_file": f"{name}.key"}


def copy(v, source, target):
    for end in ("pem", "key"):
        shutil.copy(v.path / f"{source}.{end}", v.path / f"{target}.{end}")


@pytest.fixture
async def v(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "LOOK_S", 0)
    pki.init(keys := tmp_path / "pki", ["n1", "gateway"])
    pki.init(tmp_path / "other", ["n1", "gateway"])
    async with AsyncExitStack() as cleanup:
        rig = Venue(tmp_path, cleanup, secure=False)
        tls = TlsConfig(*(str(keys / name) for name in ("n1.pem", "n1.key", "ca.pem")))
        listen = f"127.0.0.1:{free_port()}"
        await rig.start_node(NodeConfig(str(tmp_path / "node"), listen=listen, tls=tls))
        cleanup.push_async_callback(rig.stop_node)
        rig.tls = TlsFiles(keys / "ca.pem", keys / "operator.key", keys / "operator.pem")
        yield rig


async def start(v, *names, **config):
    config = {"cluster": CLUSTER, "tls": pair("pki/gateway")} | config
    v.host = await v.start_services(*names, config=config)


def alarms(v):
    return " ".join(text for one in v.host.statuses() for text in one.alarms)


async def shows(v, protocol, name):
    port = int(v.endpoints[protocol].rpartition(":")[2])
    shown = await asyncio.to_thread(ssl.get_server_certificate, ("127.0.0.1", port))
    return shown == (v.path / f"{name}.pem").read_text()


async def test_listeners_take_a_renewal_and_keep_it_when_the_next_one_is_expired(v):
    for name, days in (("soon", 5), ("good", 90), ("expired", 0)):
        pki.issue(v.path / "pki", pki.NODE, name, addresses=["127.0.0.1"], days=days)
    copy(v, "pki/soon", "pki/gateway")
    await start(v, "web", "fix")
    assert "(tls.certificate_file) ends on" in alarms(v)

    copy(v, "pki/good", "pki/gateway")
    await eventually(lambda: not alarms(v))
    copy(v, "pki/expired", "pki/gateway")
    await eventually(lambda: "is not valid today" in alarms(v))
    assert [await shows(v, one, "pki/good") for one in ("http", "fix")] == [True, True]


async def test_a_certificate_of_another_authority_belongs_on_the_public_listeners(v):
    await start(v, "fix", public_tls=pair("other/gateway"))
    assert await shows(v, "fix", "other/gateway")
    assert not alarms(v)
    copy(v, "other/gateway", "pki/gateway")
    await eventually(lambda: "[public_tls]" in alarms(v))
    pki.issue(v.path / "pki", pki.NODE, "elsewhere", addresses=["127.0.0.2"])
    copy(v, "pki/elsewhere", "pki/gateway")
    await eventually(lambda: "not valid for '127.0.0.1'" in alarms(v))


async def test_services_and_clients_reconnect_with_renewed_files(v):
    pki.issue(v.path / "pki", pki.OPERATOR, "soon", days=5)
    copy(v, "pki/soon", "pki/operator")
    await start(v, "backup")
    await (client := v.client(tls=v.tls)).status()
    assert "(cluster.certificate_file) ends on" in alarms(v)
    copy(v, "other/operator", "pki/operator")
    await eventually(lambda: "still in use" in alarms(v))

    shutil.copytree(v.path / "other", v.path / "pki", dirs_exist_ok=True)
    await v.restart_node()
    v.host.shared.link.report_soon()
    await eventually(client.services)
    assert await v.context("backup").put_record("test", "key", b"1")
    await eventually(lambda: not alarms(v))


async def test_a_node_is_verified_under_its_own_name_and_no_unlisted_one(v):
    endpoints = [f"127.0.0.2:{free_port()}", v.endpoint]
    async with AsyncClient(endpoints, tls=v.tls) as client:
        assert await client.put_record("test", "key", b"1")
    pki.issue(v.path / "pki", pki.NODE, "elsewhere", addresses=["127.0.0.3"])
    copy(v, "pki/elsewhere", "pki/n1")
    await v.restart_node()
    async with AsyncClient(endpoints, tls=v.tls, timeout=0.5) as client:
        with pytest.raises(UnavailableError):
            await client.put_record("test", "key", b"2")
