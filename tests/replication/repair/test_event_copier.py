"""Which peer supplies older events, and when readers wait for them."""

from __future__ import annotations

import pytest

from chaos.sim.memory_stores import MemoryEventStore
from replication.repair.copies import EventsPart, RepairReply, answer
from replication.repair.event_copier import EventCopier
from replication.repair.event_exports import EventExports
from storage.event_layout import EventBatchRecord


def peer(first, last, floor=1):
    """Its batches have one event each, and a page of two needs several parts."""
    store = MemoryEventStore()
    store.append([EventBatchRecord(n, n, n, b"event %02d" % n) for n in range(first, last + 1)])
    exports = EventExports(store, lambda: {7: 3}, lambda: floor, page_bytes=16, part_bytes=10)
    return lambda want: RepairReply([], events=exports.part("me", want.events))


def down(_want):
    return None


def under_repair(want):
    return answer(None, None, want)


def release_5(_want):
    return RepairReply([], snapshots=[b"manifest"])


def damaged(want):
    problem = "seq 19 is damaged" if want.events.before else ""
    return RepairReply([], events=EventsPart(1, 99, problem=problem))


@pytest.mark.parametrize(
    "first", [down, under_repair, release_5, damaged, peer(20, 30), peer(1, 18)]
)
def test_the_page_comes_from_the_first_peer_that_can_supply_it(first):
    copier = EventCopier(["a", "b"])
    page = copier.fetch(20, {"a": first, "b": peer(5, 19)})
    assert (page.payloads, page.listings) == ([b"event 18", b"event 19"], {7: 3})
    assert copier.problems == {}


@pytest.mark.parametrize(
    ("other", "expected", "longer", "unknown"),
    [
        (down, 1, [], ["b"]),
        (under_repair, 1, [], ["b"]),
        (release_5, 1, [], ["b"]),
        (peer(20, 30), 20, [], []),
        (peer(1, 0), 20, [], []),
        (peer(5, 10), 5, ["b"], []),
    ],
)
def test_readers_wait_for_what_a_peer_has_or_may_have(other, expected, longer, unknown):
    copier = EventCopier(["a", "b"])
    assert copier.fetch(20, {"a": peer(25, 30), "b": other}) is None
    assert copier.expected_from(20) == expected
    assert copier.is_complete(20) == (expected == 20)
    assert (copier.longer_peers(20), copier.unknown_peers()) == (longer, unknown)


def test_a_peer_that_went_down_is_awaited():
    copier = EventCopier(["a"])
    assert copier.fetch(20, {"a": peer(5, 30)})
    assert copier.fetch(18, {"a": down}) is None
    assert copier.problems == {"a": "it is down"}
    assert copier.expected_from(18) == 5
    assert not copier.is_complete(18)
    assert copier.longer_peers(18) == ["a"]


@pytest.mark.parametrize("silent", [down, release_5])
def test_nobody_waits_for_an_unknown_peer_beyond_what_retention_keeps_on_another(silent):
    copier = EventCopier(["a", "b"])
    peers = {"a": peer(16, 30, floor=16), "b": silent}
    assert copier.fetch(18, peers)
    assert (copier.expected_from(18), copier.is_complete(18)) == (1, False)
    assert (copier.expected_from(16), copier.is_complete(16)) == (16, True)


def test_a_missed_answer_does_not_end_the_copy_from_a_longer_peer():
    copier = EventCopier(["a", "b"])
    whole = peer(16, 30, floor=16)
    assert copier.fetch(18, {"a": whole, "b": peer(5, 30)})
    assert copier.fetch(16, {"a": whole, "b": down}) is None
    assert (copier.expected_from(16), copier.is_complete(16)) == (5, False)


def test_an_empty_peer_proves_nothing_about_retention():
    copier = EventCopier(["a", "b"])
    assert copier.fetch(18, {"a": peer(1, 0), "b": down}) is None
    assert (copier.expected_from(18), copier.is_complete(18)) == (1, False)


def test_parts_of_two_runs_of_a_peer_are_not_joined():
    def restarting(want):
        return peer(5, 30)(want)

    copier = EventCopier(["a"])
    assert copier.fetch(20, {"a": restarting}) is None
    assert copier.problems == {"a": "it has restarted"}
