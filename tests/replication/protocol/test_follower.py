"""The follower role alone: what it writes, truncates, commits and acknowledges."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import effects as e
from replication.protocol import messages as m
from replication.protocol.follower import Follower
from replication.protocol.snapshot_download import SnapshotDownloader
from replication.protocol.timing import MS
from storage.tail_doubt import TailDoubt
from tests.replication.lone_node import (
    OTHER_DIGEST,
    START,
    append,
    at,
    connect,
    digest_at,
    entry,
    node_state,
    sent,
    take,
)

SYNC = m.Sync(4, 5, digest_at(5), 5, digest_at(5))
APPEND = m.Append(4, 5, digest_at(5), [entry(6), entry(7)], digest_at(7), 9)
OFFER = m.SnapshotOffer(8, 20, digest_at(20), 2, b"manifest", 5, 5, digest_at(5))


def follow(*, is_synced=True, committed=2):
    state = node_state("b", committed=committed)
    connect(state, "a")
    follower = Follower(state)
    if is_synced:
        follower.on_sync(SYNC)
        state.out.clear()
    return state, follower


def beat(follower, sync_id=4, sent_index=5, version=7, *, is_taking_snapshot=False):
    heartbeat = m.Heartbeat(sync_id, 77, sent_index, 4, version)
    follower.on_heartbeat(heartbeat, is_taking_snapshot=is_taking_snapshot)


def test_entries_are_committed_and_acknowledged_only_as_far_as_they_are_flushed():
    state, follower = follow()
    follower.on_append(APPEND)
    assert take(state) == [e.WriteEntries([(6, entry(6)), (7, entry(7))], 7), e.Committed(5)]
    append(state, 0)
    follower.on_durable()
    assert state.out[0] == e.Committed(7)
    assert sent(state) == [("a", m.Ack(4, 7, digest_at(7), 0, 0))]
    follower.on_durable()
    assert take(state, e.Committed) == []


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"sync_id": 3}, ""),
        ({"entries": []}, "entries after 5 do not give the digest they came with"),
        ({"prev_index": 4}, "an append after 4, my log ends 5"),
        ({"prev_digest": OTHER_DIGEST}, "an append after 5, my log ends 5"),
    ],
)
def test_an_append_of_another_sync_or_log_is_not_written(fields, reason):
    state, follower = follow()
    follower.on_append(replace(APPEND, **fields))
    assert (state.out, follower.resync_reason) == ([], reason)


@pytest.mark.parametrize(
    "fields", [{"digest": OTHER_DIGEST}, {"told_index": 4}, {"told_digest": OTHER_DIGEST}], ids=str
)
def test_a_sync_about_another_log_is_refused(fields):
    state, follower = follow(is_synced=False)
    follower.on_sync(replace(SYNC, **fields))
    follower.on_durable()
    assert (state.out, follower.sync_id, bool(follower.resync_reason)) == ([], 0, True)


@pytest.mark.parametrize(
    ("committed", "effect", "sync_id"), [(3, e.TruncateLog, 4), (4, e.HaltNode, 0)]
)
def test_a_sync_truncates_down_to_the_commit_index_but_not_below(committed, effect, sync_id):
    state, follower = follow(is_synced=False, committed=committed)
    follower.on_sync(replace(SYNC, index=3, digest=digest_at(3)))
    assert (type(state.out[0]), follower.sync_id) == (effect, sync_id)


def test_uncommitted_entries_are_unverified_from_a_hello_to_the_next_sync():
    state, follower = follow(is_synced=False)
    assert follower.verified_index == 5
    follower.on_hello(9)
    assert follower.verified_index == 2
    follower.on_sync(SYNC)
    assert (follower.verified_index, sent(state)) == (5, [("a", m.Ack(4, 5, digest_at(5), 0, 0))])


@pytest.mark.parametrize(("primary", "sync_id", "echo_ns"), [("a", 4, 77), ("c", 0, 0)])
def test_only_a_new_primary_needs_a_new_sync(primary, sync_id, echo_ns):
    state, follower = follow()
    beat(follower)
    at(state, 10)
    follower.follow(primary, 4)
    assert (follower.sync_id, follower.echo_ns) == (sync_id, echo_ns)
    assert (state.primary, state.epoch, follower.heard_ns) == (primary, 4, state.now_ns)


def test_a_deposed_primary_remembers_its_commits_and_has_no_sync():
    state, follower = follow()
    beat(follower)
    state.committed = 5
    at(state, 10)
    follower.on_deposed()
    assert (follower.sync_id, follower.echo_ns, follower.committed_known) == (0, 0, 5)
    assert follower.heard_ns == state.now_ns


@pytest.mark.parametrize(("sent_index", "committed", "acks"), [(5, 4, 1), (6, 2, 0)])
def test_a_heartbeat_is_not_acknowledged_if_it_shows_a_lost_append(sent_index, committed, acks):
    state, follower = follow()
    beat(follower, sent_index=sent_index)
    assert (state.committed, len(sent(state))) == (committed, acks)
    assert bool(follower.resync_reason) == (acks == 0)


def test_heartbeats_of_an_unknown_sync_cause_one_resync_per_retry_interval():
    state, follower = follow()
    for ms, ns, asks in [(0, 0, True), (250, 0, False), (250, 1, True)]:
        at(state, ms, ns)
        follower.resync_reason = ""
        beat(follower, sync_id=5)
        assert (bool(follower.resync_reason), state.committed) == (asks, 2)


@pytest.mark.parametrize(("sync_id", "is_taking_snapshot"), [(0, False), (5, True)])
def test_a_heartbeat_during_a_search_or_download_grants_the_lease(sync_id, is_taking_snapshot):
    state, follower = follow(is_synced=not is_taking_snapshot)
    assert follower.lease_granted_ns == START - 900 * MS
    beat(follower, sync_id, is_taking_snapshot=is_taking_snapshot)
    assert (follower.resync_reason, follower.lease_granted_ns, state.committed) == ("", START, 2)


@pytest.mark.parametrize(
    ("primary_end", "version", "is_cleared"),
    [(5, 7, True), (6, 7, False), (5, 0, False), (None, 7, False)],
)
def test_a_doubt_ends_with_the_whole_log_of_a_leased_primary(primary_end, version, is_cleared):
    state, follower = follow()
    state.doubt = TailDoubt(5)
    if primary_end:
        follower.on_hello(primary_end)
    beat(follower, version=version)
    assert (state.doubt is None, len(take(state, e.ClearDoubt))) == (is_cleared, is_cleared)


def download(offer=OFFER, committed=2):
    state, follower = follow(committed=committed)
    downloader = SnapshotDownloader(state, follower)
    downloader.on_offer(offer)
    return state, follower, downloader


def receive(downloader, *chunks, sync_id=8):
    for chunk in chunks:
        downloader.on_chunk(m.SnapshotChunk(sync_id, 20, chunk, b"data"))


@pytest.mark.parametrize(
    ("common", "log_index", "halts"),
    [(3, 20, False), (2, 20, True), (0, 20, True), (-1, 3, False), (-1, 2, True)],
)
def test_a_snapshot_must_cover_the_three_committed_entries(common, log_index, halts):
    offer = replace(OFFER, common=common, log_index=log_index)
    state, _, downloader = download(offer, committed=3)
    assert (state.is_halted, downloader.is_active) == (halts, not halts)


def test_a_snapshot_offered_for_an_older_log_end_is_refused():
    state, follower, _ = download(replace(OFFER, told_index=4))
    assert (state.out, follower.resync_reason) == ([], "my log ends elsewhere by now")


def test_only_the_requested_chunk_is_stored_and_nothing_interrupts_the_installation():
    state, follower, downloader = download()
    assert (sent(state), follower.sync_id) == ([("a", m.SnapshotPull(8, 20, 0))], 0)
    receive(downloader, 0, sync_id=7)
    receive(downloader, 1)
    assert state.out == []
    receive(downloader, 0, 1)
    assert take(state)[-1] == e.InstallSnapshot(20, digest_at(20), 2, b"manifest", 5)
    at(state, 2000)
    receive(downloader, 2)
    downloader.on_offer(OFFER)
    downloader.on_tick()
    downloader.link_lost()
    assert (state.out, downloader.is_installing) == ([], True)


@pytest.mark.parametrize(("index", "acks"), [(20, [m.Ack(8, 20, digest_at(20), 0, 20)]), (19, [])])
def test_an_installed_snapshot_is_committed_and_acknowledged_if_it_was_offered(index, acks):
    state, follower, downloader = download()
    receive(downloader, 0, 1)
    state.out.clear()
    downloader.on_installed(index, digest_at(index))
    assert (state.committed, follower.committed_known) == (index, index)
    assert (state.out[0], downloader.is_active) == (e.Committed(index), False)
    assert [body for _, body in sent(state)] == acks


def test_a_failed_installation_asks_for_a_new_sync():
    _, follower, downloader = download()
    receive(downloader, 0, 1)
    downloader.on_install_failed("damaged")
    assert (downloader.is_active, downloader.is_installing) == (False, False)
    assert follower.resync_reason == "the snapshot could not be installed: damaged"


def test_a_chunk_is_requested_again_after_four_retry_intervals_while_the_link_lasts():
    state, _, downloader = download()
    receive(downloader, 0)
    state.out.clear()
    for ns, pulls in [(0, []), (1, [("a", m.SnapshotPull(8, 20, 1))]), (2, [])]:
        at(state, 1000, ns)
        downloader.on_tick()
        assert sent(state) == pulls
    downloader.link_lost()
    receive(downloader, 1)
    assert (downloader.is_active, state.out) == (False, [])


def test_a_new_offer_restarts_the_download_at_its_first_chunk():
    state, _, downloader = download()
    receive(downloader, 0)
    downloader.on_offer(replace(OFFER, sync_id=9))
    assert sent(state)[-1] == ("a", m.SnapshotPull(9, 20, 0))
