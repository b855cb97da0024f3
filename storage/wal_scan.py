"""Scan a write-ahead log for valid frames, and distinguish damage from a torn write.

An unreadable frame is damaged, not torn, if a later frame is valid, if a note counts it, or if all
its sectors were written (`storage.wal_sectors`).

A torn frame can damage only its own half, whose old contents are obsolete. This module cannot know
whether the previous lap is still needed; the journal detects missing entries during recovery.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from storage.errors import RENEW, CorruptionError
from storage.format import crc32c
from storage.wal_format import (
    CRC_BYTES,
    FIRST_FRAME_AT,
    FRAME,
    LAPS_MADE,
    MAGIC,
    NOTE,
    SALT_BYTES,
    SALTED_NOTE_AT,
    SEAL,
    Frame,
    Lap,
    encode_note,
    left_in_sector,
    read_frame,
    read_half,
    read_note,
)
from storage.wal_sectors import SECTOR_BYTES, unwritten_sectors
from storage.wal_stripes import Halves, read_halves

FIRST_READ_STRIPES: Final = 3
READ_GROWTH: Final = 6
WAL_ACTION: Final = f"Refused: acknowledged entries would be missing. {RENEW}"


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


class Scan(NamedTuple):
    """All that is valid in the halves of a write-ahead log, before it is judged.

    Attributes:
        lap, before: the newer and the older lap.
        stray: the sealed frames of any lap that lie behind those two.
        durable: by lap, how many frames these and the notes prove to have been durable, if any.
    """

    halves: Halves
    lap: Lap
    before: Lap
    stray: list[Frame]
    durable: dict[int, int]


def inspect_scan(scan: Scan, damage: CorruptionError | None) -> WalInspection:
    """The valid frames of a scan, and whether its end is proven."""
    halves, lap, before, stray, durable = scan
    frames = {(one.lap, one.number): one.body for one in stray}
    for one in (before, lap):
        frames.update(((one.number, number), body) for number, body in enumerate(one.bodies, 1))
    last = Frame(lap.number, len(lap.bodies), b"", lap.end, lap.number % 2)
    last = max([last, *stray], key=lambda frame: frame[:2])
    lacks_durable = max(durable.items(), default=(0, 0)) > last[:2]
    noted_lap, _ = read_note(halves.by_parity[last.parity], last.end, lap.salt) or (0, 0)
    has_end = noted_lap == last.lap or (_is_legacy(halves, lap) and not damage)
    # A newer lap could have begun only in the other half.
    is_newest = any(one.number and one.number % 2 != last.lap % 2 for one in (lap, before))
    bodies = [body for (of_lap, _), body in sorted(frames.items()) if of_lap >= last.lap - 1]
    return WalInspection(damage, bodies, has_end and is_newest and not lacks_durable)


def scan_wal(path: Path, stripe_bytes: int) -> Scan:
    """Read ever more of the file, until both laps clearly end in what was read."""
    stripes = FIRST_READ_STRIPES
    while True:
        halves = read_halves(path, stripe_bytes, stripes)
        stripes *= READ_GROWTH
        laps = _laps(halves)
        if not halves.is_whole_file and not all(_ends_early(halves, lap) for lap in laps):
            continue
        lap, before = sorted(laps, key=lambda one: one.number, reverse=True)
        stray = list(_stray_frames(halves, laps, lap.salt))
        durable = _durable(halves, laps, lap.salt, stray)
        lacks_frames = any(durable.get(one.number, 0) > len(one.bodies) for one in laps)
        if halves.is_whole_file or not (lacks_frames or max(durable, default=0) > lap.number):
            return Scan(halves, lap, before, stray, durable)


# A write that the disk has lost leaves an earlier note. The stripe behind it would show that.
def _ends_early(halves: Halves, lap: Lap) -> bool:
    """Whether a lap ends with its note, at least a stripe before the end of what was read."""
    half = halves.of_lap(lap.number)
    noted_lap, _ = read_note(half, lap.end, lap.salt) or (-1, 0)
    return noted_lap == lap.number and lap.end <= len(half) - halves.stripe_bytes


def checked_lap(path: Path, scan: Scan) -> Lap:
    """The newest lap, with the one before it. Raises CorruptionError for damage."""
    halves, lap, before, _, durable = scan
    _check(path, lap, durable.get(lap.number, 0))
    if (later := max(durable, default=0)) > lap.number:  # that lap lost its first sector
        _check(path, Lap(later, [], FIRST_FRAME_AT), durable[later])
    pair_bytes = 2 * halves.stripe_bytes
    whole_bytes = max(halves.file_bytes // pair_bytes, 1) * pair_bytes
    if lap.number and halves.file_bytes != whole_bytes:
        raise _corrupt(path, "", f"it has {halves.file_bytes} bytes, not {whole_bytes}")
    if not before.number:
        if lap.number > LAPS_MADE or lap.bodies:
            raise _corrupt(path, "", f"of two laps only lap {lap.number} can be read")
        return Lap(0, [], FIRST_FRAME_AT)  # creation of the file was interrupted
    if not _is_legacy(halves, lap) and _is_end_damaged(path, halves, lap):
        raise _corrupt(path, f"lap {lap.number}, offset {lap.end}", "its last blocks are damaged")
    if before.number != lap.number - 1:
        return lap
    if not lap.bodies:  # otherwise the journal's chain check detects gaps in the previous lap
        _check(path, before, durable.get(before.number, 0))
    return lap._replace(before=before.bodies)


def _check(path: Path, lap: Lap, durable: int) -> None:
    if len(lap.bodies) < durable:
        what = f"append {len(lap.bodies) + 1} of {durable} that were durable is damaged"
        where = f"lap {lap.number}, offset {lap.end}"
        raise _corrupt(path, where, what)


def _is_end_damaged(path: Path, halves: Halves, lap: Lap) -> bool:
    """Whether what follows the last valid frame is neither its note nor a torn write."""
    half = halves.of_lap(lap.number)
    if lap.end + NOTE.size > len(half):  # the file has lost its last stripes
        return True
    if _ends_in_part_of_a_note(half, lap):
        return False
    unwritten = unwritten_sectors(path, lap.salt, lap.number, half, halves.stripe_bytes)
    frames, end = len(lap.bodies), lap.end + FRAME.size
    if any(lap.end <= at < end for at in unwritten):
        return False
    _, size, of_lap, number = FRAME.unpack_from(half, lap.end)
    if (of_lap, number) != (lap.number, frames + 1):
        return True
    end += size
    if end + NOTE.size > len(half):
        return True
    # A torn write is the last one, so the first sector after its note is still unwritten. But the
    # next stripe may not have been filled yet.
    beyond = end + NOTE.size + left_in_sector(end + NOTE.size) % SECTOR_BYTES
    if beyond < len(half) and beyond % halves.stripe_bytes and beyond not in unwritten:
        return True
    note_at = half.find(encode_note(lap.number, frames, lap.salt), lap.end)
    if note_at >= 0:  # the sector in which it ends was written, and the size may be damaged
        end = min(end, (note_at + NOTE.size - 1) // SECTOR_BYTES * SECTOR_BYTES)
    return not any(lap.end <= at < end for at in unwritten)


# Its checksum or its other fields show that no whole frame has taken a note's place.
def _ends_in_part_of_a_note(half: bytes, lap: Lap) -> bool:
    frames, split = len(lap.bodies), left_in_sector(lap.end)
    notes = [encode_note(lap.number, count, lap.salt) for count in (frames, max(frames - 1, 0))]
    rest = half[lap.end + CRC_BYTES :]
    checksums = [note[:CRC_BYTES] for note in notes]
    if split < CRC_BYTES:  # a frame may lack only the first bytes of its checksum
        size = int.from_bytes(rest[:4], "little")
        of_frame = crc32c(rest[: FRAME.size - CRC_BYTES + size]).to_bytes(CRC_BYTES, "little")
        checksums += [one[:split] + of_frame[split:] for one in checksums]
    has_fields = any(rest.startswith(note[CRC_BYTES:]) for note in notes)
    return has_fields or half.startswith(tuple(checksums), lap.end)


def _is_legacy(halves: Halves, lap: Lap) -> bool:
    """Whether a release up to 0.4.0 wrote the lap last, so that it may end without a note."""
    is_plain = [not any(half[SALTED_NOTE_AT:FIRST_FRAME_AT]) for half in halves.by_parity]
    # Zeros over a salted note and the frames behind it would look like an empty legacy lap.
    return is_plain[lap.number % 2] if lap.bodies else all(is_plain)


def _corrupt(path: Path, where: str, what: str) -> CorruptionError:
    return CorruptionError(str(path), "", where, what=what, action=WAL_ACTION)


def _laps(halves: Halves) -> list[Lap]:
    """The lap in each half of the file, the even one first."""
    salts = [half[NOTE.size : SALTED_NOTE_AT].rstrip(b"\0") for half in halves.by_parity]
    for half, salt in zip(halves.by_parity, salts, strict=True):
        if read_note(half, SALTED_NOTE_AT, salt):  # the other half's salt may be damaged
            salts = [salt, salt]
    laps = list(map(read_half, halves.by_parity, salts, strict=False))
    if laps[0].number % 2:  # a misplaced block
        laps[0] = Lap(0, [], FIRST_FRAME_AT, salt=salts[0])
    if not laps[1].number % 2:
        laps[1] = Lap(0, [], FIRST_FRAME_AT, salt=salts[1])
    return laps


def _stray_frames(halves: Halves, laps: list[Lap], salt: bytes) -> Iterator[Frame]:
    """Every valid frame with a seal, wherever it lies behind the lap of its half."""
    if not salt:
        return
    sign = salt.ljust(SALT_BYTES, b"\0")
    for parity, half in enumerate(halves.by_parity):
        for at in _places(half, sign, laps[parity].end):
            end = at + SALT_BYTES + 4
            size = int.from_bytes(half[end - 4 : end], "little")
            frame = read_frame(half, end - SEAL.size - size - FRAME.size, salt)
            if frame and frame.end == end:
                yield frame._replace(parity=parity)


def _durable(halves: Halves, laps: list[Lap], salt: bytes, stray: list[Frame]) -> dict[int, int]:
    magic = MAGIC.to_bytes(4, "little")
    counts = [read_note(half, 0) for half in halves.by_parity]
    for half, lap in zip(halves.by_parity, laps, strict=True):
        counts += [read_note(half, at - CRC_BYTES, salt) for at in _places(half, magic, lap.end)]
    counts += [(frame.lap, frame.number - 1) for frame in stray]
    return {lap: frames for lap, frames in sorted(filter(None, counts)) if frames}


def _places(content: bytes, sign: bytes, start: int) -> Iterator[int]:
    at = content.find(sign, start)
    while at >= 0:
        yield at
        at = content.find(sign, at + 1)
