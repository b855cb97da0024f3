"""Keep Raft leadership with the preferred voter while it reaches all others.

How patient each voter is, and two judgements; who stands and who hands over by them is `core.py`. A
voter that hears the leader ignores candidates, so one link that is cut would leave a voter without
a leader for as long as it is cut, although it is linked to the third, who has one. Therefore:

- Who is asked for its vote while the leader goes on leading sees that the leader does not reach the
  one who asks (else it had stepped down), but that it reaches both itself: it takes the lead.
- The preferred voter asks for the lead back, once it has been linked to all others for a while.

Without the preferred voter, the others use disjoint election timeouts to avoid split votes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

GOES_ON_S: Final = 0.15
"""A leader that is heard so long after the candidate asked was not asked itself."""

PREFERRED_S: Final = (0.25, 0.35)
"""Shortest and longest time without a leader before the preferred voter stands for election."""

OTHERS_S: Final = ((0.45, 0.5), (0.625, 0.675), (0.8, 0.85))
"""The same for the others, in the order of their names. The first has won before anybody misses a
leader (`register.HEALTHY_S`); the next one stands if it cannot win."""

LINKED_S: Final = 2.0
"""The preferred voter must have been linked to all for this long, and again between two wishes."""


def patience_s(node: str, voters: Iterable[str], preferred: str) -> tuple[float, float]:
    """Shortest and longest time without a leader before a voter stands."""
    if node == preferred:
        return PREFERRED_S
    return OTHERS_S[sorted(set(voters) - {preferred}).index(node)]


class _Asked(NamedTuple):
    at_s: float
    led_term: int
    term: int


class LeftOut:
    """A candidate that was ignored because the leader is heard."""

    def __init__(self) -> None:
        self._asked: _Asked | None = None

    def ignored(self, now_s: float, led_term: int, term: int) -> None:
        """A candidate asked in `term`, while the leader of `led_term` is heard."""
        known = self._asked
        if known is not None and known.led_term == led_term:
            self._asked = known._replace(term=max(term, known.term))
        else:
            self._asked = _Asked(now_s, led_term, term)

    def term_to_pass(self, own_term: int, leader_heard_s: float) -> int | None:
        """The term above which this voter should stand now, for the one left out; None = do not."""
        asked = self._asked
        if asked is None or asked.led_term != own_term:
            self._asked = None  # a new leader: it may reach everybody
        elif leader_heard_s - asked.at_s >= GOES_ON_S:
            self._asked = None
            return asked.term
        return None


class Wish:
    """When the preferred voter asks for the lead."""

    def __init__(self, now_s: float) -> None:
        self._asked_s = now_s

    def is_due(
        self, now_s: float, others: Iterable[str], linked_since: Mapping[str, float]
    ) -> bool:
        """Whether to ask now; `linked_since` has the others that are linked."""
        newest_s = max(linked_since.get(name, now_s) for name in others)
        if now_s - max(newest_s, self._asked_s) < LINKED_S:
            return False
        self._asked_s = now_s
        return True
