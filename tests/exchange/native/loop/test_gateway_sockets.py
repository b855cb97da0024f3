"""Gateway links without a grant: framing, flow control and notifications."""

from __future__ import annotations

import pytest

from exchange.protocols.gateway_link.frames import CHANNEL, HEAD, MESSAGE, frame
from tests.exchange.native.loop.gateways import FRAME_BYTES_MAX, Link, open_gateways
from tests.exchange.native.loop.sockets import KIB, MIB, Peer, is_readable, needs_loop

pytestmark = needs_loop
FRAME = frame(MESSAGE, b"content", 3, 4)


@pytest.fixture
def gateways():
    return open_gateways()


@pytest.fixture
def link(stack, gateways):
    return Link(stack, gateways)


def deliver(link, data):
    for at in range(0, len(data), 32 * KIB):
        link.send(data[at : at + 32 * KIB])
        link.gateways.pass_input(0)


def is_watched(link):
    link.send(FRAME)
    return is_readable(link.gateways.input_fd())


@pytest.mark.parametrize("data", [FRAME, frame(CHANNEL, b"", 3)])
def test_python_is_notified_of_a_frame_with_its_last_byte(gateways, link, data):
    for byte in data:
        assert not is_readable(gateways.notification_fd())
        deliver(link, bytes([byte]))

    assert is_readable(gateways.notification_fd())
    assert gateways.take_notifications() == [(link.id, [], False)]
    assert gateways.pending_lanes(link.id) == ([], [3])
    assert link.passed() == [data]
    assert gateways.pending_lanes(link.id) == ([], [])
    assert not is_readable(gateways.notification_fd())
    assert gateways.take_notifications() == []


def test_the_largest_frame_is_passed_whole(link):
    deliver(link, data := frame(MESSAGE, bytes(FRAME_BYTES_MAX)))

    assert link.passed() == [data]


def test_python_gets_only_the_head_of_a_larger_frame_and_nothing_after_it(gateways, link):
    deliver(link, HEAD.pack(FRAME_BYTES_MAX + 1, MESSAGE, 3, 4) + FRAME)
    gateways.pass_input(0)

    assert gateways.take_passed(link.id) == [(FRAME_BYTES_MAX + 1, MESSAGE, 3, 4, b"")]
    assert not is_watched(link)


@pytest.mark.parametrize("take", ["take_passed", "take_back_passed"])
def test_a_link_is_not_read_while_1_mib_waits_for_python(gateways, link, take):
    deliver(link, frame(MESSAGE, bytes(MIB - KIB), 3))
    assert is_watched(link)
    deliver(link, frame(MESSAGE, bytes(KIB), 3))
    assert not is_watched(link)

    link.permit(1, lane=3)
    assert getattr(gateways, take)(link.id)
    assert is_readable(gateways.input_fd())


def test_frames_that_python_has_taken_no_longer_count(link):
    for _ in range(3):
        deliver(link, frame(MESSAGE, bytes(MIB - KIB)))
        assert is_watched(link)
        link.passed()


@pytest.mark.parametrize("excess", [0, 1])
def test_a_link_is_not_read_while_more_than_4_mib_are_unsent(gateways, link, excess):
    link.wire.send(bytes(MIB))
    link.wire.send(bytes(4 * MIB - link.wire.queued() + excess))
    gateways.flush(link.id)

    assert is_watched(link) == (not excess)
    link.drain()
    gateways.flush(link.id)
    assert is_watched(link)


def test_pythons_messages_wait_for_a_flush(gateways, link):
    for _ in range(2):
        gateways.write(link.id, b"message")
        gateways.pass_input(0)
        assert link.drain() == b""
        gateways.flush(link.id)
        assert link.drain() == frame(CHANNEL, b"message")

    assert gateways.take_notifications() == []


def test_python_is_notified_of_output_that_the_socket_has_not_taken(gateways, link):
    gateways.write(link.id, bytes(MIB))
    gateways.flush(link.id)
    assert gateways.take_notifications() == [(link.id, [], False)]

    gateways.flush(link.id)
    assert gateways.take_notifications() == [], "once"


def test_a_gateway_whose_queue_is_full_is_closed(stack, gateways):
    link = Link(stack, gateways, queue_bytes=100)
    gateways.write(link.id, bytes(100))
    gateways.flush(link.id)

    assert link.wire.closed() == "the gateway reads too slowly"
    assert gateways.take_notifications() == [(link.id, [], True)]


def test_the_end_of_a_link_is_reported_once(gateways, link):
    link.close()
    gateways.pass_input(0)

    assert gateways.take_notifications() == [(link.id, [], True)]
    assert not is_readable(gateways.input_fd())


def test_a_stopped_link_passes_no_further_frame(gateways, link):
    deliver(link, FRAME)
    link.permit(1, lane=3)
    gateways.stop(link.id)

    assert not gateways.take_back_passed(link.id)
    assert not is_watched(link)


def test_an_id_and_a_wire_serve_one_link_until_it_is_removed(stack, gateways, link):
    assert not gateways.add(link.id, Peer(stack).wire)
    assert not gateways.add(link.id + 1, link.wire)
    deliver(link, FRAME[:5])
    gateways.remove(link.id)
    assert not is_watched(link)

    assert gateways.add(link.id, link.wire)
    gateways.pass_input(0)
    assert link.passed() == [FRAME]
