"""Write-ahead log that makes small appends durable with one flush instead of LMDB's two.

A fixed-size file holds, as opaque frames, the appends that `storage.journal` has not yet
checkpointed to LMDB. Its two halves are used in turn, and one pass over a half is a "lap". A half
may be overwritten only after its frames are checkpointed, so recovery may need the previous lap as
well as the current one. A "note" is a marker that records how many frames were durable.

    offset  size         half of the file
    0       24           note: 0 frames are durable
    24      8            salt of the notes behind the frames; 0 = none, of earlier builds
    64 ...               frames, one an append
    behind them   24     note: how many of them are durable

    offset  size  type   note (little-endian)
    0       4     u32    crc32c of the salt, where there is one, and the rest of the note
    4       4     u32    magic
    8       8     u64    lap, from 1
    16      8     u64    how many frames of this lap were durable

    offset  size  type   frame (little-endian)
    0       4     u32    crc32c of the rest of the frame
    4       4     u32    length of the body, bytes
    8       8     u64    lap
    16      8     u64    number in the lap, from 1
    24      n     bytes  body

The file is zero-filled at creation, so a flush writes no file system metadata. Each frame is
flushed before the next is written, so only the last can be torn, and that one was never
acknowledged.

The trailing note is written after the flush, off the latency path, and is not flushed itself. It is
never ahead of the disk, so an unreadable frame that it counts is corrupt, not torn. The secret salt
stops a client from crafting an order that parses as a note. The next frame overwrites the note, so
that a flush writes one page; two take 50 us more.

A torn frame can damage only its own half, whose old contents are obsolete. This module cannot know
whether the previous lap is still needed; the journal detects missing entries during recovery.
"""

from __future__ import annotations

import errno
import os
import secrets
import struct
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from storage.durable import fsync_directory
from storage.env import LIVE_ATTEMPTS, LIVE_PAUSE_S
from storage.errors import RENEW, CorruptionError
from storage.format import crc32c, crc32c_extend
from storage.platform import flush_all, flush_data

WAL_FILE: Final = "wal"
HALF_BYTES: Final = 512 * 1024

_MAGIC: Final = 0x4C57414C
_SIGN = struct.Struct("<IQ")
_NOTE = struct.Struct("<IIQQ")
_FRAME = struct.Struct("<IIQQ")
_BEGIN: Final = 64
_CRC_BYTES: Final = 4
_SALT_BYTES: Final = 8

LAP_BYTES: Final = HALF_BYTES - _BEGIN - _FRAME.size - _NOTE.size
"""Largest frame body that fits in an empty lap."""

LAPS_MADE: Final = 2
"""Number of empty laps written to a new file."""

WAL_ACTION: Final = f"Refused: acknowledged entries would be missing. {RENEW}"


class Lap(NamedTuple):
    """The frames written in one pass over a half of the file.

    Attributes:
        number: from 1; 0 = none was ever begun.
        bodies: of its frames.
        end: where they end in its half of the file.
        before: the bodies of the lap before, as far as they are there.
        salt: of the notes behind its frames.
    """

    number: int
    bodies: list[bytes]
    end: int
    before: Sequence[bytes] = ()
    salt: bytes = b""


def read_wal(path: Path) -> Lap:
    """Read the two newest laps of the file at `path`; an empty one where there is no file.

    Raises:
        CorruptionError: a frame that was durable is damaged, or a part of the file is missing.
    """
    try:
        content = path.read_bytes()
    except FileNotFoundError:
        return Lap(0, [], _BEGIN)
    (lap, durable), (before, durable_before) = sorted(
        (_read_half(content[at : at + HALF_BYTES]) for at in (0, HALF_BYTES)),
        key=lambda half: half[0].number,
        reverse=True,
    )
    _check(path, lap, durable)
    # A newer lap's note after the older frames means that the newer lap lost its first sector.
    later = lap.number + 1
    half = content[later % 2 * HALF_BYTES :][:HALF_BYTES]
    _check(path, Lap(later, [], _BEGIN), _noted(half, before.end, later, lap.salt))
    if lap.number and len(content) != 2 * HALF_BYTES:
        raise _corrupt(path, "", f"it has {len(content)} bytes, not {2 * HALF_BYTES}")
    if not before.number:
        if lap.number > LAPS_MADE or lap.bodies:
            raise _corrupt(path, "", f"of two laps only lap {lap.number} can be read")
        return Lap(0, [], _BEGIN)  # creation of the file was interrupted
    if before.number != lap.number - 1:
        return lap
    if not lap.bodies:  # otherwise the journal's chain check detects gaps in the previous lap
        _check(path, before, durable_before)
    return lap._replace(before=before.bodies)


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


def _check(path: Path, lap: Lap, durable: int) -> None:
    if len(lap.bodies) < durable:
        what = f"append {len(lap.bodies) + 1} of {durable} that were durable is damaged"
        where = f"lap {lap.number}, offset {lap.end}"
        raise _corrupt(path, where, what)


def _corrupt(path: Path, where: str, what: str) -> CorruptionError:
    return CorruptionError(str(path), "", where, what=what, action=WAL_ACTION)


def _read_half(half: bytes) -> tuple[Lap, int]:
    """The lap in a half of the file, and how many of its frames are known to have been durable."""
    lap, durable = _read_note(half, 0) or (0, 0)  # without a note, the first frame gives the lap
    salt = half[_NOTE.size : _NOTE.size + _SALT_BYTES].rstrip(b"\0")
    bodies: list[bytes] = []
    at = _BEGIN
    while at + _FRAME.size <= len(half):
        crc, size, of_lap, number = _FRAME.unpack_from(half, at)
        end = at + _FRAME.size + size
        if number != len(bodies) + 1 or end > len(half) or (of_lap != lap and (bodies or lap)):
            break
        if crc != crc32c(half[at + _CRC_BYTES : end]):
            break
        lap = of_lap
        bodies.append(half[at + _FRAME.size : end])
        at = end
    return Lap(lap, bodies, at, salt=salt), max(durable, _noted(half, at, lap, salt))


def _noted(half: bytes, at: int, lap: int, salt: bytes) -> int:
    """Return the highest durable frame count in the lap's notes from offset `at` on, or 0."""
    durable = 0
    sign = _SIGN.pack(_MAGIC, lap)  # the note is at `at` unless a frame is damaged
    first = half.find(sign[:1], at)  # a one-byte search skips unwritten zeros much faster
    behind = half.find(sign, first) if first >= 0 else -1
    while behind >= 0:
        _, noted = _read_note(half, behind - _CRC_BYTES, salt) or (0, 0)
        durable = max(durable, noted)
        behind = half.find(sign, behind + 1)
    return durable


def _note(lap: int, frames: int, salt: bytes = b"") -> bytes:
    rest = _NOTE.pack(0, _MAGIC, lap, frames)[_CRC_BYTES:]
    return crc32c(salt + rest).to_bytes(_CRC_BYTES, "little") + rest


def _read_note(half: bytes, at: int, salt: bytes = b"") -> tuple[int, int] | None:
    """The lap and the number of frames in the note at this place; None if there is none."""
    if len(half) < at + _NOTE.size:
        return None
    _, _, lap, frames = _NOTE.unpack_from(half, at)
    return (lap, frames) if half[at : at + _NOTE.size] == _note(lap, frames, salt) else None


class WriteAheadLog:
    """WAL writer, for the journal's writer thread only. Methods that do I/O raise OSError.

    Args:
        path: of the file; made when missing.
        found: what `read_wal` found in it; the next frame goes behind that.
    """

    def __init__(self, path: Path, found: Lap) -> None:
        self._lap, self._frames, self._end = found.number, len(found.bodies), found.end
        self.is_lent = False  # the other writer may be ahead, so a write here could erase a frame
        self._noted = 0  # frames of this lap counted by the trailing note
        self._salt = found.salt or secrets.token_bytes(_SALT_BYTES).rstrip(b"\0")
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o640)
        if not found.number:
            self._write(0, bytes(2 * HALF_BYTES))
            flush_all(self._fd)
            fsync_directory(path.parent)
            self.wipe()
        else:
            # Rewrite and flush the recovered frames. They may be only in the page cache, if the
            # last process died before its flush, or the flush failed and the kernel marked them
            # clean.
            kept = os.pread(self._fd, self._end, self._half())[_BEGIN:]
            self._write(self._half(), self._head(), kept)
            flush_data(self._fd)
            self.note_durable()

    @property
    def lap(self) -> int:
        """The number of the present lap."""
        return self._lap

    def lend(self) -> tuple[int, int, int, int, bytes]:
        """For another writer: the descriptor, the lap, its frames, their end, and the salt."""
        self.is_lent = True
        return self._fd, self._lap, self._frames, self._end, self._salt

    def move_to(self, lap: int, frames: int, end: int) -> None:
        """Continue behind the frames that another writer has flushed."""
        self._lap, self._frames, self._end, self._noted = lap, frames, end, 0

    def has_room(self, size: int) -> bool:
        """Whether a body of so many bytes fits into what is left of this lap."""
        return self._end + _FRAME.size + size + _NOTE.size <= HALF_BYTES

    def append(self, body: bytes) -> None:
        """Write a frame; durable on return."""
        number = self._frames + 1
        rest = _FRAME.pack(0, len(body), self._lap, number)[_CRC_BYTES:]
        frame = crc32c_extend(crc32c(rest), body).to_bytes(_CRC_BYTES, "little") + rest
        if number == 1:  # with the head of the lap, in one write: they begin in one sector
            self._write(self._half(), self._head(), frame, body)
        else:
            self._write(self._half() + self._end, frame, body)
        flush_data(self._fd)
        self._frames = number
        self._end += _FRAME.size + len(body)

    def note_durable(self) -> None:
        """Write a note that marks the last frame as durable; the next frame has the same effect."""
        if self._noted < self._frames and not self.is_lent:
            note = _note(self._lap, self._frames, self._salt)
            self._write(self._half() + self._end, note)
            self._noted = self._frames

    def begin_anew(self) -> None:
        """Start a new lap in the other half, whose frames must already be checkpointed.

        Does nothing if the current lap is empty. Advancing would overwrite the last durable frames,
        and a torn write there would look like corruption.
        """
        if self._frames:
            self.note_durable()
            self._begin_lap()

    def wipe(self) -> None:
        """Durably invalidate both halves. All frames must already be checkpointed."""
        for _ in range(LAPS_MADE):
            self._begin_lap()
            self._write(self._half(), self._head(), bytes(_FRAME.size))
        flush_data(self._fd)

    def close(self) -> None:
        """Close the file."""
        os.close(self._fd)

    def _begin_lap(self) -> None:
        self._lap += 1
        self._frames, self._noted, self._end = 0, 0, _BEGIN

    # A full disk may cause a short write without an error; treat that as a failure.
    def _write(self, at: int, *parts: bytes) -> None:
        if self.is_lent:
            raise OSError(errno.EBUSY, "the write-ahead log was lent and did not come back")
        data = b"".join(parts)
        written = os.pwrite(self._fd, data, at)
        if written != len(data):
            raise OSError(errno.EIO, f"the disk took {written} of {len(data)} bytes")

    def _half(self) -> int:
        return self._lap % 2 * HALF_BYTES

    def _head(self) -> bytes:
        return (_note(self._lap, 0) + self._salt).ljust(_BEGIN, b"\0")
