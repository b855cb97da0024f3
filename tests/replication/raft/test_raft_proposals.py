"""The register's loop around a scripted Raft core, and the state that its commands change."""

from __future__ import annotations

import math
import threading
from unittest import mock

import msgspec
import pytest

from replication.raft import register as register_module
from replication.raft import state as state_module
from replication.raft.register import RaftRegister, RaftSettings
from replication.raft.state import RegisterCommand, RegisterState, pack_change, unpack_change
from replication.register import CasOutcome, RegisterValue
from tests.replication.raft_cluster import Disk


def value(version):
    return RegisterValue("c1", version=version)


def command(number, version, origin="a", boot=7):
    new = value(version) if version else None
    return pack_change(RegisterCommand(origin, boot, number, version - 1, new))


class Voter:
    """Voter a. `run` is its thread, and each tick of the core performs one step of a script."""

    def __init__(self, monkeypatch):
        self.now, self.outcomes, self.halts = 100.0, [], []
        self.core = mock.Mock(leader="b", term=1, problems=[], applied_index=0)
        self.core.due_s.return_value = self.core.age_s.return_value = 0.5
        self.wake, self.links, self.threads = mock.MagicMock(), mock.Mock(), {}
        self.wake.__exit__.return_value = False
        make_core = mock.Mock(return_value=self.core)
        fake = mock.Mock(Event=threading.Event, Condition=lambda: self.wake, Thread=self._thread)
        monkeypatch.setattr(register_module, "threading", fake)
        monkeypatch.setattr(register_module, "time", mock.Mock(monotonic=lambda: self.now))
        monkeypatch.setattr(register_module, "RaftCore", make_core)
        settings = RaftSettings("a", ("a", "b", "c"), value(0), boot=7)
        self.register = RaftRegister(settings, self.links, Disk(), on_halt=self.halts.append)
        self.apply = make_core.call_args.kwargs["apply"]
        self.is_command = make_core.call_args.kwargs["is_command"]

    def _thread(self, target, name, **_):
        self.threads[name] = target
        return mock.Mock(start=target if name == "register-halt" else lambda: None)

    def run(self, *steps):
        """A step is a function or the time of the next turn. One more turn closes the voter."""
        script = iter([*steps, self.register.close])

        def tick():
            step = next(script)
            if callable(step):
                step()
            else:
                self.now = step

        self.core.tick.side_effect = tick
        self.threads["register"]()

    def propose(self, version, **options):
        self.register.propose(version - 1, value(version), self.outcomes.append, **options)

    def submitted(self):
        return [unpack_change(call.args[0]).value.version for call in self.core.submit.mock_calls]


@pytest.fixture
def voter(monkeypatch):
    return Voter(monkeypatch)


def test_proposals_are_sent_one_at_a_time_and_again_until_their_deadline(voter):
    voter.propose(1, timeout_s=1)
    voter.propose(2)
    voter.run(100.05, 100.125, 101, 101.01)
    assert (voter.submitted(), voter.outcomes) == ([1, 1, 1, 2], [CasOutcome.UNKNOWN] * 2)
    assert (voter.halts, voter.links.stop.called, voter.core.close.called) == ([], True, True)


def test_only_this_process_own_command_decides_its_proposal(voter):
    voter.propose(1)
    voter.register.watch(voter.outcomes.append)
    for foreign in (command(1, 0, origin="b"), command(1, 0, boot=6), command(0, 0)):
        voter.apply(foreign)
    assert voter.outcomes == []
    voter.apply(command(1, 1))
    voter.apply(command(1, 1))
    assert voter.outcomes == [value(1), CasOutcome.WON]


def test_of_the_changes_replayed_in_one_tick_only_the_last_is_reported(voter):
    voter.core.applied_index = -1
    voter.register.watch(voter.outcomes.append)
    voter.run(lambda: [voter.apply(command(version, version)) for version in (1, 2)])
    assert voter.outcomes == [value(2)]


@pytest.mark.parametrize(
    ("due_s", "has_proposal", "waits"),
    [(0.5, False, [0.1, 0.1]), (0.0, False, [0.001, 0.001]), (0.5, True, [0.02])],
)
def test_the_loop_sleeps_until_raft_is_due_and_not_after_a_call(voter, due_s, has_proposal, waits):
    voter.core.due_s.return_value = due_s
    if has_proposal:
        voter.propose(1)
    voter.run(100)
    assert [call.args[0] for call in voter.wake.wait.mock_calls] == waits
    assert (voter.wake.notify.called, voter.wake.notify_all.called) == (has_proposal, True)


def test_a_full_inbox_drops_frames_but_no_link_event(voter, monkeypatch):
    monkeypatch.setattr(register_module, "INBOX_MAX", 2)
    for frame in (b"1", b"2", b"3"):
        voter.register.on_frame("b", 1, frame)
    voter.register.on_down("b", 1, "closed")
    voter.register.on_up("b", 2)
    voter.run(100)
    assert [call for call in voter.core.mock_calls if call[0].startswith("on_")] == [
        mock.call.on_frame("b", b"1"),
        mock.call.on_frame("b", b"2"),
        mock.call.on_down("b"),
        mock.call.on_up("b"),
    ]
    assert (voter.wake.notify.call_count, voter.wake.wait.call_count) == (4, 1)


@pytest.mark.parametrize(
    ("age_s", "healthy", "age_ns"),
    [
        (0.5, True, 500_000_000),
        (0.6, False, 600_000_000),
        (1e10, False, 2**62),
        (math.inf, False, 2**62),
    ],
)
def test_the_register_is_healthy_while_a_leader_was_heard_recently(voter, age_s, healthy, age_ns):
    assert not voter.register.status().healthy
    voter.core.age_s.return_value = age_s
    voter.run()
    assert (voter.register.status().healthy, voter.register.status().age_ns) == (healthy, age_ns)


def test_the_journal_is_scrubbed_once_a_minute(voter, monkeypatch):
    scrubbed = []
    monkeypatch.setattr(register_module.RaftJournal, "scrub", lambda _: scrubbed.append(voter.now))
    voter.run(159, 160, 219, 220)
    assert scrubbed == [160, 220]


def test_a_voter_that_fails_closes_its_links_and_journal_and_answers_every_proposal(voter):
    voter.propose(1)
    voter.run(100, mock.Mock(side_effect=OSError("no space")))
    voter.propose(2)
    assert (voter.halts, voter.outcomes) == (
        ["register voter stopped: no space"],
        [CasOutcome.UNKNOWN] * 2,
    )
    assert (voter.links.stop.called, voter.core.close.called) == (True, True)
    assert not voter.register.status().healthy


def test_a_command_must_be_readable_short_and_from_its_sender(voter, monkeypatch):
    cases = [("", command(1, 1)), ("a", command(1, 1)), ("b", command(1, 1)), ("", b"rubbish")]
    monkeypatch.setattr(state_module, "COMMAND_BYTES_MAX", len(command(1, 1)))
    assert [voter.is_command(*case) for case in cases] == [True, True, False, False]
    with pytest.raises(msgspec.DecodeError, match="at most"):
        unpack_change(command(1, 1, origin="ab"))


def test_a_command_is_applied_once_per_process_and_only_a_win_is_a_change():
    state = RegisterState(value(0))
    results = [
        state.apply(one)
        for one in (
            command(0, 0, boot=0),
            command(2, 1),
            command(2, 2),
            command(1, 2),
            command(1, 1, boot=8),
        )
    ]
    assert [result and (result.outcome.value, result.is_changed) for result in results] == [
        ("won", False), ("won", True), None, None, ("lost", False),
    ]  # fmt: skip
