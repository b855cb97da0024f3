"""Writes history in segments, one file per table.

The open segment is replaced as it grows, so a quiet market leaves few files. Its events are written
first and are the only checkpoint: after a crash the other tables are derived from them again.
"""

from __future__ import annotations

import os
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import accumulate, pairwise

import msgspec
import pyarrow as pa

from exchange.feeds.market.adjustments import ADJUSTING, Adjustment, adjustments_in
from exchange.feeds.market.candles import DAY
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.batches.batch import EventBatch, having, raws_of
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.model.wire.codec import BATCH_HEAD_SIZE
from exchange.services.runtime.history import tables
from exchange.services.runtime.history.archive import HistoryArchive, read_table
from exchange.services.runtime.history.files import SEGMENT_NS, Store, file_name, seq_of, time_of

SEGMENT_BYTES = 16 << 20
IMAGE_EVENTS = 2_000_000
"""Events between images, which bound the work of a restart and of `book --at`."""

ACCOUNT_EVENTS = 20
"""An image has every account, so at least this many events for each lie between two images."""

FLUSH_THREADS = 3
"""A segment's files are encoded side by side. A store takes only one write at a time."""

GAPS = "gaps"
"""Beside the tables: a file for each snapshot that the history had to skip to."""

_AMENDED = ("open", "high", "low", "close", "trade_count", "volume", "notional")


def _newest_gap(store: Store, archive: HistoryArchive) -> int:
    """Earlier releases left no file in GAPS, but an image that came before its time."""
    images = [0, *map(seq_of, archive.images)]
    early = [seq for before, seq in pairwise(images) if seq - before < IMAGE_EVENTS]
    starts = [seq_of(name) - 1 for name in archive.segments[:1]] or images
    return max([*early, *starts, *map(seq_of, store.names(GAPS))])


class HistoryWriter:
    """Appends events to the Parquet history, in segments. One thread at a time.

    A call that fails with OSError can be repeated.

    Attributes:
        stored_seq: every table is durable up to this event.
        gap_seq: the newest event that is missing; 0 if there is none.
    """

    def __init__(self, store: Store) -> None:
        if "ARROW_DEFAULT_MEMORY_POOL" not in os.environ:
            # Arrow's own allocator takes fresh pages from the kernel for every segment.
            pa.set_memory_pool(pa.system_memory_pool())
        self._store = store
        self._applied: tables.Amendments
        archive = HistoryArchive(store)
        self.market = PublicMarket(archive.image(TIMESTAMP_MAX_NS))
        self._image_seq = self.stored_seq = self.market.seq
        self.gap_seq = _newest_gap(store, archive)
        self._open_segment()
        for batches in archive.after(self.market.seq):
            self._open_segment()
            self._take(batches)

    def skip_to(self, image: MarketImage) -> None:
        """Continue from a snapshot, because the events before it are gone."""
        self.flush()
        self._write(GAPS, (image.seq, image.ts_ns), pa.table({"seq": [image.seq]}))
        self.gap_seq = image.seq
        self._write_image(image)
        self.market, self.stored_seq = PublicMarket(image), image.seq
        self._open_segment()

    def add(self, batches: Sequence[EventBatch]) -> None:
        """Take the next batches, writing the segments that they complete."""
        batches = [batch for batch in batches if len(batch.raw) > BATCH_HEAD_SIZE]
        at = bisect_right(batches, self.market.seq, key=lambda batch: batch.head.last_seq)
        while at < len(batches):
            if self._batches and not self._room_for(batches[at : at + 1]):
                self.flush()
                least = ACCOUNT_EVENTS * len(self.market.directory.account_ids(0))
                if self.market.seq - self._image_seq >= max(IMAGE_EVENTS, least):
                    self._write_image(self.market.image())
                self._open_segment()
            count = self._room_for(batches[at:])
            self._take(batches[at : at + count])
            at += count

    def flush(self) -> None:
        """Write the open segment."""
        if self.stored_seq == self.market.seq:
            return
        start = self._batches[0].head.first_seq, self._batches[0].head.ts_ns
        amendments = tables.amendments_in(self._batches)
        emptied = ("trades", "candles") if amendments else ()
        with ThreadPoolExecutor(FLUSH_THREADS, "history-flush") as pool:
            events = pool.submit(
                lambda: self._write("events", start, tables.events_table(self._batches))
            )
            made = tables.products(self._batches, self._adjustments, self.market.directory)
            files = {
                file_name(name, *start): pool.submit(tables.to_parquet, table)
                for name, table in made.items()
                if table.num_rows or name in emptied or start[0] == 1
            }
            events.result()
            for name, encoded in files.items():
                self._store.write(name, encoded.result())
        if amendments != self._applied:
            self._amend_earlier(amendments, start[0])
        self._applied, self.stored_seq = amendments, self.market.seq

    def _amend_earlier(self, amendments: tables.Amendments, before_seq: int) -> None:
        stored = set(self._store.names("candles"))
        for name in reversed(self._store.names("trades")):
            if seq_of(name) >= before_seq:
                continue
            trades = read_table(self._store, name)
            changed, start = tables.amended(trades, amendments), (seq_of(name), time_of(name))
            if changed != trades:  # candles first: unchanged trades make a retry write both
                self._write("candles", start, tables.candles_table(changed))
                self._write("trades", start, changed)
            elif (candles := file_name("candles", *start)) in stored:
                # A backup can have copied the candles before an amendment, and the trades after it.
                right, found = tables.candles_table(trades), read_table(self._store, candles)
                if any(right[column] != found[column] for column in _AMENDED):
                    self._write("candles", start, right)
            if trades.num_rows and trades["trade_id"][0].as_py() <= min(amendments):
                return

    def _room_for(self, batches: Sequence[EventBatch]) -> int:
        """How many of the next batches belong to the open segment."""
        begun_ns = (self._batches or batches)[0].head.ts_ns
        end_ns = min(begun_ns + SEGMENT_NS, (begun_ns // DAY + 1) * DAY)
        sizes = list(accumulate(map(len, raws_of(batches)), initial=self._bytes))
        in_time = bisect_left(batches, end_ns, key=lambda batch: batch.head.ts_ns)
        return min(in_time, bisect_left(sizes, SEGMENT_BYTES))

    def _open_segment(self) -> None:
        self._batches: list[EventBatch] = []
        self._adjustments: list[Adjustment] = []
        self._applied = {}
        self._bytes = 0

    def _take(self, batches: Sequence[EventBatch]) -> None:
        self.market.apply(batches, with_changes=False)
        for batch in having(batches, ADJUSTING):
            self._adjustments += adjustments_in(batch)
        self._batches += batches
        self._bytes += sum(map(len, raws_of(batches)))

    def _write_image(self, image: MarketImage) -> None:
        data = pa.array([msgspec.json.encode(image)], pa.large_binary())
        self._write("images", (image.seq, image.ts_ns), pa.table({"data": data}))
        self._image_seq = image.seq

    def _write(self, name: str, start: tuple[int, int], table: pa.Table) -> None:
        self._store.write(file_name(name, *start), tables.to_parquet(table))
