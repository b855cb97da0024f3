"""OUCH over TLS with client certificates: Python's `ssl`, and the native wire while it is lent."""

from __future__ import annotations

import os
import shutil
import ssl
from contextlib import closing

import pytest

from cli.local.demo.starter_market import set_up
from cli.security import pki
from exchange.client import AsyncClient, Tls
from exchange.config.node_config import NodeConfig, OuchConfig, TlsConfig
from exchange.native.loop import why_unavailable
from tests.node_rig import running
from tests.ouch_rig import OuchClient, enter, frame, ouch_endpoint
from tests.waiting import eventually


class Port:
    def __init__(self, core, keys, endpoint, key):
        self.core, self.keys, self.endpoint, self.key = core, keys, endpoint, key

    def context(self, certificate_in):
        context = ssl.create_default_context(cafile=self.keys / "ca.pem")
        if certificate_in:
            context.load_cert_chain(certificate_in / "ops.pem", certificate_in / "ops.key")
        return context

    async def log_in(self, tls):
        key = self.key
        return await OuchClient.connect(
            self.endpoint, key.ouch_username, key.ouch_password, tls=tls
        )

    async def trader(self):
        """A session with an open order. On the native path it is lent."""
        client, native = await self.log_in(self.context(self.keys)), self.core.native
        assert (await client.ask(enter("first"))).kind == "A"
        if native:
            await eventually(lambda: client.send(frame(b"", b"R")) or native._lent)  # noqa: SLF001
        return client


@pytest.fixture(params=["python", "native"])
async def port(request, tmp_path):
    if request.param == "native" and why_unavailable():
        pytest.skip("the native path is not built")
    keys = tmp_path / "pki"
    pki.init(keys, ["n1"], operators=["ops"])
    files = TlsConfig(*(f"{keys}/{name}" for name in ("n1.pem", "n1.key", "ca.pem", "crl.pem")))
    more = {"tls": files, "ouch": OuchConfig("auto"), "order_path": request.param}
    config = NodeConfig(f"{tmp_path}/d", "n1", "127.0.0.1:0", **more)
    pems = Tls(*((keys / name).read_bytes() for name in ("ca.pem", "ops.key", "ops.pem")))
    async with running(config) as node, AsyncClient(node.endpoint, tls=pems, timeout=60) as admin:
        await set_up(admin)
        key = await admin.create_api_key(member="bob")
        yield Port(node.core, keys, await ouch_endpoint(admin), key)


@pytest.mark.promise("venue/security.md", "OUCH refuses TLS 1.2")
async def test_a_login_needs_tls_1_3_and_a_certificate_of_the_present_authority(port, tmp_path):
    pki.init(other := tmp_path / "other", ["n1"], operators=["ops"])
    good, old = port.context(port.keys), port.context(port.keys)
    old.maximum_version = ssl.TLSVersion.TLSv1_2
    for flawed in (None, port.context(None), port.context(other), old):
        with pytest.raises((OSError, EOFError)):
            await port.log_in(flawed)
    assert (await OuchClient.connect(port.endpoint, "bob", tls=good)).rejected == "A"

    shutil.copyfile(other / "ca.pem", port.keys / "ca.pem")
    with pytest.raises((OSError, EOFError)):
        await port.log_in(good)


async def test_a_session_trades_until_its_certificate_is_revoked(port):
    bob, tokens = await port.trader(), list(map(str, range(700)))  # three TLS records
    bob.send(*map(enter, tokens))
    assert [one[:2] for one in await bob.take(700)] == [("A", token) for token in tokens]

    pki.revoke(port.keys, "ops")
    assert "certificate was revoked" in await bob.farewell()
    assert (await port.log_in(port.context(port.keys))).rejected == "A"


@pytest.mark.parametrize("ending", ["a damaged record", "close_notify"])
async def test_the_end_of_tls_cancels_the_sessions_orders(port, ending):
    with closing(await port.trader()) as bob:
        if ending == "close_notify":
            bob.writer.close()
        else:
            os.write(bob.writer.get_extra_info("socket").fileno(), b"\x17\3\3\0\x20" + bytes(32))
        await eventually(
            lambda: port.core.query(lambda engine: not engine.order(1).order.leaves_qty), seconds=10
        )

    with closing(await port.log_in(port.context(port.keys))) as again:
        assert [one[:2] for one in await again.take(2)] == [("A", "first"), ("C", "first")]
