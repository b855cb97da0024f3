"""Client authentication by token or certificate, and TLS error messages."""

from __future__ import annotations

import asyncio
import hashlib
import shutil
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from exchange.client import (
    AsyncClient,
    AuthenticationError,
    PermissionDeniedError,
    Tls,
    UnavailableError,
)
from exchange.client.errors import Fault
from exchange.config.node_config import AuthConfig, NodeConfig, TlsConfig
from exchange.node.composition import Node

pytestmark = pytest.mark.usefixtures("loop_clock")

KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
TOKENS = {"alice": "member", "ann": "operator"}


def token_of(name: str) -> str:
    return f"{name}-token"


async def started(config: NodeConfig) -> Node:
    node = Node(config)
    await node.start()
    return node


@pytest.fixture
async def token_node(tmp_path: Path) -> AsyncIterator[Node]:
    rows = [
        f'[[token]]\nname = "{name}"\nrole = "{role}"\n'
        f'sha256 = "{hashlib.sha256(token_of(name).encode()).hexdigest()}"\n'
        for name, role in TOKENS.items()
    ]
    (tmp_path / "tokens.toml").write_text("".join(rows))
    node = await started(
        NodeConfig(
            data_dir=str(tmp_path / "data"),
            listen="127.0.0.1:0",
            auth=AuthConfig(mode="token", token_file=str(tmp_path / "tokens.toml")),
        )
    )
    yield node
    await node.stop()


async def test_token_is_sent_to_remote_hosts_only_over_tls() -> None:
    """Applies to configured endpoints and to leader redirects."""
    for endpoints in (
        "exchange.example:7001",
        "127.0.0.1:7001,10.0.0.1:7001",
        "[2001:db8::1]:7001",
    ):
        with pytest.raises(ValueError, match="is another machine"):
            AsyncClient(endpoints, token=token_of("ann"))
    async with (
        AsyncClient("10.0.0.1:7001", token=token_of("ann"), tls=Tls()),
        AsyncClient("10.0.0.1:7001"),
    ):
        pass
    for leader, follows in (("10.0.0.1:7001", False), ("127.0.0.1:7002", True)):
        async with AsyncClient("localhost:7001", token=token_of("ann")) as client:
            named = {"leader_endpoint": leader}
            client.failed(Fault("UNAVAILABLE", "NOT_LEADER", "", metadata=named), client.line)
            assert client.line.is_direct is follows


async def test_token_identifies_the_caller(token_node: Node) -> None:
    async with AsyncClient(token_node.endpoint, token=token_of("ann")) as operator:
        await operator.create_member("alice")
    async with AsyncClient(token_node.endpoint, token=token_of("alice")) as member:
        assert await member.list_orders() == []
        with pytest.raises(PermissionDeniedError) as denied:
            await member.create_member("bob")
        assert denied.value.reason == "OPERATOR_REQUIRED"


async def test_invalid_or_missing_token_is_unauthenticated(token_node: Node) -> None:
    async with AsyncClient(token_node.endpoint, token=token_of("mallory")) as guesser:
        with pytest.raises(AuthenticationError) as wrong:
            await guesser.list_members()
    async with AsyncClient(token_node.endpoint, operator="ann") as pretender:
        with pytest.raises(AuthenticationError) as none:
            await pretender.list_members()

    assert (wrong.value.reason, none.value.reason) == ("INVALID_TOKEN", "NOT_AUTHENTICATED")


def openssl(folder: Path, *arguments: str) -> None:
    subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)


@pytest.fixture
def certificates(tmp_path: Path) -> Path:
    if shutil.which("openssl") is None:
        pytest.skip("openssl, which makes the test's certificates, is not installed")
    openssl(
        tmp_path, "req", "-x509", *KEY, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=ca"
    )
    for name, subject in (("node", "/CN=node"), ("ann", "/CN=operator:ann")):
        (tmp_path / "ext").write_text(
            "subjectAltName=DNS:localhost,IP:127.0.0.1\n" if name == "node" else ""
        )
        openssl(tmp_path, "req", *KEY, "-keyout", f"{name}.key", "-out", "csr", "-subj", subject)
        signer = ("-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2")
        openssl(
            tmp_path,
            "x509",
            "-req",
            "-in",
            "csr",
            *signer,
            "-extfile",
            "ext",
            "-out",
            f"{name}.pem",
        )
    return tmp_path


@pytest.fixture
async def tls_node(certificates: Path) -> AsyncIterator[Node]:
    node = await started(
        NodeConfig(
            data_dir=str(certificates / "data"),
            listen="127.0.0.1:0",
            tls=TlsConfig(
                certificate_file=str(certificates / "node.pem"),
                key_file=str(certificates / "node.key"),
                client_ca_file=str(certificates / "ca.pem"),
            ),
        )
    )
    yield node
    await node.stop()


async def test_client_certificate_identifies_the_caller(tls_node: Node, certificates: Path) -> None:
    tls = Tls(
        (certificates / "ca.pem").read_bytes(),
        (certificates / "ann.key").read_bytes(),
        (certificates / "ann.pem").read_bytes(),
    )
    async with AsyncClient(tls_node.endpoint, tls=tls) as operator:
        await operator.create_member("alice")
        switch = await operator.list_members()

    assert [row.name for row in switch] == ["alice"]


async def test_tls_connects_to_a_list_of_ip_endpoints(tls_node: Node, certificates: Path) -> None:
    """Certificates are for an address; the channel's target is a list of them."""
    tls = Tls(
        (certificates / "ca.pem").read_bytes(),
        (certificates / "ann.key").read_bytes(),
        (certificates / "ann.pem").read_bytes(),
    )
    async with AsyncClient([tls_node.endpoint, "127.0.0.1:1"], tls=tls) as operator:
        assert await operator.list_members() == []


async def test_tls_connects_by_host_name(tls_node: Node, certificates: Path) -> None:
    tls = Tls(
        (certificates / "ca.pem").read_bytes(),
        (certificates / "ann.key").read_bytes(),
        (certificates / "ann.pem").read_bytes(),
    )
    port = tls_node.endpoint.rpartition(":")[2]
    async with AsyncClient(f"localhost:{port}", tls=tls) as operator:
        assert await operator.list_members() == []


async def reason_of(endpoint: str, tls: Tls | None) -> str:
    """Return the connection error's text; it must be raised well before the client's timeout."""
    async with AsyncClient(endpoint, tls=tls, timeout=60) as client, asyncio.timeout(20):
        with pytest.raises(UnavailableError) as refused:
            await client.list_members()
    assert refused.value.reason == "NOT_REACHED"
    return str(refused.value)


async def test_without_a_certificate_there_is_no_connection(
    tls_node: Node, certificates: Path
) -> None:
    trusting = Tls((certificates / "ca.pem").read_bytes())

    assert "wants a certificate of the client" in await reason_of(tls_node.endpoint, trusting)
    assert "wants TLS" in await reason_of(tls_node.endpoint, None)


async def test_plaintext_node_is_distinguished_from_unreachable_node(
    token_node: Node, certificates: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tls = Tls((certificates / "ca.pem").read_bytes())
    assert "it speaks no TLS" in await reason_of(token_node.endpoint, tls)
    monkeypatch.setattr("exchange.client.transport.route.PROBLEM_S", 60)
    async with AsyncClient("127.0.0.1:1", tls=tls, timeout=0.5) as client:
        with pytest.raises(UnavailableError, match="is it running"):
            await client.list_members()


async def test_untrusted_server_certificate_is_rejected(tls_node: Node, certificates: Path) -> None:
    of_another = Tls((certificates / "ann.pem").read_bytes())
    of_nobody = Tls(
        None, (certificates / "ann.key").read_bytes(), (certificates / "ann.pem").read_bytes()
    )
    for stranger in (of_another, of_nobody):
        reason = await reason_of(tls_node.endpoint, stranger)
        assert "not of an authority that this client trusts" in reason


@pytest.mark.parametrize(
    ("days", "reason"), [("2", "for another name or address"), ("0", "has expired")]
)
async def test_wrong_name_and_expired_certificate_are_explained(
    certificates: Path, days: str, reason: str
) -> None:
    signer = ("-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial")
    openssl(certificates, "req", *KEY, "-keyout", "odd.key", "-out", "csr", "-subj", "/CN=odd")
    openssl(certificates, "x509", "-req", "-in", "csr", *signer, "-days", days, "-out", "odd.pem")
    if days == "0":
        await asyncio.sleep(1)  # let the zero-day certificate expire
    files = TlsConfig(str(certificates / "odd.pem"), str(certificates / "odd.key"))
    node = await started(
        NodeConfig(data_dir=str(certificates / "odd"), listen="127.0.0.1:0", tls=files)
    )
    try:
        tls = Tls((certificates / "ca.pem").read_bytes())
        assert reason in await reason_of(node.endpoint, tls)
        assert reason in await reason_of(f"{node.endpoint},127.0.0.1:1", tls)
    finally:
        await node.stop()


async def test_invalid_client_tls_files_are_reported(tls_node: Node, certificates: Path) -> None:
    authority, key = ((certificates / name).read_bytes() for name in ("ca.pem", "node.key"))
    with pytest.raises(ValueError, match="go together"):
        Tls(authority, private_key=key)
    for tls in (Tls(key), Tls(authority, key, (certificates / "ann.pem").read_bytes())):
        assert "own files cannot be used" in await reason_of(tls_node.endpoint, tls)


@pytest.mark.parametrize("who", [{"member": "älice"}, {"operator": "a b"}, {"token": "tökèn"}])
async def test_malformed_name_or_token_raises_value_error(who: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=r"is not a name|must be ASCII"):
        AsyncClient("127.0.0.1:1", **who)
