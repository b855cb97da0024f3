"""Whoever reaches the port of a node cannot fill its disk with its log."""

from __future__ import annotations

import socket
import ssl
from pathlib import Path

import pytest

from chaos.rig.process import NodeProcess
from cli.local.ports import LOOPBACK
from cli.security import pki
from tests.exchange.node_api.raw_call import GET_ORDER, raw_call, raw_message

CALLS = 20
NO_MESSAGE = raw_message(b"\xff\xff")
UNTYPED = (
    b"/grpc.health.v1.Health/Check",
    b"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
)
"""Methods whose messages gRPC decodes itself, unless the door does."""


@pytest.mark.timeout(120)
def test_what_strangers_send_is_not_told_one_by_one(tmp_path: Path) -> None:
    pki.init(tmp_path / "pki", ["n1"])
    files = {"certificate_file": "pki/n1.pem", "key_file": "pki/n1.key"}
    (tmp_path / "tokens.toml").write_text("token = []")
    tokens = {"mode": "token", "token_file": "tokens.toml"}
    node = NodeProcess(tmp_path, {"tls": files, "auth": tokens})
    tls = ssl.create_default_context(cafile=str(tmp_path / "pki" / "ca.pem"))
    tls.set_alpn_protocols(["h2"])

    def send(message: bytes, *, with_tls: bool) -> None:
        with socket.create_connection((LOOPBACK, node.port), 5) as plain:
            line = tls.wrap_socket(plain, server_hostname=LOOPBACK) if with_tls else plain
            line.sendall(message)
            line.recv(1)
            line.close()

    try:
        node.start()
        node.wait_serving()
        for _ in range(CALLS):
            send(b"GET / HTTP/1.0\r\n\r\n", with_tls=False)
            send(raw_call(GET_ORDER, (b"authorization", b"Bearer \xff")), with_tls=True)
            send(raw_call(GET_ORDER, (b"grpc-timeout", b"soon")), with_tls=True)
            for path in UNTYPED:
                send(raw_call(path) + NO_MESSAGE, with_tls=True)
        assert node.stop() == 0
        assert len(node.last_output().splitlines()) < CALLS
    finally:
        node.kill()
