"""Keep Raft leadership with the preferred voter while it reaches all others.

This module has the election timeouts and two policies that `core.py` acts on. A voter that hears
the leader ignores candidates, so one broken link could leave a voter leaderless indefinitely even
though it reaches the third. Therefore:

- A voter that gets a vote request while the leader carries on infers that those two are
  disconnected, or the leader would have stepped down. It reaches both, so it takes the lead.
- The preferred voter asks for the lead back once it has been connected to all others for a while.

Without the preferred voter, the others use disjoint election timeouts to avoid split votes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

GOES_ON_S: Final = 0.15
"""A leader that is still heard this long after a vote request did not receive that request."""

PREFERRED_S: Final = (0.25, 0.35)
"""Election timeout range of the preferred voter."""

OTHERS_S: Final = ((0.45, 0.5), (0.625, 0.675), (0.8, 0.85))
"""Election timeout ranges of the other voters, in name order.

The first wins before `register.HEALTHY_S` expires. The next stands if the first cannot win.
"""

LINKED_S: Final = 2.0
"""How long the preferred voter must be fully connected before each request for leadership."""


def election_timeout_s(node: str, voters: Iterable[str], preferred: str) -> tuple[float, float]:
    """A voter's minimum and maximum election timeout."""
    if node == preferred:
        return PREFERRED_S
    return OTHERS_S[sorted(set(voters) - {preferred}).index(node)]


class _IgnoredVoteRequest(NamedTuple):
    """A Raft vote request that was ignored: its time, the live leader's term and its own term."""

    at_s: float
    led_term: int
    term: int


class CutOffCandidateDetector:
    """Detects a Raft candidate that the current leader cannot reach."""

    def __init__(self) -> None:
        self._asked: _IgnoredVoteRequest | None = None

    def ignored(self, now_s: float, led_term: int, term: int) -> None:
        """Record a vote request for `term`, ignored because `led_term` has a live leader."""
        known = self._asked
        if known is not None and known.led_term == led_term:
            self._asked = known._replace(term=max(term, known.term))
        else:
            self._asked = _IgnoredVoteRequest(now_s, led_term, term)

    def term_to_pass(self, own_term: int, leader_heard_s: float) -> int | None:
        """The cut-off candidate's term, if this voter should now stand above it; else None."""
        asked = self._asked
        if asked is None or asked.led_term != own_term:
            self._asked = None  # a new leader: it may reach everybody
        elif leader_heard_s - asked.at_s >= GOES_ON_S:
            self._asked = None
            return asked.term
        return None


class LeadershipRequestPacer:
    """Paces the preferred Raft voter's requests to get the leadership back."""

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
