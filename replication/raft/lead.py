"""Keep Raft leadership with the preferred voter while it reaches all others.

This module has the election timeouts and two policies that `core.py` acts on. A voter that hears
the leader ignores candidates, so one broken link could leave a voter leaderless indefinitely even
though it reaches the third. Therefore:

- A voter that gets a vote request while the leader carries on infers that those two are
  disconnected, or the leader would have stepped down. It reaches both, so it takes the lead.
- The preferred voter asks for the lead back once it has been connected to all others for a while.

Each election adds an entry to the journal, so a voter that flaps must not keep causing them. The
preferred one waits longer before each request, and one that has often stood becomes patient.

Without the preferred voter, the others use disjoint election timeouts to avoid split votes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from replication.penalty import Penalty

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

ELECTIONS_FREE: Final = 6
"""So many recent elections of one voter's making do not slow it down."""

PATIENCE_S: Final = 1.0
"""What a patient voter adds to its election timeout.

A link that stays silent closes within this time, and a voter without links does not stand.
"""

PAUSE_S: Final = 0.25
"""A longer gap between two ticks means that the process was paused."""

_NS_PER_S: Final = 1e9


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
        self._requests = Penalty(ELECTIONS_FREE)

    def is_due(
        self, now_s: float, others: Iterable[str], linked_since: Mapping[str, float]
    ) -> bool:
        """Whether to ask now; `linked_since` has the others that are linked."""
        newest_s = max(linked_since.get(name, now_s) for name in others)
        now_ns = int(now_s * _NS_PER_S)
        wait_s = LINKED_S + self._requests.delay_ns(now_ns) / _NS_PER_S
        if now_s - max(newest_s, self._asked_s) < wait_s:
            return False
        self._asked_s = now_s
        self._requests.add(now_ns)
        return True


class CandidacyPacer:
    """Makes a Raft voter that keeps losing the leader wait for evidence before it stands again.

    The fault is then probably its own. It stands at its usual time if another voter has asked for
    votes too, so a lost leader is replaced as quickly as ever unless both others are patient.
    """

    def __init__(self, now_s: float, election_s: float) -> None:
        self._election_s = election_s
        self._led_s = float("-inf")
        self._candidacies = Penalty(ELECTIONS_FREE)
        self._stood_s = float("-inf")
        self._ticked_s = now_s
        self._resumed_s = now_s

    def on_tick(self, now_s: float, *, is_leader: bool) -> None:
        """Notice a pause of this process, and that this voter leads."""
        if now_s - self._ticked_s > PAUSE_S:
            self._resumed_s = now_s
        self._ticked_s = now_s
        if is_leader:
            self._led_s = now_s

    def must_wait(
        self, now_s: float, *, leader_heard_s: float, linked_s: float, prompted_s: float
    ) -> bool:
        """Whether not to stand yet, although the election timeout is over.

        Args:
            linked_s: when the newest link came up.
            prompted_s: when another voter last asked for a vote, or asked this one to stand.
        """
        is_patient = self._candidacies.delay_ns(int(now_s * _NS_PER_S)) > 0
        if not is_patient or now_s - prompted_s < PATIENCE_S:
            return False
        wait_s = self._election_s + PATIENCE_S
        if self._led_s > leader_heard_s:  # It has lost its majority, so the others go first.
            wait_s += PATIENCE_S
        return now_s - max(leader_heard_s, linked_s, self._resumed_s) < wait_s

    def on_stood(self, now_s: float, leader_heard_s: float, prompted_s: float) -> None:
        """Record a candidacy. Only the first after each loss of the leader counts."""
        if leader_heard_s > self._stood_s and now_s - prompted_s >= PATIENCE_S:
            self._candidacies.add(int(now_s * _NS_PER_S))
        self._stood_s = now_s
