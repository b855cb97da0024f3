"""A node whose log went back: new numbers, refused positions, a halted start (R17)."""

from __future__ import annotations

import pytest

from exchange.engine.build import build_engine
from exchange.model.batches.batch import EventBatch
from exchange.model.command import EpochStarted, Halt
from exchange.model.event import CommandIgnored
from exchange.model.store.histories import (
    BASE_SINCE_NS,
    JUMP,
    Fork,
    StartHistory,
    distance,
    fork_of,
    next_base,
)
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.node.data.forking import ForkDecision

FORKS = [Fork(10, 0, 0, 1001, 0, 0, 1001), Fork(1005, 0, 0, 9001, 0, 0, 9001)]


@pytest.mark.parametrize(
    ("last", "seconds", "base"),
    [
        (7, 60, 15_000_000),
        (7, -60, 7 + JUMP),
        (20_000_000, 60, 20_000_000 + JUMP),
        (7, 40 * 365 * 86_400, 7 + JUMP),
    ],
)
def test_a_history_starts_by_the_clock_unless_that_would_go_back(last, seconds, base):
    assert next_base(last, BASE_SINCE_NS + seconds * 10**9) == base


def test_a_position_names_its_history():
    lost = [fork_of(FORKS, seq) for seq in (10, 11, 999, 1001, 1005, 1006, 9001)]
    assert lost == [None, FORKS[0], FORKS[0], None, None, FORKS[1], None]
    assert [distance(FORKS, after, 9003) for after in (0, 10, 500, 1005, 9003)] == [18, 8, 8, 3, 0]


@pytest.mark.parametrize(
    ("forking", "epoch", "rules", "kinds"),
    [
        (ForkDecision(), 8, 10, [EpochStarted]),
        (ForkDecision(lambda: 1007), 8, 10, [EpochStarted]),
        (ForkDecision(), 1008, 10, [StartHistory, EpochStarted]),
        (ForkDecision(lambda: 1007), 1008, 10, [StartHistory, EpochStarted, Halt]),
        (ForkDecision(lambda: 7), 1008, 10, [StartHistory, EpochStarted]),
        (ForkDecision(lambda: 1007), 1008, 9, [EpochStarted, Halt]),
        (ForkDecision(given_up=2), 8, 10, [StartHistory, EpochStarted]),
    ],
)
def test_only_a_recovery_forks(forking, epoch, rules, kinds):
    commands = forking.first_commands(EpochStarted(epoch, "n1"), 7, rules, [])
    assert [type(command) for command in commands] == kinds


def test_a_generation_is_given_up_once():
    done = [Fork(10, 0, 0, 1001, 0, 0, 1001, given_up=2)]
    assert len(ForkDecision(given_up=2).first_commands(EpochStarted(8, "n1"), 7, 10, done)) == 1


def test_a_fork_in_the_middle_of_an_entry_is_ignored():
    body = encode_command(Halt(0, 0, 0, "r", "op", "why")) + encode_command(StartHistory())
    batch = EventBatch(build_engine("auto").apply(encode_entry(1, 1, 1, 2, body)))
    assert (batch.head.first_seq, batch.fork) == (1, None)
    assert isinstance(batch.events[-1].event, CommandIgnored)
