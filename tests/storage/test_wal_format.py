"""The write-ahead log against its documented layout: what is written, flushed and refused."""

from __future__ import annotations

import errno
import os
import struct
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from storage import wal
from storage.errors import CorruptionError
from storage.format import crc32c
from storage.wal import Lap, WriteAheadLog, inspect_wal, read_live, read_wal
from storage.wal_sectors import store_checksums, unwritten_sectors
from tests.storage.store_rig import open_descriptors

HALF = 2048
SALT = b"saltsalt"
FILLER = b"".join(bytes([0x80 + sector]) * 512 for sector in range(8))


def note(lap, durable, salt=SALT):
    rest = struct.pack("<IQQ", 0x4C57414C, lap, durable)
    return struct.pack("<I", crc32c(salt + rest)) + rest


def frame(lap, number, body, *, is_sealed=True):
    body += struct.pack("<QI8sI", 0, 12, SALT, len(body)) if is_sealed else b""
    rest = struct.pack("<IQQ", len(body), lap, number) + body
    return struct.pack("<I", crc32c(rest)) + rest


def head(lap):
    return note(lap, 0, b"") + SALT + note(lap, 0) + bytes(8)


def half(lap, *bodies, durable=None):
    frames = b"".join(frame(lap, number, body) for number, body in enumerate(bodies, 1))
    return head(lap) + frames + note(lap, len(bodies) if durable is None else durable)


def legacy(lap, *bodies, salt=SALT):
    """As release 0.4.0 wrote it: no second note, no seals, and no note at the end."""
    frames = [frame(lap, number, body, is_sealed=False) for number, body in enumerate(bodies, 1)]
    return (note(lap, 0, b"") + salt).ljust(64, b"\0") + b"".join(frames)


def image(even, odd):
    return even + FILLER[len(even) : HALF] + odd + FILLER[HALF + len(odd) :]


@pytest.fixture
def path(tmp_path, monkeypatch, flushed):
    monkeypatch.setattr(wal, "HALF_BYTES", HALF)
    flushed.clear()
    return tmp_path / "wal"


@pytest.fixture
def log(path):
    with closing(WriteAheadLog(path, Lap(0, [], 64, salt=SALT))) as log:
        yield log


def test_a_new_file_is_filled_and_flushed_before_its_two_empty_laps(log, path, flushed):
    assert (log.lap, path.read_bytes()) == (2, image(half(2), half(1)))
    sectors = path.with_name("wal-sectors")
    assert flushed == [path, path.parent, path, sectors, path.parent, sectors]


def test_each_frame_is_followed_by_a_note_that_counts_it_only_after_its_flush(log, path, flushed):
    flushed.clear()
    log.append(b"one")
    assert (path.read_bytes(), flushed) == (image(half(2, b"one", durable=0), half(1)), [path])
    log.append(b"", flush=False)
    with mock.patch.object(wal, "os", wraps=os) as system:
        log.note_durable()
        log.note_durable()
    assert (path.read_bytes(), flushed) == (image(half(2, b"one", b""), half(1)), [path])
    assert (system.pwrite.call_count, read_wal(path).bodies) == (1, [b"one", b""])


def test_a_new_lap_begins_in_the_other_half_unless_this_one_is_empty(log, path, flushed):
    log.begin_anew()
    flushed.clear()
    for body in (b"one", b"two"):
        log.append(body)
        log.begin_anew()
        log.begin_anew()
    assert (log.lap, path.read_bytes()) == (4, image(half(2, b"one"), half(3, b"two")))
    assert [one.name for one in flushed] == ["wal", "wal", "wal-sectors"]


def test_a_wipe_leaves_two_later_empty_laps_and_is_flushed(log, path, flushed):
    log.append(b"removed")
    flushed.clear()
    log.wipe()
    assert path.read_bytes() == image(half(4), half(3))
    assert [one.name for one in flushed] == ["wal", "wal", "wal-sectors", "wal-sectors"]


def test_a_frame_may_fill_its_half_to_the_last_byte(log, path):
    largest = HALF - 64 - 3 * 24
    assert (log.has_room(largest), log.has_room(largest + 1)) == (True, False)
    log.append(bytes(largest))
    assert inspect_wal(path) == (None, [bytes(largest)], True)


def test_a_lent_log_is_not_written_and_goes_on_behind_the_borrowers_frames(log, path):
    log.append(b"one")
    log.note_durable()
    assert log.lend()[1:] == (2, 1, 64 + 51, SALT)
    path.write_bytes(borrowed := image(half(2, b"one"), half(3, b"two", durable=0)))
    log.move_to(3, 1, 64 + 51)
    log.note_durable()
    with pytest.raises(OSError, match="was lent"):
        log.append(b"three")
    assert path.read_bytes() == borrowed
    log.is_lent = False
    log.note_durable()
    assert path.read_bytes() == image(half(2, b"one"), half(3, b"two"))


@pytest.mark.parametrize(("size", "flushes"), [(3, 2), (512 - 112 - 24, 2), (512 - 112 - 23, 3)])
def test_reopening_erases_what_follows_the_frames_after_a_durable_note(
    path, flushed, size, flushes
):
    body = bytes(size)
    path.write_bytes(image(half(2, b"one") + b"stale", half(3, body, durable=0) + b"stale"))
    WriteAheadLog(path, read_wal(path), proves_tears=False).close()
    assert (path.read_bytes(), flushed) == (image(half(2, b"one"), half(3, body)), [path] * flushes)


def test_a_file_of_an_earlier_release_is_read_and_gets_its_notes(path):
    path.write_bytes(image(legacy(2, b"one"), legacy(3, b"two")))
    assert inspect_wal(path) == (None, [b"one", b"two"], True)
    WriteAheadLog(path, read_wal(path)).close()
    content = path.read_bytes()
    assert (content[:64], content[HALF : HALF + 64]) == (head(2), head(3))
    assert inspect_wal(path) == (None, [b"one", b"two"], True)


def test_a_file_that_cannot_be_written_is_closed(path):
    with mock.patch.object(os, "pwrite", return_value=0), pytest.raises(OSError, match="took 0 of"):
        WriteAheadLog(path, read_wal(path))
    assert open_descriptors(path.parent) == []


BROKEN = half(2, b"one", b"two").replace(b"two", b"TWO")
SOUND = {
    "creation was interrupted": (image(b"", half(1)), (0, [], [])),
    "the second lap came first": (image(half(2), b""), (0, [], [])),
    "both laps": (image(half(2, b"one"), half(3, b"two")), (3, [b"one"], [b"two"])),
    "an older lap": (image(half(2, b"one"), half(5, b"two")), (5, [], [b"two"])),
    "the journal checks the lap before": (image(BROKEN, half(3, b"x")), (3, [b"one"], [b"x"])),
    "no first note": (image(bytes(24) + half(2, b"one")[24:], half(1)), (2, [], [b"one"])),
    "the other salt": (image(half(2, b"one"), half(1).replace(SALT, b"?" * 8)), (2, [], [b"one"])),
    "no salt": (image(legacy(2, b"one", salt=b""), legacy(1, salt=b"")), (2, [], [b"one"])),
    "a frame of another lap": (
        image(legacy(4, b"x") + frame(2, 2, b"old"), legacy(3)),
        (4, [], [b"x"]),
    ),
    "a frame out of turn": (
        image(legacy(4, b"x") + frame(4, 1, b"old"), legacy(3)),
        (4, [], [b"x"]),
    ),
}
DAMAGED = {
    "only lap 3 can be read": image(b"", half(3)),
    "only lap 2 can be read": image(half(2, b"one"), b""),
    "only lap 4 can be read": image(half(4), half(2)),
    "only lap 5 can be read": image(half(3), half(5)),
    "it has 4097 bytes, not 4096": image(half(2), half(1)) + b"x",
    "lap 2, offset 115.*append 2 of 2": image(BROKEN, half(3)),
    "lap 3, offset 64.*append 1 of 1": image(half(2), bytes(115) + note(3, 1)),
    "lap 2, offset 64.*append 1 of 1": image(head(2) + bytes(51) + frame(2, 2, b"two"), half(1)),
    "lap 2, offset 115.*last blocks": image(half(2, b"one")[:-24], half(1)),
}


@pytest.mark.parametrize("case", SOUND)
def test_the_newest_lap_is_read_with_the_one_before_it(path, case):
    path.write_bytes(SOUND[case][0])
    lap = read_wal(path)
    assert (lap.number, list(lap.before), lap.bodies) == SOUND[case][1]


@pytest.mark.parametrize("what", DAMAGED)
def test_each_kind_of_damage_is_named(path, what):
    path.write_bytes(DAMAGED[what])
    with pytest.raises(CorruptionError, match=what):
        read_wal(path)


@pytest.mark.parametrize(
    ("content", "bodies", "is_end_proven"),
    [
        (image(half(4, b"new"), half(1, b"old")), [b"new"], True),
        (image(half(2, b"one", b"two").replace(b"one", b"ONE"), half(1)), [b"two"], True),
        (image(half(2, b"one"), bytes(64) + half(3, b"x", b"y")[64:]), [b"one", b"x", b"y"], True),
        (image(half(2, b"one"), half(1) + note(3, 1)), [b"one"], False),
        (image(half(2, b"one") + note(2, 2), half(1)), [b"one"], False),
        (image(half(2, b"one"), b""), [b"one"], False),
        (image(legacy(2, b"one") + b"torn" + note(2, 2), legacy(1)), [b"one"], False),
        (b"", [], False),
    ],
    ids=["old-lap", "gap", "no-head", "later-lap", "later-frame", "one-half", "legacy", "empty"],
)
def test_the_end_is_proven_by_its_note_unless_more_may_have_been_durable(
    path, content, bodies, is_end_proven
):
    path.write_bytes(content)
    assert inspect_wal(path)[1:] == (bodies, is_end_proven)


def test_a_live_reader_pauses_four_times_before_it_reports_damage(path, monkeypatch):
    monkeypatch.setattr(wal, "time", clock := mock.Mock())
    path.write_bytes(image(b"", half(3)))
    with pytest.raises(CorruptionError):
        read_live(path)
    assert clock.sleep.call_count == 4
    with mock.patch.object(Path, "read_bytes", side_effect=[image(half(2), half(1))] * 2):
        assert read_live(path).number == 2


def test_a_sector_is_unwritten_if_it_is_as_the_same_lap_found_it(path):
    former = FILLER[:HALF]
    store_checksums(path, SALT, 3, former, used=513)
    slot = path.with_name("wal-sectors").read_bytes()[8192:]
    body = struct.pack("<4I", 0, 0, crc32c(former[1048:1536]), crc32c(former[1560:]))
    assert slot == (struct.pack("<I", crc32c(SALT + struct.pack("<Q", 3) + body)) + body).ljust(
        8192, b"\0"
    )
    written = former[:1024] + bytes(24) + former[1048:1560] + b"?" + former[1561:]
    assert unwritten_sectors(path, SALT, 3, written) == {1024}
    assert (
        unwritten_sectors(path, SALT, 5, former) == unwritten_sectors(path, b"", 3, former) == set()
    )
    with mock.patch.object(
        Path, "read_bytes", side_effect=[OSError(errno.EIO, ""), PermissionError]
    ):
        assert unwritten_sectors(path, SALT, 3, former) == set()
        with pytest.raises(PermissionError):
            unwritten_sectors(path, SALT, 3, former)


@pytest.mark.parametrize(
    ("after", "is_torn"),
    [(FILLER[1024:1536], True), (b"?" * 512, False)],
    ids=["unwritten", "written"],
)
def test_a_frame_is_torn_only_if_the_sector_after_its_note_is_unwritten(log, path, after, is_torn):
    log.append(bytes(600))  # sectors 0 and 1
    content = path.read_bytes()
    path.write_bytes(content[:512] + FILLER[512:1024] + after + content[1536:])
    assert (inspect_wal(path).damage is None) == is_torn


def test_a_frame_of_another_lap_before_unwritten_sectors_is_no_torn_write(log, path):
    log.append(bytes(600))
    content = path.read_bytes()
    path.write_bytes(
        content[:64] + frame(4, 1, bytes(600))[:448] + FILLER[512:HALF] + content[HALF:]
    )
    with pytest.raises(CorruptionError, match="its last blocks are damaged"):
        read_wal(path)


def test_reopening_makes_the_frames_durable_before_a_note_counts_the_last(path):
    path.write_bytes(image(half(2), half(3, b"one", b"two")[:-24] + b"torn"))
    found, flushed = Lap(3, [b"one", b"two"], 64 + 2 * 51, salt=SALT), []
    with mock.patch.object(
        wal, "flush_data", side_effect=lambda _: flushed.append(path.read_bytes())
    ):
        WriteAheadLog(path, found, proves_tears=False).close()
    assert flushed == [image(half(2), half(3, b"one", b"two", durable=1))] * 2
