"""The ring from the loop to Python: when Python is called, when it is full, and sessions' loans."""

from __future__ import annotations

from itertools import count

import pytest

from exchange.model import command as c
from exchange.model.store.record_store import VALUE_BYTES_MAX
from exchange.native.loop import LOOP
from exchange.node.market import native_path
from exchange.node.market.native_path import MarketSettings
from exchange.node_api.ouch import connection
from tests.exchange.native.loop.batches import event_frame
from tests.exchange.native.loop.login import PREFIX, Login
from tests.exchange.native.loop.primary import LIMITS, Primary, new_market
from tests.exchange.native.loop.sockets import KIB, MIB, Peer, needs_loop
from tests.ouch_rig import cancel, enter
from tests.waiting import until

pytestmark = needs_loop


@pytest.fixture
def primary(stack):
    return Primary(stack)


@pytest.fixture
def alice(primary):
    return Login(primary).lend()


class Flow:
    """Alice's orders, one entry after another. Python has just taken a page of them."""

    def __init__(self, primary):
        self.primary, self.alice, self._tokens = primary, Login(primary).lend(), count()
        self.next()
        primary.page()

    def next(self, orders=1):
        """Answer the entry in flight, and put new orders in flight."""
        self.alice.send(b"".join(enter(str(next(self._tokens))) for _ in range(orders)))
        self.primary.advance()
        self.alice.drain()
        return self.primary.calls_python()


def test_order_flow_calls_python_only_after_an_empty_page(primary):
    flow = Flow(primary)
    assert not flow.next()
    assert not primary.page().has_rare_event
    assert not primary.page().entries

    assert not primary.calls_python()
    assert flow.next()


def test_python_is_called_for_its_own_submission(primary):
    flow = Flow(primary)
    primary.step()
    assert not primary.calls_python()

    assert flow.next()


def test_python_is_called_for_a_page_of_256_entries(primary):
    flow = Flow(primary)

    assert [flow.next() for _ in range(256)] == [False] * 255 + [True]


def test_python_is_called_for_a_page_of_512_kib(primary):
    flow = Flow(primary)
    while not flow.next(orders=100):
        pass
    sizes = list(map(len, primary.page().batches))

    assert sum(sizes[:-1]) < 512 * KIB <= sum(sizes)


def test_python_is_called_for_a_report_to_a_login_that_is_not_lent(stack):
    market = new_market()
    market.submit("bob", "ABC", "sell", 1, 100, cl_ord_id="ouch:other:a")
    flow = Flow(Primary(stack, market))

    assert flow.next()
    flow.primary.page()
    assert not flow.next()


def test_a_rare_event_calls_python_unless_the_last_page_had_one(stack, monkeypatch):
    monkeypatch.setattr(MarketSettings, "order_flow_kinds", bytes(256))
    primary = Primary(stack)
    flow = Flow(primary)

    assert flow.next()
    assert primary.page().has_rare_event
    assert not flow.next()


def test_python_is_called_for_the_entry_that_a_returned_session_waits_for(primary):
    bob, flow = Login(primary, "bob").lend(), Flow(primary)
    primary.loop.recall(bob.id)
    assert primary.calls_python()
    assert primary.page()[:2] == ([], [(0, bob.id, 0)])

    assert flow.next()
    primary.page()
    assert not flow.next()


def test_the_ring_holds_2_s_at_the_top_rate():
    orders, event_bytes, entries = 250_000, 380, 10_000

    assert 2 * orders * event_bytes <= LIMITS.ring_bytes
    assert 2 * entries <= LIMITS.ring_entries


def test_no_session_is_read_while_the_ring_has_all_its_entries(stack, monkeypatch):
    monkeypatch.setattr(native_path, "RING_ENTRIES", 256)
    primary = Primary(stack)
    alice = Login(primary).lend()
    for _ in range(254):
        primary.step()
    alice.send(enter("a"))
    assert primary.step() == alice.records(enter("a"))
    alice.send(enter("b"))
    bob = Login(primary, "bob")
    assert bob.try_lend(enter("c"))
    assert primary.step() == []

    assert len(primary.page().entries) == 256
    assert primary.step() == bob.records(enter("c")) + alice.records(enter("b"))


def test_after_a_long_page_each_is_shorter_until_python_keeps_up(stack, monkeypatch):
    monkeypatch.setattr(native_path, "RING_ENTRIES", 128)
    primary = Primary(stack, session_commands=1)
    assert Login(primary).try_lend(b"".join(enter(str(number)) for number in range(400)))

    def fill_page():
        while primary.step():
            pass
        return len(primary.page().entries)

    assert [fill_page() for _ in range(3)] == [128, 96, 72]
    for _ in range(3):
        primary.step()
    primary.page()
    assert sum(bool(primary.step()) for _ in range(80)) == 80


@pytest.mark.parametrize("missing", [0, 1])
def test_no_session_is_read_while_the_ring_has_all_its_bytes(stack, monkeypatch, missing):
    monkeypatch.setattr(native_path, "RING_BYTES", 4 * MIB)
    primary = Primary(stack)
    alice = Login(primary).lend()

    def put(size):
        name = f"{next(numbers):04}"
        return primary.step(c.PutRecord(0, "test", name, bytes(size), name, "test"))

    numbers = count()
    put(0)
    put(0)
    overhead = len(primary.page().batches[-1])
    full, rest = divmod(4 * MIB - missing - 2 * overhead, overhead + VALUE_BYTES_MAX)
    for size in [VALUE_BYTES_MAX] * full + [rest]:
        put(size)
    alice.send(enter("a"))

    assert primary.step() == alice.records(enter("a")) * missing
    assert sum(map(len, primary.page().batches)) == 4 * MIB - missing


def test_a_new_name_returns_every_session_before_its_entry(primary, alice):
    bob = Login(primary, "bob").lend()
    alice.send(enter("a"))
    primary.step(c.CreateAccount(alice.member_id, "new", "request", "test"))
    primary.step()

    assert not alice.try_lend(), "the entry is still in the ring"
    assert sorted(primary.page().returned) == [(1, alice.id, 1), (1, bob.id, 0)]
    assert alice.received() == []


def test_a_session_is_not_lent_while_the_ring_has_a_new_name(primary):
    alice = Login(primary)
    primary.step(c.CreateAccount(alice.member_id, "new", "request", "test"))
    primary.step()

    assert not alice.try_lend()


def test_a_session_is_lent_only_once_python_has_taken_its_reports(primary):
    alice = Login(primary)
    primary.step(c.CancelOrder(alice.member_id, 0, "request", PREFIX + "a"))
    primary.step()
    assert not alice.try_lend()
    primary.page()

    alice.lend().send(enter("a"))
    assert primary.step() == alice.records(enter("a"))


def test_a_wire_is_lent_once_and_only_while_it_is_open(primary, alice):
    bob = Login(primary, "bob")
    assert not primary.loop.lend(bob.session, alice.wire)
    bob.wire.close("gone")
    assert not bob.try_lend()

    alice.send(enter("a"))
    assert primary.step() == alice.records(enter("a"))


def test_a_session_is_not_lent_twice(stack, primary, alice):
    with pytest.raises(RuntimeError, match="lent already"):
        primary.loop.lend(alice.session, Peer(stack).wire)


def test_a_recalled_session_gets_no_further_report_and_can_be_lent_again(primary, alice):
    bob = Login(primary, "bob").lend()
    alice.send(enter("a") + enter("b"))
    bob.send(enter("c"))
    primary.step()
    for _ in range(2):
        primary.loop.recall(alice.id)
    primary.step()
    assert primary.page().returned == [(1, alice.id, 2)]
    assert (alice.messages(), bob.messages()) == ([], [("A", "c")])

    alice.lend().send(cancel("a"))
    primary.step()
    primary.step()
    assert alice.messages() == [("C", "a")]


def test_a_session_whose_client_has_gone_returns_to_python(primary, alice):
    alice.close()
    primary.step()

    assert primary.page().returned == [(1, alice.id, 0)]


def test_the_loop_sends_the_rest_when_a_full_socket_has_room_again(primary, alice):
    alice.wire.send(bytes(512 * KIB))
    alice.send(enter("a"))
    primary.step()
    primary.step()
    page = primary.page()
    expected = bytes(512 * KIB) + b"".join(alice.expected(page))

    assert page.returned == []
    with alice.socket.makefile("rb") as stream:
        assert stream.read(len(expected)) == expected
    until(primary.thread.is_asleep)


def test_a_slow_reader_returns_to_python_after_the_entry_that_it_was_sent(stack, monkeypatch):
    monkeypatch.setattr(connection, "UNSENT_BYTES_MAX", 100 * KIB)
    primary = Primary(stack)
    alice = Login(primary).lend()
    alice.wire.send(bytes(512 * KIB))
    alice.send(enter("a"))
    primary.step()
    primary.step()
    page = primary.page()

    assert (page.returned, page.packets_sent) == ([(2, alice.id, 0)], [(alice.id, 1)])
    assert alice.drain() == bytes(512 * KIB) + b"".join(alice.expected(page))


def test_a_client_whose_queue_is_full_is_closed(primary):
    alice = Login(primary, queue_bytes=10).lend()
    alice.send(enter("a"))
    primary.step()
    primary.step()

    assert alice.wire.closed() == "the client reads too slowly"


@pytest.mark.parametrize("is_behind", [False, True])
def test_events_are_published_at_once_unless_python_owes_earlier_ones(stack, primary, is_behind):
    flow, links, service = Flow(primary), LOOP.EventLinks(), Peer(stack)
    links.open(primary.in_flight.log_index - 1 - is_behind, 0)
    links.add(1, service.wire)
    primary.loop.publish_to(links)

    assert flow.next() == is_behind
    assert service.drain() == (b"" if is_behind else event_frame(*primary.page().batches))
