"""Collect the results of a mass cancel that went to every shard."""

from __future__ import annotations

from typing import NamedTuple

import xxhash

from exchange.services.fix.store import StoredJournal
from exchange.services.runtime import Shard


class MassCancelPart(NamedTuple):
    """The result of a FIX mass cancel on one shard, or the total over all shards."""

    canceled: int = 0
    is_repeat: bool = False
    problem: str = ""


class MassCancelParts:
    """Collects each shard's result of a FIX session's mass cancels, until all have answered.

    The results are committed with the stream positions that they were read at, so a restart loses
    none. A `key` is the mass cancel's client order id.
    """

    def __init__(self, journal: StoredJournal) -> None:
        self._notes = journal.notes("mass_cancels")

    def has(self, key: str, shard: Shard) -> bool:
        """Whether a shard has answered."""
        return bool(self._notes) and shard.name in self._notes.get(_note_key(key), ())

    def add(
        self, key: str, shard: Shard, part: MassCancelPart, expected: int
    ) -> MassCancelPart | None:
        """Note a shard's first answer. Returns the total once `expected` shards have answered."""
        # The right operand wins, so a shard's stored answer is not replaced by a later one.
        answers = {shard.name: part} | self._notes.get(_note_key(key), {})
        self._notes.put(_note_key(key), answers)
        if len(answers) < expected:
            return None
        parts = {name: MassCancelPart(*fields) for name, fields in sorted(answers.items())}
        canceled = sum(result.canceled for result in parts.values())
        problems = [
            f"not confirmed by {name}: {result.problem}"
            for name, result in parts.items()
            if result.problem
        ]
        if problems:
            problems.append(f"{canceled} orders were canceled on the other shards")
        is_repeat = all(result.is_repeat for result in parts.values())
        return MassCancelPart(canceled, is_repeat, "; ".join(problems))

    def drop(self, key: str) -> None:
        """Forget a request that has been answered."""
        self._notes.put(_note_key(key), None)


def _note_key(cl_ord_id: str) -> int:
    """Hash a client order id to the 63 bits that the key of a stored note may have."""
    return xxhash.xxh3_64_intdigest(cl_ord_id.encode()) >> 1
