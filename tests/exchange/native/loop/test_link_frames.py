"""How the loop and Python share the frames of a replication link."""

from __future__ import annotations

import os

import pytest

from exchange.native.loop import new_loop
from replication.links.frames import DATA, FRAME_OVERHEAD, PING, pack_frame
from replication.protocol import messages as m
from tests.exchange.native.loop.follower import GRANT, Follower
from tests.exchange.native.loop.primary import SYNC_ID, link_frame, memory_wal
from tests.exchange.native.loop.sockets import KIB, Peer, needs_loop
from tests.exchange.native.loop.threads import NativeThread
from tests.waiting import TIMEOUT_S, until

pytestmark = needs_loop
PING_FRAME = pack_frame(PING, b"")
HEARTBEAT = link_frame(m.Heartbeat(SYNC_ID, 1, 0, 0, 1))
HEALTH = pack_frame(DATA, GRANT.envelope + bytes([0x91, m.Health.__struct_config__.tag]))


@pytest.fixture
def follower(stack):
    return Follower(stack)


def test_the_loop_takes_an_append_with_its_last_byte(follower):
    for entry in (b"one", b"two"):
        data = follower.next_append(entry)
        taken = [follower.deliver(bytes([byte])) for byte in data]
        assert taken == [([], "")] * (len(data) - 1) + [([entry], "")]


def test_routine_frames_go_to_python_in_order_while_the_grant_lasts(follower):
    data = PING_FRAME + follower.next_append(b"one") + HEARTBEAT + HEALTH + PING_FRAME

    assert follower.deliver(data) == ([b"one"], "")
    assert follower.peer.wire.receive_frames(0) == PING_FRAME + HEARTBEAT + HEALTH + PING_FRAME


def test_a_health_report_of_another_epoch_ends_the_grant(follower):
    body = m.encode_head(7, 1, 2, "a") + HEALTH[-2:]

    assert follower.deliver(pack_frame(DATA, body)) == ([], "a message of another epoch")


def test_the_loop_counts_the_bytes_of_its_own_messages(follower):
    append = follower.next_append(b"one")
    follower.deliver(HEARTBEAT + append)
    follower.run()
    ack = link_frame(m.Ack(SYNC_ID, 1, follower.digest, 0, 0))

    assert follower.peer.read(len(ack)) == ack
    assert follower.peer.wire.loop_bytes() == (
        len(ack) - FRAME_OVERHEAD,
        len(append) - FRAME_OVERHEAD,
    )


@pytest.mark.parametrize("damage", ["checksum", "length"])
def test_a_damaged_frame_ends_the_grant_and_python_gets_it_with_all_later_ones(follower, damage):
    good = follower.next_append(b"one")
    bad = PING_FRAME[:-1] + b"\xff" if damage == "checksum" else bytes(FRAME_OVERHEAD)
    rest = bad + follower.next_append(b"two")

    assert follower.deliver(good + rest) == ([b"one"], "a damaged frame")
    assert follower.peer.wire.receive_frames(0) == rest


@pytest.mark.parametrize("excess", [0, 1])
def test_a_frame_of_more_than_16_mib_is_left_to_python(follower, excess):
    head = pack_frame(DATA, bytes(16 * 1024 * KIB - FRAME_OVERHEAD + excess))[:FRAME_OVERHEAD]

    assert follower.deliver(head) == ([], "large batches" * excess)


@pytest.mark.parametrize("excess", [0, 1])
def test_the_grant_ends_when_python_leaves_more_than_128_kib_unread(follower, excess):
    unread = pack_frame(PING, bytes(128 * KIB - 2 * FRAME_OVERHEAD + excess)) + PING_FRAME
    assert follower.deliver(unread) == ([], "")

    expected = ([], "the replica lags") if excess else ([b"one"], "")
    assert follower.deliver(follower.next_append(b"one")) == expected


def test_pythons_reader_is_idle_once_it_comes_back_for_more(stack):
    peer = Peer(stack)
    assert peer.wire.is_reader_idle()
    for part in (PING_FRAME[:5], PING_FRAME[5:]):
        peer.send(part)
        assert peer.wire.receive_frames(0) == part
        assert not peer.wire.is_reader_idle()
        assert peer.wire.receive_frames(0) == b""
        assert peer.wire.is_reader_idle() == (part == PING_FRAME[5:])


def test_the_grant_ends_with_its_link(follower):
    follower.peer.close()

    assert follower.progress().ended == "a link closed"
    assert follower.peer.wire.receive_frames(0) is None


def test_the_grant_ends_when_an_ack_cannot_be_queued(stack):
    follower = Follower(stack, Peer(stack, queue_bytes=1))
    follower.deliver(follower.next_append(b"one"))

    assert follower.run().thread.result() == []
    assert follower.progress().ended == "a link closed"


@pytest.mark.parametrize("first", [PING_FRAME, bytes(FRAME_OVERHEAD)])
def test_a_link_is_busy_while_python_has_a_part_of_a_frame(stack, first):
    data = first + HEARTBEAT
    for size in range(1, len(data) + 1):
        peer, received = Peer(stack), b""
        for part in (data[: size // 2], data[size // 2 : size]):
            peer.send(part)
            received += peer.wire.receive_frames(0)
        start = max(end for end in (0, len(first), len(data)) if end <= size)
        has_length = size - start >= 4

        assert received == data[: size if has_length else start]
        assert Follower(stack, peer).progress().ended == "a link is busy" * has_length


def test_the_loop_continues_a_frame_of_which_python_has_seen_nothing(stack):
    peer, data = Peer(stack), Follower(stack).next_append(b"one")
    peer.send(data[:3])
    assert peer.wire.receive_frames(0) == b""

    assert Follower(stack, peer).deliver(data[3:]) == ([b"one"], "")


@pytest.mark.parametrize("state", ["gone", "closed", "lent"])
def test_a_grant_ends_at_once_without_its_link(stack, follower, state):
    closed, loop = Peer(stack).wire, new_loop(0)
    closed.close("closed")
    wire = {"gone": None, "closed": closed, "lent": follower.peer.wire}[state]
    loop.begin(GRANT, [wire], memory_wal(stack))

    assert loop.take_progress()[0][-1] == "a link is busy"


def test_a_grant_that_cannot_have_all_its_links_returns_the_others(stack):
    peer, loop = Peer(stack), new_loop(0)
    loop.begin(GRANT._replace(sync_ids=[1, 2]), [peer.wire, None], memory_wal(stack))

    assert Follower(stack, peer).progress().ended == ""


def test_a_loop_that_is_dropped_returns_its_link(stack):
    peer = Peer(stack)
    new_loop(0).begin(GRANT, [peer.wire], memory_wal(stack))

    assert Follower(stack, peer).progress().ended == ""


def test_a_loop_takes_one_grant_of_its_role_with_a_wire_for_each_peer(stack, follower):
    wires = [Peer(stack).wire]
    for loop, grant, links in [
        (follower.loop, GRANT, wires),
        (new_loop(0), GRANT, []),
        (new_loop(0), GRANT._replace(leads=True), wires),
    ]:
        with pytest.raises(RuntimeError, match="the grant does not fit"):
            loop.begin(grant, links, memory_wal(stack))


def test_a_released_wire_keeps_its_descriptor_until_the_loop_returns_it(follower):
    wire = follower.peer.wire
    fd = wire.fileno()
    wire.release()
    assert wire.fileno() == fd
    assert os.fstat(fd)
    follower.loop.end("recalled")

    assert wire.fileno() == -1


def waiting_reader(stack, wire, loop=None):
    """Python's thread in `receive_frames`, with a timeout beyond that of the test."""

    def stop():
        wire.close("the test is over")
        if loop:
            loop.end("the test is over")

    reader = NativeThread(stack, lambda: wire.receive_frames(10_000 * TIMEOUT_S), stop)
    until(reader.is_asleep)
    return reader


@pytest.mark.parametrize("event", ["frame", "end", "close"])
def test_pythons_reader_waits_for_the_loop_until_there_is_something_for_it(stack, follower, event):
    reader = waiting_reader(stack, follower.peer.wire, follower.loop)
    assert follower.deliver(follower.next_append(b"one")) == ([b"one"], "")
    if event == "close":
        follower.peer.wire.close("closed")
    elif event == "frame":
        follower.deliver(HEARTBEAT)
    else:
        follower.loop.end("recalled")
        follower.peer.send(HEARTBEAT)

    assert reader.result() == (None if event == "close" else HEARTBEAT)


def test_python_waits_for_input_again_after_a_loan(stack):
    peer = Peer(stack)
    assert peer.wire.receive_frames(0) == b""
    Follower(stack, peer).loop.end("recalled")
    reader = waiting_reader(stack, peer.wire)
    peer.send(HEARTBEAT)

    assert reader.result() == HEARTBEAT
