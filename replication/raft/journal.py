"""The Raft journal: term, vote and entries, flushed before any message depends on them.

Implements pysyncobj's `Journal` and adds fsync, checksums and atomic truncate-and-append. It halts
on a disk error or an attempt to truncate applied entries.

Everything since the last `sync` reaches the disk in one batch or not at all, so a truncation and
the entries that replace the cut ones are atomic. Whoever sends a message calls `sync` first; that
is group commit too. The commit index is not kept: Raft finds it again, and a kept one that is
ahead of the entries is a false acknowledgement (E6).

Damage is repaired from memory while the voter runs (`scrub`), and from the mirror at a start. If
both copies lack a batch, the voter starts empty and on probation (`peers.py`).

Growth: dead records (old terms, cut entries) are dropped by rewriting the file when it is
REWRITE_FACTOR times its live content. Live entries are never dropped while the register runs: at
ENTRIES_MAX new changes are refused (`is_full`), long after `is_filling_up` was reported.
"""

from __future__ import annotations

import logging
import secrets
from pathlib import Path
from typing import Any, Final, overload

from pysyncobj.journal import Journal

from replication.raft.file import MIRROR, JournalFile, MirroredFile, read_stored
from replication.raft.records import (
    ENTRY,
    HARD_STATE,
    IDENTITY,
    PEER,
    PROBATION,
    SEEN,
    TRUNCATE,
    Fields,
    RecordError,
    batches,
    pack_batch,
    pack_entry,
    pack_hard_state,
    pack_identity,
    pack_peer,
    pack_probation,
    pack_seen,
    pack_truncate,
    records_of,
    repaired,
)
from replication.register import RegisterError
from storage.durable import DAMAGED
from storage.format import crc32c, crc32c_extend

log = logging.getLogger("lockstep.register")

Entry = tuple[bytes, int, int]
"""Command, index, term: the order that pysyncobj wants."""

ENTRIES_MAX: Final = 200_000
"""About 100 MB of memory; a change a minute fills it in four months of uninterrupted trouble."""

WARN_SHARE: Final = 0.8
"""Of ENTRIES_MAX; from there on `is_filling_up`."""

FRESH: Final = 0
"""No peer has ever reported this journal as a replacement or an old copy."""

ON_PROBATION: Final = 1
LEVEL: Final = 2
"""The journal was on probation and has caught up, so it votes again."""

REWRITE_BYTES_MIN: Final = 1 << 20
REWRITE_FACTOR: Final = 4


class RaftHalted(RegisterError):
    """This node's Raft voter has stopped and must not continue; the text says why."""


class JournalRefused(RegisterError):
    """The Raft journal is unusable or belongs to another node, so the voter does not start."""


def check_journal(path: Path) -> str:
    """The damage in a journal or its mirror; "" if there is none. Raises OSError.

    It only reads, and is safe beside a running voter.
    """
    for copy in (path, Path(f"{path}{MIRROR}")):
        try:
            for body in batches(read_stored(copy))[0]:
                list(records_of(body))
        except RecordError as error:
            return f"{copy}: {error}"
    return ""


class RaftJournal(Journal):  # type: ignore[misc]  # pysyncobj is untyped
    """A Raft voter's durable term, vote and log entries, in place of pysyncobj's journal.

    Entries are kept in memory, and all changes are on disk after `sync`. Single-threaded.

    Raises JournalRefused for a journal of another node, cluster or format, and for a damaged one
    that is no `MirroredFile`. Raises OSError.
    """

    def __init__(
        self, file: JournalFile, *, cluster: bytes, node: str, store_id: int | None = None
    ) -> None:
        self._file = file
        self._cluster = cluster
        self._node = node
        self._entries: list[Entry] = []
        self._term = 0
        self._voted_for: str | None = None
        self._peers: dict[str, int] = {}
        self._seen: dict[str, tuple[int, int]] = {}
        self._untold_seen: set[str] = set()
        self._pending = bytearray()
        self._batch_number = 0
        self._file_bytes = self._file_crc = 0
        self.store_id = 0
        self.standing = FRESH
        self.applied_index = 0
        self.halted = ""
        try:
            self._load()
        except RecordError as error:
            raise JournalRefused(
                f"{file.name}: {error}. A voter that forgot its vote could elect two leaders, so "
                "it does not start. Move the file away and start the node: it gets its vote back "
                "when it is level with the others"
            ) from error
        if not self.store_id:
            self.store_id = store_id or (secrets.randbits(63) | 1)
            self._rewrite()

    def add(self, command: bytes, idx: int, term: int) -> None:
        """Append an entry; its index must be the next."""
        if self._entries and idx != self._entries[-1][1] + 1:
            raise RaftHalted(f"entry {idx} after entry {self._entries[-1][1]}")
        self._entries.append((bytes(command), idx, term))
        self._pending += pack_entry(idx, term, bytes(command))

    def deleteEntriesFrom(self, entryFrom: int) -> None:  # noqa: N802, N803  # pysyncobj's name
        """Remove the entries from a position (not an index) on; they must not be applied."""
        if entryFrom >= len(self._entries):
            return
        first = self._entries[entryFrom][1]
        if first <= self.applied_index:
            raise self.halt(f"entries from {first} on differ, and {self.applied_index} are applied")
        del self._entries[entryFrom:]
        self._pending += pack_truncate(first)

    def deleteEntriesTo(self, entryTo: int) -> None:  # noqa: N802, N803  # pysyncobj's name
        """Refuse: pysyncobj loses entries when it is killed in a compaction, so there is none."""
        raise self.halt("compaction is off, and pysyncobj asks for it")

    def clear(self) -> None:
        """Halt, because clearing the journal is part of compaction, which is disabled."""
        self.deleteEntriesTo(0)

    @overload
    def __getitem__(self, item: int) -> Entry: ...
    @overload
    def __getitem__(self, item: slice) -> list[Entry]: ...
    def __getitem__(self, item: int | slice) -> Entry | list[Entry]:
        """Entry or entries by position."""
        return self._entries[item]

    def __len__(self) -> int:
        return len(self._entries)

    def getRaftCommitIndex(self) -> int:  # noqa: N802  # pysyncobj's name
        """The first index: nothing is known to be committed after a start."""
        return 1

    def setRaftCommitIndex(self, raftCommitIndex: int) -> None:  # noqa: N802, N803  # as above
        """No-op: a stored commit index could run ahead of the stored entries."""

    def setCurrentTerm(self, term: int, votedForNodeId: str | None) -> None:  # noqa: N802, N803
        """Keep term and vote; durable before the next message."""
        self._term, self._voted_for = term, votedForNodeId
        self._pending += pack_hard_state(term, votedForNodeId or "")

    def getCurrentTerm(self) -> int:  # noqa: N802  # pysyncobj's name
        """The newest term seen."""
        return self._term

    def getVotedForNodeId(self) -> str | None:  # noqa: N802  # pysyncobj's name
        """Whom this node voted for in that term."""
        return self._voted_for

    def _destroy(self) -> None:
        self._file.close()

    def store_of(self, peer: str) -> int:
        """The store id that a peer showed before; 0 = none."""
        return self._peers.get(peer, 0)

    def remember_store(self, peer: str, store_id: int) -> None:
        """Record a peer's store id (0 = none) and reset its remembered log position."""
        self._peers[peer] = store_id
        self._pending += pack_peer(store_id, peer)
        self.see(peer, 0, 0)

    def seen_of(self, peer: str) -> tuple[int, int]:
        """The newest term that a peer reported, and its log position in that term."""
        return self._seen.get(peer, (0, 0))

    def see(self, peer: str, term: int, index: int) -> None:
        """Record a peer's term and log position, to be written lazily with the next batch."""
        if self._seen.get(peer) != (term, index):
            self._seen[peer] = (term, index)
            self._untold_seen.add(peer)

    def set_standing(self, standing: int) -> None:
        """Keep whether this store may vote: FRESH, ON_PROBATION or LEVEL."""
        self.standing = standing
        self._pending += pack_probation(standing)

    @property
    def is_on_probation(self) -> bool:
        """Whether this journal was lost or restored and may not vote until it catches up."""
        return self.standing == ON_PROBATION

    def term_at(self, index: int) -> int | None:
        """Term of the entry at `index`; None where there is none."""
        if not self._entries:
            return None
        position = index - self._entries[0][1]
        if not 0 <= position < len(self._entries):
            return None
        return self._entries[position][2]

    @property
    def last_index(self) -> int:
        """Index of the last entry; 0 = none."""
        return self._entries[-1][1] if self._entries else 0

    @property
    def is_full(self) -> bool:
        """Whether further changes are refused."""
        return len(self._entries) >= ENTRIES_MAX

    @property
    def is_filling_up(self) -> bool:
        """Whether the journal is full enough to warn an operator."""
        return len(self._entries) >= ENTRIES_MAX * WARN_SHARE

    def sync(self) -> None:
        """Make everything so far durable. Raises RaftHalted, now and ever after, if it cannot."""
        if self.halted:
            raise RaftHalted(self.halted)
        if not self._pending:
            return
        for peer in sorted(self._untold_seen):
            self._pending += pack_seen(*self._seen[peer], peer)
        self._untold_seen.clear()
        batch = pack_batch(self._batch_number, bytes(self._pending))
        try:
            self._file.append(batch)
        except OSError as error:
            why = f"{self._file.name}: {error}; the voter stops, the others continue"
            raise self.halt(why) from error
        self._pending.clear()
        self._batch_number += 1
        self._file_bytes += len(batch)
        self._file_crc = crc32c_extend(self._file_crc, batch)
        if self._file_bytes > REWRITE_BYTES_MIN and (
            self._file_bytes > REWRITE_FACTOR * len(self._live())
        ):
            self._rewrite()

    def scrub(self) -> None:
        """Rewrite the file from memory if it is not as written. Raises RaftHalted, OSError."""
        self.sync()
        for content in self._copies():
            if (len(content), crc32c(content)) != (self._file_bytes, self._file_crc):
                self._set_aside(content, "it has changed on disk, and is rewritten from memory")
                self._rewrite()
                return

    def halt(self, why: str) -> RaftHalted:
        """Stop all writing and sending permanently; return the error to raise."""
        self.halted = self.halted or why
        return RaftHalted(self.halted)

    def _rewrite(self) -> None:
        content = pack_batch(0, self._live())
        try:
            self._file.replace(content)
        except OSError as error:
            why = f"{self._file.name}: {error}; the voter stops, the others continue"
            raise self.halt(why) from error
        self._pending.clear()
        self._untold_seen.clear()
        self._batch_number = 1
        self._file_bytes, self._file_crc = len(content), crc32c(content)

    def _live(self) -> bytes:
        records = [pack_identity(self.store_id, self._cluster, self._node)]
        records += [pack_peer(store, peer) for peer, store in sorted(self._peers.items())]
        records += [pack_seen(*seen, peer) for peer, seen in sorted(self._seen.items())]
        records += [pack_probation(self.standing)] if self.standing != FRESH else []
        records += [pack_hard_state(self._term, self._voted_for or "")]
        records += [pack_entry(index, term, command) for command, index, term in self._entries]
        return b"".join(records)

    def _copies(self) -> tuple[bytes, bytes]:
        file, content = self._file, self._file.read()
        return content, file.read_mirror() if isinstance(file, MirroredFile) else content

    def _set_aside(self, content: bytes, what: str) -> None:
        name = self._file.name
        log.warning("%s: %s. Check the disk; the old content is in %s", name, what, name + DAMAGED)
        if isinstance(self._file, MirroredFile):
            self._file.set_aside(content)

    def _load(self) -> None:
        content, mirror = self._copies()
        whole, damage = repaired(content, mirror)
        if damage and not isinstance(self._file, MirroredFile):
            raise RecordError(damage)
        found, end = batches(whole)
        for body in found:
            for kind, fields in records_of(body):
                self._take(kind, fields)
        if damage:
            self._set_aside(content, f"{damage}; this voter recovers from the other two")
            self._start_over()
            return
        if found and not self.store_id:
            raise RecordError("there is no identity in it")
        if not whole.startswith(content[:end]):
            self._set_aside(content, "it is damaged, and is repaired from its mirror")
        self._batch_number, self._file_bytes, self._file_crc = len(found), end, crc32c(whole)
        dead = REWRITE_FACTOR * len(self._live())
        if found and (not content == mirror == whole or end > max(dead, REWRITE_BYTES_MIN)):
            self._rewrite()

    def _start_over(self) -> None:
        """Become a new store without a vote. The peers' ids still expose an emptied disk."""
        self._entries.clear()
        self._seen.clear()
        self.store_id, self.standing = 0, ON_PROBATION

    def _take(self, kind: int, fields: Any) -> None:
        if (kind == IDENTITY) == bool(self.store_id):
            raise RecordError("the identity is not the first record, or is there twice")
        if kind == IDENTITY:
            self._check_identity(fields)
        elif kind == HARD_STATE:
            self._term, self._voted_for = fields[0], fields[1] or None
        elif kind == ENTRY:
            index, term, command = fields
            if self._entries and index != self._entries[-1][1] + 1:
                raise RecordError(f"entry {index} after entry {self._entries[-1][1]}")
            self._entries.append((command, index, term))
        elif kind == TRUNCATE:
            first = self._entries[0][1] if self._entries else 0
            if not first < fields[0] <= self.last_index:
                raise RecordError(f"entries are cut at {fields[0]}, there are {self.last_index}")
            del self._entries[fields[0] - first :]
        elif kind == PEER:
            self._peers[fields[1]] = fields[0]
        elif kind == SEEN:
            self._seen[fields[2]] = (fields[0], fields[1])
        elif kind == PROBATION:
            self.standing = fields[0]

    def _check_identity(self, fields: Fields) -> None:
        store_id, cluster, node = fields
        if cluster != self._cluster or node != self._node:
            other = "" if cluster == self._cluster else " in another cluster or generation"
            raise JournalRefused(
                f"{self._file.name}: the register's journal of node {node!r}{other}, this is "
                f"{self._node!r}: its directory was copied or configured wrongly"
            )
        self.store_id = int(store_id)
