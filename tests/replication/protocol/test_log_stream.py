"""The primary's stream to one follower: prefix search, journal reads and snapshot offers."""

from __future__ import annotations

import pytest

from replication.protocol import log_stream
from replication.protocol import messages as m
from replication.protocol.common_prefix import PrefixSearch
from replication.protocol.effects import ReadChunk, ReadEntries, ReadPrunedDigests
from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.log_stream import LogStream, SnapshotDescriptor
from tests.replication.lone_node import (
    OTHER_DIGEST,
    append,
    at,
    connect,
    digest_at,
    entry,
    node_state,
    sent,
    take,
)

MIB = 1024 * 1024


def begin(last, *, entries=9, pruned=0, snapshot=None, gap=100, **hello):
    """Start a stream to b, whose log ends at `last`."""
    state = node_state(entries=entries, pruned=pruned)
    stream = LogStream(state, lambda _: state.tail.last_index)
    stream.snapshot_gap = gap
    if snapshot:
        stream.snapshot = SnapshotDescriptor(snapshot, digest_at(snapshot), 2, b"manifest")
    peer = FollowerProgress("b", "data", 1, connect(state, "b", last, **hello), state.now_ns)
    stream.begin(peer, peer.hello)
    return state, stream, peer


def ack(stream, peer, index):
    return stream.on_ack(peer, m.Ack(peer.sync_id, index, digest_at(index), 0, index - 1))


def streaming(last, **settings):
    state, stream, peer = begin(last, **settings)
    ack(stream, peer, last)
    state.out.clear()
    stream.pump(peer)
    return state, stream, peer


def offered_from(state):
    return [offer.common for _, offer in sent(state, m.SnapshotOffer)]


@pytest.mark.parametrize(("guess", "first"), [(0, 3), (5, 5), (99, 8)])
def test_the_search_probes_only_what_both_logs_have_and_finds_any_prefix(guess, first):
    for common in range(2, 9):
        search, probed = PrefixSearch(3, 8, guess), []
        while not search.done:
            probed.append(search.asked)
            search.answer(search.asked, equal=search.asked <= common)
        assert search.common == (common if common >= 3 else None)
        assert probed[0] == first
        assert sorted(probed) == sorted(set(probed) & set(range(3, 9)))


@pytest.mark.parametrize(
    ("base", "stage", "commons"), [(9, Stage.PROBING, []), (10, Stage.SNAPSHOT, [-1])]
)
def test_logs_that_do_not_overlap_cannot_be_compared(base, stage, commons):
    state, _, peer = begin(12, base_index=base, snapshot=9)
    assert (peer.stage, offered_from(state)) == (stage, commons)


def test_only_a_digest_of_the_probed_entry_advances_the_search():
    """The logs differ at a committed entry, so the offer must let the follower see that."""
    state, stream, peer = begin(4, pruned=3, snapshot=9, last_digest=OTHER_DIGEST, committed=4)
    assert (sent(state), peer.sync_id) == ([("b", m.Probe(4))], 0)
    at(state, 10)
    stream.on_probe_reply(peer, m.ProbeReply(3, digest_at(3)))
    stream.on_probe_reply(peer, m.ProbeReply(4, b""))
    assert state.out == []
    stream.on_probe_reply(peer, m.ProbeReply(4, OTHER_DIGEST))
    assert (sent(state), peer.asked_ns) == ([("b", m.Probe(3))], state.now_ns)
    stream.on_probe_reply(peer, m.ProbeReply(3, OTHER_DIGEST))
    assert offered_from(state) == [2]


@pytest.mark.parametrize(("archived", "common"), [([], -1), ([digest_at(2)], 2)])
def test_a_follower_that_differs_only_above_its_commits_gets_the_snapshot(archived, common):
    state, stream, peer = begin(4, pruned=3, snapshot=9, last_digest=OTHER_DIGEST, committed=2)
    assert take(state) == [ReadPrunedDigests("b", 2, 2)]
    stream.pruned.on_read(ReadPrunedDigests("b", 2, 2), archived)
    stream.begin(peer, peer.hello)
    while peer.stage is Stage.PROBING:
        index = peer.search.asked
        stream.on_probe_reply(peer, m.ProbeReply(index, OTHER_DIGEST if index > 2 else archived[0]))
    assert offered_from(state) == [common]


@pytest.mark.parametrize(
    ("settings", "stage"),
    [
        ({"gap": 6}, Stage.SYNCING),
        ({"gap": 5}, Stage.SNAPSHOT),
        ({"pruned": 2}, Stage.SYNCING),
        ({"pruned": 3}, Stage.SNAPSHOT),
    ],
    ids=str,
)
def test_a_snapshot_replaces_pruned_entries_or_more_than_the_gap(settings, stage):
    assert begin(2, snapshot=8, **settings)[2].stage is stage


@pytest.mark.parametrize(
    ("snapshot", "gap_bytes", "chunk_bytes", "stage"),
    [
        (35, 329, 1, Stage.SNAPSHOT),
        (35, 330, 1, Stage.SYNCING),
        (35, 1, 164, Stage.SNAPSHOT),
        (35, 1, 165, Stage.SYNCING),
        (34, 1, 1, Stage.SYNCING),
    ],
)
def test_a_snapshot_replaces_many_entries_that_are_larger_than_it_and_the_byte_limit(
    monkeypatch, snapshot, gap_bytes, chunk_bytes, stage
):
    monkeypatch.setattr(log_stream, "SNAPSHOT_GAP_BYTES", gap_bytes)
    monkeypatch.setattr(log_stream, "SNAPSHOT_CHUNK_BYTES", chunk_bytes)
    assert begin(2, entries=40, snapshot=snapshot)[2].stage is stage  # 3..35 have 330 bytes


@pytest.mark.parametrize(("snapshot", "offers"), [(None, []), (4, []), (5, [-1])])
def test_a_snapshot_that_the_log_does_not_continue_raises_an_alarm(snapshot, offers):
    state, _, _ = begin(2, pruned=5, snapshot=snapshot)
    assert offered_from(state) == offers
    assert list(state.alarms) == ([] if offers else ["NO_SNAPSHOT_FOR_b"])


def test_the_first_ack_of_the_current_sync_starts_the_stream():
    state, stream, peer = begin(2, pruned=5, snapshot=7)
    state.alarm("NO_SNAPSHOT_FOR_b", "needs a snapshot")
    at(state, 10)
    assert stream.on_ack(peer, m.Ack(peer.sync_id + 1, 7, OTHER_DIGEST, 0, 3))
    assert (peer.stage, peer.applied_index) == (Stage.SNAPSHOT, 3)
    assert ack(stream, peer, 9)
    assert (peer.stage, state.alarms) == (Stage.STREAMING, {})
    assert peer.match == 7  # entries 8 and 9 were not sent


def test_every_sync_and_offer_has_an_id_of_its_own():
    state, stream, peer = begin(2, snapshot=8)
    for stream.snapshot_gap in (100, 1, 1):
        stream.begin(peer, peer.hello)
    assert len({body.sync_id for _, body in sent(state)} - {0}) == 4


def test_a_download_times_out_after_twenty_retry_intervals_or_with_its_snapshot():
    state, stream, peer = begin(2, pruned=5, snapshot=7)
    at(state, 100)
    stream.on_pull(peer, m.SnapshotPull(peer.sync_id, 7, 0))
    at(state, 5100, 1)
    assert stream.has_timed_out(peer)
    at(state, 5100)
    assert not stream.has_timed_out(peer)
    state.tail.release(9)
    ack(stream, peer, 7)
    assert stream.has_timed_out(peer)


def test_entries_come_from_the_journal_one_read_at_a_time_and_then_from_memory():
    state, stream, peer = streaming(6)
    append(state)
    stream.pump(peer)
    assert take(state) == [ReadEntries("b", 1, 7, 9, MIB)]
    stream.on_entries_read(peer, 7, [entry(7)])
    assert take(state, ReadEntries) == [ReadEntries("b", 1, 8, 9, MIB)]
    stream.on_entries_read(peer, 8, [entry(8), entry(9)])
    assert [body.entries for _, body in sent(state)] == [[entry(8), entry(9)], [entry(10)]]


@pytest.mark.parametrize(("first", "entries"), [(8, [entry(8)]), (7, [])])
def test_a_read_of_other_entries_or_of_none_is_dropped(first, entries):
    state, stream, peer = streaming(6)
    stream.on_entries_read(peer, first, entries)
    assert (sent(state), peer.is_reading, state.is_halted) == ([], False, False)


def test_a_read_that_an_earlier_sync_asked_for_is_dropped():
    state, stream, peer = streaming(6)
    stream.begin(peer, peer.hello)
    ack(stream, peer, 6)
    stream.on_entries_read(peer, 7, [entry(7)])
    assert sent(state, m.Append) == []


def test_entries_that_do_not_match_their_chain_halt_the_primary():
    state, stream, peer = streaming(6)
    state.out.clear()
    stream.on_entries_read(peer, 7, [b"another entry"])
    assert [effect.code for effect in state.out] == ["JOURNAL_DIFFERS_FROM_ITS_CHAIN"]


@pytest.mark.parametrize("entries", [[entry(7)], []], ids=["read", "not-read"])
def test_a_snapshot_is_offered_once_the_next_entry_is_pruned(entries):
    state, stream, peer = streaming(6, snapshot=8)
    state.tail.release(8)
    stream.on_entries_read(peer, 7, entries)
    stream.pump(peer)
    assert offered_from(state) == [6]


def test_a_chunk_is_read_three_times_for_the_current_offer_and_then_offered_anew():
    state, stream, peer = begin(2, pruned=5, snapshot=7)
    state.out.clear()
    stream.on_pull(peer, m.SnapshotPull(peer.sync_id + 1, 7, 0))
    for _ in range(3):
        stream.on_pull(peer, m.SnapshotPull(peer.sync_id, 7, 1))
    assert take(state) == [ReadChunk("b", 1, 7, 1)] * 3
    stream.on_pull(peer, m.SnapshotPull(peer.sync_id, 7, 1))
    assert offered_from(state) == [-1]


def test_a_missing_chunk_raises_an_alarm_unless_a_newer_snapshot_exists():
    state, stream, peer = begin(2, pruned=5, snapshot=7)
    state.out.clear()
    stream.on_chunk_read(peer, ReadChunk("b", 1, 7, 0), None)
    assert (sent(state), list(state.alarms)) == ([], ["NO_SNAPSHOT_FOR_b"])
    stream.on_chunk_read(peer, ReadChunk("b", 1, 7, 0), b"data")
    assert (sent(state), state.alarms) == ([("b", m.SnapshotChunk(1, 7, 0, b"data"))], {})
    stream.on_chunk_read(peer, ReadChunk("b", 1, 6, 0), None)
    assert offered_from(state) == [-1]
    ack(stream, peer, 7)
    stream.on_chunk_read(peer, ReadChunk("b", 1, 7, 0), b"late")
    assert sent(state) == []


def test_a_follower_whose_events_are_still_to_be_copied_gets_entries_however_many():
    state, stream, peer = begin(2, snapshot=8, gap=1)
    assert offered_from(state) == [2]
    state.out.clear()
    state.longer_histories = ("b",)
    stream.begin(peer, peer.hello)
    assert [type(body) for _, body in sent(state)] == [m.Sync]
