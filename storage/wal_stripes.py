"""Where the two halves of the write-ahead log lie in its file.

The file is a row of equal stripes, which belong to the halves in turn. So it grows at its end while
it is written, and no frame moves. A new file has one stripe for each half.

    file       | even half, stripe 0 | odd half, stripe 0 | even, 1 | odd, 1 | even, 2 | ...
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple


class Halves(NamedTuple):
    """The first stripes of both halves of a write-ahead log, or all, as read from its file.

    Attributes:
        by_parity: the half of the even laps, and that of the odd ones.
    """

    by_parity: tuple[bytes, bytes]
    stripe_bytes: int
    file_bytes: int

    @property
    def is_whole_file(self) -> bool:
        return sum(map(len, self.by_parity)) >= self.file_bytes

    def of_lap(self, lap: int) -> bytes:
        """The half that this lap uses."""
        return self.by_parity[lap % 2]


def stripes_for(size: int, stripe_bytes: int) -> int:
    """How many stripes hold so many bytes."""
    return -(-size // stripe_bytes)


def file_ranges(lap: int, start: int, end: int, stripe_bytes: int) -> Iterator[tuple[int, int]]:
    """The offset in the file and the size of each part of a range of a lap's half."""
    while start < end:
        stripe, in_stripe = divmod(start, stripe_bytes)
        size = min(end - start, stripe_bytes - in_stripe)
        yield (2 * stripe + lap % 2) * stripe_bytes + in_stripe, size
        start += size


def read_halves(path: Path, stripe_bytes: int, stripes_max: int) -> Halves:
    """Read up to so many stripes of each half. A missing file is empty. Raises OSError."""
    try:
        file_bytes = path.stat().st_size
        if file_bytes <= 2 * stripe_bytes:
            content = path.read_bytes()
            stripes = [content[:stripe_bytes], content[stripe_bytes : 2 * stripe_bytes]]
        else:
            count = min(2 * stripes_max, stripes_for(file_bytes, stripe_bytes))
            with path.open("rb") as file:
                stripes = [file.read(stripe_bytes) for _ in range(count)]
            if not stripes[-1]:  # a node has just shrunk it
                file_bytes = sum(map(len, stripes))
    except FileNotFoundError:
        return Halves((b"", b""), stripe_bytes, 0)
    return Halves((b"".join(stripes[0::2]), b"".join(stripes[1::2])), stripe_bytes, file_bytes)
