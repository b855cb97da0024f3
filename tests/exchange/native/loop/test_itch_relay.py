"""The ITCH relay's thread against the Python feed: packets, pauses and pages."""

from __future__ import annotations

import errno
import socket

import pytest

from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.native.loop import LOOP
from exchange.protocols.moldudp64 import MoldPacket, split_messages
from exchange.services.itch.feed import ItchFeed
from exchange.services.itch.relay import _Settings
from exchange.sim import Market
from tests.exchange.native.loop.batches import History, event_frame, records_of
from tests.exchange.native.loop.sockets import (
    KIB,
    MIB,
    Peer,
    is_readable,
    needs_loop,
    wait_readable,
)
from tests.exchange.native.loop.threads import NativeThread
from tests.waiting import TIMEOUT_S, until

pytestmark = needs_loop
SESSION, FIRST = b"0123456789", 100
ADD_ORDER_BYTES = 2 + 36
"""Of an ITCH Add Order with its length."""


class Line:
    """A running relay, which starts paused. The test is its node and its receiver."""

    def __init__(self, stack, phase="continuous", **settings):
        self.market, self.history = Market(record=True), History()
        self.market.add_instrument("ABC")
        self.market.submit("a", "ABC", "buy", 1, 99, cl_ord_id="resting")
        self.market.set_phase("ABC", phase)
        self.feed, self.messages = ItchFeed(MarketImage()), []
        self._next_batch()
        self.messages.clear()
        self.node, self.reader = Peer(stack), LOOP.EventLinkReader()
        self.reader.open(self.node.wire, b"", self.history.seq)
        self.receiver = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.receiver.bind(("127.0.0.1", 0))
        self.receiver.settimeout(TIMEOUT_S)
        self.sender = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        kinds, options, queues, phases = self.feed.native_encoding()
        target = self.sender.fileno(), b"127.0.0.1", self.receiver.getsockname()[1]
        usual = _Settings(SESSION, kinds, options, *target, keeps_packets=False)
        self.relay = LOOP.ItchRelay()
        self.relay.open(self.reader, usual._replace(**settings), *queues, phases)
        self.thread = NativeThread(stack, self.relay.run, self.relay.stop)

    @property
    def next_sequence(self):
        return FIRST + len(self.messages)

    def resume(self):
        self.relay.resume(self.history.seq, self.next_sequence, self.feed.symbol_table)
        return self

    def _next_batch(self, size=0):
        records = [x for one in self.market.drain().batches for x in records_of(one.raw)]
        batch = self.history.next(records, size)
        self.messages += split_messages(self.feed.apply_all([EventBatch(batch)]))
        return batch

    def publish(self, orders=1, size=0):
        """Send one batch with all that the market has done, and with these further orders."""
        for _ in range(orders):
            self.market.submit("a", "ABC", "buy", 1, 98)
        batch = self._next_batch(size)
        self.node.send(event_frame(batch))
        return batch

    def relayed(self, orders=1, size=0):
        batch = self.publish(orders, size)
        until(lambda: self.relay.next_sequence() == self.next_sequence, every=0.002)
        return batch

    def packets(self, count):
        return [self.receiver.recv(2000) for _ in range(count)]

    def calls_python(self):
        return is_readable(self.relay.page_fd())


@pytest.mark.parametrize(
    ("payload_bytes", "counts"),
    [(2 * ADD_ORDER_BYTES, [2, 1]), (2 * ADD_ORDER_BYTES - 1, [1, 1, 1]), (1, [1, 1, 1])],
)
def test_messages_share_as_few_packets_as_hold_them(stack, payload_bytes, counts):
    line = Line(stack, payload_bytes_max=payload_bytes, keeps_packets=True).resume()
    batch = line.relayed(orders=3)
    packets = line.packets(len(counts))

    starts = [sum(counts[:number]) for number in range(len(counts))]
    assert [MoldPacket.decode(packet) for packet in packets] == [
        (SESSION, FIRST + start, line.messages[start : start + count])
        for start, count in zip(starts, counts, strict=True)
    ]
    assert line.relay.take_page() == ([batch], False, "", 1, FIRST + 3, packets, 0)


def test_batches_that_arrive_together_share_a_packet(stack):
    line = Line(stack)
    seq, sequence = line.history.seq, line.next_sequence
    for _ in range(2):
        line.publish()
    line.relay.resume(seq, sequence, line.feed.symbol_table)

    assert MoldPacket.decode(*line.packets(1)) == (SESSION, FIRST, line.messages)
    until(line.thread.is_asleep)


def test_the_relay_starts_with_the_books_of_the_feed(stack):
    line = Line(stack).resume()
    line.market.submit("b", "ABC", "sell", 1, 99)
    line.relayed(orders=0)

    assert MoldPacket.decode(*line.packets(1)).messages == line.messages


def test_the_relay_starts_with_the_phases_of_the_feed(stack):
    line = Line(stack, "closing_auction").resume()
    line.market.submit("b", "ABC", "buy", 1, 90, "at_the_close")
    line.relayed()

    assert len(line.messages) == 2, "such an order is shown only during the closing auction"
    assert MoldPacket.decode(*line.packets(1)).messages == line.messages


def test_a_control_event_pauses_the_relay_until_python_has_sent_every_batch(stack):
    line = Line(stack).resume()
    first = line.relayed()
    assert line.relay.take_page() == ([first], False, "", 1, FIRST + 1, [], 0)
    line.market.add_instrument("XYZ")
    control = line.publish(orders=0)
    wait_readable(line.relay.page_fd())
    stale_seq, later = line.history.seq, line.publish()
    assert line.relay.take_page()[:4] == ([control, later], False, "", 0)

    line.relay.resume(stale_seq, 1, line.feed.symbol_table)
    last = line.publish()
    assert line.relay.take_page()[:4] == ([last], False, "", 0)

    line.resume().relay.resume(line.history.seq, 1, b"")  # no effect, since it runs
    line.relayed()
    sequences = [MoldPacket.decode(packet).sequence for packet in line.packets(2)]
    assert sequences == [FIRST, line.next_sequence - 1]


def test_python_is_called_for_the_first_batch_after_an_empty_page_only(stack):
    line = Line(stack).resume()
    for _ in range(2):
        line.relayed()
        assert line.calls_python()
        line.relay.take_page()
        line.relayed()
        assert not line.calls_python()
        line.relay.take_page()
        assert line.relay.take_page()[0] == []


@pytest.mark.parametrize(("size", "is_urgent"), [(512 * KIB - 1, False), (512 * KIB, True)])
def test_python_is_called_for_a_page_of_512_kib(stack, size, is_urgent):
    line = Line(stack).resume()
    line.relayed()
    line.relay.take_page()
    line.relayed(size=KIB)
    line.relayed(size=size - KIB)

    assert line.calls_python() == is_urgent


def test_the_link_is_not_read_while_64_mib_wait_for_python(stack):
    line = Line(stack).resume()
    for _ in range(16):
        line.relayed(size=4 * MIB)
    held_back = line.publish()
    until(line.thread.is_asleep)

    assert len(line.relay.take_page()[0]) == 16
    until(lambda: line.relay.next_sequence() == line.next_sequence)
    assert line.relay.take_page()[0] == [held_back]


def test_python_is_called_when_the_link_ends(stack):
    line = Line(stack).resume()
    line.node.close()
    wait_readable(line.relay.page_fd())

    assert line.relay.take_page()[:3] == ([], False, "the node has closed it")


def test_a_packet_that_cannot_be_sent_keeps_its_numbers_and_is_reported(stack):
    line = Line(stack, port=0).resume()
    batch = line.relayed()

    assert line.relay.take_page() == ([batch], False, "", 1, FIRST + 1, [], errno.EINVAL)


def test_python_cannot_read_a_link_that_is_relayed(stack):
    with pytest.raises(RuntimeError, match="the link is relayed"):
        Line(stack).reader.read()


@pytest.mark.parametrize(
    ("settings", "error"), [({"group": b"nowhere"}, ValueError), ({"socket_fd": -1}, OSError)]
)
def test_a_relay_needs_an_address_and_a_socket(stack, settings, error):
    with pytest.raises(error):
        Line(stack, **settings)
