"""No TLS key of a link protects more records than its limit. Python's `ssl` is the witness."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from exchange.native import loop
from replication.links import channel
from replication.links.channel import RECORD_BYTES
from replication.links.native_channel import NativeChannel
from tests.replication.link_desk import Node, Pki, settings_of
from tests.waiting import TIMEOUT_S, until

LIMIT = 8
HANDSHAKE, APPLICATION_DATA, INNER_CONTENT_TYPE, KEY_UPDATE = 22, 23, 0x101, 24

native = pytest.mark.skipif(bool(loop.why_unavailable()), reason="the native path is not built")


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"), None if loop.why_unavailable() else loop.WireFactory)


@pytest.fixture(params=["accepts", "dials"])
def witnessed(request, pki, monkeypatch):
    """A native wire, its Python peer, and the records under each key by the peer's direction."""
    monkeypatch.setattr(loop, "RECORDS_PER_KEY", LIMIT)
    accepts, identity = request.param == "accepts", pki.identity("n1")
    records = {"read": [0], "write": [0]}

    def count(_socket, direction, _version, content, kind, _data):
        if (content, kind) == (HANDSHAKE, KEY_UPDATE):
            records[direction].append(0)
        records[direction][-1] += (content, kind) == (INNER_CONTENT_TYPE, APPLICATION_DATA)

    context = identity.client if accepts else identity.server
    context._msg_callback = count  # noqa: SLF001
    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor(1) as pool:
        raw = socket.create_connection(server.getsockname(), TIMEOUT_S)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        wire = identity.wires(server.accept()[0], server_side=accepts, queue_bytes=1 << 22)
        own = NativeChannel(wire, identity)
        shaken = pool.submit(own.handshake, TIMEOUT_S)
        with context.wrap_socket(raw, server_side=not accepts) as peer:
            shaken.result()
            own.start_writer("writer")
            yield wire, peer, records
        own.close("done")
        own.release()


@native
@pytest.mark.parametrize(("sends", "size"), [(3 * LIMIT, 1), (1, 3 * LIMIT * RECORD_BYTES)])
def test_a_native_sender_renews_its_key(witnessed, sends, size):
    wire, peer, records = witnessed
    assert all(wire.send(b"x" * size) for _ in range(sends))
    with peer.makefile("rb") as reader:
        assert reader.read(sends * size) == b"x" * sends * size
    assert records["read"] == [LIMIT] * 3


@native
def test_a_native_receiver_makes_its_peer_renew(witnessed):
    wire, peer, records = witnessed
    for _ in range(3):
        for _ in range(LIMIT):
            peer.sendall(b"x")
            assert until(lambda: wire.read()[0]) == b"x"
        assert wire.send(b"heartbeat")
        assert peer.recv(100) == b"heartbeat"
    assert records["write"] == [LIMIT] * 3


@pytest.fixture
def link(pki, link_clock):
    """Links n1 and n2; those named use Python's `ssl`."""

    def start(name, peers, in_python):
        identity = pki.identity(name)
        if name in in_python:
            identity.wires = None
        node = Node(settings_of(name, peers, identity))
        stack.callback(node.endpoint.stop)
        node.start()
        return node

    def make(in_python):
        n2 = start("n2", {"n1": 1}, in_python)
        n1 = start("n1", {"n2": n2.endpoint.port}, in_python)
        until(lambda: n1.heard.ups() and n2.heard.ups())
        return n1, n2

    with ExitStack() as stack:
        yield make


@native
@pytest.mark.parametrize("in_python", ["", "n1", "n2"])
def test_updates_that_cross_lose_no_frame(link, monkeypatch, in_python):
    monkeypatch.setattr(loop, "RECORDS_PER_KEY", 2)
    n1, n2 = link(in_python)
    n2.heard.reply_to = n2.links
    frames = [bytes([number]) * number**2 for number in range(200)]
    assert all(n1.links.send("n2", frame) for frame in frames)
    n1.heard.wait_frames(len(frames))
    assert (n1.heard.frames(), n1.heard.downs()) == (frames, [])


def test_a_python_sender_reconnects(link, monkeypatch):
    monkeypatch.setattr(channel, "RECORDS_MAX", LIMIT)
    n1, n2 = link("n1")
    assert not n1.links.send("n2", bytes(LIMIT * RECORD_BYTES))
    n1.heard.wait(lambda: len(n1.heard.ups()) == 2)
    assert n1.heard.downs() == ["reconnecting to renew the TLS keys"]
    assert n1.links.send("n2", b"next")
    n2.heard.wait(lambda: n2.heard.frames() == [b"next"])


@native
def test_a_python_receiver_reconnects_for_a_peer_that_never_renews(link, monkeypatch):
    monkeypatch.setattr(channel, "RECORDS_MAX", LIMIT)
    n1, n2 = link("n2")
    assert all(n1.links.send("n2", b"x") for _ in range(LIMIT))
    n2.heard.wait_frames(LIMIT)
    assert not n2.links.send("n1", b"heartbeat")
    n2.heard.wait(lambda: len(n2.heard.ups()) == 2)
