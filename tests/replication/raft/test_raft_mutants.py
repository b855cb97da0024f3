"""Mutation tests: the random search detects each disabled safety rule (invariant I14).

Rules whose absence needs a rarer schedule are proven one by one in `test_raft_transport.py`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from replication.raft.journal import LEVEL, RaftJournal
from replication.raft.messages import AppendEntries
from replication.raft.records import repaired
from replication.raft.transport import RaftTransport
from tests.replication.register_search import search

Patch = Callable[[pytest.MonkeyPatch], None]


def cut_without_conflict(patch: pytest.MonkeyPatch) -> None:
    """Hand every message on as it came: pysyncobj cuts what follows, matching or not."""

    def as_it_came(self: RaftTransport, message: AppendEntries) -> dict[str, Any]:
        self._journal.applied_index = 0  # nor does the journal stop it
        last = message.prev_index + len(message.entries)
        return self._append_dictionary(
            message, last, message.prev_index, list(message.entries), term=message.prev_term
        )

    patch.setattr(RaftTransport, "_compared", as_it_came)


def send_before_sync(patch: pytest.MonkeyPatch) -> None:
    """Send messages about journal changes that have not been synced.

    Peers' position tracking is disabled too, or probation would hide most of the losses.
    """
    synced = RaftJournal.sync
    calls = 0

    def seldom(self: RaftJournal) -> None:
        nonlocal calls
        calls += 1
        if calls % 50 == 0:
            synced(self)

    patch.setattr(RaftJournal, "sync", seldom)
    patch.setattr(RaftJournal, "see", lambda *_: None)


def let_an_emptied_voter_vote(patch: pytest.MonkeyPatch) -> None:
    """Readmit a voter with a wiped disk without probation."""

    def at_once(self: RaftJournal, standing: int) -> None:
        self.standing = LEVEL

    patch.setattr(RaftJournal, "set_standing", at_once)


def take_damage_for_a_torn_write(patch: pytest.MonkeyPatch) -> None:
    """Go on with the batches before the damage."""
    patch.setattr("replication.raft.journal.repaired", lambda *both: (repaired(*both)[0], ""))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mutant", "load", "seeds"),
    [
        (cut_without_conflict, "order", range(50, 60)),  # seeds 53 and 56; 26 and 46 before
        (send_before_sync, "register", range(10)),
        (let_an_emptied_voter_vote, "emptied", range(20)),
        (take_damage_for_a_torn_write, "ruined", range(30)),
    ],
)
def test_the_search_detects_a_disabled_safety_rule(
    monkeypatch: pytest.MonkeyPatch, mutant: Patch, load: str, seeds: range
) -> None:
    mutant(monkeypatch)
    assert any(search(seed, load, is_ours=True).lost for seed in seeds)
