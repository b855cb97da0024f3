"""The ways in which a disk damages a file, for the simulator and for real runs."""

from __future__ import annotations

import random
from typing import Final

KINDS: Final = ("flipped bit", "zeroed block", "torn block", "misplaced block")
BLOCK_BYTES: Final = (512, 4096)


def damaged(content: bytes, kind: str, at: int, chance: random.Random) -> bytes:
    """`content` with damage of one of KINDS at offset `at`; its length stays."""
    size = chance.choice(BLOCK_BYTES)
    start = at // size * size
    match kind:
        case "flipped bit":
            start, wrong = at, bytes([content[at] ^ 1 << chance.randrange(8)])
        case "zeroed block":
            wrong = bytes(size)
        case "torn block":
            start, wrong = at, chance.randbytes(start + size - at)
        case "misplaced block":
            source = chance.choice(used_blocks(content, size) or [start])
            wrong = content[source : source + size]
        case _:
            raise ValueError(f"unknown damage {kind!r}; choose one of {', '.join(KINDS)}")
    return (content[:start] + wrong + content[start + len(wrong) :])[: len(content)]


def used_blocks(content: bytes, size: int) -> list[int]:
    """The offsets of the blocks that hold more than one repeated byte."""
    starts = range(0, len(content), size)
    return [at for at in starts if not content.startswith(content[at : at + 1] * size, at)]
