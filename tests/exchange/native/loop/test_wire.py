"""A native connection without TLS: its send queue, its clocks and its end."""

from __future__ import annotations

import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from random import Random

import pytest

from exchange.native.loop import LOOP
from tests.exchange.native.loop.sockets import MIB, Peer, needs_loop
from tests.waiting import TIMEOUT_S

pytestmark = needs_loop


@pytest.fixture
def peer(stack):
    return Peer(stack, queue_bytes=MIB)


def test_the_queue_takes_bytes_up_to_its_limit_and_keeps_their_order(peer):
    wire, data = peer.wire, Random(1).randbytes(MIB)
    assert wire.send(data)
    room = MIB - wire.queued()

    assert not wire.send(bytes(room + 1))
    assert wire.send(data[:room])
    assert (wire.queued(), wire.closed()) == (MIB, "")
    assert (peer.drain(), wire.queued()) == (data + data[:room], 0)


def test_the_writer_thread_sends_the_queue_until_the_wire_closes(stack, peer):
    writing = stack.enter_context(ThreadPoolExecutor(1)).submit(peer.wire.run_writer)
    stack.callback(peer.wire.close, "the test is over")
    with peer.socket.makefile("rb") as stream:
        for letter in (b"a", b"b"):
            assert peer.wire.send(letter * MIB)
            assert stream.read(MIB) == letter * MIB
    peer.wire.close("closed")

    assert writing.result(TIMEOUT_S) is None


def test_a_wire_notes_when_it_last_sent_and_received(peer):
    wire, before_ns = peer.wire, time.monotonic_ns()
    assert wire.read() == (b"", True)
    assert max(wire.sent_ns(), wire.received_ns()) <= before_ns
    wire.send(b"out")
    peer.send(b"in")

    assert wire.read() == (b"in", True)
    assert before_ns <= wire.sent_ns() <= wire.received_ns() <= time.monotonic_ns()


@pytest.mark.parametrize(("given", "kept"), [("first", "first"), ("", "closed")])
def test_closing_drops_the_queue_ends_the_stream_and_keeps_the_first_reason(peer, given, kept):
    wire = peer.wire
    wire.send(bytes(MIB))
    sent = MIB - wire.queued()
    peer.send(b"unread")
    wire.close(given)
    wire.close("second")

    assert (wire.closed(), wire.queued(), wire.send(b"late")) == (kept, 0, False)
    assert (wire.read(), wire.queued()) == ((b"", False), 0)
    assert (len(peer.drain()), peer.socket.recv(1)) == (sent, b"")


def test_the_peers_last_bytes_come_before_the_end(peer):
    peer.send(b"last")
    peer.close()

    assert [peer.wire.read() for _ in range(2)] == [(b"last", True), (b"", False)]
    assert peer.wire.closed() == ""


def test_a_reset_closes_the_wire_with_the_systems_reason(peer):
    peer.wire.send(b"unread")
    peer.close()

    assert peer.wire.read() == (b"", False)
    assert peer.wire.closed() == "connection lost: Connection reset by peer"


def test_a_send_to_a_peer_that_has_gone_closes_the_wire(peer):
    peer.close()

    assert (peer.wire.send(b"lost"), peer.wire.closed()) == (False, "cannot send: Broken pipe")


def test_releasing_closes_the_descriptor(peer):
    fd = peer.wire.fileno()
    socket_id = os.fstat(fd).st_ino
    peer.wire.release()

    assert (peer.wire.fileno(), peer.wire.closed()) == (-1, "released")
    with suppress(OSError):  # another thread may have the number by now
        assert os.fstat(fd).st_ino != socket_id


def test_a_wire_that_is_dropped_closes_its_socket(stack):
    near, far = map(stack.enter_context, socket.socketpair())
    LOOP.Wire().open(far.detach(), None, True, MIB, 1)
    near.settimeout(TIMEOUT_S)

    assert near.recv(1) == b""


def test_a_wire_without_tls_has_no_handshake_certificate_or_closing_message(peer):
    peer.wire.send_close_notify()

    assert (peer.wire.handshake(), peer.wire.peer(), peer.drain()) == (True, (b"", []), b"")


def test_an_object_is_refused_unless_it_is_open_and_of_the_right_class(peer):
    links = LOOP.EventLinks()
    with pytest.raises(RuntimeError, match="not open"):
        links.add(1, peer.wire)
    links.open(0, 0)
    for wrong in (LOOP.Wire(), links):
        with pytest.raises(TypeError, match="an open object"):
            links.add(1, wrong)
