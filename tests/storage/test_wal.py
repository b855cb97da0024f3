"""The write-ahead log after power loss, and with damaged bytes: nothing acknowledged is missing."""

from __future__ import annotations

import itertools
import os
import random
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Final
from unittest import mock

import pytest

from chaos.block_damage import KINDS, damaged
from storage import wal
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, DiskFaultError
from storage.journal import LmdbJournal
from storage.log_table import RecordRun
from storage.verify import verify
from storage.wal import WAL_FILE, WriteAheadLog, inspect_wal, read_live, read_wal
from storage.wal_format import encode_note
from tests.effort import often
from tests.waiting import TIMEOUT_S

SECTOR: Final = 512
HALF: Final = 16 * SECTOR
LOSSES: Final = 3


class ForgetfulDisk:
    """Stands for `os` in `storage.wal`. Of what was not flushed, any sectors may survive.

    Args:
        on_write: called after every write, before anything of it is flushed.
    """

    def __init__(self, on_write: Callable[[], None]) -> None:
        self.durable = bytes(2 * HALF)
        self.written: list[tuple[int, bytes]] = []  # sectors, in order
        self._on_write = on_write
        self.os = SimpleNamespace(
            pread=lambda _, size, at: self.image(lambda: True)[at : at + size],
            pwrite=self.pwrite,
            fdatasync=self.flush,
            fsync=self.flush,
            open=lambda *_: 0,
            close=lambda _: None,
            fstat=lambda _: SimpleNamespace(st_size=len(self.durable)),
            ftruncate=self.ftruncate,
        )
        self.os.O_RDWR = self.os.O_CREAT = self.os.O_CLOEXEC = 0

    def pwrite(self, _: int, data: bytes, at: int) -> int:
        image = bytearray(self.image(lambda: True))
        image[at : at + len(data)] = data
        for place in range(at // SECTOR * SECTOR, at + len(data), SECTOR):
            self.written.append((place, bytes(image[place : place + SECTOR])))
        self._on_write()
        return len(data)

    def ftruncate(self, _: int, size: int) -> None:
        self.durable = self.durable[:size].ljust(size, b"\0")
        self.written = [(place, sector) for place, sector in self.written if place < size]
        self._on_write()

    def flush(self, _: int) -> None:
        self.durable = self.image(lambda: True)
        self.written.clear()

    def image(self, survives: Callable[[], bool]) -> bytes:
        image = bytearray(self.durable)
        for place, sector in self.written:
            if survives():
                image[place : place + SECTOR] = sector
        return bytes(image)


@contextmanager
def forgetful() -> Iterator[ForgetfulDisk]:
    """A disk for the write-ahead logs that are made inside; their halves are small."""
    disk = ForgetfulDisk(lambda: None)
    with (
        mock.patch.object(wal, "os", disk.os),
        mock.patch("storage.platform.os", disk.os),
        mock.patch.object(wal, "fsync_directory"),
        mock.patch.object(wal, "HALF_BYTES", HALF),
    ):
        yield disk


@pytest.mark.parametrize(("stripes", "appends"), [(1, 400), (3, 160)])
def test_power_loss_after_any_write_keeps_acknowledged_appends(
    tmp_path: Path, seed: int, stripes: int, appends: int
) -> None:
    """I1: recovery finds both laps' acknowledged frames, at most one more, and none wiped."""
    chance = random.Random(seed)
    file = tmp_path / WAL_FILE
    returned: list[bytes] = []  # in this lap
    before: list[bytes] = []  # in the lap before
    wiped_before = 0
    seen = {"whole": 0, "torn": 0}

    def lose_power() -> None:
        for _ in range(LOSSES):
            file.write_bytes(disk.image(lambda: chance.random() < 0.5))
            found = read_wal(file)
            assert found.number >= wiped_before
            bodies, needed = [*found.before, *found.bodies], before + returned
            more = bodies[-1:] == [body]
            bodies = bodies[: len(bodies) - more]
            assert bodies[len(bodies) - len(needed) :] == needed
            if returned:
                seen["whole" if more else "torn"] += 1

    with forgetful() as disk:
        log = WriteAheadLog(file, read_wal(file))
        disk._on_write = lose_power  # noqa: SLF001 - it looks at what this log writes
        for number in range(1, appends):
            body = b"%d;" % number * chance.choice((1, 30, 300))
            if log.stripes < stripes and chance.random() < 0.3:
                log.grow()
            if not log.has_room(len(body)) or chance.random() < 0.1 / stripes:
                before, returned = returned, []
                if chance.random() < 0.3:
                    before = []
                    log.wipe()
                    file.write_bytes(disk.durable)
                    found = read_wal(file)
                    assert not [*found.before, *found.bodies]
                    wiped_before = found.number
                else:
                    log.begin_anew()
            log.append(body)
            if number % 2:  # the next append may come before there is time for it
                log.note_durable()
            returned.append(body)
    assert min(seen.values()) > 50


def test_recovered_frames_are_flushed_on_open(tmp_path: Path) -> None:
    """A restarted node claims every entry it finds, even one that was only in the page cache."""
    file = tmp_path / WAL_FILE
    with forgetful() as disk:
        log = WriteAheadLog(file, read_wal(file))
        log.append(b"flushed")
        with mock.patch.object(disk.os, "fdatasync"):
            log.append(b"in the page cache")
        file.write_bytes(disk.image(lambda: True))
        found = read_wal(file)
        assert found.bodies == [b"flushed", b"in the page cache"]
        disk.written.clear()  # a failed flush: the kernel takes them for clean
        with mock.patch.object(disk.os, "pread", lambda _, size, at: file.read_bytes()[at:][:size]):
            WriteAheadLog(file, found)
        file.write_bytes(disk.durable)
        assert read_wal(file).bodies == found.bodies


def test_short_write_is_a_disk_fault(tmp_path: Path) -> None:
    """A nearly full file system may write only part of a buffer without an error."""
    with DataDirectory.open(tmp_path / "data", create=True, cluster_id="c") as data:
        data.journal.append([(1, b"whole")])
        pwrite = os.pwrite
        with (
            mock.patch.object(os, "pwrite", lambda fd, data, at: pwrite(fd, data[:-1], at)),
            pytest.raises(DiskFaultError) as fault,
        ):
            data.journal.append([(2, b"cut off")])
        assert "bytes" in str(fault.value)
        assert data.journal.last_index == 1


def killed(tmp_path: Path) -> Path:
    """The directory of a node that was killed: ten entries that only its write-ahead log has."""
    with DataDirectory.open(tmp_path / "node", create=True) as directory:
        for index in range(1, 11):
            directory.journal.append([(index, b"entry %d" % index)], committed=index - 1)
        directory.journal.note_durable()
        shutil.copytree(tmp_path / "node", tmp_path / "copy")
    return tmp_path / "copy"


def test_open_recovers_wal_entries_and_appends_after_them(tmp_path: Path) -> None:
    copy = killed(tmp_path)
    for last in (10, 11):
        with DataDirectory.open(copy, create=False) as directory:
            journal = directory.journal
            assert (journal.last_index, journal.committed_index) == (last, last - 1)
            assert journal.read(last) == b"entry %d" % last
            journal.append([(last + 1, b"entry %d" % (last + 1))], committed=last)


@contextmanager
def slow_lmdb(journal: LmdbJournal) -> Iterator[threading.Event]:
    """Use laps of four entries and block checkpoints until the event is set."""
    gate, put = threading.Event(), journal._put  # noqa: SLF001 - the one place where it takes them

    def wait_and_put(records: RecordRun, committed: int) -> None:
        assert gate.wait(TIMEOUT_S)
        put(records, committed)

    with (
        mock.patch.object(journal, "_put", wait_and_put),
        mock.patch("storage.journal.LAP_ENTRIES", 4),
    ):
        yield gate


def test_appends_continue_during_a_checkpoint(tmp_path: Path) -> None:
    """Two laps are only in the write-ahead log: both are read, and both survive a kill."""
    entries = [(index, b"entry %d" % index) for index in range(1, 15)]
    with DataDirectory.open(tmp_path / "node", create=True) as directory:
        journal = directory.journal
        with slow_lmdb(journal) as gate:
            for entry in entries[:8]:
                journal.append([entry], committed=entry[0] - 1)
            assert list(journal.scan(1)) == entries[:8]
            shutil.copytree(tmp_path / "node", tmp_path / "copy")
            gate.set()
            for entry in entries[8:]:
                journal.append([entry])
                assert list(journal.scan(1)) == entries[: entry[0]]
    with DataDirectory.open(tmp_path / "copy", create=False) as directory:
        journal = directory.journal
        assert (list(journal.scan(1)), journal.committed_index) == (entries[:8], 7)
        with slow_lmdb(journal) as gate:  # overwrites the previous lap's half
            for entry in entries[8:12]:
                journal.append([entry])
            shutil.copytree(tmp_path / "copy", tmp_path / "second")
            gate.set()
    with DataDirectory.open(tmp_path / "second", create=False) as directory:
        assert list(directory.journal.scan(1)) == entries[:12]


def test_checkpoint_failure_is_raised_at_the_next_lap_switch(
    tmp_path: Path,
) -> None:
    """No acknowledged append is lost."""
    with DataDirectory.open(tmp_path / "node", create=True) as directory:
        journal = directory.journal
        fault = DiskFaultError(tmp_path, "it is full")
        with (
            mock.patch.object(journal, "_put", side_effect=fault),
            mock.patch("storage.journal.LAP_ENTRIES", 4),
        ):
            for index in range(1, 9):
                journal.append([(index, b"entry")])
            with pytest.raises(DiskFaultError, match="it is full"):
                journal.append([(9, b"entry")])
            shutil.copytree(tmp_path / "node", tmp_path / "copy")
    with DataDirectory.open(tmp_path / "copy", create=False) as copy:
        assert copy.journal.last_index == 8


@pytest.mark.parametrize("long_ones", [0, 1, 2, 3])
def test_torn_append_after_large_appends_is_not_corruption(tmp_path: Path, long_ones: int) -> None:
    """A follower that catches up takes many long appends in a row, then a short one."""
    node, file = tmp_path / "node", tmp_path / "node" / "log" / WAL_FILE
    with DataDirectory.open(node, create=True) as directory:
        journal = directory.journal
        for index in range(1, 4):
            journal.append([(index, bytes(SECTOR))])
        for index in range(4, 4 + long_ones):
            journal.append([(index, bytes(wal.HALF_BYTES))])
        last, before = journal.last_index, file.read_bytes()
        with mock.patch.object(os, "fdatasync", side_effect=OSError), pytest.raises(DiskFaultError):
            journal.append([(last + 1, b"\xff" * 3 * SECTOR)])
        shutil.copytree(node, tmp_path / "copy")
    torn = bytearray((tmp_path / "copy" / "log" / WAL_FILE).read_bytes())
    at = next(
        at for at in range(0, len(torn), SECTOR) if torn[at:][:SECTOR] != before[at:][:SECTOR]
    )
    torn[at : at + SECTOR] = before[at : at + SECTOR]
    (tmp_path / "copy" / "log" / WAL_FILE).write_bytes(torn)
    with DataDirectory.open(tmp_path / "copy", create=False) as directory:
        assert directory.journal.last_index == last


def test_any_flipped_byte_of_a_durable_append_is_detected(tmp_path: Path, seed: int) -> None:
    copy = killed(tmp_path)
    file = copy / "log" / WAL_FILE
    content = file.read_bytes()
    lap = read_wal(file)
    begin = lap.number % 2 * wal.HALF_BYTES + 64
    for at in random.Random(seed).sample(range(begin, begin + lap.end - 64), 60):
        wrong = bytearray(content)
        wrong[at] ^= 0x10
        file.write_bytes(wrong)
        with pytest.raises(CorruptionError, match="of 10 that were durable is damaged"):
            DataDirectory.open(copy, create=False)


@pytest.mark.parametrize("lost", ["sector", "half", "end"])
def test_a_part_of_the_file_that_is_lost_is_detected(tmp_path: Path, lost: str) -> None:
    """Otherwise the previous lap would pass as the newest, silently losing ten entries."""
    copy = killed(tmp_path)
    file = copy / "log" / WAL_FILE
    content = file.read_bytes()
    half = read_wal(file).number % 2 * wal.HALF_BYTES
    size = {"sector": SECTOR, "half": wal.HALF_BYTES, "end": len(content) - half}[lost]
    rest = b"" if lost == "end" else bytes(size) + content[half + size :]
    file.write_bytes(content[:half] + rest)
    with pytest.raises(CorruptionError, match="acknowledged entries would be missing"):
        DataDirectory.open(copy, create=False)
    assert not verify(copy).ok


def test_a_zeroed_sector_hides_no_append(tmp_path: Path) -> None:
    file = tmp_path / WAL_FILE
    bodies = [b"%d;" % number * 100 for number in range(120)]
    refused = 0
    with mock.patch.object(wal, "HALF_BYTES", HALF):
        log = WriteAheadLog(file, read_wal(file))
        for body in bodies:
            if not log.has_room(len(body)):
                log.begin_anew()
            log.append(body)
        log.note_durable()
        log.close()
        content = file.read_bytes()
        lap = read_wal(file)
        for at in range(0, len(content), SECTOR):
            file.write_bytes(content[:at] + bytes(SECTOR) + content[at + SECTOR :])
            try:
                assert read_wal(file).bodies == lap.bodies
            except CorruptionError:
                refused += 1
    assert refused * SECTOR > lap.end - SECTOR


def test_live_reader_retries_across_a_lap_switch(tmp_path: Path) -> None:
    """Reads are not atomic: one half may be from before a lap switch and one from after it."""
    file = tmp_path / WAL_FILE
    log = WriteAheadLog(file, read_wal(file))
    log.append(b"one")
    early = file.read_bytes()
    log.append(b"two")
    log.begin_anew()
    log.append(b"three")
    late = file.read_bytes()
    log.close()
    mixed = early[: wal.HALF_BYTES] + late[wal.HALF_BYTES :]
    with mock.patch.object(Path, "read_bytes", side_effect=[mixed, late, late]):
        lap = read_live(file)
    assert ([*lap.before], lap.bodies) == ([b"one", b"two"], [b"three"])


def test_entry_content_cannot_forge_a_durability_note(tmp_path: Path) -> None:
    """Quantity, price and expiry of an order are 24 bytes that a member chooses."""
    file = tmp_path / WAL_FILE
    forged = b"".join(encode_note(lap, 1 << 40) for lap in range(1, 20))
    with mock.patch.object(wal, "HALF_BYTES", HALF):
        log = WriteAheadLog(file, read_wal(file))
        for _ in range(100):
            if not log.has_room(len(forged)):
                log.begin_anew()
            log.append(forged)
            assert read_wal(file).bodies[-1] == forged
        log.close()


def test_legacy_durable_count_in_the_header_is_honored(tmp_path: Path) -> None:
    """Earlier builds stored the count in the lap header and wrote no trailing note."""
    copy = killed(tmp_path)
    file = copy / "log" / WAL_FILE
    lap = read_wal(file)
    half = lap.number % 2 * wal.HALF_BYTES
    content = bytearray(file.read_bytes())
    note = encode_note(lap.number, 10)  # as they wrote it
    content[half : half + 24] = note
    content[half + 32 : half + 64] = bytes(32)
    content[half + lap.end : half + lap.end + 24] = bytes(24)
    file.write_bytes(content)
    assert read_wal(file).bodies == lap.bodies
    content[half + lap.end - 1] ^= 0x10
    file.write_bytes(content)
    with pytest.raises(CorruptionError, match="append 10 of 10 that were durable is damaged"):
        read_wal(file)


def test_a_removed_tail_does_not_come_back_after_a_kill(tmp_path: Path) -> None:
    with DataDirectory.open(tmp_path / "node", create=True) as directory:
        journal = directory.journal
        journal.append([(1, b"one")])
        for index in (2, 3):
            journal.append([(index, b"of a primary that lost")])
        journal.truncate_suffix(2, directory.quarantine_path, "another leads")
        shutil.copytree(tmp_path / "node", tmp_path / "copy")
        journal.append([(2, b"of a primary that lost")])  # the same entry, but not the third
        shutil.copytree(tmp_path / "node", tmp_path / "later")
    for copy, last in (("copy", 1), ("later", 2)):
        with DataDirectory.open(tmp_path / copy, create=False) as directory:
            assert directory.journal.last_index == last


def test_reads_span_wal_and_lmdb(tmp_path: Path) -> None:
    """Covers small appends, a large one that forces a checkpoint, and a lap switch."""
    with DataDirectory.open(tmp_path / "node", create=True) as directory:
        journal = directory.journal
        sizes = [10, 10, wal.HALF_BYTES, 10, *[120_000] * 5, 10]
        entries = [(index, bytes([index]) * size) for index, size in enumerate(sizes, 1)]
        for entry in entries:
            journal.append([entry])
            assert list(journal.scan(1)) == entries[: entry[0]]
            assert journal.read(entry[0]) == entry[1]
        assert [list(journal.scan(start)) for start, _ in entries] == [
            entries[start - 1 :] for start, _ in entries
        ]


@pytest.mark.promise(
    "reference/damaged-data.md", "Damage to the last write is not taken for a torn write"
)
@pytest.mark.timeout(often(360, thorough=1_800))  # 20,000 rounds take minutes of CPU
@pytest.mark.parametrize("stripes", [1, 4])
def test_damage_is_never_taken_for_the_end_or_for_a_torn_write(tmp_path, seed, stripes):
    chance, file = random.Random(seed), tmp_path / WAL_FILE
    bodies, outcomes = [], set()
    with forgetful() as disk:
        log = WriteAheadLog(file, read_wal(file))
        for number in range(often(400 if stripes == 1 else 200, thorough=20_000)):
            bodies = [*bodies[-300:], b"%d;" % number + chance.randbytes(3 ** chance.randrange(8))]
            while log.stripes < stripes:
                log.grow()
            if not log.has_room(len(bodies[-1])):
                log.begin_anew()
            log.append(bodies[-1])
            file.write_bytes(disk.durable)
            assert inspect_wal(file).is_end_proven
            if chance.random() < 0.2:
                log = WriteAheadLog(file, read_wal(file))
            start = disk.durable.find(bodies[-1])  # -1 if it spans two stripes
            last = max(start + chance.randrange(-24, len(bodies[-1]) + 48), 0)
            if start < 0:
                last = (2 * log.stripes_needed(0) - 2 + log.lap % 2) * HALF
            at = chance.choice((last, chance.randrange(len(disk.durable)))) % len(disk.durable)
            file.write_bytes(damaged(disk.durable, chance.choice(KINDS), at, chance))
            found = inspect_wal(file)
            assert found.bodies == [body for body in bodies if body in found.bodies]
            if found.is_end_proven:
                assert found.bodies[-1] == bodies[-1]
            if not found.damage and (lap := read_wal(file)).number:
                assert lap.bodies[-1] == bodies[-1]
            outcomes.add((bool(found.damage), found.is_end_proven))
    assert len(outcomes) == 4


def test_a_later_frame_proves_damage_although_the_last_write_is_torn(tmp_path):
    file = tmp_path / WAL_FILE
    log = WriteAheadLog(file, read_wal(file))
    for body in (b"first", b"second", b"third", b"fourth"):
        log.append(body)
    log.close()
    content = file.read_bytes().replace(b"second", b"secone")
    file.write_bytes(content[: content.index(b"fourth")].ljust(len(content), content[-1:]))
    with pytest.raises(CorruptionError, match="append 2 of 2 that were durable"):
        read_wal(file)
    assert inspect_wal(file)[1:] == ([b"first", b"third"], False)


@pytest.mark.parametrize("sector_end", [2 * SECTOR, HALF - SECTOR, HALF])
@pytest.mark.parametrize("split", [0, 1, 3, 4, 9, 17, 23, 24])
def test_every_tear_is_told_from_every_garbled_sector(tmp_path, split, sector_end):
    """The frame begins `split` bytes before the end of a sector, which may be that of a stripe."""
    file = tmp_path / WAL_FILE
    with forgetful() as disk:
        log = WriteAheadLog(file, read_wal(file))
        if sector_end > HALF // 2:
            log.grow()
        log.append(b"a" * (sector_end - 112 - split))
        before = disk.durable
        log.append(b"b" * 2 * SECTOR)
        sectors = [slice(at, at + SECTOR) for at in range(0, len(before), SECTOR)]
        changed = [sector for sector in sectors if before[sector] != disk.durable[sector]]
        for sources in itertools.product((before, disk.durable), repeat=len(changed)):
            image = bytearray(before)
            for sector, source in zip(changed, sources, strict=True):
                image[sector] = source[sector]
            file.write_bytes(image)
            assert len(read_wal(file).bodies) == 1 + (image == disk.durable)
        for sector in changed:
            image = bytearray(disk.durable)
            image[sector] = b"?" * SECTOR
            file.write_bytes(image)
            assert inspect_wal(file).damage


def test_frames_from_before_a_restart_do_not_count_as_former_content(tmp_path):
    file = tmp_path / WAL_FILE
    with mock.patch.object(wal, "HALF_BYTES", HALF):
        for body in (b"a" * 3 * SECTOR, b""):
            log = WriteAheadLog(file, read_wal(file))
            log.append(body)
            log.close()
        content = file.read_bytes()
        file.write_bytes(content[: 3 * SECTOR] + b"?" * SECTOR + content[4 * SECTOR :])
        assert inspect_wal(file).damage


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_no_run_of_zeros_passes_for_the_empty_lap_of_an_older_release(tmp_path, is_upgraded):
    file = tmp_path / WAL_FILE
    with mock.patch.object(wal, "HALF_BYTES", HALF):
        WriteAheadLog(file, read_wal(file)).close()
        if is_upgraded:
            content = file.read_bytes()
            file.write_bytes(b"".join(content[at : at + 32].ljust(HALF, b"\0") for at in (0, HALF)))
            assert inspect_wal(file) == (None, [], True)
        log = WriteAheadLog(file, read_wal(file))
        log.append(b"acknowledged")
        log.close()
        content = file.read_bytes()
        for start, end in itertools.product(range(64), (68, 80, 100, SECTOR, HALF)):
            file.write_bytes(content[:start] + bytes(end - start) + content[end:])
            found = inspect_wal(file)
            assert not found.is_end_proven, (start, end)
            assert found.damage or not read_wal(file).number, (start, end)
