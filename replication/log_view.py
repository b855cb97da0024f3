"""A node's replication role (`RoleView`) and the `EntryJournal` protocol."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple, Protocol

PRIMARY: Final = "primary"
STANDBY: Final = "standby"
DR: Final = "dr"
JOINING: Final = "joining"
FENCED: Final = "fenced"
STOPPED: Final = "stopped"


class RoleView(NamedTuple):
    """A node's replication role, its epoch and the primary's name ("" = unknown).

    `since` is the epoch in which a primary took over. The epoch can rise within one leadership,
    when a follower has promised a higher one.
    """

    role: str
    epoch: int
    primary: str
    since: int = 0


class EntryJournal(Protocol):
    """Interface of a node's durable log storage. One writer at a time; any thread may read."""

    @property
    def first_index(self) -> int:
        """Oldest entry kept; 1 on an untouched journal, also when it is empty."""

    @property
    def last_index(self) -> int:
        """Newest entry; 0 when none was ever written."""

    @property
    def last_chain_digest(self) -> bytes:
        """Digest chained over all entries up to the last, 16 bytes."""

    @property
    def committed_index(self) -> int:
        """Newest index noted as committed; a lower bound."""

    def append(self, entries: Sequence[tuple[int, bytes]], *, committed: int = 0) -> None:
        """Write entries that follow the last one without gap; durable on return."""

    def note_durable(self) -> None:
        """Record that the last append is durable. The writer calls this off the reply path."""

    def read(self, index: int) -> bytes:
        """One entry, its CRC checked."""

    def scan(self, start: int, stop: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Entries start..stop (exclusive) in order; CRC, index and chain checked."""

    def chain_digest(self, index: int) -> bytes:
        """Digest chained over all entries up to `index`, 16 bytes."""

    def truncate_suffix(self, first_removed: int, quarantine_dir: Path, reason: str) -> Path | None:
        """Remove the entries from `first_removed` on into a quarantine file."""

    def delete_prefix(self, before: int) -> None:
        """Drop the entries below `before`; durable on return."""

    def begin_after(self, index: int, chain_digest: bytes) -> None:
        """Drop all entries and restart after `index`, which a snapshot stands for."""
