"""The register of three voters, on real threads: outcomes, watchers, failures, returns."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from replication.raft import journal as raft_journal
from replication.raft.file import MirroredDiskFile
from replication.raft.journal import JournalRefused, RaftJournal, check_journal
from replication.raft.register import RaftRegister
from replication.register import (
    CasOutcome,
    OutcomeUnknown,
    RegisterError,
    RegisterUnavailable,
    RegisterValue,
)
from tests.replication.register_trio import ARBITER, NAMES, Trio, value
from tests.waiting import TIMEOUT_S

Make = Callable[..., Trio]


@pytest.fixture
def make(tmp_path: Path) -> Iterator[Make]:
    """Make a trio that is closed at the end."""
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(contextlib.closing(Trio(tmp_path, **options)))


@pytest.fixture
def trio(make: Make) -> Trio:
    made = make()
    made.start()
    made.wait(lambda: bool(made.leader()))
    return made


def test_a_change_is_seen_by_every_voter(trio: Trio) -> None:
    assert trio.registers["n1"].compare_and_set(0, value(1))
    trio.wait(lambda: all(one.read() == value(1) for one in trio.registers.values()))


@pytest.mark.parametrize("round_", range(3))
def test_exactly_one_concurrent_change_per_version_wins(trio: Trio, round_: int) -> None:
    trio.registers["n1"].wait_ready(10.0)
    won: list[str] = []

    def race(name: str) -> None:
        register = trio.registers[name]
        for version in range(5):
            while register.read().version < version:
                time.sleep(0.001)
            if register.compare_and_set(version, value(version + 1, primary=name)):
                won.append(name)

    threads = [threading.Thread(target=race, args=(name,)) for name in NAMES]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(TIMEOUT_S)
    assert len(won) == 5
    trio.wait(lambda: {one.read().version for one in trio.registers.values()} == {5})
    assert len({one.read().primary for one in trio.registers.values()}) == 1


def test_watchers_hear_every_change_in_order(trio: Trio) -> None:
    heard: dict[str, list[int]] = {name: [] for name in NAMES}
    for name in NAMES:
        trio.registers[name].watch(lambda new, name=name: heard[name].append(new.version))  # type: ignore[misc]
    for version in range(10):
        assert trio.registers[NAMES[version % 3]].compare_and_set(version, value(version + 1)) or (
            pytest.fail("nobody else changes it")
        )
        trio.wait(lambda: all(len(one) == version + 1 for one in heard.values()))  # noqa: B023
    assert all(one == list(range(1, 11)) for one in heard.values())


def test_a_proposal_reports_its_outcome_once(trio: Trio) -> None:
    register = trio.registers["n2"]
    told: list[CasOutcome] = []
    register.propose(0, value(1), told.append)
    register.propose(0, value(1, epoch=9), told.append)
    register.propose(1, value(2), told.append)
    trio.wait(lambda: len(told) == 3)
    assert told == [CasOutcome.WON, CasOutcome.LOST, CasOutcome.WON]


def test_without_a_majority_the_outcome_is_unknown(make: Make) -> None:
    trio = make(outcome_s=0.5)
    trio.start()
    trio.registers["n1"].wait_ready(10.0)
    trio.stop("n2", ARBITER)
    began = trio.clock.monotonic()
    with pytest.raises(OutcomeUnknown, match="majority"):
        trio.fast_forward(trio.registers["n1"].compare_and_set, 0, value(1))
    assert trio.clock.monotonic() - began < 3.0
    with pytest.raises(RegisterUnavailable):
        trio.fast_forward(trio.registers["n1"].read_barrier, 0.2)
    trio.wait(lambda: not trio.registers["n1"].status().healthy)
    trio.start("n2")
    held = trio.registers["n2"].wait_ready(10.0)
    assert held in (RegisterValue("c1"), value(1))  # not hashable


def test_a_cut_off_voter_cannot_change_anything_and_catches_up(make: Make) -> None:
    trio = make(outcome_s=2.0)
    trio.start()
    trio.registers["n1"].wait_ready(10.0)
    for other in ("n2", ARBITER):
        trio.network.cut("n1", other)
    with pytest.raises(OutcomeUnknown):
        trio.fast_forward(
            trio.registers["n1"].compare_and_set, 0, value(1, primary="cut off", epoch=7)
        )
    trio.registers["n2"].wait_ready(10.0)
    assert trio.registers["n2"].compare_and_set(0, value(1, primary="n2"))
    trio.network.heal()
    trio.wait(lambda: trio.registers["n1"].read() == value(1, primary="n2"))
    assert trio.registers["n1"].read_barrier(10.0) == value(1, primary="n2")


def test_a_committed_value_survives_a_restart_of_all(trio: Trio) -> None:
    for version in range(3):
        assert trio.registers["n1"].compare_and_set(version, value(version + 1))
    trio.stop()
    trio.start()
    assert trio.registers["n2"].wait_ready(10.0) == value(3)
    assert not trio.registers["n2"].compare_and_set(0, value(1))
    assert trio.registers["n2"].compare_and_set(3, value(4))


def test_a_restarted_voter_coalesces_replayed_changes(trio: Trio) -> None:
    for version in range(30):
        assert trio.registers["n1"].compare_and_set(version, value(version + 1))
    trio.wait(lambda: trio.registers["n2"].read() == value(30))
    trio.stop("n2")
    heard: list[RegisterValue] = []
    trio.start("n2", watch=heard.append)
    trio.wait(lambda: value(30) in heard)
    assert len(heard) <= 2
    assert trio.registers["n1"].compare_and_set(30, value(31))
    assert trio.registers["n2"].compare_and_set(31, value(32))
    assert heard[-2:] == [value(31), value(32)]


def test_the_arbiter_gets_the_leadership(trio: Trio) -> None:
    trio.registers["n1"].wait_ready(10.0)
    trio.stop(ARBITER)
    trio.wait(lambda: trio.leader() in {"n1", "n2"})
    trio.start(ARBITER)
    trio.wait(lambda: trio.leader() == ARBITER)
    assert trio.registers["n1"].compare_and_set(0, value(1))


def test_losing_a_data_node_needs_no_election(trio: Trio) -> None:
    trio.wait(lambda: trio.leader() == ARBITER)
    term = trio.registers["n2"].status().term
    trio.stop("n1")
    assert trio.registers["n2"].compare_and_set(0, value(1, primary="n2"))
    assert trio.registers["n2"].status().term == term


def test_health_follows_the_majority(trio: Trio) -> None:
    trio.wait(lambda: all(one.status().healthy for one in trio.registers.values()))
    status = trio.registers["n1"].status()
    assert (status.voters, status.problem) == (3, "")
    assert status.leader in NAMES
    assert status.term > 0
    trio.stop("n2")
    trio.skip(1.0)  # longer than a lease: two of three are a majority
    assert trio.registers["n1"].status().healthy
    trio.stop(ARBITER)
    trio.wait(lambda: not trio.registers["n1"].status().healthy)


def test_a_voter_with_an_emptied_disk_catches_up_and_votes_again(trio: Trio) -> None:
    for version in range(3):
        assert trio.registers["n1"].compare_and_set(version, value(version + 1))
    trio.wait(lambda: trio.leader() == ARBITER)
    trio.stop("n2")
    (trio.folder / "n2.log").unlink()
    trio.start("n2")
    trio.wait(lambda: trio.registers["n2"].read() == value(3))
    trio.wait(lambda: not trio.registers["n2"].status().problem)
    trio.stop(ARBITER)
    assert trio.registers["n2"].compare_and_set(3, value(4))


def test_a_voter_with_an_emptied_disk_elects_nobody(trio: Trio) -> None:
    assert trio.registers["n1"].compare_and_set(0, value(1))
    trio.wait(lambda: trio.leader() == ARBITER)
    trio.stop("n2", ARBITER)
    (trio.folder / "n2.log").unlink()
    trio.start("n2")
    trio.wait(lambda: "it has no vote" in trio.registers["n2"].status().problem)
    trio.skip(1.5)  # longer than any election
    assert not trio.registers["n1"].status().healthy  # it stood, and n2 gave it no vote
    trio.start(ARBITER)
    trio.wait(lambda: trio.registers["n2"].read() == value(1))
    trio.wait(lambda: not trio.registers["n2"].status().problem)


def test_a_voter_with_an_old_copy_of_its_journal_elects_nobody(trio: Trio) -> None:
    """A copy from before has forgotten votes and changes that its voter acknowledged."""
    trio.wait(lambda: trio.leader() == ARBITER)
    old = (trio.folder / "n2.log").read_bytes()
    for version in range(3):
        assert trio.registers["n1"].compare_and_set(version, value(version + 1))
    trio.wait(lambda: trio.registers["n2"].read() == value(3))
    trio.stop("n2", "n1")
    for name in ("n2.log", "n2.log.mirror"):
        (trio.folder / name).write_bytes(old)
    trio.start("n2")
    trio.wait(lambda: "an old copy" in trio.registers["n2"].status().problem)
    trio.skip(1.5)  # longer than any election
    assert not trio.registers[ARBITER].status().healthy
    trio.start("n1")
    trio.wait(lambda: trio.registers["n2"].read() == value(3))
    trio.wait(lambda: not trio.registers["n2"].status().problem)


def test_a_voter_of_another_configuration_is_refused(trio: Trio) -> None:
    trio.registers["n1"].wait_ready(10.0)
    transport = trio.registers["n2"]._core._transport
    transport.peers._voters = ("a1", "n1", "n2", "n3")
    trio.network.break_link("n1", "n2")
    trio.wait(lambda: "a1, n1, n2, n3" in trio.registers["n1"].status().problem)


def test_malformed_messages_are_dropped(trio: Trio) -> None:
    trio.registers["n1"].wait_ready(10.0)
    for frame in (b"", b"garbage", b"\x93\x02\x01", bytes(1000)):
        trio.registers["n1"].on_frame("n2", 1, frame)
    trio.wait(lambda: "malformed message" in trio.registers["n1"].status().problem)
    assert trio.registers["n1"].compare_and_set(0, value(1))


def test_a_watcher_that_fails_stops_its_voter_only(trio: Trio) -> None:
    def fails(_: RegisterValue) -> None:
        raise ValueError("a bug in the node")

    trio.registers["n2"].watch(fails)
    assert trio.registers["n1"].compare_and_set(0, value(1))
    trio.wait(lambda: bool(trio.halts))
    assert "a bug in the node" in trio.halts[0]
    status = trio.registers["n2"].status()
    assert not status.healthy
    assert "a bug in the node" in status.problem
    with pytest.raises(OutcomeUnknown):
        trio.registers["n2"].compare_and_set(1, value(2))
    assert trio.registers["n1"].compare_and_set(1, value(2))


def test_a_failing_voter_answers_all_pending_proposals(trio: Trio) -> None:
    """This includes proposals made in the loop iteration that fails."""
    register = trio.registers["n2"]
    told: list[CasOutcome] = []

    def fails() -> None:
        register.propose(0, value(1), told.append)
        raise ValueError("a bug in the voter")

    with register._wake:  # all in one turn
        assert register._put(fails, is_droppable=False)
        register.propose(0, value(1), told.append)
    trio.wait(lambda: len(told) == 2)
    assert told == [CasOutcome.UNKNOWN] * 2


def test_waiting_on_the_registers_thread_is_refused(trio: Trio) -> None:
    raised: list[RegisterError] = []

    def asks(new: RegisterValue) -> None:
        try:
            trio.registers["n1"].compare_and_set(new.version, value(new.version + 1))
        except RegisterError as error:
            raised.append(error)

    trio.registers["n1"].watch(asks)
    assert trio.registers["n1"].compare_and_set(0, value(1))
    trio.wait(lambda: bool(raised))


def flip_a_bit(path: Path) -> None:
    with path.open("r+b") as file:
        byte = file.read(21)[-1]
        file.seek(20)
        file.write(bytes([byte ^ 1]))


def test_damaged_journals_recover_from_mirrors_and_peers(trio: Trio, tmp_path: Path) -> None:
    assert trio.registers["n1"].compare_and_set(0, value(1))
    names = list(trio.registers)
    for name in names:
        trio.stop(name)
        flip_a_bit(tmp_path / f"{name}.log")
    flip_a_bit(tmp_path / "n1.log.mirror")
    assert "checksum is wrong" in check_journal(tmp_path / "n1.log")
    for name in names:
        trio.start(name)
    assert trio.registers["n1"].wait_ready(30) == value(1)
    trio.wait(lambda: not trio.registers["n1"].status().problem)
    for name in names:
        assert check_journal(tmp_path / f"{name}.log") == ""
        assert check_journal(tmp_path / f"{name}.log.damaged")


def test_a_running_voter_rewrites_its_damaged_journal(
    trio: Trio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert trio.registers["n1"].compare_and_set(0, value(1))
    for name in ("n1.log.mirror", "n1.log"):
        flip_a_bit(tmp_path / name)
        assert name in check_journal(tmp_path / "n1.log")
    monkeypatch.setattr("replication.raft.register.SCRUB_S", 0.05)
    trio.wait(lambda: not check_journal(tmp_path / "n1.log"))
    assert trio.registers["n1"].wait_ready(30) == value(1)
    assert not (tmp_path / "n2.log.damaged").exists()


def test_a_journal_of_another_generation_does_not_start(tmp_path: Path, make: Make) -> None:
    RaftJournal(MirroredDiskFile(tmp_path / "n1.log"), cluster=bytes(16), node="n1")._destroy()
    trio = make()
    with pytest.raises(JournalRefused, match="another cluster or generation"):
        trio.start("n1")


def test_a_full_register_refuses_changes_and_says_so(
    make: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(raft_journal, "ENTRIES_MAX", 8)
    trio = make(outcome_s=2.0)
    trio.start()
    held = trio.registers["n1"].wait_ready(10.0)
    for _ in range(4):
        assert trio.registers["n1"].compare_and_set(held.version, value(held.version + 1))
        held = trio.registers["n1"].read()
    trio.wait(lambda: "nearly full" in trio.registers["n1"].status().problem)
    while "is full" not in trio.registers["n1"].status().problem:
        with contextlib.suppress(OutcomeUnknown):
            trio.fast_forward(
                trio.registers["n1"].compare_and_set, held.version, value(held.version + 1)
            )
        held = trio.registers["n1"].read()
    with pytest.raises(OutcomeUnknown, match="no change is possible"):
        trio.fast_forward(
            trio.registers["n1"].compare_and_set, held.version, value(held.version + 1)
        )
    trio.wait(lambda: trio.registers["n2"].read() == held)


def test_close_is_idempotent_and_answers_pending_proposals(make: Make) -> None:
    trio = make()
    trio.start("n1")
    register: RaftRegister = trio.registers["n1"]
    told: list[CasOutcome] = []
    register.propose(0, value(1), told.append)
    register.close()
    assert told == [CasOutcome.UNKNOWN]
    register.propose(0, value(1), told.append)
    assert len(told) == 2
