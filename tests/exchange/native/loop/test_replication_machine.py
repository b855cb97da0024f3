"""The native replication machine: its messages against Python's, its refusals and its limits."""

from __future__ import annotations

from itertools import accumulate, chain

import pytest
from msgspec import msgpack, structs

from exchange.native.loop import LOOP
from replication.protocol import messages as m
from replication.protocol.native_grant import GrantProgress, NativeGrant
from storage.format import GENESIS_DIGEST, next_chain_digest
from tests.exchange.native.loop.sockets import KIB, MIB, needs_loop

pytestmark = needs_loop
AUTHORITY = 7, 1, 1, "a"
ENVELOPE = m.encode_head(*AUTHORITY)
SYNC_ID, LAST, LEASE_NS = 3, 10, 1000
WIDTH_LIMITS = [0, 127, 128, 255, 256, 2**16 - 1, 2**16, 2**32 - 1, 2**32, 2**63 - 1]
"""The numbers on both sides of each change of MessagePack's format."""


def machine(*, leads, sync_ids=(SYNC_ID,), committed=LAST):
    made = LOOP.ReplicationMachine()
    made.begin(NativeGrant(leads, ENVELOPE, [], sync_ids, LAST, GENESIS_DIGEST, committed))
    made.renew(LEASE_NS, 0, 0)
    return made


def encoded(body):
    return m.encode(m.Envelope(*AUTHORITY, body))


def append(entries, after=None, committed=LAST):
    """The Append that follows the Append `after`, or else the start of the grant."""
    index, digest = LAST, GENESIS_DIGEST
    if after:
        index, digest = after.prev_index + len(after.entries), after.last_digest
    *_, last_digest = accumulate(entries, next_chain_digest, initial=digest)
    return m.Append(SYNC_ID, index, digest, entries, last_digest, committed)


def progress(one):
    return GrantProgress(*one.take_progress())


ACK, APPEND = m.Ack(SYNC_ID, LAST, GENESIS_DIGEST, 300, 5), append([b"one", b"two"])


@pytest.mark.parametrize("size", [0, 255, 256, 2**16 - 1, 2**16])
def test_an_append_has_the_bytes_of_pythons_and_a_follower_reads_it(size):
    primary, follower, entry = machine(leads=True), machine(leads=False), b"e" * size
    primary.propose(entry)

    assert primary.take_outbox() == [(0, encoded(append([entry])))]
    assert follower.on_frame(0, encoded(append([entry])))
    assert follower.begin_write() == [(LAST + 1, entry)]


@pytest.mark.parametrize("number", WIDTH_LIMITS)
def test_an_ack_has_the_bytes_of_pythons_and_a_primary_reads_it(number):
    primary, follower = machine(leads=True), machine(leads=False)
    fields = SYNC_ID, LAST, GENESIS_DIGEST, number, number // 2
    follower.renew(0, number, number // 2)
    follower.flushed(LAST, GENESIS_DIGEST)

    assert follower.take_outbox() == [(0, encoded(m.Ack(*fields)))]
    assert primary.on_frame(0, encoded(m.Ack(*fields)))
    assert progress(primary).heard == [fields]
    assert progress(primary).heard == [None]


def malformed(message):
    """Bodies that are cut off or too long, or have a wrong length, tag or type of a field."""
    body = msgpack.encode(message)
    fields = msgpack.decode(body)
    yield from (body[:size] for size in range(len(body)))
    yield body + b"\0"
    yield body[:-1] + b"\xd0" + bytes(16)  # the marker after uint 64
    yield body.replace(b"\xc4\x10", b"\xc7" + (16).to_bytes(8), 1)  # the marker after bin 32
    yield from (bytes([body[0] + step]) + body[1:] for step in (-1, 1))
    yield msgpack.encode([fields[0] + 20, *fields[1:]])
    for at in range(len(fields)):
        for wrong in (None, True, -1, -100, 1.5, "text", {}):
            yield msgpack.encode([*fields[:at], wrong, *fields[at + 1 :]])


@pytest.mark.parametrize(
    ("message", "reason"), [(ACK, "a follower's message"), (APPEND, "the primary's message")]
)
def test_a_malformed_message_ends_the_grant_and_changes_nothing(message, reason):
    for body in malformed(message):
        one = machine(leads=message is ACK)
        assert not one.on_frame(0, ENVELOPE + body), body
        assert progress(one) == ([], [], LAST, LAST, 0, [None], reason), body


@pytest.mark.parametrize("entries", [b"\xc0", b"\x91\xc0", b"\xdd\xff\xff\xff\xff"])
def test_a_malformed_list_of_entries_is_not_taken_for_an_empty_one(entries):
    follower, body = machine(leads=False), msgpack.encode(append([]))
    at = body.index(GENESIS_DIGEST) + len(GENESIS_DIGEST)

    assert not follower.on_frame(0, ENVELOPE + body[:at] + entries + body[at + 1 :])
    assert follower.end_reason() == "the primary's message"


@pytest.mark.parametrize("head", [b"\x97", b"\xdc\0\7", b"\xdd\0\0\0\7"])
def test_an_array_is_read_in_each_of_its_formats(head):
    follower = machine(leads=False)

    assert follower.on_frame(0, ENVELOPE + head + msgpack.encode(APPEND)[1:])
    assert progress(follower).entries == APPEND.entries


@pytest.mark.parametrize(
    ("message", "change", "reason"),
    [
        (APPEND, {"sync_id": SYNC_ID + 1}, "the primary's message"),
        (APPEND, {"prev_index": LAST + 1}, "a gap in the log"),
        (APPEND, {"prev_digest": b"x" * 16}, "a gap in the log"),
        (APPEND, {"last_digest": b"x" * 16}, "a damaged append"),
        (ACK, {"sync_id": SYNC_ID + 1}, "a follower's message"),
        (ACK, {"durable_index": LAST + 1}, "a follower's log differs"),
    ],
)
def test_a_message_that_does_not_fit_the_log_ends_the_grant(message, change, reason):
    one = machine(leads=message is ACK)

    assert not one.on_frame(0, encoded(structs.replace(message, **change)))
    assert not one.on_frame(0, encoded(message))
    assert progress(one) == ([], [], LAST, LAST, 0, [None], reason)


def test_a_message_of_another_epoch_ends_the_grant():
    follower = machine(leads=False)

    assert not follower.on_frame(0, m.encode(m.Envelope(7, 1, 2, "a", APPEND)))
    assert follower.end_reason() == "a message of another epoch"


def test_heartbeats_and_digest_reports_go_to_the_replica_while_the_grant_lasts():
    primary, follower = machine(leads=True), machine(leads=False)

    assert not primary.on_frame(0, encoded(m.DigestReport(LAST, GENESIS_DIGEST)))
    assert not follower.on_frame(0, encoded(m.Heartbeat(SYNC_ID, 1, LAST, LAST, 1)))
    assert (primary.end_reason(), follower.end_reason()) == ("", "")


def test_an_entry_commits_once_the_primary_and_every_follower_have_flushed_it():
    primary = machine(leads=True, sync_ids=[SYNC_ID, SYNC_ID])
    digest = next_chain_digest(GENESIS_DIGEST, b"entry")
    ack = encoded(m.Ack(SYNC_ID, LAST + 1, digest, 0, 0))
    primary.propose(b"entry")
    primary.flushed(LAST + 1, digest)
    assert primary.on_frame(0, ack)
    assert (primary.committed(), primary.may_propose(0)) == (LAST, False)

    assert primary.on_frame(1, ack)
    assert primary.on_frame(1, ack), "a heartbeat's answer repeats the position"
    assert (primary.committed(), primary.may_propose(0)) == (LAST + 1, True)


def test_a_late_ack_lowers_neither_the_followers_position_nor_its_echo():
    primary = machine(leads=True)

    assert primary.on_frame(0, encoded(ACK))
    assert primary.on_frame(0, encoded(m.Ack(SYNC_ID, LAST - 1, b"x" * 16, ACK.echo_ns - 1, 5)))
    assert progress(primary).heard == [structs.astuple(ACK)]


def test_a_follower_commits_no_further_than_its_log_and_never_less_than_before():
    follower, first = machine(leads=False), append([b"one"], committed=LAST + 5)

    for message in (first, append([b"two"], first, committed=LAST)):
        assert follower.on_frame(0, encoded(message))
        taken = progress(follower)
        assert (taken.committed, taken.committed_told) == (LAST + 1, LAST + 5)
        assert taken.heard != [None]


def test_a_flush_after_the_end_of_the_grant_is_not_acknowledged():
    follower = machine(leads=False)
    assert follower.on_frame(0, encoded(APPEND))
    follower.end("")
    follower.end("a later reason")
    follower.flushed(LAST + 2, APPEND.last_digest)

    assert (follower.take_outbox(), follower.end_reason()) == ([], "recalled")
    assert progress(follower).durable_index == LAST


def test_only_a_primary_proposes_and_only_before_its_lease_ends():
    primary = machine(leads=True)

    assert not machine(leads=False).may_propose(0)
    assert primary.may_propose(LEASE_NS - 1)
    assert not primary.may_propose(LEASE_NS)
    assert primary.end_reason() == "no lease"


@pytest.mark.parametrize(
    ("sizes", "bytes_max", "counts"),
    [
        ([1] * 2049, MIB, [1024, 1024, 1]),
        ([MIB - 1, 1, 1], 2 * MIB, [2, 1]),
        ([60, 40, 1, 200, 1], 100, [2, 1, 1, 1]),
    ],
)
def test_a_follower_flushes_a_large_append_in_parts(sizes, bytes_max, counts):
    follower, entries = machine(leads=False), list(map(bytes, sizes))
    assert follower.on_frame(0, encoded(append(entries)))
    flushes = list(iter(lambda: follower.begin_flush(bytes_max), []))

    assert list(map(len, flushes)) == counts
    assert list(chain(*flushes)) == list(enumerate(entries, LAST + 1))


@pytest.mark.parametrize("excess", [0, 1])
def test_a_follower_holds_at_most_16_mib_that_it_has_not_written(excess):
    follower, written = machine(leads=False), append([bytes(MIB)])
    first = append([bytes(16 * MIB - 2 * KIB)], written)
    overhead = len(msgpack.encode(append([bytes(KIB)], first))) - KIB
    assert follower.on_frame(0, encoded(written))
    follower.begin_flush(MIB)
    assert follower.on_frame(0, encoded(first))

    second = append([bytes(2 * KIB - overhead + excess)], first)
    assert follower.on_frame(0, encoded(second)) == (not excess)
    assert follower.end_reason() == "large batches" * excess
