"""Collect the results of a mass cancel that went to every shard."""

from __future__ import annotations

from typing import NamedTuple

import xxhash

from exchange.services.fix.store import StoredJournal
from exchange.services.runtime import Shard


class Part(NamedTuple):
    """The result of one shard, or of all together."""

    canceled: int = 0
    is_repeat: bool = False
    problem: str = ""


class MassCancelParts:
    """They are committed with the positions that they were read at, so a restart loses none."""

    def __init__(self, journal: StoredJournal) -> None:
        self._notes = journal.notes("mass_cancels")

    def has(self, key: str, shard: Shard) -> bool:
        """Whether a shard has answered."""
        return bool(self._notes) and shard.name in self._notes.get(_number(key), ())

    def add(self, key: str, shard: Shard, part: Part, expected: int) -> Part | None:
        """Note a shard's first answer. Returns the whole once `expected` shards have answered."""
        known = {shard.name: part} | self._notes.get(_number(key), {})
        self._notes.put(_number(key), known)
        if len(known) < expected:
            return None
        parts = {name: Part(*fields) for name, fields in sorted(known.items())}
        canceled = sum(one.canceled for one in parts.values())
        problems = [
            f"not confirmed by {name}: {p.problem}" for name, p in parts.items() if p.problem
        ]
        if problems:
            problems.append(f"{canceled} orders were canceled on the other shards")
        return Part(canceled, all(one.is_repeat for one in parts.values()), "; ".join(problems))

    def drop(self, key: str) -> None:
        """Forget a request that has been answered."""
        self._notes.put(_number(key), None)


def _number(key: str) -> int:
    return xxhash.xxh3_64_intdigest(key.encode()) >> 1
