"""The replicator: what it writes, acknowledges and hands over, with real threads."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from replication import published_log, replicator
from replication.protocol.disaster_recovery import PROMOTE_SILENCE
from replication.protocol.effects import CompareAndSet
from replication.register import OutcomeUnknown, RegisterValue
from storage.errors import DiskFaultError
from storage.segment import read_segment
from tests.replication.log_cluster import LogCluster
from tests.waiting import TIMEOUT_S, until


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[LogCluster]:
    with LogCluster(tmp_path) as made:
        yield made
    faults = {name: node.faults for name, node in made.nodes.items() if node.faults}
    assert not faults, faults


def test_an_entry_is_committed_once_the_standby_has_it_and_dr_follows(cluster: LogCluster) -> None:
    cluster.start()
    primary = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    assert primary.append(b"first")
    assert primary.append(b"second", b"third")
    cluster.until_level(3, "n1", "n2", "dr1")
    for node in cluster.nodes.values():
        until(lambda node=node: node.journal.last_index == 3, "3 entries")  # type: ignore[misc]
        assert [entry for _, entry in node.journal.scan(1)] == [b"first", b"second", b"third"]
    until(lambda: primary.log.may_serve, "a lease")
    other = cluster.nodes["n2" if primary.name == "n1" else "n1"]
    assert not other.append(b"not the primary")
    assert (other.role, other.log.view.primary) == ("standby", primary.name)
    assert primary.log.age_ns == 0
    until(lambda: other.log.age_ns < 200_000_000, "a standby that knows it is up to date")
    assert primary.log.status().register.primary == primary.name


def test_a_primary_that_dies_is_replaced_and_comes_back_with_what_it_acknowledged(
    cluster: LogCluster,
) -> None:
    cluster.start()
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    first.append(b"kept")
    cluster.until_level(1, "n1", "n2")
    cluster.stop(first.name)
    began = cluster.clock.monotonic()
    second = cluster.primary(other_than=first.name)
    assert cluster.clock.monotonic() - began < 3
    assert second.append(b"of the second")
    cluster.until_level(2, second.name, "dr1")
    cluster.start(first.name)
    cluster.until_in_sync("n1", "n2")
    second.append(b"of both")
    cluster.until_level(3, "n1", "n2", "dr1")
    assert list(first.journal.scan(1)) == list(second.journal.scan(1))
    assert any("took over" in what for what in second.memberships)


def test_a_register_voter_problem_raises_an_alarm(cluster: LogCluster) -> None:
    """With one voter on probation, for example, losing another would stop the exchange."""
    cluster.start()
    cluster.until_in_sync("n1", "n2")
    node = cluster.nodes["n2"]
    cluster.register.problem = "it has no vote"
    until(lambda: node.alarms.get("REGISTER_VOTER") == "it has no vote", "the alarm")
    cluster.register.problem = ""
    until(lambda: "REGISTER_VOTER" not in node.alarms, "its end")


def test_a_deposed_primary_clears_its_primary_alarms(cluster: LogCluster) -> None:
    cluster.start()
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    other = "n2" if first.name == "n1" else "n1"
    cluster.register.cut_off.add(first.name)
    cluster.network.cut(first.name, other)
    cluster.network.cut(first.name, "dr1")
    until(lambda: bool(first.alarms), "alarms of a primary that hears nobody")
    cluster.primary(other_than=first.name)
    cluster.register.cut_off.clear()
    cluster.network.heal()
    cluster.until_in_sync("n1", "n2")
    until(lambda: first.role == "standby" and not first.alarms, "a quiet standby")


def test_a_tail_that_was_never_acknowledged_is_in_quarantine(cluster: LogCluster) -> None:
    cluster.start()
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    first.append(b"kept")
    cluster.until_level(1, "n1", "n2")
    other = "n2" if first.name == "n1" else "n1"
    cluster.register.cut_off.add(first.name)
    cluster.network.cut(first.name, other)
    cluster.network.cut(first.name, "dr1")
    first.append(b"alone")
    second = cluster.primary(other_than=first.name)
    assert first.log.committed_index == 1  # it could not acknowledge: the other had promised
    second.append(b"other")
    cluster.until_level(2, second.name)
    until(lambda: not first.log.may_serve, "the lease of the old primary to end")
    cluster.register.cut_off.clear()
    cluster.network.heal()
    cluster.until_in_sync("n1", "n2")
    cluster.until_level(2, "n1", "n2")
    assert [entry for _, entry in first.journal.scan(1)] == [b"kept", b"other"]
    (file,) = (cluster.quarantine / first.name).iterdir()
    assert read_segment(file).entries == ((2, b"alone"),)


def test_a_planned_switch_moves_the_lead_and_keeps_both_in_sync(cluster: LogCluster) -> None:
    cluster.start()
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    first.append(b"before")
    cluster.until_level(1, "n1", "n2")
    other = "n2" if first.name == "n1" else "n1"
    done, text = first.log.ask("transfer", other, "drill").result(TIMEOUT_S)
    assert done, text
    second = cluster.primary(other_than=first.name)
    assert second.name == other
    assert not first.append(b"late")
    assert second.append(b"after")
    cluster.until_level(2, "n1", "n2")
    refused, why = first.log.ask("fence", "n3", "no such node").result(6)
    assert not refused
    assert "does not lead" in why


def test_a_cancelled_operator_request_does_not_stop_the_node(cluster: LogCluster) -> None:
    """The answer arrives after the caller has timed out or pressed Ctrl-C."""
    cluster.start("n1", "n2")
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    other = "n2" if first.name == "n1" else "n1"
    cluster.register.cut_off.add(other)  # the standby refuses, so the switch is not done at once

    async def ask() -> None:
        async with asyncio.timeout(0.2):
            await asyncio.wrap_future(first.log.ask("transfer", other, "drill"))

    with pytest.raises(TimeoutError):
        asyncio.run(ask())
    assert first.log.is_held
    until(lambda: not first.log.is_held, "the end of the switch")
    assert first.append(b"and it goes on")


def test_a_promise_that_cannot_be_stored_stops_the_node_before_it_asks_for_the_lead(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Rule 4: a node must not take over without a durable promise."""
    cluster.start("n1", "n2")
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    standby = cluster.nodes["n2" if first.name == "n1" else "n1"]

    def full(_: int) -> None:
        raise DiskFaultError(Path("log"), "No space left on device")

    on_frame = standby.log.on_frame

    def on_frame_of_a_link(peer: str, generation: int, frame: bytes) -> None:
        with contextlib.suppress(DiskFaultError):  # it ends the thread of that link, no other one
            on_frame(peer, generation, frame)

    hooks = standby.log._hooks._replace(promise=full)  # noqa: SLF001  # a disk that is full by now
    monkeypatch.setattr(standby.log, "_hooks", hooks)
    monkeypatch.setattr(standby.log, "on_frame", on_frame_of_a_link)
    asked = first.log.ask("transfer", standby.name, "drill")
    until(lambda: bool(standby.faults), "the fault")
    with pytest.raises(OutcomeUnknown):
        asked.result(TIMEOUT_S)
    assert cluster.register.value.primary == first.name
    assert [type(fault) for fault in standby.faults] == [DiskFaultError]
    standby.faults.clear()


def test_the_lease_ends_as_soon_as_a_planned_switch_starts(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start("n1", "n2")
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    other = "n2" if first.name == "n1" else "n1"
    journal = cluster.nodes[other].journal
    append, gate = journal.append, threading.Event()

    def wait_and_append(entries: list[tuple[int, bytes]], *, committed: int = 0) -> None:
        assert gate.wait(TIMEOUT_S)
        append(entries, committed=committed)

    assert first.append(b"before")
    cluster.until_level(1, "n1", "n2")
    until(lambda: first.log.may_serve, "a lease")
    monkeypatch.setattr(journal, "append", wait_and_append)
    monkeypatch.setattr(replicator, "TICK_S", TIMEOUT_S)
    time.sleep(0.05)  # the tickers are in their long wait
    assert first.append(b"under way")
    served = first.log.may_serve
    answer = first.log.ask("transfer", other, "drill")
    assert (served, first.log.may_serve) == (True, False)
    assert first.log.is_held
    gate.set()
    done, text = answer.result(TIMEOUT_S)
    assert done, text
    until(lambda: cluster.nodes[other].role == "primary", "the other one leads")


def test_a_follower_gives_its_engine_recent_entries_without_reading_the_disk(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start()
    primary = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    assert primary.append(b"one", b"two", b"three")
    cluster.until_level(3, "n1", "n2")
    other = cluster.nodes["n2" if primary.name == "n1" else "n1"]
    monkeypatch.setattr(other.journal, "scan", None)
    assert list(other.log.scan(1)) == [(1, b"one"), (2, b"two"), (3, b"three")]
    assert list(other.log.scan(2, 3)) == [(2, b"two")]


def test_a_follower_defers_applying_until_it_has_readers_or_loses_the_primary(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(published_log, "APPLY_AFTER_NS", 3_600_000_000_000)
    cluster.start()
    primary = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    other = cluster.nodes["n2" if primary.name == "n1" else "n1"]
    until(lambda: other.role == "standby")
    told: list[int] = []
    # The notification of its new role may still be on its way, with nothing committed.
    other.log.listen(lambda: (index := other.log.committed_index) and told.append(index))
    assert primary.append(b"one")
    assert primary.append(b"two")
    until(lambda: other.log.committed_index == 2, "two entries to be committed")
    began = cluster.clock.monotonic()
    until(lambda: cluster.clock.monotonic() > began + 0.2)
    assert not told
    assert other.log.age_ns > 150_000_000  # and it does not claim to be newer than it is
    other.log.is_read = True
    until(lambda: told == [2], "somebody who reads to be told")
    other.log.is_read = False
    assert primary.append(b"three")
    until(lambda: other.log.committed_index == 3, "a third entry to be committed")
    assert told == [2]
    cluster.stop(primary.name)
    until(lambda: told[:2] == [2, 3], "the engine to be told")


def test_many_entries_are_caught_up_from_the_journal(cluster: LogCluster) -> None:
    cluster.start("n1", "n2")
    primary = cluster.primary()
    for _ in range(20):
        primary.append(*(b"x" * 100_000 for _ in range(10)))
    cluster.until_level(200, primary.name)
    cluster.start("dr1")
    cluster.until_level(200, "dr1")
    dr1 = cluster.nodes["dr1"]
    assert dr1.journal.last_chain_digest == primary.journal.last_chain_digest
    assert dr1.role == "dr"


def test_only_the_newest_queued_register_change_is_submitted(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without a quorum, each call takes longer than the retry interval."""
    cluster.start("n1")
    register = cluster.register.seen_by("n1")
    asked: list[int] = []
    gate = threading.Event()

    def wait_and_lose(expected_version: int, _: RegisterValue) -> bool:
        asked.append(expected_version)
        assert gate.wait(TIMEOUT_S)
        return False

    monkeypatch.setattr(register, "compare_and_set", wait_and_lose)
    errands = cluster.nodes["n1"].log._errands  # noqa: SLF001  # its queue is seen nowhere else
    for number in range(30):
        errands.change(register, CompareAndSet(-1, number, cluster.register.value))
        until(lambda: bool(asked), "the first call")
    gate.set()
    until(lambda: asked == [0, 29], "the newest one alone")


def test_dr_is_promoted_by_hand_only_and_begins_a_generation(cluster: LogCluster) -> None:
    cluster.start()
    primary = cluster.primary()
    primary.append(b"one")
    cluster.until_level(1, "dr1")
    dr1 = cluster.nodes["dr1"]
    done, text = dr1.log.promote_dr().result(TIMEOUT_S)
    assert not done
    assert text.startswith("n1 is alive")
    cluster.stop("n1")
    cluster.stop("n2")
    cluster.clock.advance(PROMOTE_SILENCE / 1e9)
    until(lambda: not dr1.log.why_not_promoted(), "the primary to be silent for long")
    done, text = dr1.log.promote_dr().result(TIMEOUT_S)
    assert done, text
    until(lambda: dr1.role == "primary", "a promoted DR node to lead")
    assert dr1.append(b"of the next generation")
    cluster.until_level(2, "dr1")
    assert dr1.log.register.read().generation == 2


@pytest.mark.parametrize("work", ["note_durable", "delete_prefix"])
def test_a_primary_whose_disk_hangs_between_two_entries_steps_aside(
    cluster: LogCluster, monkeypatch: pytest.MonkeyPatch, work: str
) -> None:
    """The next entry is blocked before it is proposed, so the replica sees nothing unflushed."""
    hangs, goes_on = threading.Event(), threading.Event()

    def hang(*_: int) -> None:
        hangs.set()
        goes_on.wait()

    cluster.start()
    first = cluster.primary()
    cluster.until_in_sync("n1", "n2")
    monkeypatch.setattr(first.journal, work, hang)
    first.append(b"kept")
    with ThreadPoolExecutor(2) as threads:
        try:
            threads.submit(first.log.delete_prefix, 1)
            assert hangs.wait(TIMEOUT_S)
            written = threads.submit(first.append, b"waits")
            second = cluster.primary(other_than=first.name)
            assert not written.result(TIMEOUT_S)
        finally:
            goes_on.set()
    assert list(second.journal.scan(1)) == [(1, b"kept")]
