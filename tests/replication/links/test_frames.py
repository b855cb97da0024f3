"""Frames come out of a byte stream as they went in, however it was cut."""

from __future__ import annotations

from itertools import islice, pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.links.frames import DATA, FrameError, FrameReader, pack_frame
from storage.format import crc32c


@given(st.lists(st.binary(max_size=40), max_size=6), st.lists(st.integers(0, 300)), st.booleans())
def test_frames_survive_any_split(bodies: list[bytes], cuts: list[int], stops: bool) -> None:
    """Also where the reader stops after one frame, as it does after the greeting."""
    stream = b"".join(pack_frame(DATA, body) for body in bodies)
    reader = FrameReader(40)
    found: list[tuple[int, bytes]] = []
    for start, end in pairwise([0, *sorted(cuts), 300]):
        found += islice(reader.feed(stream[start:end]), 1 if stops else None)
    if stops:
        found += reader.feed(b"")
    assert found == [(DATA, body) for body in bodies]


def test_a_frame_has_the_layout_that_other_versions_read() -> None:
    content = bytes((DATA,)) + b"abc"
    assert pack_frame(DATA, b"abc") == b"\4\0\0\0" + crc32c(content).to_bytes(4, "little") + content


@pytest.mark.parametrize("place", range(12))
def test_a_changed_byte_is_refused(place: int) -> None:
    frame = bytearray(pack_frame(DATA, b"abc"))
    frame[place] ^= 1
    with pytest.raises(FrameError):
        list(FrameReader(3).feed(bytes(frame)))
