"""When the write-ahead log grows and shrinks, and what is read from a grown one."""

from __future__ import annotations

import errno
import os
import shutil
import subprocess
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from storage import journal as journal_module
from storage import wal, wal_growth, wal_scan
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, DiskFaultError
from storage.journal import LmdbJournal
from storage.salvage.log import salvage_log
from storage.wal import WriteAheadLog, inspect_wal, read_wal
from storage.wal_growth import STRIPES_MAX, WalGrowth
from tests.released_build import RELEASES, released_python
from tests.storage.lossy_disk import Later

STRIPE = 4096
ENTRY = b"e" * 890
"""Four frames of one such entry fill a stripe."""


@pytest.fixture
def journal(log_env, monkeypatch):
    """Its checkpoints run only when it has to wait for them."""
    monkeypatch.setattr(wal, "HALF_BYTES", STRIPE)
    monkeypatch.setattr(journal_module, "background_thread", Later)
    with closing(LmdbJournal(log_env)) as journal:
        yield journal


@pytest.fixture
def path(log_env):
    return log_env.path / "wal"


@pytest.fixture
def log(tmp_path, monkeypatch, flushed):
    """A log with 20 stripes in each half, in the file `wal`."""
    monkeypatch.setattr(wal, "HALF_BYTES", STRIPE)
    with closing(WriteAheadLog(tmp_path / "wal", read_wal(tmp_path / "wal"))) as log:
        while log.stripes < 20:
            log.grow()
        yield log


def append(journal, count):
    for _ in range(count):
        journal.append([(journal.last_index + 1, ENTRY)], committed=journal.last_index)


def stripes_of(path):
    return path.stat().st_size / STRIPE / 2


@pytest.mark.parametrize(
    ("stripes", "filled", "lap_s", "expected"),
    [
        (1, 1, 4, 1),
        (1, 1, 3.9, 3),
        (1, 1, 0.03, 3),
        (9, 1, 0.5, 9),
        (8, 1, 0.5, 9),
        (40, 1, 0.5, 40),
        (10, 10, 1, 20),
        (STRIPES_MAX - 1, 1, 0, STRIPES_MAX),
    ],
)
def test_a_half_grows_in_steps_until_it_holds_four_seconds(stripes, filled, lap_s, expected):
    with mock.patch.object(wal_growth, "time", **{"monotonic.side_effect": [0, lap_s]}):
        growth = WalGrowth(Path())
        growth.reserve = 0
        assert growth.after_lap(stripes, filled) == expected


def test_the_file_keeps_its_size_until_growth_is_allowed(journal, path):
    append(journal, 20)
    journal.append([(21, bytes(200_000))])
    journal.settle()
    assert stripes_of(path) == 1


def test_a_lap_leaves_its_first_stripe_only_while_a_checkpoint_is_late(journal, path):
    journal.allow_wal_growth(0)
    append(journal, 9)  # the third lap begins, after the first checkpoint
    assert (journal.wal_stripes, stripes_of(path), journal.checkpointed_index) == (3, 3, 4)
    append(journal, 10)
    assert (len(read_wal(path).bodies), journal.checkpointed_index) == (11, 4)
    journal._moved.result()  # noqa: SLF001
    append(journal, 1)
    assert (len(read_wal(path).bodies), journal.checkpointed_index) == (1, 8)
    assert list(journal.scan(1)) == [(index, ENTRY) for index in range(1, 21)]


@pytest.mark.parametrize("is_settled", [False, True])
def test_a_long_lap_goes_to_lmdb_in_small_commits(journal, monkeypatch, is_settled):
    journal.allow_wal_growth(0)
    append(journal, 19)
    journal._moved.result()  # noqa: SLF001
    monkeypatch.setattr(journal_module, "CHECKPOINT_BYTES", 4000)
    with mock.patch.object(journal, "_put", wraps=journal._put) as put:  # noqa: SLF001
        if is_settled:
            journal.settle()
        else:
            append(journal, 1)
            journal._moved.result()  # noqa: SLF001
    commits = [(run.first, run.last, committed) for (run, committed), _ in put.call_args_list]
    assert commits == [(9, 12, 12), (13, 16, 16), (17, 19, 18)]


@pytest.mark.parametrize(("sizes", "stripes"), [([100] * 1500, 3), ([200_000], 49)])
def test_a_large_append_makes_room_for_its_largest_entry(journal, sizes, stripes):
    journal.allow_wal_growth(0)
    journal.append([(index, bytes(size)) for index, size in enumerate(sizes, 1)])
    journal.settle()
    assert journal.wal_stripes == stripes


def test_growth_leaves_the_disk_reserve_free(journal, path):
    journal.allow_wal_growth(shutil.disk_usage(path).total)
    append(journal, 20)
    assert stripes_of(path) == 1


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT, None], ids=str)
def test_on_a_full_disk_the_file_stays_as_it_is_and_grows_later(journal, path, number):
    pwrite = os.pwrite

    def write_to_full_disk(fd, data, at):
        if at < 2 * STRIPE:
            return pwrite(fd, data, at)
        if number is None:
            return pwrite(fd, data[:100], at)
        raise OSError(number, os.strerror(number))

    journal.allow_wal_growth(0)
    with mock.patch.object(os, "pwrite", write_to_full_disk):
        append(journal, 20)
    assert (stripes_of(path), inspect_wal(path).is_end_proven) == (1, True)
    append(journal, 1)
    assert stripes_of(path) == 3


def test_any_other_error_during_growth_is_a_disk_fault(journal):
    journal.allow_wal_growth(0)
    failing = mock.patch.object(wal, "flush_all", side_effect=OSError(errno.EIO, "bad disk"))
    with failing, pytest.raises(DiskFaultError, match="bad disk"):
        append(journal, 9)


def test_growth_cannot_take_the_error_of_a_frames_flush(log):
    fd, *_ = log.lend()
    with mock.patch.object(wal, "flush_all") as flush:
        assert log.grow()
    assert flush.call_args.args != (fd,)


def test_closing_gives_the_file_its_first_size(log_env, path, monkeypatch):
    monkeypatch.setattr(wal, "HALF_BYTES", STRIPE)
    with closing(LmdbJournal(log_env)) as journal:
        journal.allow_wal_growth(0)
        append(journal, 20)
        assert stripes_of(path) > 1
    assert (stripes_of(path), log_env.entries("log")) == (1, 20)


@pytest.mark.parametrize(("before", "now", "stripes"), [(1, 1, 1), (30, 1, 7), (1, 70, 17)])
def test_a_restart_keeps_only_the_stripes_in_use(log, tmp_path, before, now, stripes):
    path, bodies = tmp_path / "wal", [b"%3d" % number * 300 for number in range(before + now)]
    for number, body in enumerate(bodies):
        if number == before:
            log.begin_anew()
        log.append(body)
    WriteAheadLog(path, read_wal(path)).close()
    assert (stripes_of(path), inspect_wal(path)) == (stripes, (None, bodies, True))


def test_short_laps_are_read_without_the_rest_of_the_file(log, tmp_path):
    log.append(b"one")
    with mock.patch.object(wal_scan, "read_halves", wraps=wal_scan.read_halves) as read:
        assert read_wal(tmp_path / "wal").bodies == [b"one"]
    assert [call.args[2] for call in read.call_args_list] == [3]


def test_a_lost_write_in_any_stripe_is_not_taken_for_the_end(log, tmp_path):
    path, former = tmp_path / "wal", []
    for _ in range(60):
        log.append(ENTRY)
        log.note_durable()
        former.append(path.read_bytes())
    newest = former.pop()
    for content in former:
        first_change = next(
            at
            for at in range(0, len(newest), 512)
            if content[at : at + 512] != newest[at : at + 512]
        )
        end = first_change // STRIPE * STRIPE + STRIPE  # all later writes to that stripe are lost
        path.write_bytes(content[:end] + newest[end:])
        if content[end:] != newest[end:]:
            assert inspect_wal(path).damage


@pytest.mark.parametrize("size", range(880, 1010, 7))
def test_a_file_that_has_lost_stripes_of_its_lap_is_damaged(log, tmp_path, size):
    path = tmp_path / "wal"
    for _ in range(14):
        log.append(bytes(size))
    for stripes in (3, 2, 1):
        os.truncate(path, 2 * stripes * STRIPE)
        with pytest.raises(CorruptionError):
            read_wal(path)


def test_a_tear_in_a_stripe_that_an_earlier_lap_has_changed_is_no_damage(log, tmp_path):
    path = tmp_path / "wal"
    for content in (b"a", b"b", b"c"):
        log.begin_anew()
        log.append(content * 2 * STRIPE)
    before = path.read_bytes()
    log.begin_anew()
    log.append(b"d" * 2 * STRIPE)
    after, lost = path.read_bytes(), slice(3 * STRIPE, 3 * STRIPE + 512)
    path.write_bytes(after[: lost.start] + before[lost] + after[lost.stop :])
    assert (read_wal(path).bodies, inspect_wal(path).is_end_proven) == ([], False)
    path.write_bytes(after[: lost.start] + b"?" * 512 + after[lost.stop :])
    assert inspect_wal(path).damage


def killed_in_a_long_lap(tmp_path, entries):
    """Returns a directory whose only lap has these entries, ten in a frame, and that of a stop."""
    with DataDirectory.open(tmp_path / "stopped", create=True) as data:
        journal = data.journal
        journal.allow_wal_growth(0)
        journal._grow(4)  # noqa: SLF001
        with mock.patch.object(LmdbJournal, "_is_next_lap_free", new=False):
            for start in range(0, len(entries), 10):
                journal.append(list(enumerate(entries[start : start + 10], start + 1)))
        shutil.copytree(data.path, tmp_path / "killed")
    return tmp_path / "killed", data.path


def test_salvage_takes_the_records_of_a_damaged_frame_from_two_stripes(tmp_path, flushed):
    entries = [b"%5d" % index * 60 for index in range(1, 4001)]
    killed, _ = killed_in_a_long_lap(tmp_path, entries)
    content = bytearray((killed / "log/wal").read_bytes())
    content[2 * wal.HALF_BYTES] ^= 1  # the first byte of the even half's second stripe
    (killed / "log/wal").write_bytes(content)
    log = salvage_log(killed, {})
    with closing(log.env):
        assert (log.last_index, len(log.damaged)) == (4000, 1)
        sound = set(range(1, 4001)) - log.damaged
        assert all(log.sound_record(index).entry == entries[index - 1] for index in sound)


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
def test_a_release_refuses_a_grown_file_and_opens_it_after_a_clean_stop(tmp_path, release):
    program = (
        "import sys, pathlib; from storage.data_directory import DataDirectory;"
        "print(DataDirectory.open(pathlib.Path(sys.argv[1]), create=False).journal.last_index)"
    )
    command = [*released_python(release), "-c", program]
    killed, stopped = (
        subprocess.run([*command, path], capture_output=True, text=True, check=False)
        for path in killed_in_a_long_lap(tmp_path, [ENTRY] * 1000)
    )
    assert (killed.stdout, "CorruptionError" in killed.stderr) == ("", True)
    assert stopped.stdout == "1000\n", stopped.stderr
