"""Promises of docs/venue/security.md that no component's own tests assert."""

from __future__ import annotations

import ssl

import pytest

from cli.local import local_exchange
from cli.security import pki
from exchange.client import AsyncClient
from exchange.config.node_config import load_config
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import shake_hands
from exchange.services.identity.schema import LOGINS
from exchange.services.runtime.access.listeners import checked_address
from exchange.services.runtime.settings import Settings
from exchange.tcp_relay import Direction, TcpRelay, read_chunks
from tests.customer_rig import PASSWORD
from tests.e2e.test_backup import holding
from tests.e2e.test_venue_dr import serving
from tests.exchange.services.identity.public_rig import (
    EMAIL,
    both_factors,
    deposit,
    public_venue,
    withdraw,
)
from tests.exchange.services.test_tls import handshake, pems_of
from tests.node_rig import running
from tests.waiting import TIMEOUT_S

NODE = """
data_dir = "data"
listen = "127.0.0.1:0"
tls = { certificate_file = "pki/n1.pem", key_file = "pki/n1.key", client_ca_file = "pki/ca.pem" }
"""
HYBRID_KEY_SHARE = bytes.fromhex("0033 0464 11ec 0460")
"""In a ServerHello: the extension key_share and the group X25519MLKEM768, with their lengths."""


@pytest.fixture
def keys(tmp_path):
    pki.init(tmp_path / "pki", ["n1"], operators=["ops"])
    (tmp_path / "node.toml").write_text(NODE)
    return tmp_path / "pki"


@pytest.mark.promise("venue/security.md", "A service beyond loopback needs TLS and authentication")
def test_a_service_beyond_loopback_needs_tls_and_authentication(keys):
    listener = "web.listen", "192.0.2.1:8443"  # only checked, never bound
    with_tls = Settings(tls=load_config(keys.parent / "node.toml").tls)
    for settings, is_open in (Settings(), False), (with_tls, True):
        with pytest.raises(OperatorFault, match="reachable from other hosts"):
            checked_address(*listener, settings, is_open=is_open)
    assert checked_address(*listener, with_tls, is_open=False) == ("192.0.2.1", 8443)


@pytest.mark.promise("venue/security.md", "A caller's certificate is no server's")
@pytest.mark.parametrize("role", [pki.OPERATOR, pki.MEMBER])
def test_a_callers_certificate_is_no_servers(keys, role):
    pki.issue(keys, role, "localhost")
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(keys / "localhost.pem", keys / "localhost.key")
    with pytest.raises(ssl.SSLCertVerificationError, match="purpose"):
        shake_hands(server, ssl.create_default_context(cafile=keys / "ca.pem"), "localhost")


@pytest.mark.promise("venue/security.md", "gRPC uses X25519MLKEM768")
async def test_the_python_client_and_a_node_agree_on_a_post_quantum_key(keys):
    from_node = bytearray()

    async def record(reader):
        async for data in read_chunks(reader):
            from_node.extend(data)
            yield data

    async with (
        running(load_config(keys.parent / "node.toml")) as node,
        TcpRelay(node.endpoint, answers=Direction(record)) as relay,
        AsyncClient(relay.address, tls=pems_of(keys, "ops"), timeout=TIMEOUT_S) as client,
    ):
        await client.whoami()
    assert HYBRID_KEY_SHARE in from_node


@pytest.mark.promise("venue/security.md", "gRPC can refuse TLS 1.2")
@pytest.mark.slow
async def test_the_documented_cipher_setting_refuses_tls_1_2_on_grpc(keys, monkeypatch):
    monkeypatch.setenv("GRPC_SSL_CIPHER_SUITES", "PSK-AES256-CBC-SHA")
    with serving(keys.parent):
        endpoint = local_exchange.running(keys.parent / "data").endpoint
        assert await handshake(endpoint, keys) == "TLSv1.3"
        assert await handshake(endpoint, keys, ssl.TLSVersion.TLSv1_2) == "refused"


@pytest.mark.promise(
    "venue/security.md", "Argon2id, no cookies, no password or profile readable on disk"
)
@pytest.mark.slow
async def test_a_sign_in_sets_no_cookie_and_leaves_nothing_readable_on_disk(tmp_path):
    async with public_venue(tmp_path) as v:
        answer = await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)})
        assert "Set-Cookie" not in v.guest.headers
        (login,) = await v.context("identity").stores[0].rows(LOGINS.select())
        assert login.password_hash.startswith("$argon2id$")
    tokens = [answer["session"][x].rpartition(":")[2] for x in ("accessToken", "refreshToken")]
    assert holding(tmp_path / "node", v.name.encode())
    for text in (PASSWORD, EMAIL, "Quillfeather", v.person.secret, *tokens):
        assert holding(tmp_path, text.encode()) == [], text
    assert holding(tmp_path, login.totp_secret) == []


@pytest.mark.promise("venue/security.md", "A withdrawal needs a code")
@pytest.mark.slow
async def test_a_withdrawal_needs_a_code_of_the_authenticator(tmp_path):
    async with public_venue(tmp_path) as v:
        await deposit(v, "100")
        for code in "", v.person.recovery_codes[0]:
            body = {"asset": "USD", "amount": "1", "address": "home", "code": code}
            assert (await v.own.post("/withdrawals", body, status=400))["field"] == "code"
        await withdraw(v, "1")
