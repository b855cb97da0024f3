"""Who may log in to OUCH, and for how long."""

from __future__ import annotations

import ssl

import pytest

from cli.local.demo_setup import set_up
from cli.security import pki
from exchange.client import AsyncClient, Tls
from exchange.config.node_config import NodeConfig, OuchConfig, TlsConfig, check_config
from exchange.errors import OperatorFault
from exchange.gateway.ouch.logins import login_of
from exchange.rpc.access.permissions import MEMBER_ROLES, STAFF_ROLES
from tests.node_rig import running
from tests.ouch_rig import Ouch, enter, ouch_endpoint
from tests.waiting import eventually


async def test_only_traders_and_brokers_log_in(start):
    v = await start(secure=True)
    for role in (*STAFF_ROLES, *MEMBER_ROLES):
        owner = {"member": "alice"} if role in MEMBER_ROLES else {}
        owner |= {"account": "alice"} if role == "investor" else {}
        token = await v.user_token(f"the-{role}", role, **owner)
        client = await v.ouch(*login_of(*token.split(":")))
        if role in {"broker", "trader"}:
            assert (await client.ask(enter("same"))).kind == "A"
        else:
            assert client.rejected == "A", role
    for key in (
        await v.api_key(operator="root"),
        await v.api_key("alice", scopes=("read",)),
        await v.api_key("alice", allowed_networks=("192.0.2.0/24",)),
    ):
        assert (await v.ouch(*login_of(*key))).rejected == "A"
    username, password = login_of(*await v.api_key("alice"))
    for wrong in (username, "wrong"), (username, ""), (username[:5], password), ("alice", ""):
        assert (await v.ouch(*wrong)).rejected == "A"
    assert not (await v.ouch(username.upper(), password.lower())).rejected


async def test_revocation_ends_the_session_and_all_of_it_is_logged(start):
    v = await start(secure=True)
    made = await v.admin.create_api_key(member="alice")
    alice = await v.ouch(made.ouch_username, made.ouch_password)
    await alice.ask(enter("a"))
    await v.admin.revoke_api_key(made.key)
    await eventually(lambda: not v.node.core.statistics.open_orders)
    assert "revoked" in await alice.farewell()
    assert (await v.ouch(made.ouch_username, made.ouch_password)).rejected == "A"
    log = v.node._host._credentials.access_log  # noqa: SLF001
    events = [x for x in log.read(0, 999) if x.gateway == "ouch"]
    assert {(x.kind, x.credential, x.address) for x in events} == {
        *((kind, made.key, "127.0.0.1") for kind in ("login", "command", "logout")),
        ("refusal", "", "127.0.0.1"),
    }
    assert all(0 < x.arrival_ts_ns <= x.ts_ns for x in events if x.kind == "command")
    assert made.ouch_password not in str(events)


def test_other_hosts_need_tls():
    with pytest.raises(OperatorFault, match=r"ouch\.listen.*has no TLS"):
        check_config(NodeConfig("d", ouch=OuchConfig("192.0.2.1:7201")))


async def test_tls_with_client_certificates_that_can_be_revoked(tmp_path):
    keys = tmp_path / "pki"
    pki.init(keys, ["n1"], operators=["ops"])
    files = TlsConfig(*(f"{keys}/{name}" for name in ("n1.pem", "n1.key", "ca.pem", "crl.pem")))
    config = NodeConfig(f"{tmp_path}/d", "n1", "127.0.0.1:0", tls=files, ouch=OuchConfig("auto"))
    pems = Tls(*((keys / name).read_bytes() for name in ("ca.pem", "ops.key", "ops.pem")))
    async with running(config) as node, AsyncClient(node.endpoint, tls=pems, timeout=60) as admin:
        await set_up(admin)
        made, endpoint = await admin.create_api_key(member="bob"), await ouch_endpoint(admin)
        context = ssl.create_default_context(cafile=keys / "ca.pem")
        for lacking in (None, context):
            with pytest.raises((OSError, EOFError)):
                await Ouch.connect(endpoint, made.ouch_username, made.ouch_password, tls=lacking)
        context.load_cert_chain(keys / "ops.pem", keys / "ops.key")
        assert (await Ouch.connect(endpoint, "bob", tls=context)).rejected == "A"
        bob = await Ouch.connect(endpoint, made.ouch_username, made.ouch_password, tls=context)
        assert bob.writer.get_extra_info("ssl_object").version() == "TLSv1.3"
        assert (await bob.ask(enter("b"))).kind == "A"
        pki.revoke(keys, "ops")
        assert "certificate was revoked" in await bob.farewell()
