"""A connection's send queue over a scripted socket, and the limits of frames and addresses."""

from __future__ import annotations

import socket
import struct
from unittest import mock

import pytest

from replication.links import channel as channel_module
from replication.links import tls
from replication.links.channel import ChannelClosed, LinkChannel
from replication.links.frames import DATA, HELLO, PING, FrameError, FrameReader, pack_frame
from replication.links.peer import PeerLink
from replication.links.port import LinkError
from replication.links.tls import LinkSettings, TlsEndpoint
from tests.replication.link_desk import settings_of


def connected(*taken):
    """A plain channel whose kernel takes so many bytes of each write."""
    sock = mock.Mock(**{"send.side_effect": taken})
    return LinkChannel(sock, None, server_side=False, queue_bytes_max=10), sock


@pytest.mark.parametrize(("taken", "queued"), [(4, 0), (3, 1), (BlockingIOError, 4)])
def test_what_the_kernel_does_not_take_is_queued(taken, queued):
    channel, sock = connected(taken)
    assert (channel.send(b"four"), channel.queued_bytes) == (True, queued)
    sock.setsockopt.assert_called_once_with(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def test_later_frames_wait_in_order_up_to_the_limit_and_are_dropped_with_the_socket():
    channel, sock = connected(0)
    assert [channel.send(bytes(size)) for size in (1, 6, 5, 4, 1)] == [
        True,
        True,
        False,
        True,
        False,
    ]
    assert (channel.queued_bytes, sock.send.call_count) == (11, 1)
    channel.close("first")
    channel.close("second")
    channel.release()
    assert (channel.closed, channel.queued_bytes, channel.send(b"")) == ("first", 0, False)
    assert (sock.shutdown.called, sock.close.called) == (True, True)


@pytest.mark.parametrize(("size", "queued"), [(4, 0), (5, 5)])
def test_a_long_frame_is_left_to_the_writer(monkeypatch, size, queued):
    monkeypatch.setattr(channel_module, "SLICE_BYTES", 4)
    channel, _ = connected(size)
    assert (channel.send(bytes(size)), channel.queued_bytes) == (True, queued)


def test_a_failed_send_ends_the_connection_for_the_reader_too():
    channel, sock = connected(OSError("reset"))
    assert not channel.send(b"frame")
    sock.shutdown.assert_called_once_with(socket.SHUT_RDWR)
    sock.recv_into.return_value = 0
    with pytest.raises(ChannelClosed, match="cannot send: reset"):
        channel.receive()


@pytest.mark.parametrize(("deadline", "timeout"), [(12, 2), (9, 0.001)])
def test_a_greeting_is_read_before_its_deadline_and_traffic_is_timed(
    monkeypatch, deadline, timeout
):
    clock = mock.Mock(monotonic=lambda: 10, **{"monotonic_ns.side_effect": [1, 2, 3]})
    monkeypatch.setattr(channel_module, "time", clock)
    channel, sock = connected(1)
    sock.recv.side_effect = [b"hello", b""]
    assert (channel.receive_before(deadline), channel.send(b"x")) == (b"hello", True)
    assert (channel.received_ns, channel.sent_ns) == (2, 3)
    sock.settimeout.assert_called_once_with(timeout)
    with pytest.raises(ChannelClosed, match="during the greeting"):
        channel.receive_before(deadline)


@pytest.mark.parametrize(("kind", "limit"), [(DATA, 5), (PING, 0), (HELLO, 4096)])
def test_each_kind_of_frame_has_its_own_size_limit(kind, limit):
    frame, reader = pack_frame(kind, bytes(limit)), FrameReader(5)
    assert list(reader.feed(frame[:-1])) == []
    assert list(reader.feed(frame[-1:])) == [(kind, bytes(limit))]
    for length in (0, limit + 2):
        with pytest.raises(FrameError, match=f"at most {limit}"):
            list(FrameReader(5).feed(struct.pack("<IIB", length, 0, kind)))


def test_both_ends_agree_on_a_hash_that_changes_with_either_instance():
    def hashes(**instances):
        ends = [("n1", "n2"), ("n2", "n1")]
        return {settings_of(me, {}, None, instances=instances).pair_hash(peer) for me, peer in ends}

    assert len(hashes() | hashes(n1=1, n3=2)) == 1
    assert len(hashes() | hashes(n1=2) | hashes(n2=2)) == 3
    settings = settings_of("n1", {"n2": 1}, None)
    admitted = [settings.admits(name, *one) for name, one in [("n2", hashes()), ("n3", hashes())]]
    assert (admitted, settings.admits("n2", *hashes(n2=2))) == ([True, False], False)


@pytest.fixture
def endpoint(monkeypatch):
    """Node n2 without sockets or threads: it would dial n3, and n1 would dial it."""
    for module in ("socket", "threading"):
        monkeypatch.setattr(f"replication.links.tls.{module}", mock.Mock())
    peers = {"n1": ("127.0.0.1", 1), "n3": ("localhost", 3)}
    return TlsEndpoint(LinkSettings("n2", "c1", ("127.0.0.1", 0), peers))


def test_a_new_peer_list_changes_the_address_of_those_that_are_dialed(endpoint):
    links = endpoint.links("log")
    assert [state.endpoint for state in links.peers().values()] == ["", "localhost:3"]
    endpoint.set_peers({"n1": ("127.0.0.1", 11), "n3": ("127.0.0.1", 13)}, {})
    assert [state.endpoint for state in links.peers().values()] == ["", "127.0.0.1:13"]
    with pytest.raises(LinkError, match="is not loopback"):
        endpoint.set_peers({"n1": ("other.invalid", 1)}, {})
    assert [links.is_greeting(name) for name in ("n1", "n3", "n4")] == [False] * 3
    assert (endpoint.linked(), list(endpoint.links("register", ["n3"]).peers())) == (set(), ["n3"])


@pytest.mark.parametrize(
    ("instance", "reasons"), [(1, []), (2, ["the node was removed or replaced"])]
)
def test_only_the_link_of_a_replaced_peer_is_closed(endpoint, instance, reasons):
    endpoint.links("log")
    with mock.patch("replication.links.peer.PeerLink.close") as close:
        endpoint.set_peers({"n1": ("127.0.0.1", 1), "n3": ("127.0.0.1", 3)}, {"n1": instance})
    assert [call.args[0] for call in close.mock_calls] == reasons


def test_a_tick_that_is_late_by_a_third_of_the_silence_timeout_is_a_pause(endpoint, monkeypatch):
    """Ticks are due every 100 ms, and the timeout is one second."""
    clock = mock.Mock(
        **{"monotonic_ns.side_effect": [ms * 10**6 for ms in (1000, 1433, 1867, 1967)]}
    )
    monkeypatch.setattr(tls, "time", clock)
    wait = tls.threading.Event.return_value.wait
    wait.side_effect = [False, False, False, True]
    endpoint.links("log", ["n1"])
    with mock.patch.multiple(PeerLink, forgive=mock.DEFAULT, watch=mock.DEFAULT) as link:
        tls.threading.Thread.call_args.kwargs["target"]()
    assert link["forgive"].mock_calls == [mock.call(1_867_000_000)]
    link["watch"].assert_called_with(1_967_000_000, 200_000_000)
    wait.assert_called_with(0.1)
