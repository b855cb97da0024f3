"""Requests for an entry that no peer has become rare."""

from __future__ import annotations

from exchange.node.repair.while_running import FetchBackoff


def test_pauses_double_until_a_peer_or_more_damage_appears():
    backoff = FetchBackoff()
    assert not backoff.take_turn(0, set(), {"n2"})
    asked = [now for now in range(100) if backoff.take_turn(now, {20}, {"n2"})]
    assert asked == [0, 1, 2, 3, 5, 9, 17, 33, 63, 93]
    assert backoff.take_turn(100, {20}, {"n2", "dr"})
    assert backoff.take_turn(100, {20, 30}, {"n2", "dr"})
