"""Write-ahead log that makes small appends durable with one flush instead of LMDB's two.

A preallocated file holds, as opaque frames, the appends that `storage.journal` has not yet
checkpointed to LMDB. Its two halves are used in turn, and one pass over a half is a "lap". A half
may be overwritten only after its frames are checkpointed, so recovery may need the previous lap as
well as the current one. A "note" is a marker that records how many frames were durable.

A half begins as one stripe of HALF_BYTES, and can grow by more (`storage.wal_stripes`). A lap goes
on in those only while the other half is not checkpointed yet. So most laps are short however large
the file is, and a start reads and rewrites only the stripes that are in use. Releases up to 0.5.0
refuse a grown file because of its size.

    offset  size         half of the file
    0       24           note: 0 frames are durable
    24      8            salt of the notes behind the frames; 0 = none, of earlier builds
    32      24           the first note again, with the salt; zeros up to release 0.4.0
    64 ...               frames, one an append
    behind them   24     note: the frames end here, and so many of them are durable

    offset  size  type   note (little-endian)
    0       4     u32    crc32c of the salt, where there is one, and the rest of the note
    4       4     u32    magic
    8       8     u64    lap, from 1
    16      8     u64    how many frames of this lap were durable

    offset  size  type   frame (little-endian)
    0       4     u32    crc32c of the rest of the frame
    4       4     u32    length of body and seal, bytes
    8       8     u64    lap
    16      8     u64    number in the lap, from 1
    24      n     bytes  body
    24 + n  24           seal: u64 0, u32 12, the salt, u32 n; none up to release 0.4.0

A stripe is filled before its use, so a flush writes no file system metadata. Each frame is flushed
before the next is written, so only the last can be torn, and that one was never acknowledged.

An unreadable frame is damaged, not torn, if a later frame is valid, if a note counts it, or if all
its sectors were written (`storage.wal_sectors`). The secret salt stops a client from crafting an
order that parses as a frame or a note. Releases without seals read a seal as a record of index 0,
which they skip.

Each frame is written together with a trailing note that counts the frames before it, and so proves
where the log ends. When there is time after the flush, the note is rewritten to count the last
frame too. The next frame overwrites the note, so that a flush writes one page; two take 50 us more.

A torn frame can damage only its own half, whose old contents are obsolete. This module cannot know
whether the previous lap is still needed; the journal detects missing entries during recovery.
"""

from __future__ import annotations

import errno
import os
import secrets
import struct
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from storage.durable import fsync_directory
from storage.env import LIVE_ATTEMPTS, LIVE_PAUSE_S
from storage.errors import RENEW, CorruptionError
from storage.format import crc32c, crc32c_extend
from storage.platform import flush_all, flush_data
from storage.wal_sectors import SECTOR_BYTES, store_checksums, unwritten_sectors
from storage.wal_stripes import Halves, file_ranges, read_halves, stripes_for

WAL_FILE: Final = "wal"
HALF_BYTES: Final = 512 * 1024
"""Size of a half in a new file, and of each stripe by which it grows."""

_MAGIC: Final = 0x4C57414C
_NOTE = struct.Struct("<IIQQ")
_FRAME = struct.Struct("<IIQQ")
_SEAL = struct.Struct("<QI8sI")
_SALTED_NOTE_AT: Final = 32
_BEGIN: Final = 64
_FILLER: Final = b"".join(bytes([value]) * SECTOR_BYTES for value in range(0x80, 0xFF))
"""No UTF-8 text has a run of one of these bytes."""
_FILL_BYTES: Final = 64 * 1024
"""Of one write to a new file. Linux caches a longer one in a large folio, which flushes slower."""
_CRC_BYTES: Final = 4
_SALT_BYTES: Final = 8
_FIRST_READ_STRIPES: Final = 3
_READ_GROWTH: Final = 6
_DISK_FULL: Final = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})

LAP_BYTES: Final = HALF_BYTES - _BEGIN - _FRAME.size - _SEAL.size - _NOTE.size
"""Largest frame body that fits in an empty lap of a new file."""

LAPS_MADE: Final = 2
"""Number of empty laps written to a new file."""

WAL_ACTION: Final = f"Refused: acknowledged entries would be missing. {RENEW}"


class Lap(NamedTuple):
    """The frames of the write-ahead log from one pass over a half of its file.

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


class WalInspection(NamedTuple):
    """What can still be read from a write-ahead log that may be damaged.

    Attributes:
        damage: what `read_wal` raises for it, if anything.
        bodies: of all valid frames of the two newest laps, in order; damage leaves gaps.
        is_end_proven: no frame was flushed after the last of these.
    """

    damage: CorruptionError | None
    bodies: list[bytes]
    is_end_proven: bool


class _Frame(NamedTuple):
    """One frame of the write-ahead log: the body of an append, and its place."""

    lap: int
    number: int
    body: bytes
    end: int
    parity: int = 0  # of the half in which a stray frame lies


class _Scan(NamedTuple):
    """All that is valid in the halves of a write-ahead log, before it is judged.

    Attributes:
        lap, before: the newer and the older lap.
        stray: the sealed frames of any lap that lie behind those two.
        durable: by lap, how many frames these and the notes prove to have been durable, if any.
    """

    halves: Halves
    lap: Lap
    before: Lap
    stray: list[_Frame]
    durable: dict[int, int]


def read_wal(path: Path) -> Lap:
    """Read the two newest laps of the file at `path`; an empty one where there is no file.

    Raises:
        CorruptionError: a frame that was durable is damaged, or a part of the file is missing.
    """
    return _read(path, _scan(path, HALF_BYTES))


def read_wal_with_end(path: Path) -> tuple[Lap, bool]:
    """As `read_wal`, and whether it is proven that no frame was flushed after those."""
    scan = _scan(path, HALF_BYTES)
    return _read(path, scan), _inspect(scan, None).is_end_proven


def inspect_wal(path: Path, half_bytes: int = 0) -> WalInspection:
    """Read whatever is valid in a file that nobody writes to. `half_bytes`: as its writer's."""
    scan = _scan(path, half_bytes or HALF_BYTES)
    try:
        _read(path, scan)
    except CorruptionError as error:
        return _inspect(scan, error)
    return _inspect(scan, None)


def _inspect(scan: _Scan, damage: CorruptionError | None) -> WalInspection:
    halves, lap, before, stray, durable = scan
    frames = {(one.lap, one.number): one.body for one in stray}
    for one in (before, lap):
        frames.update(((one.number, number), body) for number, body in enumerate(one.bodies, 1))
    last = _Frame(lap.number, len(lap.bodies), b"", lap.end, lap.number % 2)
    last = max([last, *stray], key=lambda frame: frame[:2])
    lacks_durable = max(durable.items(), default=(0, 0)) > last[:2]
    noted_lap, _ = _read_note(halves.by_parity[last.parity], last.end, lap.salt) or (0, 0)
    has_end = noted_lap == last.lap or (_is_legacy(halves, lap) and not damage)
    # A newer lap could have begun only in the other half.
    is_newest = any(one.number and one.number % 2 != last.lap % 2 for one in (lap, before))
    bodies = [body for (of_lap, _), body in sorted(frames.items()) if of_lap >= last.lap - 1]
    return WalInspection(damage, bodies, has_end and is_newest and not lacks_durable)


def read_used_stripes(path: Path) -> bytes:
    """Both halves, damaged or not, up to a few stripes behind the two newest laps' frames."""
    halves, lap, before, stray, _ = _scan(path, HALF_BYTES)
    newest = max([lap.number, *(frame.lap for frame in stray)])
    ends = [lap.end, before.end, *(frame.end for frame in stray if frame.lap >= newest - 1)]
    used = max(ends) + _FIRST_READ_STRIPES * HALF_BYTES
    return b"".join(half[:used] for half in halves.by_parity)


def _scan(path: Path, stripe_bytes: int) -> _Scan:
    """Read ever more of the file, until both laps clearly end in what was read."""
    stripes = _FIRST_READ_STRIPES
    while True:
        halves = read_halves(path, stripe_bytes, stripes)
        stripes *= _READ_GROWTH
        laps = _laps(halves)
        if not halves.is_whole_file and not all(_ends_early(halves, lap) for lap in laps):
            continue
        lap, before = sorted(laps, key=lambda one: one.number, reverse=True)
        stray = list(_stray_frames(halves, laps, lap.salt))
        durable = _durable(halves, laps, lap.salt, stray)
        lacks_frames = any(durable.get(one.number, 0) > len(one.bodies) for one in laps)
        if halves.is_whole_file or not (lacks_frames or max(durable, default=0) > lap.number):
            return _Scan(halves, lap, before, stray, durable)


# A write that the disk has lost leaves an earlier note. The stripe behind it would show that.
def _ends_early(halves: Halves, lap: Lap) -> bool:
    """Whether a lap ends with its note, at least a stripe before the end of what was read."""
    half = halves.of_lap(lap.number)
    noted_lap, _ = _read_note(half, lap.end, lap.salt) or (-1, 0)
    return noted_lap == lap.number and lap.end <= len(half) - halves.stripe_bytes


def _read(path: Path, scan: _Scan) -> Lap:
    halves, lap, before, _, durable = scan
    _check(path, lap, durable.get(lap.number, 0))
    if (later := max(durable, default=0)) > lap.number:  # that lap lost its first sector
        _check(path, Lap(later, [], _BEGIN), durable[later])
    pair_bytes = 2 * halves.stripe_bytes
    whole_bytes = max(halves.file_bytes // pair_bytes, 1) * pair_bytes
    if lap.number and halves.file_bytes != whole_bytes:
        raise _corrupt(path, "", f"it has {halves.file_bytes} bytes, not {whole_bytes}")
    if not before.number:
        if lap.number > LAPS_MADE or lap.bodies:
            raise _corrupt(path, "", f"of two laps only lap {lap.number} can be read")
        return Lap(0, [], _BEGIN)  # creation of the file was interrupted
    if not _is_legacy(halves, lap) and _is_end_damaged(path, halves, lap):
        raise _corrupt(path, f"lap {lap.number}, offset {lap.end}", "its last blocks are damaged")
    if before.number != lap.number - 1:
        return lap
    if not lap.bodies:  # otherwise the journal's chain check detects gaps in the previous lap
        _check(path, before, durable.get(before.number, 0))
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


def _is_end_damaged(path: Path, halves: Halves, lap: Lap) -> bool:
    """Whether what follows the last valid frame is neither its note nor a torn write."""
    half = halves.of_lap(lap.number)
    if lap.end + _NOTE.size > len(half):  # the file has lost its last stripes
        return True
    if _ends_in_part_of_a_note(half, lap):
        return False
    unwritten = unwritten_sectors(path, lap.salt, lap.number, half, halves.stripe_bytes)
    frames, end = len(lap.bodies), lap.end + _FRAME.size
    if any(lap.end <= at < end for at in unwritten):
        return False
    _, size, of_lap, number = _FRAME.unpack_from(half, lap.end)
    if (of_lap, number) != (lap.number, frames + 1):
        return True
    end += size
    if end + _NOTE.size > len(half):
        return True
    # A torn write is the last one, so the first sector after its note is still unwritten. But the
    # next stripe may not have been filled yet.
    beyond = end + _NOTE.size + _left_in_sector(end + _NOTE.size) % SECTOR_BYTES
    if beyond < len(half) and beyond % halves.stripe_bytes and beyond not in unwritten:
        return True
    note_at = half.find(_note(lap.number, frames, lap.salt), lap.end)
    if note_at >= 0:  # the sector in which it ends was written, and the size may be damaged
        end = min(end, (note_at + _NOTE.size - 1) // SECTOR_BYTES * SECTOR_BYTES)
    return not any(lap.end <= at < end for at in unwritten)


# Its checksum or its other fields show that no whole frame has taken a note's place.
def _ends_in_part_of_a_note(half: bytes, lap: Lap) -> bool:
    frames, split = len(lap.bodies), _left_in_sector(lap.end)
    notes = [_note(lap.number, count, lap.salt) for count in (frames, max(frames - 1, 0))]
    rest = half[lap.end + _CRC_BYTES :]
    checksums = [note[:_CRC_BYTES] for note in notes]
    if split < _CRC_BYTES:  # a frame may lack only the first bytes of its checksum
        size = int.from_bytes(rest[:4], "little")
        of_frame = crc32c(rest[: _FRAME.size - _CRC_BYTES + size]).to_bytes(_CRC_BYTES, "little")
        checksums += [one[:split] + of_frame[split:] for one in checksums]
    has_fields = any(rest.startswith(note[_CRC_BYTES:]) for note in notes)
    return has_fields or half.startswith(tuple(checksums), lap.end)


def _is_legacy(halves: Halves, lap: Lap) -> bool:
    """Whether a release up to 0.4.0 wrote the lap last, so that it may end without a note."""
    is_plain = [not any(half[_SALTED_NOTE_AT:_BEGIN]) for half in halves.by_parity]
    # Zeros over a salted note and the frames behind it would look like an empty legacy lap.
    return is_plain[lap.number % 2] if lap.bodies else all(is_plain)


def _left_in_sector(at: int) -> int:
    return SECTOR_BYTES - at % SECTOR_BYTES


def _filler(start: int, end: int) -> bytes:
    """The content of unused space. It varies, so that a zeroed or misplaced sector differs."""
    first = start % len(_FILLER)
    last = first + end - start
    return (_FILLER * (last // len(_FILLER) + 1))[first:last]


def _corrupt(path: Path, where: str, what: str) -> CorruptionError:
    return CorruptionError(str(path), "", where, what=what, action=WAL_ACTION)


def _laps(halves: Halves) -> list[Lap]:
    """The lap in each half of the file, the even one first."""
    salts = [half[_NOTE.size : _SALTED_NOTE_AT].rstrip(b"\0") for half in halves.by_parity]
    for half, salt in zip(halves.by_parity, salts, strict=True):
        if _read_note(half, _SALTED_NOTE_AT, salt):  # the other half's salt may be damaged
            salts = [salt, salt]
    laps = list(map(_read_half, halves.by_parity, salts))
    if laps[0].number % 2:  # a misplaced block
        laps[0] = Lap(0, [], _BEGIN, salt=salts[0])
    if not laps[1].number % 2:
        laps[1] = Lap(0, [], _BEGIN, salt=salts[1])
    return laps


def _read_half(half: bytes, salt: bytes) -> Lap:
    """The lap in a half of the file, up to its first unreadable frame."""
    lap, _ = _read_note(half, 0) or (0, 0)  # without a note, the first frame gives the lap
    bodies: list[bytes] = []
    at = _BEGIN
    while frame := _read_frame(half, at, salt):
        if frame.number != len(bodies) + 1 or (lap and frame.lap != lap):
            break
        lap, at = frame.lap, frame.end
        bodies.append(frame.body)
    return Lap(lap, bodies, at, salt=salt)


def _read_frame(content: bytes, at: int, salt: bytes) -> _Frame | None:
    if not 0 <= at <= len(content) - _FRAME.size:
        return None
    crc, size, lap, number = _FRAME.unpack_from(content, at)
    end = at + _FRAME.size + size
    if end > len(content) or crc != crc32c(content[at + _CRC_BYTES : end]):
        return None
    body = content[at + _FRAME.size : end]
    if salt and size >= _SEAL.size:
        body = body.removesuffix(_seal(salt, size - _SEAL.size))
    return _Frame(lap, number, body, end)


def _stray_frames(halves: Halves, laps: list[Lap], salt: bytes) -> Iterator[_Frame]:
    """Every valid frame with a seal, wherever it lies behind the lap of its half."""
    if not salt:
        return
    sign = salt.ljust(_SALT_BYTES, b"\0")
    for parity, half in enumerate(halves.by_parity):
        for at in _places(half, sign, laps[parity].end):
            end = at + _SALT_BYTES + 4
            size = int.from_bytes(half[end - 4 : end], "little")
            frame = _read_frame(half, end - _SEAL.size - size - _FRAME.size, salt)
            if frame and frame.end == end:
                yield frame._replace(parity=parity)


def _durable(halves: Halves, laps: list[Lap], salt: bytes, stray: list[_Frame]) -> dict[int, int]:
    magic = _MAGIC.to_bytes(4, "little")
    counts = [_read_note(half, 0) for half in halves.by_parity]
    for half, lap in zip(halves.by_parity, laps, strict=True):
        counts += [_read_note(half, at - _CRC_BYTES, salt) for at in _places(half, magic, lap.end)]
    counts += [(frame.lap, frame.number - 1) for frame in stray]
    return {lap: frames for lap, frames in sorted(filter(None, counts)) if frames}


def _places(content: bytes, sign: bytes, start: int) -> Iterator[int]:
    at = content.find(sign, start)
    while at >= 0:
        yield at
        at = content.find(sign, at + 1)


def _seal(salt: bytes, size: int) -> bytes:
    return _SEAL.pack(0, _SALT_BYTES + 4, salt, size)


def _note(lap: int, frames: int, salt: bytes = b"") -> bytes:
    rest = _NOTE.pack(0, _MAGIC, lap, frames)[_CRC_BYTES:]
    return crc32c(salt + rest).to_bytes(_CRC_BYTES, "little") + rest


def _read_note(half: bytes, at: int, salt: bytes = b"") -> tuple[int, int] | None:
    """The lap and the number of frames in the note at this place; None if there is none."""
    if len(half) < at + _NOTE.size:
        return None
    _, _, lap, frames = _NOTE.unpack_from(half, at)
    return (lap, frames) if half[at : at + _NOTE.size] == _note(lap, frames, salt) else None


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
        self._previous_end = _BEGIN  # of the lap before this one
        self._lap, self._frames, self._end = found.number, len(found.bodies), found.end
        self.is_lent = False  # the other writer may be ahead, so a write here could erase a frame
        self._noted = 0  # frames of this lap counted by the trailing note
        self._salt = found.salt or secrets.token_bytes(_SALT_BYTES).rstrip(b"\0")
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
        split = _left_in_sector(end)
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
        kept[_NOTE.size : _BEGIN] = self._head(before)[_NOTE.size :]  # see `_is_legacy`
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
            before = _read_half(half, self._salt)
            noted_lap, _ = _read_note(half, before.end, self._salt) or (-1, 0)
            if noted_lap == before.number or stripes >= file_stripes:
                return before.number, bytearray(half[: before.end + _NOTE.size])
            stripes *= _READ_GROWTH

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
        return self._previous_end + _NOTE.size

    def stripes_needed(self, size: int, *, in_new_lap: bool = False) -> int:
        """How many stripes the lap takes with one more body of so many bytes."""
        start = _BEGIN if in_new_lap else self._end
        return stripes_for(start + _FRAME.size + size + _SEAL.size + _NOTE.size, self._stripe_bytes)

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
        body += _seal(self._salt, len(body))
        note = self._end_note(self._frames)
        rest = _FRAME.pack(0, len(body), self._lap, number)[_CRC_BYTES:]
        frame = crc32c_extend(crc32c(rest), body).to_bytes(_CRC_BYTES, "little") + rest
        if number == 1:  # with the head of the lap, in one write: they begin in one sector
            self._write(self._lap, 0, self._head(self._lap), frame, body, note)
        else:
            self._write(self._lap, self._end, frame, body, note)
        if flush:
            self.flush()
        self._frames = number
        self._end += _FRAME.size + len(body)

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
            self._erase_from(lap, _BEGIN + _NOTE.size)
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
        self._frames, self._noted, self._end = 0, 0, _BEGIN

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
        plain = (_note(lap, 0) + self._salt).ljust(_SALTED_NOTE_AT, b"\0")
        return (plain + _note(lap, 0, self._salt)).ljust(_BEGIN, b"\0")

    def _end_note(self, durable: int) -> bytes:
        return _note(self._lap, durable, self._salt)
