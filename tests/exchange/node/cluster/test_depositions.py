"""The last change of primary, as derived from the log and from the register's history."""

from __future__ import annotations

import asyncio
import threading

import pytest

from exchange.model.command import EpochStarted
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.node.cluster import depositions
from exchange.node.cluster.depositions import DepositionFinder, merge, recent_starts
from exchange.rpc.ports import Deposition
from replication.absent_register import AbsentRegister
from replication.raft.state import PrimaryChange, RegisterCommand, RegisterState, pack_change
from replication.register import RegisterValue
from storage.memory import MemoryJournal
from tests.recorder import buy

NO_VOTE = AbsentRegister(RegisterValue("c1"))
ENTRIES_PER_EPOCH = 5


def journal_of(*leaderships: tuple[str, int]) -> MemoryJournal:
    """Five entries per epoch, each stamped with its index. Node "" raises the epoch only."""
    journal = MemoryJournal()
    order = buy(1, "a", 1, 1)
    for node, epoch in leaderships:
        first = EpochStarted(epoch, node) if node else order
        for command in [first, *[order] * (ENTRIES_PER_EPOCH - 1)]:
            index = journal.last_index + 1
            journal.append([(index, encode_entry(index, epoch, index, 1, encode_command(command)))])
    return journal


@pytest.mark.parametrize(
    ("leaderships", "expected"),
    [
        ([], None),
        ([("n1", 1)], None),
        ([("n1", 1), ("n1", 2)], None),
        ([("n1", 1), ("n2", 2)], Deposition("n1", 2, "n2", 6)),
        ([("n1", 1), ("n2", 2), ("n1", 5)], Deposition("n2", 5, "n1", 11)),
        ([("n1", 1), ("n2", 2), ("n2", 3), ("n2", 4)], Deposition("n1", 2, "n2", 6)),
        ([("n1", 1), ("", 2), ("n2", 3), ("", 4)], Deposition("n1", 3, "n2", 11)),
    ],
)
def test_the_log_shows_a_change_of_primary_and_no_restart(leaderships, expected):
    journal = journal_of(*leaderships)

    assert merge(None, recent_starts(journal, journal.last_index)) == expected


@pytest.mark.parametrize(("first_kept", "time_ns"), [(1, 6), (3, 6), (6, 6), (7, 0)])
def test_the_register_names_a_primary_whose_entries_were_pruned(first_kept, time_ns):
    journal = journal_of(("n1", 1), ("n2", 2), ("n2", 3))
    journal.delete_prefix(first_kept)
    registered = Deposition("n1", 2, "n2", is_planned=True)

    merged = merge(registered, recent_starts(journal, journal.last_index))

    assert merged == registered._replace(time_ns=time_ns)


def test_the_newer_source_wins():
    starts = recent_starts(journal_of(("n1", 1), ("n2", 4)), 10)
    newer = Deposition("n2", 5, "n1", is_planned=False)

    assert merge(newer, starts) == newer
    assert merge(newer._replace(epoch=1), starts) == Deposition("n1", 4, "n2", 6)


async def test_an_entry_counts_only_once_it_is_applied(monkeypatch):
    monkeypatch.setattr(depositions, "SEARCH_WAIT_S", 60)
    finder = DepositionFinder(journal_of(("n1", 1), ("n2", 2)), NO_VOTE)

    assert await finder.last(epoch=2, applied_index=5) is None
    assert await finder.last(epoch=2, applied_index=6) == Deposition("n1", 2, "n2", 6)


async def test_a_hung_disk_does_not_hang_the_status(monkeypatch):
    monkeypatch.setattr(depositions, "SEARCH_WAIT_S", 0.01)
    journal = journal_of(("n1", 1), ("n2", 2))
    disk_works = threading.Event()
    read = journal.read
    monkeypatch.setattr(journal, "read", lambda index: disk_works.wait(60) and read(index))
    finder = DepositionFinder(journal, NO_VOTE)

    assert await asyncio.wait_for(finder.last(2, 10), 30) is None
    disk_works.set()
    await finder.close()
    assert await finder.last(2, 10) == Deposition("n1", 2, "n2", 6)


async def test_a_damaged_entry_is_logged_once_and_the_status_answers(monkeypatch, caplog):
    monkeypatch.setattr(depositions, "SEARCH_WAIT_S", 60)
    journal = journal_of(("n1", 1))
    journal.append([(6, b"damaged")])
    finder = DepositionFinder(journal, NO_VOTE)

    assert [await finder.last(2, 6), await finder.last(2, 6)] == [None, None]
    assert caplog.text.count("cannot search the log") == 1


def test_the_register_remembers_who_lost_the_lead_and_whether_it_was_planned():
    state = RegisterState(RegisterValue("c1"))

    def change(epoch, primary, *in_sync, is_late=False):
        version = state.value.version - is_late
        members = dict.fromkeys(in_sync, 1)
        value = RegisterValue("c1", 1, version + 1, epoch, primary, members)
        state.apply(pack_change(RegisterCommand(primary, 1, epoch, version, value)))
        return state.last_primary_change

    assert change(1, "n1", "n1", "n2") is None
    assert change(2, "n2", "n2") == PrimaryChange("n1", "n2", 2, is_planned=False)
    assert change(3, "n2", "n1", "n2") == PrimaryChange("n1", "n2", 2, is_planned=False)
    assert change(4, "n1", "n1", "n2") == PrimaryChange("n2", "n1", 4, is_planned=True)
    assert change(5, "n2", "n2", is_late=True) == PrimaryChange("n2", "n1", 4, is_planned=True)
