"""The log writer: ordering, merged flushes, exclusive access and faults."""

from __future__ import annotations

import queue
import threading
from collections.abc import Sequence
from pathlib import Path
from unittest import mock

from replication.log_writer import LogWriter
from replication.protocol.effects import WriteEntries
from storage.errors import DiskFaultError
from storage.memory import MemoryJournal
from tests.waiting import TIMEOUT_S, until


class GatedJournal(MemoryJournal):
    """Counts its writes; each waits for the gate."""

    def __init__(self) -> None:
        super().__init__()
        self.gate = threading.Event()
        self.writes: list[list[int]] = []

    def append(self, entries: Sequence[tuple[int, bytes]], *, committed: int = 0) -> None:
        assert self.gate.wait(TIMEOUT_S)
        self.writes.append([index for index, _ in entries])
        super().append(entries, committed=committed)


def _one(index: int, committed: int = 0) -> WriteEntries:
    return WriteEntries([(index, b"%d" % index)], committed)


def test_queued_appends_share_a_flush_and_other_work_stays_in_order() -> None:
    journal = GatedJournal()
    told: queue.Queue[tuple[int, bytes]] = queue.Queue()
    trail: list[int] = []
    faults: list[BaseException] = []
    writer = LogWriter(journal, lambda index, digest: told.put((index, digest)), faults.append)
    writer.start()
    writer.put(_one(1))
    until(lambda: not writer._queue, "the first write to begin")  # noqa: SLF001 - a seam of time
    for index in (2, 3, 4):
        writer.put(_one(index, committed=index - 1))
    writer.put(lambda: trail.append(journal.last_index))
    writer.put(_one(5))
    journal.gate.set()
    writer.stop()
    assert journal.writes == [[1], [2, 3, 4], [5]]
    assert trail == [4]
    assert [told.get(timeout=5)[0] for _ in range(3)] == [1, 4, 5]
    assert journal.committed_index == 3
    assert not faults


def test_hold_waits_for_queued_writes_and_blocks_new_ones() -> None:
    journal = GatedJournal()
    writer = LogWriter(journal, lambda _, __: None, _raise)
    writer.start()
    writer.put(_one(1))
    assert not writer.hold(lambda: False)
    journal.gate.set()
    assert writer.hold(lambda: True)
    assert journal.last_index == 1
    writer.put(_one(2))
    threading.Event().wait(0.05)
    assert journal.last_index == 1
    writer.let_go()
    until(lambda: journal.last_index == 2, "the write that was kept still")
    writer.stop()


def test_work_queued_during_hold_does_not_deadlock() -> None:
    writer = LogWriter(GatedJournal(), lambda _, __: None, _raise)
    began = threading.Event()
    stuck: list[bool] = []

    def wait_for_the_other() -> None:  # as an installation does, which closes the market
        began.set()
        other.join(TIMEOUT_S)
        stuck.append(other.is_alive())

    def hold_a_moment() -> None:
        if writer.hold(lambda: not began.is_set()):
            writer.let_go()

    class Wake(threading.Condition):
        """Queues work the moment the lock is released after `hold` saw an empty queue."""

        has_put = False

        def __exit__(self, *error: object) -> None:
            super().__exit__(*error)  # type: ignore[arg-type]
            if threading.current_thread() is other and not self.has_put:
                self.has_put = True
                writer.put(wait_for_the_other)
                began.wait(0.2)

    vars(writer).update(dict.fromkeys(("_lock", "_wake"), Wake()))  # forces the race
    writer.start()
    other = threading.Thread(target=hold_a_moment)
    other.start()
    until(lambda: bool(stuck), "the other work to end")
    assert stuck == [False]
    writer.stop()


def test_a_fault_is_reported_once_and_stops_the_writer() -> None:
    class Failing(MemoryJournal):
        def append(self, entries: Sequence[tuple[int, bytes]], *, committed: int = 0) -> None:
            raise DiskFaultError(Path("log"), "no space left")

    faults: list[BaseException] = []
    told: list[int] = []
    writer = LogWriter(Failing(), lambda index, _: told.append(index), faults.append)
    writer.start()
    writer.put(_one(1))
    writer.put(_one(2))
    until(lambda: bool(faults), "a fault")
    assert not writer.hold(lambda: True)
    writer.stop()
    assert [type(error) for error in faults] == [DiskFaultError]
    assert not told


def _raise(error: BaseException) -> None:
    raise error


def test_an_entry_is_noted_as_durable_once_when_no_other_follows() -> None:
    """The marker costs as much as all other work between the flush and the acknowledgement."""
    trail: list[str] = []
    journal = MemoryJournal()
    writer = LogWriter(journal, lambda _, __: trail.append("told"), _raise)
    with mock.patch.object(journal, "note_durable") as note:
        note.side_effect = lambda: trail.append("noted")
        writer.start()
        for index in (1, 2):
            writer.put(_one(index))
            until(lambda count=index: len(trail) == count, "the flush")
            writer.on_tick()
        for _ in range(3):
            writer.on_tick()
        writer.stop()
    assert trail == ["told", "told", "noted"]


def test_hold_can_be_used_as_a_try_lock() -> None:
    journal = GatedJournal()
    writer = LogWriter(journal, lambda _, __: None, _raise)
    writer.start()
    assert writer.hold(lambda: False)
    assert not writer.hold(lambda: False)
    writer.let_go()
    writer.put(_one(1))
    assert not writer.hold(lambda: False)
    journal.gate.set()
    assert writer.hold(lambda: True)
    writer.let_go()
    writer.stop()
    assert not writer.hold(lambda: False)


def test_merged_appends_keep_to_the_size_limit_and_the_highest_commit_index():
    journal = GatedJournal()
    journal.gate.set()
    writer = LogWriter(journal, lambda _, __: None, _raise)
    assert (writer.has_queued, writer.is_waited_for) == (False, False)
    for index, committed in [(1, 0), (2, 2), (3, 1), (4, 0)]:
        writer.put(_one(index, committed))
    assert writer.has_queued
    waiting = []
    assert not writer.hold(lambda: waiting.append(writer.is_waited_for))
    assert (waiting, writer.is_waited_for) == ([True], False)
    with mock.patch("replication.log_writer.JOIN_BYTES_MAX", 3):
        writer.start()
        writer.stop()
    assert (journal.writes, journal.committed_index) == ([[1, 2, 3], [4]], 2)
    assert not writer.hold(lambda: True)
