"""Lists of moved rows: how they are cut into chunks, and read together with the local rows.

A row's first columns are integers that sort and identify it. The first is its *rank*. A local row
replaces a moved one, and a newer chunk an older one, so a moved row can still be changed.

A chunk is a MessagePack map from each of its groups to the rows, compressed with zlib.
"""

from __future__ import annotations

import heapq
import math
import zlib
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby, product
from struct import Struct
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa
from xxhash import xxh3_64_digest

from exchange.services.runtime.cold.catalog import ColdChunk
from exchange.services.runtime.cold.objects import ColdObjects

Row = tuple[Any, ...]
Group = tuple[int | str, ...]

RANK_MAX = (1 << 63) - 1
CHUNK_ROWS = 2048

_MARK = Struct("4s")
_MARKS_IN_SQL = 16
_BUCKET_ROWS = 128
_BUCKET_COUNTS = 1, 16, 256
_CHUNKS_AT_ONCE, _BUCKETS_AT_ONCE = 256, 1024
_GROUPS = msgspec.msgpack.Decoder(dict[bytes, msgspec.Raw])
_ROWS = msgspec.msgpack.Decoder(list[Row])


class ColdStorage(NamedTuple):
    """The catalog and the S3 objects of the rows that a store has moved to cold storage."""

    catalog: sa.TableClause
    objects: ColdObjects


def cold_of(db: sa.Connection) -> ColdStorage | None:
    """None for a store that has moved nothing and is not going to."""
    found: ColdStorage | None = db.get_execution_options().get("cold")
    return found


class NewChunk(NamedTuple):
    """A compressed group of rows that is still to be written to cold storage."""

    bucket: int
    low: int
    high: int
    data: bytes
    list: str
    first_day: str
    last_day: str
    fingerprints: bytes


class ColdRange(NamedTuple):
    """Which rows to read from cold storage, and in which direction. All bounds are inclusive."""

    low: int = -RANK_MAX
    high: int = RANK_MAX
    backwards: bool = False
    first_day: str = ""
    last_day: str = ""


class _ColdList:
    """Base class of the sorted lists of rows in cold storage.

    `width` columns identify a row. `day` is the place of its ISO date, if it has one.
    """

    def __init__(self, name: str, *, width: int = 1, day: int | None = None) -> None:
        self._name, self._width, self._day = name, width, day

    def _chunk(self, bucket: int, groups: Mapping[bytes, Sequence[Row]]) -> NewChunk:
        low = min(rows[0][0] for rows in groups.values())
        high = max(rows[-1][0] for rows in groups.values())
        every = chain.from_iterable(groups.values())
        days = {""} if self._day is None else {row[self._day] for row in every}
        data = zlib.compress(msgspec.msgpack.encode(groups), 3)
        marks = b"".join(_fingerprint(group) for group in groups if group)
        return NewChunk(bucket, low, high, data, self._name, min(days), max(days), marks)

    def _select(self, cold: ColdStorage, span: ColdRange) -> sa.Select[Any]:
        c = cold.catalog.c
        query = sa.select(*(c[name] for name in ColdChunk._fields))
        query = query.where(c.list == self._name, c.high >= span.low, c.low <= span.high)
        if span.first_day:
            query = query.where(c.last_day >= span.first_day)
        return query.where(c.first_day <= span.last_day) if span.last_day else query

    def _in_order(
        self, db: sa.Connection, query: sa.Select[Any], span: ColdRange
    ) -> Iterator[sa.Row[Any]]:
        """Chunks by bucket and by the end that a scan meets first, which is an index's order."""
        names = "bucket", *(("high", "low") if span.backwards else ("low", "high")), "id"
        columns = [query.selected_columns[name] for name in names]
        page = query = query.order_by(*(one.desc() if span.backwards else one for one in columns))
        count = 1
        while True:
            yield from (rows := db.execute(page.limit(count)).all())
            if len(rows) < count:
                return
            key, last = sa.tuple_(*columns), tuple(getattr(rows[-1], name) for name in names)
            page = query.where(key < last if span.backwards else key > last)
            count = min(8 * count, _CHUNKS_AT_ONCE)

    def _rows(self, content: bytes, groups: Collection[bytes], span: ColdRange) -> Iterator[Row]:
        found, day = _GROUPS.decode(content), self._day
        rows = [row for one in found if one in groups for row in _ROWS.decode(found[one])]
        rows.sort(key=lambda row: row[: self._width], reverse=span.backwards)
        for row in rows:
            if span.low <= row[0] <= span.high and (
                day is None or span.first_day <= row[day] <= (span.last_day or row[day])
            ):
                yield row

    def _merged(
        self,
        cold: ColdStorage,
        chunks: Iterator[ColdChunk],
        groups: Collection[bytes],
        span: ColdRange,
        local: Iterable[Row],
    ) -> Iterator[Row]:
        """A chunk is fetched only when the scan reaches it."""
        if (waiting := next(chunks, None)) is None:
            yield from local
            return
        sign, last = -1 if span.backwards else 1, None
        heap: list[tuple[list[int], float, Row, Iterator[Row]]] = []

        def advance(source: Iterator[Row], age: float) -> None:
            if (row := next(source, None)) is not None:
                heapq.heappush(heap, ([sign * x for x in row[: self._width]], age, row, source))

        advance(iter(local), -math.inf)
        while heap or waiting:
            if waiting and (
                not heap or (-waiting.high if span.backwards else waiting.low) <= heap[0][0][0]
            ):
                advance(self._rows(cold.objects.read(waiting), groups, span), -waiting.id)
                waiting = next(chunks, None)
            else:
                key, age, row, source = heapq.heappop(heap)
                if key != last:
                    yield row
                last = key
                advance(source, age)


class RankedColdList(_ColdList):
    """A list of rows in cold storage that are found by their first column, the rank.

    The ranks of a chunk differ only in their lowest `bits`.
    """

    def __init__(self, name: str, bits: int, *, width: int = 1, day: int | None = None) -> None:
        super().__init__(name, width=width, day=day)
        self._bits = bits

    def chunks(self, rows: Iterable[Row]) -> Iterator[NewChunk]:
        for bucket, own in groupby(sorted(rows), lambda row: row[0] >> self._bits):
            yield self._chunk(bucket, {b"": list(own)})

    def scan(self, db: sa.Connection, span: ColdRange, local: Iterable[Row] = ()) -> Iterator[Row]:
        """The moved rows in a span, merged with local ones in the same order."""
        if (cold := cold_of(db)) is None:
            return iter(local)
        near = cold.catalog.c.bucket.between(span.low >> self._bits, span.high >> self._bits)
        chunks = map(
            ColdChunk._make, self._in_order(db, self._select(cold, span).where(near), span)
        )
        return self._merged(cold, chunks, [b""], span, local)

    def load(self, db: sa.Connection, ranks: Collection[int]) -> dict[int, Row]:
        """The moved rows with these ranks, where a rank identifies a row."""
        if not ranks or (cold := cold_of(db)) is None:
            return {}
        wanted, chunks = sorted(ranks), list[ColdChunk]()
        buckets = sorted({rank >> self._bits for rank in wanted})
        query = self._select(cold, ColdRange(wanted[0], wanted[-1]))
        for at in range(0, len(buckets), _BUCKETS_AT_ONCE):
            near = cold.catalog.c.bucket.in_(buckets[at : at + _BUCKETS_AT_ONCE])
            chunks += map(ColdChunk._make, db.execute(query.where(near)))
        chunks = sorted(one for one in chunks if wanted[bisect_left(wanted, one.low)] <= one.high)
        rows = (_ROWS.decode(_GROUPS.decode(one)[b""]) for one in cold.objects.read_all(chunks))
        asked = set(wanted)
        return {row[0]: row for row in chain.from_iterable(rows) if row[0] in asked}


class GroupedColdList(_ColdList):
    """A list of rows in cold storage that are found by a group, such as their account.

    Groups are hashed to buckets, of which a larger move has more. The catalog keeps four bytes of
    the hash of each group in a chunk, so a scan fetches only the chunks that have its group.
    """

    def chunks(self, rows: Iterable[tuple[Group, Row]]) -> Iterator[NewChunk]:
        groups: defaultdict[Group, list[Row]] = defaultdict(list)
        for group, row in rows:
            groups[group].append(row)
        total = sum(map(len, groups.values()))
        count = max((n for n in _BUCKET_COUNTS if n * _BUCKET_ROWS <= total), default=1)
        parts: defaultdict[int, dict[bytes, list[Row]]] = defaultdict(dict)
        sizes: defaultdict[int, int] = defaultdict(int)
        for group, own in groups.items():
            bucket = _bucket(name := msgspec.msgpack.encode(group), count)
            own.sort()
            for at in range(0, len(own), CHUNK_ROWS):
                parts[bucket][name] = own[at : at + CHUNK_ROWS]
                sizes[bucket] += len(parts[bucket][name])
                if sizes[bucket] >= CHUNK_ROWS:
                    yield self._chunk(bucket, parts.pop(bucket))
                    sizes[bucket] = 0
        yield from (self._chunk(*part) for part in parts.items())

    def scan(
        self, db: sa.Connection, groups: Iterable[Group], span: ColdRange, local: Iterable[Row] = ()
    ) -> Iterator[Row]:
        """As `RankedColdList.scan`, for the rows of some groups."""
        if (cold := cold_of(db)) is None:
            return iter(local)
        names, marks = set(map(msgspec.msgpack.encode, groups)), defaultdict(set)
        for name, count in product(names, _BUCKET_COUNTS):
            marks[_bucket(name, count)].add(_fingerprint(name))
        buckets = (self._having(db, cold, span, *one) for one in marks.items())
        chunks = heapq.merge(*buckets, key=lambda one: -one.high if span.backwards else one.low)
        return self._merged(cold, iter(chunks), names, span, local)

    def _having(
        self, db: sa.Connection, cold: ColdStorage, span: ColdRange, bucket: int, marks: set[bytes]
    ) -> Iterator[ColdChunk]:
        """A bucket's chunks that have one of some fingerprints."""
        c = cold.catalog.c
        if not span.backwards:  # that index would be read from its start, even for today's rows
            last = db.scalar(
                sa.select(sa.func.max(c.high)).filter_by(list=self._name, bucket=bucket)
            )
            if last is None or last < span.low:
                return
        query = self._select(cold, span).where(c.bucket == bucket)
        if len(marks) <= _MARKS_IN_SQL:
            find = sa.func.instr if db.dialect.name == "sqlite" else sa.func.pg_catalog.position
            query = query.where(sa.or_(*(find(c.fingerprints, one) > 0 for one in marks)))
        for row in self._in_order(db, query.add_columns(c.fingerprints), span):
            if not marks.isdisjoint(one for (one,) in _MARK.iter_unpack(row.fingerprints)):
                yield ColdChunk._make(row[:-1])


def _bucket(group: bytes, count: int) -> int:
    return count + xxh3_64_digest(group)[-1] % count


def _fingerprint(group: bytes) -> bytes:
    return xxh3_64_digest(group)[: _MARK.size]
