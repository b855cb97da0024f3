"""The age of a follower under load; a soak run showed one a few entries behind as 90 s old."""

from __future__ import annotations

from replication.staleness import KEPT, StalenessTracker

MS = 1_000_000


def test_the_age_of_a_steadily_lagging_follower_equals_its_lag() -> None:
    fresh, now_ns = StalenessTracker(0), 0
    for turn in range(1, 1_000):  # ten entries each 10 ms, three turns behind
        now_ns = turn * 10 * MS
        fresh.heard(now_ns, turn * 10, max(turn - 3, 0) * 10)
        assert now_ns - fresh.since_ns <= 30 * MS
    fresh.heard(now_ns + MS, 9_990, 9_990)
    assert fresh.since_ns == now_ns + MS


def test_a_stalled_follower_never_understates_its_age() -> None:
    fresh = StalenessTracker(5)
    for turn in range(1, 3 * KEPT):
        fresh.heard(turn * 10 * MS, turn, 0)
        assert fresh.since_ns == 5
    fresh.heard(turn * 10 * MS, turn, KEPT)  # these old samples have been evicted
    assert fresh.since_ns == 5
    half = 2 * KEPT + KEPT // 2
    fresh.heard(turn * 10 * MS, turn, half)
    assert fresh.since_ns == half * 10 * MS


def test_samples_from_before_a_leadership_do_not_increase_the_age() -> None:
    fresh = StalenessTracker(0)
    fresh.heard(10 * MS, 5, 0)
    fresh.since_ns = 900 * MS  # as primary
    fresh.heard(910 * MS, 9, 8)
    assert fresh.since_ns == 900 * MS


def test_samples_close_in_time_are_coalesced() -> None:
    fresh = StalenessTracker(0)
    for index in range(1, 10 * KEPT):
        fresh.heard(100 * MS + index, index, 0)
    fresh.heard(200 * MS, 10 * KEPT, 1)
    assert fresh.since_ns == 100 * MS + 1
