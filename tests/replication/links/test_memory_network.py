"""The simulated network's times and counters, to the nanosecond and the byte."""

from __future__ import annotations

from unittest import mock

import pytest

from replication.links import memory
from replication.links.memory import MemoryNetwork


class Trio:
    """Nodes a, b and c, connected at time 0. A frame takes 10 ns."""

    def __init__(self):
        self.network = MemoryNetwork(
            delay_ns=(10, 10), silence_ns=100, retry_ns=50, queue_bytes_max=5
        )
        self.links = {name: self.network.links(name, "abc".replace(name, "")) for name in "abc"}
        for links in self.links.values():
            links.start(mock.Mock())
        self.network.advance(0)

    def state(self, now_ns, peer="b"):
        self.network.advance(now_ns)
        return self.links["a"].peers()[peer]


@pytest.fixture
def trio():
    return Trio()


def test_frames_fill_the_queue_to_its_limit_until_they_are_due(trio, monkeypatch):
    monkeypatch.setattr(memory, "FRAME_BYTES_MAX", 3)
    taken = [trio.links["a"].send("b", bytes(size)) for size in (4, 3, 2, 1)]
    assert taken == [False, True, True, False]
    assert [trio.state(now_ns).queued_bytes for now_ns in (9, 10)] == [5, 0]
    trio.network.advance(5)
    assert (trio.network.frames_delivered, trio.network.now_ns) == (2, 10)
    with pytest.raises(KeyError):
        trio.links["a"].send("d", b"")


def test_a_broken_link_alone_is_down_until_its_retry(trio):
    trio.network.advance(7)
    trio.network.break_link("b", "a", "why")
    assert (trio.state(56).problem, trio.state(56, "c").connected) == ("why", True)
    assert (trio.links["a"].send("b", b""), trio.state(57).generation) == (False, 2)
    trio.links["a"].handler.on_down.assert_called_once_with("b", 1, "why")
    trio.links["b"].handler.on_down.assert_called_once_with("a", 1, "why")


@pytest.mark.parametrize("way", ["ab", "ba"])
def test_only_an_unbroken_silence_ends_a_link_and_loses_its_frames(trio, way):
    for now_ns in (5, 200):
        trio.network.heal(*way[::-1])
        trio.network.advance(now_ns)
        trio.network.cut(*way)
        trio.network.advance(now_ns)
    for links, peer in [("a", "b"), ("b", "a")] * 5:
        trio.links[links].send(peer, b"")
    assert [trio.state(now_ns).connected for now_ns in (300, 301, 999)] == [True, False, False]
    assert trio.network.frames_delivered == 0
    trio.network.heal("a", "c")
    assert not trio.state(999).connected
    trio.network.heal("a")
    assert trio.state(999).connected


def test_a_former_process_can_neither_send_nor_take_out_its_successor(trio):
    former = trio.links["a"]
    former.stop()
    assert (former.handler, trio.links["b"].peers()["c"].connected) == (None, True)
    trio.links["a"] = trio.network.links("a", "b")
    assert not trio.state(50).connected
    former.stop()
    trio.links["a"].start(mock.Mock())
    assert (trio.state(50).connected, former.send("b", b"")) == (True, False)
    assert not trio.links["c"].peers()["a"].connected
