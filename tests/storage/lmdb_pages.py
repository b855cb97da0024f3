"""Build B-tree pages as `storage.page_layout` documents them."""

from __future__ import annotations

import struct

SIZE = 512
BRANCH, LEAF = 1, 2


def node(key, value=b"", *, size=None, flags=0):
    content = struct.pack("=IHH", len(value) if size is None else size, flags, len(key))
    content += key + value
    return content + bytes(len(content) % 2)


def page(number, *nodes, kind=LEAF, size=SIZE):
    starts = [size - sum(map(len, nodes[: count + 1])) for count in range(len(nodes))]
    head = struct.pack("=Q2xHHH", number, kind, 16 + 2 * len(nodes), min(starts))
    head += struct.pack(f"={len(starts)}H", *starts)
    return head.ljust(min(starts), b"\0") + b"".join(reversed(nodes))


def branch(number, *children):
    return page(number, *(node(key, size=child) for key, child in children), kind=BRANCH)


def large(key, first_page, size):
    return node(key, struct.pack("=Q", first_page), size=size, flags=1)


def overflow(number, pages):
    return struct.pack("=Q2xHI", number, 4, pages).ljust(SIZE, b"\0")


def patched(content, offset, value):
    return content[:offset] + struct.pack("=H", value) + content[offset + 2 :]
