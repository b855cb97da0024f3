"""When a snapshot falls due: where it makes the next start shorter."""

from __future__ import annotations

from exchange.engine.port import NATIVE, REFERENCE
from exchange.node.market.snapshot_pace import (
    BUSY_COMMANDS,
    COMMAND_BYTES,
    MANY_ENTRIES,
    SMALL_BYTES,
    SnapshotPace,
    usual_commands,
)
from exchange.sequencer.recovery import RecoveryReport

MIB = 1 << 20


def within_day(pace: SnapshotPace, commands: int, size: int = 1) -> bool:
    return pace.is_due_after(commands, size, ends_day=False)


def test_small_snapshots_fall_due_by_commands_alone() -> None:
    pace = SnapshotPace(10)
    pace.stored(SMALL_BYTES)
    assert [within_day(pace, 4) for _ in range(6)] == [False, False, True] * 2


def test_a_large_one_waits_until_the_log_after_it_is_as_large() -> None:
    pace = SnapshotPace(10)
    pace.stored(SMALL_BYTES + 3 * MIB)
    assert [within_day(pace, 10, MIB) for _ in range(4)] == [False, False, True, False]


def test_all_snapshots_of_a_growing_day_cost_no_more_than_a_few_times_its_log() -> None:
    # Each order leaves as many bytes in the state as in the log: the state grows with the day.
    pace = SnapshotPace(10)
    log_bytes = written = 0
    for _ in range(10_000):
        log_bytes += MIB
        if within_day(pace, 10, MIB):
            pace.stored(log_bytes)
            written += log_bytes
    assert log_bytes < written < 3 * log_bytes


def test_a_busy_day_that_ends_leaves_a_snapshot_whatever_the_last_one_had() -> None:
    for pace, busy in (SnapshotPace(10), 10), (SnapshotPace(0), BUSY_COMMANDS):
        pace.stored(SMALL_BYTES + 99 * MIB)
        assert not within_day(pace, busy)
        assert pace.is_due_after(1, 1, ends_day=True)
        assert not pace.is_due_after(busy - 1, 1, ends_day=True), "an idle day needs none"


def test_each_day_leaves_a_snapshot_where_old_entries_are_to_go() -> None:
    """A quiet node had none for weeks: its `[retention]` removed nothing, without a word."""
    pace = SnapshotPace(0, each_day=True)
    assert not within_day(pace, 10)
    assert [pace.is_due_after(1, 1, ends_day=True) for _ in range(2)] == [True, True]


def test_one_that_was_asked_for_begins_the_count_anew() -> None:
    pace = SnapshotPace(10)
    within_day(pace, 9)
    pace.begin()
    assert not within_day(pace, 9)
    assert within_day(pace, 1)


def test_what_a_start_has_replayed_counts() -> None:
    # Or a node that is started again and again would replay more each time.
    recovered = RecoveryReport(
        snapshot_index=1,
        snapshot_bytes=SMALL_BYTES + 3 * MIB,
        last_index=9,
        replayed_entries=8,
        replayed_commands=8,
        replayed_bytes=2 * MIB,
        seconds=0.1,
    )
    pace = SnapshotPace(10, recovered)
    assert not within_day(pace, 2, MIB - 1)
    assert within_day(pace, 1, 1)


def test_only_the_engine_that_replays_slowly_takes_them_for_commands_alone() -> None:
    assert usual_commands(REFERENCE) == BUSY_COMMANDS
    native = SnapshotPace(usual_commands(NATIVE))
    assert not within_day(native, 1000 * BUSY_COMMANDS, 99 * SMALL_BYTES)
    assert not any(within_day(native, 100) for _ in range(2 * MANY_ENTRIES))


def test_a_quiet_market_is_not_replayed_for_minutes() -> None:
    """An order an entry; later ones come more seldom, for the state of the day grows."""
    pace, state_bytes = SnapshotPace(0), 0
    due = []
    for number in range(1, 20 * MANY_ENTRIES):
        state_bytes += COMMAND_BYTES
        if within_day(pace, 1, 110):
            pace.stored(state_bytes)
            due.append(number)
    apart = [after - before for before, after in zip([0, *due], due, strict=False)]
    assert apart[0] == MANY_ENTRIES
    assert apart == sorted(apart)
    assert apart[-1] < due[-1] / 7
