"""A native connection with TLS: whom it accepts, and how its session ends."""

from __future__ import annotations

import os
import ssl
from contextlib import suppress

import pytest

from exchange.native.loop import LOOP
from tests.exchange.native.loop.sockets import Peer, needs_loop
from tests.replication.link_desk import Pki

pytestmark = needs_loop
NAMES = "DNS:venue.test,IP:127.0.0.1,URI:node:a,URI:node:b"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Has ca.pem, and the certificates and keys of "server" and "client"."""
    pki = Pki(tmp_path_factory.mktemp("pki"))
    pki.identity("server", NAMES)
    pki.identity("client")
    return pki.folder


def identity(folder, certificate, key="", ca=""):
    context = LOOP.TlsContext()
    paths = folder / f"{certificate}.pem", folder / f"{key or certificate}.key", ca and folder / ca
    context.open(*map(os.fsencode, paths))
    return context


def anonymous(folder, host="venue.test", roots="ca.pem"):
    context = LOOP.TlsContext()
    context.open_client((folder / roots).read_bytes() if roots else b"", host)
    return context


class Connection:
    """A client and a server, between which the test carries the bytes."""

    def __init__(self, stack, client_context, server_context):
        self.client = Peer(stack, tls=client_context, is_server=False)
        self.server = Peer(stack, tls=server_context)

    def carry(self, source):
        target = self.server if source is self.client else self.client
        with suppress(BrokenPipeError):
            target.send(source.drain())

    def shake(self):
        """Whether each of the two has completed the handshake."""
        for peer in (self.client, self.server) * 2:
            peer.wire.handshake()
            self.carry(peer)
        return self.client.wire.handshake(), self.server.wire.handshake()


@pytest.fixture
def connection(stack, folder):
    return Connection(stack, anonymous(folder), identity(folder, "server"))


@pytest.mark.parametrize(
    ("host", "roots", "problem"),
    [
        ("venue.test", "ca.pem", ""),
        ("127.0.0.1", "ca.pem", ""),
        ("other.test", "ca.pem", "hostname mismatch"),
        ("127.0.0.2", "ca.pem", "IP address mismatch"),
        ("venue.test", "client.pem", "unable to get local issuer certificate"),
        ("venue.test", "", "unable to get local issuer certificate"),
    ],
)
def test_a_client_accepts_only_its_host_and_its_authorities(stack, folder, host, roots, problem):
    connection = Connection(stack, anonymous(folder, host, roots), identity(folder, "server"))

    assert connection.shake() == (not problem, not problem)
    client, server = connection.client.wire, connection.server.wire
    assert client.closed() == (problem and f"TLS: certificate verify failed: {problem}")
    assert ("alert" in server.closed()) == bool(problem)
    assert bool(client.peer()[0]) == (not problem)


def test_a_client_without_roots_trusts_the_systems_authorities(stack, folder, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(folder / "ca.pem"))

    assert all(Connection(stack, anonymous(folder, roots=""), identity(folder, "server")).shake())


def test_a_client_needs_a_host_to_check(folder):
    with pytest.raises(OSError, match="TLS: "):
        anonymous(folder, host="")


@pytest.mark.parametrize(
    "files",
    [("missing", "server"), ("server", "missing"), ("server", "client"), ("server", "", "no")],
)
def test_an_identity_with_a_missing_file_or_another_key_is_refused(folder, files):
    with pytest.raises(OSError, match="TLS: "):
        identity(folder, *files)


def test_a_server_with_an_authority_refuses_a_client_without_a_certificate(stack, folder):
    connection = Connection(stack, anonymous(folder), identity(folder, "server", ca="ca.pem"))

    assert not connection.shake()[1]
    assert connection.server.wire.closed() == "TLS: peer did not return a certificate"


def test_a_wire_has_its_peers_certificate_and_its_uris(connection, folder):
    connection.shake()

    der = ssl.PEM_cert_to_DER_cert((folder / "server.pem").read_text())
    assert connection.client.wire.peer() == (der, [b"node:a", b"node:b"])
    assert connection.server.wire.peer() == (b"", [])


def test_a_server_refuses_tls_1_2(connection):
    context, hello = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="venue.test").do_handshake()
    connection.server.send(hello.read())

    assert not connection.server.wire.handshake()
    assert connection.server.wire.closed() == "TLS: unsupported protocol"


def test_a_server_sends_no_session_ticket(connection):
    client, server = connection.client, connection.server
    for peer in (client, server, client):
        peer.wire.handshake()
        connection.carry(peer)

    assert (server.wire.handshake(), server.drain()) == (True, b"")


def test_data_that_comes_with_the_end_of_the_handshake_is_kept(connection):
    client, server = connection.client, connection.server
    for peer in (client, server):
        assert not peer.wire.handshake()
        connection.carry(peer)
    assert client.wire.handshake()
    assert client.wire.send(b"early")
    connection.carry(client)

    assert server.wire.handshake()
    assert server.wire.read() == (b"early", True)


def test_a_peer_that_leaves_during_the_handshake_closes_the_wire(connection):
    connection.server.close()

    assert not connection.server.wire.handshake()
    assert connection.server.wire.closed() == "closed by the peer during the greeting"


def test_data_before_the_handshake_closes_the_wire(connection):
    assert not connection.server.wire.send(b"early")
    assert connection.server.wire.closed().startswith("TLS: ")


@pytest.mark.parametrize("end", ["close notify", "end of file"])
def test_the_end_of_a_session_is_no_error(connection, end):
    client, server = connection.client, connection.server
    connection.shake()
    client.wire.send(b"last")
    if end == "close notify":
        client.wire.send_close_notify()
    connection.carry(client)
    assert server.wire.read() == (b"last", end != "close notify")
    server.close()

    assert server.wire.read() == (b"", False)
    assert (server.wire.handshake(), server.wire.closed()) == (True, "")


def test_a_changed_record_closes_the_wire_and_alerts_the_peer(connection):
    client, server = connection.client, connection.server
    connection.shake()
    client.wire.send(b"order")
    record = client.drain()
    server.send(record[:-1] + bytes([record[-1] ^ 1]))

    assert server.wire.read() == (b"", False)
    connection.carry(server)
    assert client.wire.read() == (b"", False)
    assert "alert bad record mac" in client.wire.closed()
