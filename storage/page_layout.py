"""Check the layout of LMDB's B-tree pages with plain reads, before LMDB writes to them.

LMDB trusts the lengths and offsets in a page. If one is damaged, a write moves or overwrites the
sound records beside it.

    page      u64 page number, u16 unused, u16 flags, u16 end of the node offsets,
              u16 start of the nodes, offsets, free space, nodes up to the end of the page
    overflow  u64 page number, u16 unused, u16 flags, u32 number of pages, value
    node      u32 size of the value (leaf) or child page (branch), u16 flags, u16 size of the key,
              key, value or the number of its first overflow page; padded to an even size
    tree      32 bytes of statistics, u64 number of records, u64 root page
"""

from __future__ import annotations

import errno
import os
import struct
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from functools import lru_cache
from operator import lt
from typing import Final, NamedTuple

PAGE = struct.Struct("=Q2xHHH")
NODE = struct.Struct("=IHH")
TREE = struct.Struct("=32xQQ")
U64 = struct.Struct("=Q")
MAIN_TREE_AT: Final = 88
BRANCH, LEAF, OVERFLOW, META = 1, 2, 4, 8
NODE_OVERFLOWS, NODE_IS_TREE = 1, 2
NO_PAGE: Final = (1 << 64) - 1

_OVERFLOW_PAGE = struct.Struct("=Q2xHI")
_AFTER_ALL_KEYS: Final = b"\xff" * 512
_DEPTH_MAX: Final = 32
_OFFSET_MAX: Final = 1 << 62
_SIBLINGS: Final = 2
"""Pages on each side from which a deletion may take records, to refill its own page."""


class LayoutError(Exception):
    """A B-tree page of an LMDB file is damaged."""


class KeyRange(NamedTuple):
    """The keys of a database from `first` to `last`, inclusive; by default all."""

    database: str
    first: bytes = b""
    last: bytes = _AFTER_ALL_KEYS

    def covers(self, other: KeyRange) -> bool:
        """Whether it has all keys of the other range."""
        return (
            self.database == other.database and self.first <= other.first <= other.last <= self.last
        )


class _LargeValue(NamedTuple):
    """A reference from an LMDB leaf to a value on overflow pages."""

    key: bytes
    page: int
    size: int


class _Page(NamedTuple):
    """A parsed LMDB B-tree page: its keys and the pages that it refers to."""

    keys: list[bytes]
    children: list[int]
    large_values: list[_LargeValue]
    roots: dict[bytes, int]


class PageLayout:
    """Checks the B-tree pages of one commit of an open LMDB file, with plain reads.

    The pages must stay in place meanwhile. It raises LayoutError or OSError.
    """

    def __init__(self, fd: int, page_bytes: int, txn_id: int) -> None:
        self._fd, self._page_bytes = fd, page_bytes
        _, main_root = TREE.unpack_from(self._read(txn_id % 2), MAIN_TREE_AT)
        self._roots: dict[bytes, int] = {}
        for leaf in self._leaves(main_root, KeyRange("")):
            self._roots |= leaf.roots

    def check_all(self) -> None:
        """Check the branches and leaves of every database."""
        for root in self._roots.values():
            for _ in self._leaves(root, KeyRange("")):
                pass  # reading a page checks it

    def check(self, ranges: Iterable[KeyRange]) -> None:
        """Check the pages that a write to those keys can change or free."""
        for keys in ranges:
            root = self._roots.get(keys.database.encode())
            if root is None:
                raise LayoutError(f"the database {keys.database} is not listed")
            values = [one for leaf in self._leaves(root, keys) for one in leaf.large_values]
            if len({value.page for value in values}) < len(values):
                raise LayoutError(f"two records of the database {keys.database} share a page")
            for value in values:
                if keys.first <= value.key <= keys.last:
                    self._check_overflow(value)

    def _leaves(self, root: int, keys: KeyRange) -> Iterator[_Page]:
        waiting = [] if root == NO_PAGE else [(root, b"", _AFTER_ALL_KEYS, 1)]
        while waiting:
            number, low, high, depth = waiting.pop()
            page = _parse(self._read(number), number)
            is_in_bounds = not page.keys or (low <= page.keys[0] and page.keys[-1] < high)
            if depth > _DEPTH_MAX or not is_in_bounds:
                raise LayoutError(f"page {number} does not belong below its branch")
            if not page.children:
                yield page
                continue
            bounds = [low, *page.keys, high]
            first = max(bisect_right(page.keys, keys.first) - _SIBLINGS, 0)
            last = bisect_right(page.keys, keys.last) + _SIBLINGS
            for at, child in enumerate(page.children[first : last + 1], first):
                waiting.append((child, bounds[at], bounds[at + 1], depth + 1))

    def _check_overflow(self, value: _LargeValue) -> None:
        pages = (PAGE.size + value.size - 1) // self._page_bytes + 1
        if _OVERFLOW_PAGE.unpack_from(self._read(value.page)) != (value.page, OVERFLOW, pages):
            raise LayoutError(f"page {value.page} does not begin a value of {value.size} bytes")

    def _read(self, number: int) -> bytes:
        at = min(number * self._page_bytes, _OFFSET_MAX)
        try:
            content = os.pread(self._fd, self._page_bytes, at)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            raise LayoutError(f"page {number} has an unreadable sector") from error
        if len(content) < self._page_bytes:
            raise LayoutError(f"page {number} lies beyond the end of the file")
        return content


# Successive writes meet mostly the same pages.
@lru_cache(maxsize=64)
def _parse(content: bytes, number: int) -> _Page:
    stated, kind, offsets_end, nodes_start = PAGE.unpack_from(content)
    has_nodes = PAGE.size < offsets_end <= nodes_start < len(content)
    if stated != number or kind not in {BRANCH, LEAF} or not has_nodes or offsets_end % 2:
        raise LayoutError(f"page {number} has a damaged header")
    starts = memoryview(content)[PAGE.size : offsets_end].cast("H").tolist()
    try:
        page, ends = _parse_nodes(content, starts, is_branch=kind == BRANCH)
    except (struct.error, ValueError) as error:
        raise LayoutError(f"page {number} has a damaged record header") from error
    if [*sorted(starts), len(content)] != [nodes_start, *sorted(ends)]:
        raise LayoutError(f"the records of page {number} overlap or leave a gap")
    if not all(map(lt, page.keys, page.keys[1:], strict=False)):
        raise LayoutError(f"the keys of page {number} are out of order")
    return page


def _parse_nodes(content: bytes, starts: list[int], *, is_branch: bool) -> tuple[_Page, list[int]]:
    """A page, and where each of its nodes ends."""
    page, ends = _Page([], [], [], {}), []
    for start in starts:
        size, flags, key_size = NODE.unpack_from(content, start)
        end = start + NODE.size + key_size
        key = content[end - key_size : end]
        if is_branch:
            page.children.append(flags << 32 | size)
        elif not flags:
            end += size
        elif flags == NODE_OVERFLOWS:
            page.large_values.append(_LargeValue(key, U64.unpack_from(content, end)[0], size))
            end += U64.size
        elif (flags, size) == (NODE_IS_TREE, TREE.size):
            _, page.roots[key] = TREE.unpack_from(content, end)
            end += size
        else:
            raise ValueError(f"unknown flags {flags:#x}")
        page.keys.append(key)
        ends.append(end + end % 2)
    if is_branch:
        del page.keys[0]  # LMDB ignores it
    return page, ends
