"""The `EventStore` protocol. Its data can be rebuilt from the journal."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

IndexKeys = Sequence[tuple[bytes, bytes]]


class BatchRecord(Protocol):
    """One event batch in the event store: its range of sequence numbers and its raw bytes."""

    @property
    def first_seq(self) -> int:
        """First event in it."""

    @property
    def last_seq(self) -> int:
        """Last event in it, inclusive."""

    @property
    def payload(self) -> bytes:
        """The raw event batch."""


type MakeRecord[R: BatchRecord] = Callable[[int, int, int, bytes, IndexKeys], R]
"""first_seq, last_seq, log_index, payload, index -> the record that the store takes."""


class EventStore[R: BatchRecord](Protocol):
    """The durable store of event batches and their index keys. One thread writes; any reads."""

    @property
    def first_seq(self) -> int:
        """Oldest event kept; 0 when there is none."""

    @property
    def last_seq(self) -> int:
        """Newest event stored; 0 when there is none."""

    def append(self, batches: Sequence[R], /) -> None:
        """Store consecutive batches in one transaction.

        A batch that is already stored must be equal byte for byte. Otherwise the replay differs
        from the run before, and an error is raised.
        """

    def prepend(self, batches: Sequence[R], /) -> None:
        """Store the batches just before the first one. Existing index entries stay."""

    def read_from(self, seq: int, max_bytes: int, /) -> Sequence[R]:
        """Batches from the one that holds `seq` on, about `max_bytes`; at least one."""

    def scan_index(
        self, prefix: bytes, /, *, start: bytes | None = None, limit: int, reverse: bool = False
    ) -> list[tuple[bytes, bytes]]:
        """Index entries whose key begins with `prefix`, from `start` (inclusive) on."""

    def first_seq_from(self, log_index: int, /) -> int:
        """The first stored event of that entry or a later one; `last_seq + 1` if there is none."""

    def delete_before(self, seq: int, /, *, most: int = 0) -> None:
        """Drop up to `most` batches (0 = all) that end before `seq`. The newest one stays."""

    def clear(self) -> None:
        """Drop everything; the next batch may have any first_seq."""
