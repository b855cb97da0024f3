"""The committer with delayed commits: the in-flight window, role changes and replies."""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterator

import pytest

from exchange.engine.build import build_engine
from exchange.errors import ExchangeError, NotLeader, NotServing, OutcomeUnknown
from exchange.model.batches.batch import Outcome
from exchange.model.command import CreateMember, EpochStarted
from exchange.model.wire.codec import decode_entry_head, encode_command, encode_entry
from exchange.sequencer import applier, committer, writer
from exchange.sequencer.applier import AppliedEntry
from exchange.sequencer.committer import Committer, CommitterCallbacks
from exchange.sequencer.ports import LogView
from exchange.sequencer.sequencer import QueueLimits, Sequencer
from exchange.sequencer.submission import Submission
from replication import log_view
from storage.memory import MemoryJournal
from tests.recorder import START_NS
from tests.waiting import TIMEOUT_S, until


class HeldLog(MemoryJournal):
    """A log whose entries are committed when the test says so."""

    def __init__(self, view: log_view.RoleView) -> None:
        super().__init__()
        self.view = view
        self.held_index = 0
        self.may_serve = True
        self.lease_s = 1.0
        self.age_ns = 0
        self.refuses = self.is_cut_off = False
        self.is_held = self.is_read = False
        self.pause = ""
        self.reports: list[int] = []
        self.flushes = threading.Event()
        self.flushes.set()
        self.on_change: Callable[[], None] = lambda: None

    @property
    def committed_index(self) -> int:
        return self.held_index

    def append(self, entries: object, *, committed: int = 0) -> bool:  # type: ignore[override]
        if self.refuses:
            return False
        assert self.flushes.wait(TIMEOUT_S)
        super().append(entries)  # type: ignore[arg-type]
        return True

    def applied(self, log_index: int, events_digest: bytes) -> None:
        assert len(events_digest) == 16
        self.reports.append(log_index)

    def listen(self, on_change: Callable[[], None]) -> None:
        self.on_change = on_change

    def commit(self, index: int) -> None:
        self.held_index = index
        self.on_change()

    def turn(self, role: str, epoch: int, primary: str = "", since: int = 0) -> None:
        self.view = log_view.RoleView(role, epoch, primary, since)
        self.on_change()


class Clock:
    def now_ns(self) -> int:
        return START_NS


class Rig:
    def __init__(self, view: log_view.RoleView) -> None:
        self.log = HeldLog(view)
        self.delivered: queue.Queue[AppliedEntry] = queue.Queue()
        self.abandoned: queue.Queue[tuple[list[Submission], ExchangeError]] = queue.Queue()
        self.views: queue.Queue[LogView] = queue.Queue()
        self.faults: queue.Queue[BaseException] = queue.Queue()
        self.engine = build_engine("reference")
        self.committer = Committer(
            sequencer=Sequencer(next_index=1, last_ts_ns=0, epoch=0, bounds=QueueLimits()),
            log=self.log,
            engine=self.engine,
            clock=Clock(),
            to=CommitterCallbacks(
                lambda run: [*map(self._deliver, run)],
                lambda submissions, error: self.abandoned.put((submissions, error)),
                self.views.put,
                self.faults.put,
            ),
            first_of_epoch=lambda epoch: _submission(EpochStarted(epoch, "n1")),
        )
        self.committer.start()

    def _deliver(self, applied: AppliedEntry) -> None:
        self.delivered.put(applied)

    def submit(self, number: int) -> None:
        self.committer.submit(_submission(CreateMember(f"m{number}", f"r{number}", "op")))

    def until_written(self, index: int) -> None:
        until(lambda: self.log.last_index >= index, lambda: f"at {self.log.last_index} of {index}")

    def next_index(self) -> int:
        applied = self.delivered.get(timeout=TIMEOUT_S)
        self.committer.release(applied)
        return applied.draft.log_index


def _submission(command: EpochStarted | CreateMember) -> Submission:
    return Submission(encode_command(command), 1, _ignore, _ignore)


def _ignore(_: Outcome | ExchangeError) -> None:
    """Nobody waits: the tests watch the handover."""


@pytest.fixture
def rig() -> Iterator[Rig]:
    made = Rig(log_view.RoleView(log_view.PRIMARY, 4, "n1", 4))
    yield made
    made.log.commit(made.log.last_index)
    made.committer.stop()
    assert made.faults.empty(), made.faults.get()


def test_a_leadership_starts_with_an_epoch_entry_delivered_only_after_commit(
    rig: Rig,
) -> None:
    rig.submit(1)
    rig.until_written(1)
    head = decode_entry_head(rig.log.read(1))
    assert (head.epoch, head.log_index) == (4, 1)
    assert rig.delivered.empty()
    rig.log.commit(1)
    assert rig.next_index() == 1


def test_a_replication_thread_does_not_block_on_an_engine_query(rig: Rig) -> None:
    rig.until_written(1)
    reading, done = threading.Event(), threading.Event()

    def read(_: object) -> None:
        reading.set()
        assert done.wait(TIMEOUT_S)

    reader = threading.Thread(target=rig.committer.query, args=(read,))
    reader.start()
    assert reading.wait(TIMEOUT_S)
    rig.log.commit(1)  # returns although the reader has the engine
    assert rig.delivered.empty()
    done.set()
    reader.join(TIMEOUT_S)
    assert rig.next_index() == 1


def test_an_apply_fault_stops_the_node_without_raising_in_the_caller(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    rig.until_written(1)
    monkeypatch.setattr(rig.engine, "apply", _raise)
    rig.log.commit(1)
    assert isinstance(rig.faults.get(timeout=TIMEOUT_S), RuntimeError)
    with pytest.raises(NotServing):
        rig.submit(1)


def _raise(_: bytes) -> bytes:
    raise RuntimeError("the engine is broken")


def test_uncommitted_entries_are_pipelined_up_to_the_window(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "WINDOW_ENTRIES", 4)
    for number in range(1, 8):
        rig.submit(number)
        rig.until_written(min(number + 1, 4))
    threading.Event().wait(0.05)
    assert rig.log.last_index == 4
    assert rig.delivered.empty()
    rig.log.commit(2)
    assert [rig.next_index(), rig.next_index()] == [1, 2]
    rig.until_written(5)
    rig.log.commit(rig.log.last_index)
    assert rig.next_index() == 3


def test_a_deposed_primary_reports_entries_in_flight_as_outcome_unknown(rig: Rig) -> None:
    rig.submit(1)
    rig.until_written(2)
    rig.log.turn(log_view.STANDBY, 5, "n2")
    lost, error = rig.abandoned.get(timeout=TIMEOUT_S)
    assert isinstance(error, OutcomeUnknown)
    assert len(lost) == 2
    assert rig.committer.pending_commands == 0
    with pytest.raises(NotLeader) as raised:
        rig.submit(2)
    assert (raised.value.leader_id, raised.value.epoch) == ("n2", 5)
    assert rig.views.get(timeout=TIMEOUT_S).role == log_view.STANDBY
    rig.log.commit(2)  # the new primary commits them: applied here, with no caller to answer
    assert [rig.next_index(), rig.next_index()] == [1, 2]


def test_a_refused_append_fails_its_submission_with_not_leader(rig: Rig) -> None:
    rig.until_written(1)
    rig.log.commit(1)
    assert rig.next_index() == 1
    rig.log.refuses = True
    rig.submit(1)
    dropped, error = rig.abandoned.get(timeout=TIMEOUT_S)
    assert len(dropped) == 1
    assert isinstance(error, NotLeader)
    rig.log.turn(log_view.STANDBY, 5, "n2")
    assert rig.committer.pending_commands == 0


def test_an_epoch_increase_within_a_leadership_keeps_entries_in_flight(rig: Rig) -> None:
    rig.submit(1)
    rig.until_written(2)
    rig.log.turn(log_view.PRIMARY, 5, "n1", since=4)
    rig.views.get(timeout=TIMEOUT_S)
    rig.submit(2)
    rig.until_written(3)
    rig.log.commit(3)
    assert [rig.next_index() for _ in range(3)] == [1, 2, 3]
    assert [decode_entry_head(rig.log.read(index)).epoch for index in (1, 2, 3)] == [4, 4, 5]
    assert rig.abandoned.empty()


def test_losing_and_regaining_leadership_unnoticed_abandons_entries_in_flight(rig: Rig) -> None:
    rig.submit(1)
    rig.until_written(2)
    rig.log.turn(log_view.PRIMARY, 9, "n1", since=9)
    lost, error = rig.abandoned.get(timeout=TIMEOUT_S)
    assert (len(lost), type(error)) == (2, OutcomeUnknown)
    rig.until_written(3)
    assert decode_entry_head(rig.log.read(3)).epoch == 9


def test_a_follower_applies_committed_entries_and_leads_from_the_end_of_its_log() -> None:
    rig = Rig(log_view.RoleView(log_view.STANDBY, 4, "n2"))
    with pytest.raises(NotLeader):
        rig.submit(1)
    bodies = [encode_command(EpochStarted(4, "n2"))]
    bodies += [encode_command(CreateMember(f"m{n}", f"r{n}", "op")) for n in range(3)]
    later_ns = START_NS + 5_000_000_000
    for index, body in enumerate(bodies, start=1):
        rig.log.append([(index, encode_entry(index, 4, later_ns + index, 1, body))])
    rig.log.commit(2)
    assert [rig.next_index(), rig.next_index()] == [1, 2]
    rig.log.turn(log_view.PRIMARY, 5, "n1", since=5)
    rig.until_written(5)
    head = decode_entry_head(rig.log.read(5))
    assert (head.epoch, head.ts_ns) == (5, later_ns + 4)
    assert rig.delivered.empty()
    rig.log.commit(5)
    assert [rig.next_index() for _ in range(3)] == [3, 4, 5]
    assert [member.name for member in rig.engine.members()] == ["m0", "m1", "m2"]
    rig.committer.stop()
    assert rig.faults.empty()


def test_the_log_is_told_of_every_entry_that_was_applied() -> None:
    rig = Rig(log_view.RoleView(log_view.STANDBY, 4, "n2"))
    for index in range(1, 8):
        rig.log.append([(index, encode_entry(index, 4, START_NS, 0, b""))])
    rig.log.commit(7)
    assert [rig.next_index() for _ in range(7)][-1] == 7
    rig.committer.stop()
    assert rig.log.reports == [1, 2, 3, 4, 5, 6, 7]


def test_slow_subscribers_apply_backpressure_to_a_follower(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(applier, "UNDELIVERED_ENTRIES", 3)
    rig = Rig(log_view.RoleView(log_view.STANDBY, 4, "n2"))
    for index in range(1, 9):
        rig.log.append([(index, encode_entry(index, 4, START_NS, 0, b""))])
    rig.log.commit(8)
    held = [rig.delivered.get(timeout=TIMEOUT_S) for _ in range(3)]
    threading.Event().wait(0.05)
    assert rig.delivered.empty()
    assert rig.engine.applied_index == 3
    for applied in held:
        rig.committer.release(applied)
    assert [rig.next_index() for _ in range(5)] == [4, 5, 6, 7, 8]
    rig.committer.stop()
    assert rig.faults.empty()


def test_nothing_is_drafted_while_the_leadership_is_handed_over(rig: Rig) -> None:
    rig.until_written(1)
    rig.log.is_held = True
    rig.submit(1)
    rig.log.commit(1)
    assert rig.next_index() == 1
    threading.Event().wait(0.05)
    assert rig.log.last_index == 1
    rig.log.is_held = False
    rig.log.on_change()
    rig.until_written(2)


def test_stopping_gives_up_on_what_is_never_committed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(committer, "STOP_GRACE_S", 0.05)
    rig = Rig(log_view.RoleView(log_view.PRIMARY, 1, "n1", 1))
    rig.submit(1)
    rig.until_written(2)
    rig.committer.stop()
    lost, error = rig.abandoned.get(timeout=TIMEOUT_S)
    assert (len(lost), type(error)) == (2, OutcomeUnknown)
    with pytest.raises(NotServing, match="stopping"):
        rig.submit(2)
    assert rig.faults.empty()
