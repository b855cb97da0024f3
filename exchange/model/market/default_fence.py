"""R20.8: the record that fences the accounts of a default."""

from __future__ import annotations

from typing import NamedTuple

from exchange.model.money.clearing_holds import number_in

DEFAULT_DUE = "default"
"""Its key in `clearing.due`."""
DEFAULT_FENCE = 2**32 - 1
"""Names this fence where others are named by their instrument."""
DEFAULT_EVENT = "the close-out of a defaulter"


class DefaultFence(NamedTuple):
    """The accounts that the engine blocks while clearing handles a member's default.

    Stored as words such as `t1700000000000000000 m3 a12 a15 p12`.

    Attributes:
        since_ns: when it went up.
        members: the defaulters, with all their accounts.
        accounts: those of successors and of members that are assessed.
        paused: the accounts between which perpetuals are to move (R20.9).
    """

    since_ns: int = 0
    members: frozenset[int] = frozenset()
    accounts: frozenset[int] = frozenset()
    paused: frozenset[int] = frozenset()

    @classmethod
    def of(cls, value: bytes) -> DefaultFence:
        """Other words are ignored."""

        def numbers(letter: bytes) -> frozenset[int]:
            words = (word for word in value.split(b" ") if word.startswith(letter))
            return frozenset(number_in(word[1:]) for word in words) - {0}

        return cls(min(numbers(b"t"), default=0), numbers(b"m"), numbers(b"a"), numbers(b"p"))

    def value(self) -> bytes:
        """The record's value."""
        named = (b"m", self.members), (b"a", self.accounts), (b"p", self.paused)
        words = (b"%s%d" % (letter, key) for letter, keys in named for key in sorted(keys))
        return b" ".join([b"t%d" % self.since_ns, *words])
