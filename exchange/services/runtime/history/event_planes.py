"""Event batches rearranged so that they compress well, and back, without loss.

Records of one kind and length form a group. Plane n of a group holds byte n of each of its records,
so it is mostly constant or drawn from few values. No knowledge of the fields is needed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, groupby, islice, pairwise

from exchange.model.batches.batch import EventBatch, raws_of
from exchange.model.layout import CodecError
from exchange.model.wire.codec import BATCH_HEAD_SIZE
from exchange.native.topics import FOLD

_HEADS, _ORDER = 0, 1
"""Groups of the batch headers, and of each record's group number in sequence."""

_NUMBER_BYTES = 3


def to_planes(batches: Sequence[EventBatch]) -> list[tuple[int, bytes]]:
    """Group number and bytes of each plane."""
    groups, offsets, data = joined_planes(batches)
    return list(zip(groups, (data[at:end] for at, end in pairwise(offsets)), strict=True))


def joined_planes(batches: Sequence[EventBatch]) -> tuple[list[int], list[int], bytes]:
    """The planes' group numbers, and their offsets and bytes as Arrow lays them out."""
    if FOLD is None:
        groups, planes = zip(*to_planes_plain(batches), strict=True)
        return list(groups), [0, *accumulate(map(len, planes))], b"".join(planes)
    if (made := FOLD.planes(raws_of(batches))) is None:
        raise CodecError("an event batch is damaged")
    shapes, data = made
    numbers = [number for number, (count, _) in enumerate(shapes) for _ in range(count)]
    return numbers, [0, *accumulate(shapes[number][1] for number in numbers)], data


def to_planes_plain(batches: Sequence[EventBatch]) -> Iterator[tuple[int, bytes]]:
    """As `to_planes`, without the native extension."""
    heads, order = bytearray(), bytearray()
    groups: dict[bytes, tuple[int, bytes, bytearray]] = {}
    for batch in batches:
        raw, at, end = batch.raw, BATCH_HEAD_SIZE, len(batch.raw)
        heads += raw[:at]
        while at < end:
            key = raw[at : at + 3]  # length and kind
            if (group := groups.get(key)) is None:
                number = (_ORDER + 1 + len(groups)).to_bytes(_NUMBER_BYTES, "little")
                group = groups[key] = int.from_bytes(key[:2], "little"), number, bytearray()
            size, number, data = group
            order += number
            data += raw[at : (at := at + size)]
    tables = [(BATCH_HEAD_SIZE, b"", heads), (_NUMBER_BYTES, b"", order), *groups.values()]
    for index, (size, _, data) in enumerate(tables):
        yield from ((index, bytes(data[offset::size])) for offset in range(size))


def from_planes(planes: Iterable[tuple[int, bytes]]) -> Iterator[EventBatch]:
    """The batches that `to_planes` was given."""
    groups = [_rows([data for _, data in one]) for _, one in groupby(planes, lambda row: row[0])]
    records = (next(groups[int.from_bytes(number, "little")]) for number in groups[_ORDER])
    for head in groups[_HEADS]:
        yield EventBatch(b"".join((head, *islice(records, int.from_bytes(head[4:8], "little")))))


def _rows(planes: list[bytes]) -> Iterator[bytes]:
    size = len(planes)
    data = bytearray(size * len(planes[0]))
    for offset, plane in enumerate(planes):
        data[offset::size] = plane
    whole = bytes(data)
    return (whole[at : at + size] for at in range(0, len(whole), size))
