"""The in-memory tail of the log: recent entries, their chain digests and the flushed index.

Older digests come from the journal through `JournalView`, which is read only at flushed,
untruncated indexes. Unflushed entries are never evicted. A flush report counts only if its digest
matches, so one that a truncation has made stale is ignored.
"""

from __future__ import annotations

from collections import deque
from itertools import accumulate, count, repeat, starmap
from operator import attrgetter
from typing import Final, Protocol

import msgspec

from storage.errors import CorruptionError
from storage.format import next_chain_digest

TAIL_BYTES_MAX: Final = 16 * 1024 * 1024
"""The most bytes of flushed entries that stay in memory, for followers that are close behind."""

TAIL_ENTRIES_MAX: Final = 8_192

SAMPLES: Final = 16
"""How many entries are read to estimate the size of a range."""


class JournalView(Protocol):
    """Read-only access to the log's journal on disk, for the replication state machine.

    The shell's single writer changes the journal only as the state machine's effects direct.
    """

    @property
    def first_index(self) -> int:
        """Oldest entry kept; 1 for an untouched log."""

    @property
    def last_index(self) -> int:
        """Newest entry flushed."""

    def chain_digest(self, index: int) -> bytes:
        """Digest at an entry that is stored, or at the one before the first."""

    def read(self, index: int) -> bytes:
        """Read a stored entry."""


class TailEntry(msgspec.Struct, frozen=True, gc=False):
    """One recent log entry in memory, with its index and chain digest.

    `total` is the sum of the bytes of all entries proposed or received up to this one.
    """

    log_index: int
    digest: bytes
    entry: bytes
    total: int


class LogTail:
    """The end of a node's replicated log in memory: recent entries, digests, flushed index.

    Attributes:
        first_in_memory: oldest entry that `entries` can give; `last_index + 1` when none.
    """

    def __init__(self, log: JournalView) -> None:
        self._log = log
        self._recent: deque[TailEntry] = deque()
        self._recent_bytes = 0
        self.base_index = log.first_index - 1
        self.last_index = log.last_index
        self.first_in_memory = self.last_index + 1
        self.last_digest = log.chain_digest(log.last_index)
        self.durable_index = log.last_index
        self.durable_digest = self.last_digest
        self.total_bytes = 0
        self._pending_cuts = 0  # truncations that the log's writer has still to perform

    def push(self, index: int, entry: bytes, digest: bytes | None = None) -> bytes:
        """Append the next entry and return its chain digest. Raises ValueError on a gap."""
        if index != self.last_index + 1:
            raise ValueError(f"entry {index} where {self.last_index + 1} is next")
        if digest is None:
            digest = next_chain_digest(self.last_digest, entry)
        size = len(entry)
        self.total_bytes += size
        self._recent.append(TailEntry(index, digest, entry, self.total_bytes))
        self._recent_bytes += size
        self.last_index = index
        self.last_digest = digest
        self._evict()
        return digest

    def extend(self, entries: list[bytes], digests: list[bytes]) -> None:
        """Append the next entries, whose chain digests are already known."""
        if not entries:
            return
        # Every entry of the native path passes through here, so the loops run inside iterators.
        _, *totals = accumulate(map(len, entries), initial=self.total_bytes)
        indexes = count(self.last_index + 1)
        self._recent.extend(map(TailEntry, indexes, digests, entries, totals, strict=False))
        self._recent_bytes += totals[-1] - self.total_bytes
        self.total_bytes = totals[-1]
        self.last_digest = digests[-1]
        self.last_index += len(entries)
        self._evict_surplus_entries()
        self._evict()

    @property
    def is_settled(self) -> bool:
        """Whether the disk has exactly this log."""
        return self.durable_index == self.last_index and not self._pending_cuts

    def flushed(self, index: int, digest: bytes) -> bool:
        """Advance the flushed index; False if the report is stale or a truncation is pending."""
        if (
            self._pending_cuts
            or not self.durable_index < index <= self.last_index
            or self.digest(index) != digest
        ):
            return False
        self.durable_index = index
        self.durable_digest = digest
        self._evict()
        return True

    def digest(self, index: int) -> bytes | None:
        """Chain digest at an entry; None where this log does not have it."""
        if index == self.last_index:
            return self.last_digest
        if not self.base_index <= index < self.last_index:
            return None
        position = index - self.first_in_memory
        if self._recent and position >= 0:
            return self._recent[position].digest
        if self._recent and position == -1 and index == self.durable_index:
            return self.durable_digest
        try:
            return self._log.chain_digest(index)
        except CorruptionError:  # The journal has noted the entry for repair.
            return None

    def entries(self, first: int, last: int, bytes_max: int) -> list[TailEntry]:
        """Entries first..last from memory, at least one, in all at most `bytes_max` bytes."""
        start = first - self.first_in_memory
        stop = min(start + last - first + 1, len(self._recent))
        records: list[TailEntry] = []
        size = 0
        # The deque is indexed, because an iterator would walk it from its oldest entry.
        for position in range(start, stop):
            record = self._recent[position]
            size += len(record.entry)
            if records and size > bytes_max:
                break
            records.append(record)
        return records

    def estimate_bytes(self, first: int, last: int) -> int:
        """Estimate the size of the flushed entries first..last from at most SAMPLES reads."""
        entry_count = last - first + 1
        if entry_count <= 0:
            return 0
        sample_count = min(entry_count, SAMPLES)
        indexes = [first + entry_count * number // sample_count for number in range(sample_count)]
        try:
            sampled_bytes = sum(len(self._log.read(index)) for index in indexes)
        except CorruptionError:  # The journal has noted the entry for repair.
            return 0
        return sampled_bytes * entry_count // sample_count

    def total_at(self, index: int) -> int | None:
        """Sum of bytes up to an entry; None when it is older than what is in memory."""
        if index == self.last_index:
            return self.total_bytes
        position = index - self.first_in_memory
        return self._recent[position].total if 0 <= position < len(self._recent) else None

    def cut(self, last_kept: int) -> None:
        """Drop the entries above `last_kept`. `was_cut` follows once the disk is truncated too."""
        digest = self.digest(last_kept)
        if digest is None:
            raise ValueError(f"cannot cut after {last_kept}: the log does not have it")
        while self._recent and self._recent[-1].log_index > last_kept:
            removed = self._recent.pop()
            self._recent_bytes -= len(removed.entry)
        self.last_index = last_kept
        self.last_digest = digest
        self.first_in_memory = min(self.first_in_memory, last_kept + 1)
        if self.durable_index > last_kept:
            self.durable_index = last_kept
            self.durable_digest = digest
        self._pending_cuts += 1

    def was_cut(self, last_kept: int) -> None:
        """Record a completed truncation, which implies that all earlier writes are flushed."""
        self._pending_cuts -= 1
        digest = self.digest(last_kept)
        if not self._pending_cuts and digest is not None and last_kept > self.durable_index:
            self.durable_index = last_kept
            self.durable_digest = digest

    def reset(self, index: int, digest: bytes) -> None:
        """Restart the log after a snapshot at `index`."""
        self._recent.clear()
        self._recent_bytes = 0
        self._pending_cuts = 0
        self.base_index = index
        self.last_index = index
        self.durable_index = index
        self.first_in_memory = index + 1
        self.last_digest = digest
        self.durable_digest = digest

    def release(self, before: int) -> None:
        """Treat the entries below `before` as pruned, since the journal is about to delete them."""
        self.base_index = max(self.base_index, before - 1)

    def prefix_dropped(self) -> None:
        """Read where the journal begins, after it has deleted old entries."""
        self.base_index = max(self.base_index, self._log.first_index - 1)

    def _evict_surplus_entries(self) -> None:
        """Do in bulk what `_evict` would do for the limit on the number of entries."""
        flushed = self.durable_index - self.first_in_memory + 1
        surplus = min(len(self._recent) - TAIL_ENTRIES_MAX, flushed)
        if surplus > 0:
            evicted = starmap(self._recent.popleft, repeat((), surplus))
            self._recent_bytes -= sum(map(len, map(attrgetter("entry"), evicted)))
            self.first_in_memory += surplus

    def _evict(self) -> None:
        while (
            self._recent
            and (self._recent_bytes > TAIL_BYTES_MAX or len(self._recent) > TAIL_ENTRIES_MAX)
            and self._recent[0].log_index <= self.durable_index
        ):
            evicted = self._recent.popleft()
            self._recent_bytes -= len(evicted.entry)
            self.first_in_memory += 1
