"""Both ends of an event link: what a node publishes, and what a service accepts."""

from __future__ import annotations

import pytest

from exchange.model.wire.codec import BATCH_HEAD_SIZE, encode_batch
from exchange.native.loop import LOOP
from exchange.protocols.gateway_link.frames import EVENTS, HEAD, REPORTS, frame
from tests.exchange.native.loop.batches import History, event_frame, filler
from tests.exchange.native.loop.sockets import KIB, MIB, Peer, needs_loop

pytestmark = needs_loop
INDEX, SEQ = 5, 20
LINK_BYTES_MAX = 8 * MIB
TOO_SLOW = "the service reads its events too slowly"
EVENT = filler(100)


@pytest.fixture
def history():
    return History(INDEX, SEQ)


@pytest.fixture
def links():
    made = LOOP.EventLinks()
    made.open(INDEX, SEQ)
    return made


@pytest.fixture
def service(stack, links):
    peer = Peer(stack)
    assert links.add(1, peer.wire) == SEQ
    return peer


def reader_of(peer, unread=b""):
    reader = LOOP.EventLinkReader()
    reader.open(peer.wire, unread, SEQ)
    return reader


def test_each_batch_with_events_is_published_once(links, service, history):
    first, empty, second = history.next([EVENT]), history.next(), history.next([EVENT] * 2)
    for batches in [(), (first,), (first, empty), (first, empty, second), (second,)]:
        links.publish(batches)

    assert service.drain() == event_frame(first) + event_frame(second)


def test_a_link_gets_the_batches_between_its_addition_and_its_removal(stack, links, history):
    peer = Peer(stack)
    links.publish((history.next([EVENT] * 2), history.next()))
    assert links.add(1, peer.wire) == SEQ + 2
    links.publish((batch := history.next([EVENT]),))
    links.remove(1)
    links.publish((history.next([EVENT]),))

    assert peer.drain() == event_frame(batch)


def test_a_batch_after_a_gap_or_without_its_head_is_refused(links, service, history):
    first, second = history.next([EVENT]), history.next([EVENT])
    with pytest.raises(RuntimeError, match="was not published"):
        links.publish((second,))
    with pytest.raises(ValueError, match="cut off"):
        links.publish((first[: BATCH_HEAD_SIZE - 1],))

    assert service.drain() == b""


@pytest.mark.parametrize("excess", [0, 1])
def test_a_link_ends_with_more_than_8_mib_unsent(links, service, history, excess):
    links.publish((history.next(size=MIB),))
    room = LINK_BYTES_MAX - service.wire.queued() - HEAD.size
    links.publish((history.next(size=room + excess),))

    assert service.wire.closed() == TOO_SLOW * excess


def test_a_link_whose_queue_is_full_ends_alone(stack, links, service, history):
    links.add(0, (slow := Peer(stack, queue_bytes=100)).wire)
    links.publish((batch := history.next([EVENT]),))

    assert (slow.wire.closed(), service.drain()) == (TOO_SLOW, event_frame(batch))


def test_a_long_run_of_batches_is_sent_in_parts_as_the_socket_takes_them(links, service, history):
    batches = history.next(size=64 * KIB), history.next(size=LINK_BYTES_MAX - 64 * KIB)
    links.publish(batches)

    assert service.drain() == b"".join(map(event_frame, batches))


def test_a_batch_of_8_mib_ends_every_link(links, service, history):
    links.publish((history.next(size=LINK_BYTES_MAX),))

    assert service.wire.closed() == "a very large batch"


def test_a_reader_returns_a_batch_with_its_last_byte(stack, history):
    peer, batch = Peer(stack), history.next([EVENT])
    data = event_frame(batch)
    reader = reader_of(peer, data[:3])
    for byte in data[3:]:
        assert reader.read() == ([], False, "")
        peer.send(bytes([byte]))

    assert reader.read() == ([batch], False, "")
    assert reader.read() == ([], False, "")


def test_a_reader_empties_the_socket_in_one_call(stack, history):
    peer, batches = Peer(stack), [history.next(size=25 * KIB) for _ in range(6)]
    peer.send(b"".join(map(event_frame, batches)))

    assert reader_of(peer).read() == (batches, False, "")


def test_a_reader_skips_the_batches_that_it_has_had(stack):
    history = History(INDEX, SEQ - 3)
    old, last, new = history.next([EVENT]), history.next([EVENT] * 2), history.next([EVENT])
    unread = b"".join(map(event_frame, (old, last, new, new)))

    assert reader_of(Peer(stack), unread).read() == ([new], False, "")


def next_batch(records, first_seq=SEQ + 2):
    return encode_batch(INDEX + 2, 0, first_seq, records)


BAD_FRAMES = {
    "another kind": (frame(REPORTS, next_batch([EVENT])), "a malformed frame"),
    "too short": (HEAD.pack(BATCH_HEAD_SIZE - 1, EVENTS, 0, 0), "a malformed frame"),
    "too long": (HEAD.pack(LINK_BYTES_MAX + 1, EVENTS, 0, 0), "a malformed frame"),
    "no event": (frame(EVENTS, next_batch([])), "a malformed batch"),
    "a wrong count": (frame(EVENTS, next_batch([EVENT * 2])), "a malformed batch"),
    "a cut event": (frame(EVENTS, next_batch([EVENT + EVENT[:-1]])), "a malformed batch"),
    "a gap": (frame(EVENTS, next_batch([EVENT], SEQ + 3)), "a gap in the events"),
    "an overlap": (frame(EVENTS, next_batch([EVENT] * 2, SEQ + 1)), "a gap in the events"),
}


@pytest.mark.parametrize("name", BAD_FRAMES)
def test_a_bad_frame_ends_the_link_after_the_batches_before_it(stack, history, name):
    (bad, reason), peer, good = BAD_FRAMES[name], Peer(stack), history.next([EVENT])
    peer.close()
    reader = reader_of(peer, event_frame(good) + bad)

    assert reader.read() == ([good], False, reason)
    assert reader.read() == ([], False, reason)


def test_a_reader_waits_for_the_rest_of_the_largest_frame(stack):
    reader = reader_of(Peer(stack), HEAD.pack(LINK_BYTES_MAX, EVENTS, 0, 0))

    assert reader.read() == ([], False, "")


def test_a_reader_reports_that_the_node_has_closed_the_link(stack, history):
    peer, batch = Peer(stack), history.next([EVENT])
    peer.close()

    assert reader_of(peer, event_frame(batch)).read() == ([batch], False, "the node has closed it")
