"""The loop's writes to the write-ahead log, against the format in `storage.wal_format`."""

from __future__ import annotations

import os
import struct

import pytest

from storage.format import crc32c
from storage.journal import LAP_ENTRIES
from storage.wal import HALF_BYTES
from tests.exchange.native.loop.follower import Follower
from tests.exchange.native.loop.primary import next_message
from tests.exchange.native.loop.sockets import Peer, needs_loop
from tests.waiting import until

pytestmark = needs_loop
ENTRY = b"entry"
FIRST_FRAME_AT, NOTE_BYTES = 64, 24
FRAME_OVERHEAD = 24 + 8 + 12 + 24
"""Around one record: the frame's head, the commit index, the record's head and the seal."""
ENCRYPTED = {"key_name": bytes(20), "key": bytes(32)}


def checksummed(data, salt=b""):
    return struct.pack("<I", crc32c(salt + data)) + data


def note(lap, frames, salt=b""):
    return checksummed(struct.pack("<IQQ", 0x4C57414C, lap, frames), salt)


def frame(lap, number, salt, committed, records):
    body = struct.pack("<Q", committed)
    body += b"".join(struct.pack("<QI", index, len(x)) + x for index, x in records)
    body += struct.pack("<QI8sI", 0, 12, salt, len(body))
    return checksummed(struct.pack("<IQQ", len(body), lap, number) + body)


def written(follower):
    """The lap, frames, end, records, digest and commit index of each lap since the last call."""
    return follower.loop.take_progress()[1]


@pytest.mark.parametrize("lap", [2, 3])
def test_a_lap_has_its_head_its_frames_and_a_note_that_counts_them(stack, lap):
    follower = Follower(stack, lap=lap).run()
    follower.replicate(b"one", b"two")
    follower.replicate(b"three")
    [(*position, records, digest, committed)] = written(follower)

    salt, numbered = follower.wal.salt, list(enumerate(records, 1))
    expected = (note(lap, 0) + salt + note(lap, 0, salt)).ljust(FIRST_FRAME_AT, b"\0")
    expected += frame(lap, 1, salt, 0, numbered[:2]) + frame(lap, 2, salt, 2, numbered[2:])
    assert (position, digest, committed) == ([lap, 2, len(expected)], follower.digest, 2)
    expected += note(lap, 2, salt)
    until(lambda: os.pread(follower.wal.fd, 999, lap % 2 * HALF_BYTES) == expected)
    until(lambda: not follower.loop.is_writing_durable_mark())


def test_an_empty_lap_gets_no_note(stack):
    follower = Follower(stack).run()
    until(follower.thread.is_asleep)

    assert os.fstat(follower.wal.fd).st_size == 0


def test_the_note_that_is_written_with_a_frame_counts_only_the_earlier_ones(stack):
    follower = Follower(stack, Peer(stack, queue_bytes=1), frames=4, end=1000)
    follower.deliver(follower.next_append(ENTRY))
    follower.run().thread.result()  # the grant ends at the Ack
    [(_, frames, end, *_)] = written(follower)

    assert (frames, os.pread(follower.wal.fd, 999, end)) == (5, note(2, 4, follower.wal.salt))


@pytest.mark.parametrize("excess", [0, 1])
@pytest.mark.parametrize(("key", "record_overhead"), [({}, 36), (ENCRYPTED, 56)])
def test_a_frame_and_its_note_may_end_with_their_half(stack, key, record_overhead, excess):
    size = FRAME_OVERHEAD + record_overhead + len(ENTRY)
    end = HALF_BYTES - NOTE_BYTES - size + excess
    follower = Follower(stack, frames=1, end=end, **key)
    follower.loop.free_lap(3)
    follower.run().replicate(ENTRY)

    position = (3, 1, FIRST_FRAME_AT + size) if excess else (2, 2, end + size)
    assert [one[:3] for one in written(follower)] == [position]


def test_a_lap_has_a_limited_number_of_entries_and_gets_its_note_before_the_next(stack):
    follower = Follower(stack)
    for lap in (3, 2):
        follower.loop.free_lap(lap)
    follower.run()
    for count in (LAP_ENTRIES - 1, 1, 1):
        follower.replicate(*[ENTRY] * count)
    first, second = written(follower)

    assert [(x[0], x[1], len(x[3])) for x in (first, second)] == [(2, 2, LAP_ENTRIES), (3, 1, 1)]
    assert os.pread(follower.wal.fd, NOTE_BYTES, first[2]) == note(2, 2, follower.wal.salt)


@pytest.mark.parametrize("lap", [2, 3])
def test_a_lap_goes_on_in_its_next_stripe_until_the_next_lap_is_free(stack, lap):
    follower = Follower(stack, lap=lap, frames=1, end=HALF_BYTES - 30)
    follower.loop.extend_wal(2)
    follower.run().replicate(ENTRY)
    follower.loop.free_lap(lap + 1)
    follower.replicate(ENTRY)
    first, second = written(follower)

    fd, salt, half_at = follower.wal.fd, follower.wal.salt, lap % 2 * HALF_BYTES
    expected = frame(lap, 2, salt, 0, [(1, first[3][0])]) + note(lap, 2, salt)
    parts = os.pread(fd, 30, half_at + HALF_BYTES - 30), os.pread(fd, 999, half_at + 2 * HALF_BYTES)
    assert (first[:2], second[:2], b"".join(parts)) == ((lap, 2), (lap + 1, 1), expected)


def test_each_stripe_raises_the_number_of_entries_that_a_lap_may_have(stack):
    follower = Follower(stack, frames=1, end=1000, entries=2 * LAP_ENTRIES - 1)
    follower.loop.extend_wal(2)
    follower.run().replicate(ENTRY)
    follower.progress()
    follower.peer.send(follower.next_append(ENTRY))
    until(lambda: follower.progress().entries)
    follower.loop.end("recalled")

    assert follower.thread.result() == [(2, ENTRY)]


@pytest.mark.parametrize("is_freed", [False, True])
def test_an_entry_waits_for_a_free_lap_and_is_pythons_if_the_grant_ends(stack, is_freed):
    follower = Follower(stack, frames=1, end=1000, entries=LAP_ENTRIES)
    assert follower.deliver(follower.next_append(ENTRY)) == ([ENTRY], "")
    follower.run()
    until(lambda: os.pread(follower.wal.fd, 999, 1000) == note(2, 1, follower.wal.salt))
    if is_freed:
        follower.loop.free_lap(3)
        assert next_message(follower.peer).durable_index == 1
    follower.loop.end("recalled")

    assert follower.thread.result() == [(1, ENTRY)] * (not is_freed)


def test_each_encrypted_record_has_a_nonce_of_its_own(stack):
    follower = Follower(stack, **ENCRYPTED).run()
    follower.replicate(ENTRY, ENTRY)
    follower.replicate(ENTRY)

    headers = [record[:24] for record in written(follower)[0][3]]
    assert headers == [ENCRYPTED["key_name"] + number.to_bytes(4) for number in range(3)]


@pytest.mark.parametrize("field", ENCRYPTED)
def test_a_key_or_its_name_of_another_size_is_refused(stack, field):
    with pytest.raises(RuntimeError, match="cannot encrypt"):
        Follower(stack, **ENCRYPTED | {field: bytes(16)})
