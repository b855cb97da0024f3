"""Read what is left of an LMDB file, with plain reads: no damaged byte can crash the process.

Nothing read here is verified. The caller checks each record's own checksum.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from storage.format import ENTRY_BYTES_MAX
from storage.page_layout import (
    BRANCH,
    LEAF,
    MAIN_TREE_AT,
    META,
    NO_PAGE,
    NODE,
    NODE_OVERFLOWS,
    PAGE,
    TREE,
    U64,
)
from storage.pages import DATA_FILE, META_BYTES, TXN_ID_OFFSET
from storage.presence import exists

_PAGE_SIZES: Final = (4096, 8192, 16384, 32768)
_PROBED_PAGES: Final = range(1, 64)


class LmdbTree(NamedTuple):
    """The root page and record count of one database in an LMDB file."""

    records: int
    root: int

    @property
    def is_empty(self) -> bool:
        """Whether both fields say so; zeros are damage."""
        return self == (0, NO_PAGE)


class LmdbNode(NamedTuple):
    """One key of an LMDB page; `rest` is the page from the value on."""

    key: bytes
    size: int
    flags: int
    rest: memoryview


class RawLmdb:
    """Reads a possibly damaged LMDB data file without the library; a missing one is empty."""

    def __init__(self, path: Path) -> None:
        file = path / DATA_FILE
        self._fd = os.open(file if exists(file) else os.devnull, os.O_RDONLY | os.O_CLOEXEC)
        self._page_bytes = max(_PAGE_SIZES, key=self._numbered_pages)
        self._pages = os.fstat(self._fd).st_size // self._page_bytes

    def close(self) -> None:
        os.close(self._fd)

    def tree(self, name: str) -> LmdbTree | None:
        """A database in the newest commit whose meta page can be read."""
        commits = []
        for number in (0, 1):
            page = self._read(number, 0, META_BYTES)
            if PAGE.unpack_from(page)[:2] == (number, META):
                main = LmdbTree(*TREE.unpack_from(page, MAIN_TREE_AT))
                commits.append((U64.unpack_from(page, TXN_ID_OFFSET), main))
        for key, value in self.records(max(commits)[1] if commits else None):
            if key == name.encode() and len(value) == TREE.size:
                return LmdbTree(*TREE.unpack(value))
        return None

    def records(self, tree: LmdbTree | None) -> Iterator[tuple[bytes, bytes]]:
        """The keys and values of a database in order, without those below an unreadable page."""
        for number in self._pages_of(tree):
            for node in self._nodes(number, LEAF):
                yield node.key, self.value(node)

    def _pages_of(self, tree: LmdbTree | None) -> Iterator[int]:
        waiting, seen = [tree.root] if tree else [], set()
        while waiting:
            number = waiting.pop()
            if number in seen:
                continue
            seen.add(number)
            waiting += [node.size for node in reversed(self._nodes(number, BRANCH))]
            yield number

    def all_leaves(self) -> Iterator[tuple[int, LmdbNode]]:
        """Page number and node of every record of any database, deleted ones too."""
        for number in range(self._pages):
            for node in self.leaf(number):
                yield number, node

    def leaf(self, number: int) -> list[LmdbNode]:
        """Whatever may be a record of a leaf page, also if one field of its layout is damaged."""
        page = memoryview(self._read(number, 0, self._page_bytes))
        stated, flags, _, at = PAGE.unpack_from(page)
        if (stated ^ number).bit_count() + (flags ^ LEAF).bit_count() > 1:
            return []
        nodes = _listed_nodes(page)
        while node := nodes.get(at) or _node_at(page, at):  # each begins where the last one ends
            nodes[at] = node
            at += NODE.size + len(node.key)
            at += U64.size if node.flags & NODE_OVERFLOWS else node.size
            at += at % 2
        return list(nodes.values())

    def value(self, node: LmdbNode) -> bytes:
        if not node.flags & NODE_OVERFLOWS or len(node.rest) < U64.size:
            return bytes(node.rest[: node.size])
        (first_page,) = U64.unpack_from(node.rest)
        is_plausible = node.size <= min(2 * ENTRY_BYTES_MAX, self._pages * self._page_bytes)
        return self._read(first_page, PAGE.size, node.size) if is_plausible else b""

    def _nodes(self, number: int, kind: int) -> list[LmdbNode]:
        page = memoryview(self._read(number, 0, self._page_bytes))
        is_of_kind = PAGE.unpack_from(page)[:2] == (number, kind)
        return list(_listed_nodes(page).values()) if is_of_kind else []

    # The host that made the file chose the page size, and the meta pages that say it may be lost.
    def _numbered_pages(self, page_bytes: int) -> int:
        """How many of the first pages begin with their number, if they have that size."""
        return sum(self._read_at(n * page_bytes, U64.size) == U64.pack(n) for n in _PROBED_PAGES)

    def _read(self, page: int, offset: int, size: int) -> bytes:
        return self._read_at(min(page, self._pages) * self._page_bytes + offset, size)

    # Bytes beyond the file's end or in a bad sector read as zeros.
    def _read_at(self, at: int, size: int) -> bytes:
        try:
            data = os.pread(self._fd, size, at)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            data = b""
        return data.ljust(size, b"\0")


def _listed_nodes(page: memoryview) -> dict[int, LmdbNode]:
    _, _, offsets_end, _ = PAGE.unpack_from(page)
    offsets = page[PAGE.size : offsets_end & ~1].cast("H")
    return {at: node for at in offsets if (node := _node_at(page, at))}


def _node_at(page: memoryview, at: int) -> LmdbNode | None:
    if not PAGE.size <= at <= len(page) - NODE.size:
        return None
    size, flags, key_size = NODE.unpack_from(page, at)
    rest = page[at + NODE.size :]
    return LmdbNode(bytes(rest[:key_size]), size, flags, rest[key_size:])
