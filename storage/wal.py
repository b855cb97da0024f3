"""Write-ahead log that makes small appends durable with one flush instead of LMDB's two.

A preallocated file holds, as opaque frames, the appends that `storage.journal` has not yet
checkpointed to LMDB. Its two halves are used in turn, and one pass over a half is a "lap". A half
may be overwritten only after its frames are checkpointed, so recovery may need the previous lap as
well as the current one. A "note" is a marker that records how many frames were durable.

A half begins as one stripe of HALF_BYTES, and can grow by more (`storage.wal_stripes`). A lap goes
on in those only while the other half is not checkpointed yet. So most laps are short however large
the file is, and a start reads and rewrites only the stripes that are in use. Releases up to 0.5.0
refuse a grown file because of its size.

A stripe is filled before its use, so a flush writes no file system metadata. Each frame is flushed
before the next is written, so only the last can be torn, and that one was never acknowledged.

Each frame is written together with a trailing note that counts the frames before it, and so proves
where the log ends. When there is time after the flush, the note is rewritten to count the last
frame too. The next frame overwrites the note, so that a flush writes one page; two take 50 us more.

`storage.wal_format` defines the on-disk layout, and `storage.wal_scan` checks it for damage.
"""

from __future__ import annotations

import errno
import os
import secrets
import time
from pathlib import Path
from typing import Final

from storage.durable import fsync_directory
from storage.env import LIVE_ATTEMPTS, LIVE_PAUSE_S
from storage.errors import CorruptionError
from storage.format import crc32c, crc32c_extend
from storage.platform import flush_all, flush_data
from storage.wal_format import (
    CRC_BYTES,
    FIRST_FRAME_AT,
    FRAME,
    LAPS_MADE,
    NOTE,
    SALT_BYTES,
    SALTED_NOTE_AT,
    SEAL,
    Lap,
    encode_note,
    encode_seal,
    left_in_sector,
    read_half,
    read_note,
)
from storage.wal_scan import (
    FIRST_READ_STRIPES,
    READ_GROWTH,
    WalInspection,
    checked_lap,
    inspect_scan,
    scan_wal,
)
from storage.wal_sectors import SECTOR_BYTES, store_checksums
from storage.wal_stripes import file_ranges, stripes_for

WAL_FILE: Final = "wal"
HALF_BYTES: Final = 512 * 1024
"""Size of a half in a new file, and of each stripe by which it grows."""

_FILLER: Final = b"".join(bytes([value]) * SECTOR_BYTES for value in range(0x80, 0xFF))
"""No UTF-8 text has a run of one of these bytes."""

_FILL_BYTES: Final = 64 * 1024
"""Of one write to a new file. Linux caches a longer one in a large folio, which flushes slower."""

_DISK_FULL: Final = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})

LAP_BYTES: Final = HALF_BYTES - FIRST_FRAME_AT - FRAME.size - SEAL.size - NOTE.size
"""Largest frame body that fits in an empty lap of a new file."""


def read_wal(path: Path) -> Lap:
    """Read the two newest laps of the file at `path`; an empty one where there is no file.

    Raises:
        CorruptionError: a frame that was durable is damaged, or a part of the file is missing.
    """
    return checked_lap(path, scan_wal(path, HALF_BYTES))


def read_wal_with_end(path: Path) -> tuple[Lap, bool]:
    """As `read_wal`, and whether it is proven that no frame was flushed after those."""
    scan = scan_wal(path, HALF_BYTES)
    return checked_lap(path, scan), inspect_scan(scan, None).is_end_proven


def inspect_wal(path: Path, half_bytes: int = 0) -> WalInspection:
    """Read whatever is valid in a file that nobody writes to. `half_bytes`: as its writer's."""
    scan = scan_wal(path, half_bytes or HALF_BYTES)
    try:
        checked_lap(path, scan)
    except CorruptionError as error:
        return inspect_scan(scan, error)
    return inspect_scan(scan, None)


def read_used_stripes(path: Path) -> bytes:
    """Both halves, damaged or not, up to a few stripes behind the two newest laps' frames."""
    halves, lap, before, stray, _ = scan_wal(path, HALF_BYTES)
    newest = max([lap.number, *(frame.lap for frame in stray)])
    ends = [lap.end, before.end, *(frame.end for frame in stray if frame.lap >= newest - 1)]
    used = max(ends) + FIRST_READ_STRIPES * HALF_BYTES
    return b"".join(half[:used] for half in halves.by_parity)


def read_live(path: Path) -> Lap:
    """Read the two newest laps while a node may be writing, retrying on half-written frames.

    Reading is not atomic, so it repeats until two reads see the same lap, which ensures that the
    previous lap is complete. Real corruption persists and raises CorruptionError.
    """
    number = 0
    for _ in range(LIVE_ATTEMPTS):
        try:
            lap = read_wal(path)
        except CorruptionError:
            time.sleep(LIVE_PAUSE_S)
            continue
        if lap.number == number:
            return lap
        number = lap.number
    return read_wal(path)


def _filler(start: int, end: int) -> bytes:
    """The content of unused space. It varies, so that a zeroed or misplaced sector differs."""
    first = start % len(_FILLER)
    last = first + end - start
    return (_FILLER * (last // len(_FILLER) + 1))[first:last]


# A full disk may cause a short write without an error; treat that as a failure.
def _write_whole(fd: int, data: bytes, at: int) -> None:
    written = os.pwrite(fd, data, at)
    if written != len(data):
        raise OSError(errno.ENOSPC, f"the disk took {written} of {len(data)} bytes")


def _fill_new_space(fd: int, start: int, end: int) -> None:
    for at in range(start, end, _FILL_BYTES):
        _write_whole(fd, _filler(at, min(at + _FILL_BYTES, end)), at)


class WriteAheadLog:
    """WAL writer, for one thread only. Methods that do I/O raise OSError.

    Args:
        path: of the file; made when missing.
        found: what `read_wal` found in it; the next frame goes behind that.
        half_bytes: half the size of a new file; 0 = HALF_BYTES.
        proves_tears: if False, it keeps no sector checksums, and a torn write reads as damage.
    """

    def __init__(
        self, path: Path, found: Lap, half_bytes: int = 0, *, proves_tears: bool = True
    ) -> None:
        self._path, self._proves_tears, self._prepared_lap = path, proves_tears, 0
        self._stripe_bytes = half_bytes or HALF_BYTES
        self._stripes = 1  # of each half
        self._previous_end = FIRST_FRAME_AT  # of the lap before this one
        self._lap, self._frames, self._end = found.number, len(found.bodies), found.end
        self.is_lent = False  # the other writer may be ahead, so a write here could erase a frame
        self._noted = 0  # frames of this lap counted by the trailing note
        self._salt = found.salt or secrets.token_bytes(SALT_BYTES).rstrip(b"\0")
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o640)
        try:
            if found.number:
                self._rewrite()
            else:
                self._create()
            self._prepare_both_laps()
        except OSError:
            self.close()
            raise

    def _create(self) -> None:
        _fill_new_space(self._fd, 0, 2 * self._stripe_bytes)
        flush_all(self._fd)
        fsync_directory(self._path.parent)
        self._begin_empty_laps()

    # What was read may be only in the page cache, if the last process died before its flush, or the
    # flush failed and the kernel marked it clean. The remains of a torn write prove the tear, so
    # they are erased only after a note is durable, one sector after the other.
    def _rewrite(self) -> None:
        lap, end = self._lap, self._end
        note = self._end_note(max(self._frames - 1, 0))
        split = left_in_sector(end)
        self._write(lap, 0, self._read(lap, 0, end), note[:split])
        flush_data(self._fd)
        if split < len(note):
            self._write(lap, end, note)
            flush_data(self._fd)
        file_stripes = stripes_for(os.fstat(self._fd).st_size, 2 * self._stripe_bytes)
        before, kept = self._read_previous_lap(file_stripes)
        self._stripes = stripes_for(max(end + len(note), len(kept)), self._stripe_bytes)
        self._write(lap, 0, self._head(lap))
        self._write(lap, end, note)
        self._erase_from(lap, end + len(note))
        # A head without its salted note would mark the lap as one of a release up to 0.4.0.
        kept[NOTE.size : FIRST_FRAME_AT] = self._head(before)[NOTE.size :]
        self._write(lap - 1, 0, bytes(kept))
        self._erase_from(lap - 1, len(kept))
        flush_data(self._fd)
        self._cut_unused_stripes()
        self.note_durable()

    def _read_previous_lap(self, file_stripes: int) -> tuple[int, bytearray]:
        """The number of the lap in the other half, and its bytes up to the end of its note."""
        stripes = 1
        while True:
            half = self._read(self._lap - 1, 0, min(stripes, file_stripes) * self._stripe_bytes)
            before = read_half(half, self._salt)
            noted_lap, _ = read_note(half, before.end, self._salt) or (-1, 0)
            if noted_lap == before.number or stripes >= file_stripes:
                return before.number, bytearray(half[: before.end + NOTE.size])
            stripes *= READ_GROWTH

    @property
    def lap(self) -> int:
        """The number of the present lap."""
        return self._lap

    @property
    def stripes(self) -> int:
        """How many stripes each half has."""
        return self._stripes

    @property
    def stripe_bytes(self) -> int:
        return self._stripe_bytes

    @property
    def previous_lap_bytes(self) -> int:
        """How much of its half the last lap that has ended here took."""
        return self._previous_end + NOTE.size

    def stripes_needed(self, size: int, *, in_new_lap: bool = False) -> int:
        """How many stripes the lap takes with one more body of so many bytes."""
        start = FIRST_FRAME_AT if in_new_lap else self._end
        return stripes_for(start + FRAME.size + size + SEAL.size + NOTE.size, self._stripe_bytes)

    def lend(self) -> tuple[int, int, int, int, bytes]:
        """For another writer: the descriptor, the lap, its frames, their end, and the salt."""
        self.is_lent = True
        return self._fd, self._lap, self._frames, self._end, self._salt

    def move_to(self, lap: int, frames: int, end: int) -> None:
        """Continue behind the frames that another writer has flushed."""
        if lap != self._lap:
            self._previous_end = self._end
        self._lap, self._frames, self._end, self._noted = lap, frames, end, 0

    def has_room(self, size: int) -> bool:
        """Whether a body of so many bytes fits into what is left of this lap."""
        return self.stripes_needed(size) <= self._stripes

    def append(self, body: bytes, *, flush: bool = True) -> None:
        """Write a frame; durable on return. Without `flush`, a power cut can damage the log."""
        number = self._frames + 1
        body += encode_seal(self._salt, len(body))
        note = self._end_note(self._frames)
        rest = FRAME.pack(0, len(body), self._lap, number)[CRC_BYTES:]
        frame = crc32c_extend(crc32c(rest), body).to_bytes(CRC_BYTES, "little") + rest
        if number == 1:  # with the head of the lap, in one write: they begin in one sector
            self._write(self._lap, 0, self._head(self._lap), frame, body, note)
        else:
            self._write(self._lap, self._end, frame, body, note)
        if flush:
            self.flush()
        self._frames = number
        self._end += FRAME.size + len(body)

    def flush(self) -> None:
        """Make all frames durable."""
        flush_data(self._fd)

    def note_durable(self) -> None:
        """Write a note that marks the last frame as durable; the next frame has the same effect."""
        if self._noted < self._frames and not self.is_lent:
            self._write(self._lap, self._end, self._end_note(self._frames))
            self._noted = self._frames

    def begin_anew(self) -> None:
        """Start a new lap in the other half, whose frames must already be checkpointed.

        Does nothing if the current lap is empty. Advancing would overwrite the last durable frames,
        and a torn write there would look like corruption.
        """
        if self._frames:
            self.note_durable()
            self.prepare_next_lap()
            self._begin_lap()

    def prepare_next_lap(self) -> None:
        """Record what the next lap will overwrite. Another thread may, while this lap goes on."""
        changed_stripes = stripes_for(self.previous_lap_bytes, self._stripe_bytes)
        self._prepare_lap(self._lap + 1, changed_stripes)

    def grow(self) -> bool:
        """Add a stripe to each half; False if the disk is full.

        The thread that prepares laps may call it while frames are written, also by a borrower.
        """
        size = 2 * self._stripes * self._stripe_bytes
        grown_size = size + 2 * self._stripe_bytes
        # A flush reports an error once for each descriptor, and the writer of frames must get it.
        fd = os.open(self._path, os.O_RDWR | os.O_CLOEXEC)
        try:
            os.ftruncate(fd, grown_size)  # first, so that a crash leaves whole stripes
            _fill_new_space(fd, size, grown_size)
            flush_all(fd)
            for lap in (0, 1):
                self._store_checksums(lap, self._stripes)
        except OSError as error:
            if error.errno not in _DISK_FULL:
                raise
            os.ftruncate(fd, size)
            return False
        finally:
            os.close(fd)
        self._stripes += 1
        return True

    def wipe(self) -> None:
        """Durably empty the file and give it its first size. All frames must be checkpointed."""
        self._begin_empty_laps()
        self._stripes = 1
        self._cut_unused_stripes()
        for lap in (0, 1):  # or a repair could bring the frames back
            self._erase_from(lap, FIRST_FRAME_AT + NOTE.size)
        flush_data(self._fd)
        self._prepare_both_laps()

    def _cut_unused_stripes(self) -> None:
        size = 2 * self._stripes * self._stripe_bytes
        if os.fstat(self._fd).st_size > size:
            os.ftruncate(self._fd, size)
            flush_all(self._fd)

    def _prepare_both_laps(self) -> None:
        self._prepare_lap(self._lap, self._stripes, used=self._end)
        self._prepare_lap(self._lap + 1, self._stripes)

    def _prepare_lap(self, lap: int, stripes: int, used: int = 0) -> None:
        if lap > self._prepared_lap:
            for stripe in reversed(range(stripes)):  # the first one vouches for the others
                self._store_checksums(lap, stripe, used)
            self._prepared_lap = lap

    def _store_checksums(self, lap: int, stripe: int, used: int = 0) -> None:
        if self._proves_tears:
            start = stripe * self._stripe_bytes
            content = self._read(lap, start, start + self._stripe_bytes)
            store_checksums(self._path, self._salt, lap, content, used - start, stripe=stripe)

    def _begin_empty_laps(self) -> None:
        for _ in range(LAPS_MADE):
            self._begin_lap()
            self._write(self._lap, 0, self._head(self._lap), self._end_note(0))
        flush_data(self._fd)

    def close(self) -> None:
        os.close(self._fd)

    def _begin_lap(self) -> None:
        self._lap += 1
        self._previous_end = self._end
        self._frames, self._noted, self._end = 0, 0, FIRST_FRAME_AT

    def _read(self, lap: int, start: int, end: int) -> bytes:
        ranges = file_ranges(lap, start, end, self._stripe_bytes)
        return b"".join(os.pread(self._fd, size, at) for at, size in ranges)

    def _write(self, lap: int, start: int, *parts: bytes) -> None:
        """Write at an offset of a lap's half."""
        if self.is_lent:
            raise OSError(errno.EBUSY, "the write-ahead log was lent and did not come back")
        data = b"".join(parts)
        done = 0
        for at, size in file_ranges(lap, start, start + len(data), self._stripe_bytes):
            _write_whole(self._fd, data[done : done + size], at)
            done += size

    def _erase_from(self, lap: int, start: int) -> None:
        end = self._stripes * self._stripe_bytes
        for at, size in file_ranges(lap, start, end, self._stripe_bytes):
            self._write(lap, start, _filler(at, at + size))
            start += size

    def _head(self, lap: int) -> bytes:
        plain = (encode_note(lap, 0) + self._salt).ljust(SALTED_NOTE_AT, b"\0")
        return (plain + encode_note(lap, 0, self._salt)).ljust(FIRST_FRAME_AT, b"\0")

    def _end_note(self, durable: int) -> bytes:
        return encode_note(self._lap, durable, self._salt)
