"""Files that stand in the archive for damaged entries, which no segment can hold.

`log-FIRST-LAST.gap` also has the sound entry after them, LAST, because a segment begins with
the chain digest before its first entry. Each record follows its length (u32, little-endian): the
damaged ones as they were stored, then the sound one as in a segment. The file is encrypted if
the log is.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from storage.durable import new_file
from storage.encryption.cipher import Cipher
from storage.encryption.files import decrypted, encrypted
from storage.errors import CorruptionError, DiskFaultError
from storage.format import decode_log_record, encode_log_record
from storage.log_table import LogTable
from storage.presence import glob
from storage.segment import flush_segment

GAP: Final = ".gap"
_NAME: Final = re.compile(r"log-(\d+)-(\d+)\.gap")
_LENGTH_BYTES: Final = 4


def gaps(directory: Path) -> list[tuple[int, int, Path]]:
    """Return (first damaged index, sound index after the last, path) of each gap, in order."""
    names = [(_NAME.fullmatch(path.name), path) for path in glob(directory, f"*{GAP}")]
    return sorted((int(name[1]), int(name[2]), path) for name, path in names if name)


def write_gap(journal: LogTable, directory: Path, before: int) -> int:
    """Copy the log up to its first sound entry; return the index after that, at most `before`.

    Raises:
        CorruptionError: no entry below `before` is sound, or the file cannot be read back.
        DiskFaultError: it could not be written.
    """
    first = journal.first_index
    last = next(filter(journal.sound_record, range(first, before)), before - 1)
    entry = journal.read(last)
    records = [journal.stored_record(index) for index in range(first, last)]
    records.append(encode_log_record(last, journal.chain_digest(last), entry))
    parts = (len(one).to_bytes(_LENGTH_BYTES, "little") + one for one in records)
    path = directory / f"log-{first}-{last}{GAP}"
    try:
        directory.mkdir(mode=0o750, parents=True, exist_ok=True)
        with new_file(path) as file:
            file.writelines(encrypted(parts, journal.cipher))
    except OSError as error:
        raise DiskFaultError(path, str(error)) from error
    flush_segment(path)
    if entry_after_gap(path, last, journal.cipher) != entry:
        what = "it does not read as it was written"
        raise CorruptionError(str(path), "", "", what=what, action="Nothing was removed.")
    return last + 1


def entry_after_gap(path: Path, index: int, cipher: Cipher | None) -> bytes:
    """The sound entry of a gap file. Raises CorruptionError, OSError."""
    content, start, end = b"".join(decrypted(path, cipher)), 0, 0
    while end < len(content):
        start = end + _LENGTH_BYTES
        end = start + int.from_bytes(content[end:start], "little")
    return decode_log_record(content[start:end], index, str(path))[1]
