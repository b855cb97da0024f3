"""Replace damaged log records by copies that the digest chain vouches for.

The chain digest of entry n + 1 covers that of entry n. So a run of damaged entries is repaired from
its end backwards, each entry may come from another copy, and a copy of another log is never taken.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby
from typing import Final, NamedTuple, Protocol

from storage.env import LmdbEnv
from storage.errors import CorruptionError
from storage.format import next_chain_digest, u64_key
from storage.meta import LmdbMeta
from storage.page_layout import KeyRange

HOLE: Final = b"LSHOLE1\0"
"""Begins a record that is known to be damaged. Whatever was left of it follows."""

LAST_HOLE_KEY: Final = "last_hole"
REPLAYABLE_KEY: Final = "replayable"
"""Metadata: whether this build's rules reach back to entry 1. Empty = no, absent = unknown."""

_RANGE_ENTRIES: Final = 256
"""Patches that lie this close share one check of their pages."""


class LogRecord(NamedTuple):
    """A log entry in plain text, and the chain digest up to it."""

    digest: bytes
    entry: bytes

    def follows(self, digest: bytes) -> bool:
        """Whether the entry before this one has that chain digest."""
        return next_chain_digest(digest, self.entry) == self.digest


class RecordSource(Protocol):
    """A log that can supply its undamaged entries, for the repair of another copy."""

    def sound_record(self, index: int) -> LogRecord | None:
        """The record at `index`; None if it is damaged or not in the log."""


class PatchableLog(RecordSource, Protocol):
    """A log whose damaged records can be replaced."""

    damaged: set[int]

    def patch(self, records: Mapping[int, LogRecord]) -> None:
        """Replace damaged records, and take them out of `damaged`; durable on return."""


def last_hole(meta: LmdbMeta) -> int:
    """The newest entry that the last repair before a start left damaged; 0 if it left none."""
    return int(meta.get(LAST_HOLE_KEY) or 0)


def patch_verified(log: PatchableLog, copies: list[tuple[int, LogRecord]]) -> int:
    """Patch the log with those copies, by index, that belong to its chain; return how many."""
    verified: dict[int, LogRecord] = {}
    for index, copy in sorted(copies, reverse=True):
        after = verified.get(index + 1) or log.sound_record(index + 1)
        before = log.sound_record(index - 1)
        if after and after.follows(copy.digest) and (not before or copy.follows(before.digest)):
            verified[index] = copy
    if verified:
        log.patch(verified)
    return len(verified)


def decoded(env: LmdbEnv, index: int, stored: bytes | None) -> LogRecord | None:
    """Decode a stored record; None if it is damaged or absent."""
    try:
        return LogRecord(*env.records.decode_log(stored or b"", index, env.file))
    except CorruptionError:
        return None


def entry_range(first: int, last: int) -> KeyRange:
    """The keys of those entries; 0 is the base record."""
    return KeyRange("log", u64_key(first), u64_key(last))


def patch_records(env: LmdbEnv, records: Mapping[int, LogRecord]) -> None:
    """Overwrite damaged records, except those that were pruned or rewritten meanwhile.

    Raises CorruptionError if the layout of their pages is damaged.
    """
    database = env.database("log")
    groups = [list(near) for _, near in groupby(sorted(records), lambda at: at // _RANGE_ENTRIES)]
    with env.write(*(entry_range(near[0], near[-1]) for near in groups)) as txn:
        for index, record in records.items():
            stored = txn.get(u64_key(index), db=database)
            if stored is not None and not decoded(env, index, stored):
                txn.put(u64_key(index), env.records.encode_log(index, *record), db=database)
