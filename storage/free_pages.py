"""Return an LMDB file's free pages to the file system by punching holes.

LMDB reuses free pages but never shrinks its file, so deleting records frees no disk space. A
compacting copy (`mdb_copy -c`) would need space for all remaining data. Hole punching works in
place and keeps the file length. It is safe because LMDB never reads a free page.

LMDB does not expose its free list, so this module parses the tree directly (key: u64 id of the
freeing commit; value: u64 count, then page numbers). Pages freed by the newest commit are kept,
because the previous commit still references them.

    page header, 16 bytes    u16 flags at 10 (1 branch, 2 leaf); u16 end of the node offsets at 12
    node                     u16 low, u16 high, u16 flags, u16 key length, key, value
    branch node              child page = low | high << 16 | flags << 32
    leaf node                value length = low | high << 16; flag 1: the value is a page number,
                             and stands there behind a page header
    meta page                u64 root of the tree at 80
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from storage.pages import DATA_FILE, read_meta_pages
from storage.platform import punch_hole

_HEADER_BYTES: Final = 16
_ROOT_OFFSET: Final = 80
_NO_PAGE: Final = (1 << 64) - 1
_BRANCH: Final = 1
_ELSEWHERE: Final = 1
_NODE = struct.Struct("=HHHH")
_U64 = struct.Struct("=Q")


def give_back(environment: Path) -> None:
    """Punch holes over the free pages of an environment's data file.

    There must be no writer, and no reader of an older commit.

    Raises:
        CorruptionError: a meta page is damaged.
        OSError: the file system has no holes, or refuses.
    """
    path = environment / DATA_FILE
    newest, _ = read_meta_pages(path)
    fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    try:
        pages = _FreePages(fd, newest.page_bytes).before(newest.place, newest.txn_id)
        for first, count in _runs(sorted(pages)):
            punch_hole(fd, first * newest.page_bytes, count * newest.page_bytes)
    finally:
        os.close(fd)


class _FreePages:
    """Reads an LMDB file's tree of free pages."""

    def __init__(self, fd: int, page_bytes: int) -> None:
        self._fd = fd
        self._page_bytes = page_bytes

    def before(self, meta_place: int, txn_id: int) -> list[int]:
        """Pages freed by commits before `txn_id`."""
        (root,) = _U64.unpack_from(self._page(meta_place), _ROOT_OFFSET)
        found: list[int] = []
        for freed_by, numbers in self._records(root) if root != _NO_PAGE else ():
            if freed_by < txn_id:
                found.extend(numbers)
        return found

    def _records(self, page_no: int) -> Iterator[tuple[int, tuple[int, ...]]]:
        page = self._page(page_no)
        flags, end = struct.unpack_from("=HH", page, 10)
        for (at,) in struct.iter_unpack("=H", page[_HEADER_BYTES:end]):
            low, high, more, key_bytes = _NODE.unpack_from(page, at)
            if flags & _BRANCH:
                yield from self._records(low | high << 16 | more << 32)
                continue
            (freed_by,) = _U64.unpack_from(page, at + _NODE.size)
            start, size = at + _NODE.size + key_bytes, low | high << 16
            value = page[start : start + size]
            if more & _ELSEWHERE:
                (there,) = _U64.unpack_from(page, start)
                value = os.pread(self._fd, size, there * self._page_bytes + _HEADER_BYTES)
            count, *numbers = struct.unpack(f"={size // _U64.size}Q", value)
            yield freed_by, tuple(numbers[:count])

    def _page(self, number: int) -> bytes:
        return os.pread(self._fd, self._page_bytes, number * self._page_bytes)


def _runs(numbers: list[int]) -> Iterator[tuple[int, int]]:
    """Yield (first, count) for each run of consecutive numbers."""
    first = count = 0
    for number in numbers:
        if number == first + count:
            count += 1
            continue
        if count:
            yield first, count
        first, count = number, 1
    if count:
        yield first, count
