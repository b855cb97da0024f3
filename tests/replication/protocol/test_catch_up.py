"""Follower catch-up from memory, the journal or a snapshot, and divergent logs."""

from __future__ import annotations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.background_io import BackgroundIo
from replication.protocol import effects as e
from replication.protocol import log_stream
from replication.protocol.common_prefix import PrefixSearch
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.log_tail import LogTail
from replication.protocol.messages import Append, Envelope, Probe, SnapshotOffer, Sync
from storage.errors import EntryNotFoundError
from storage.memory import MemoryJournal
from tests.replication.lab import Lab
from tests.replication.log_cluster import NoSnapshots


@given(low=st.integers(0, 50), size=st.integers(0, 2_000), data=st.data())
def test_prefix_search_needs_logarithmically_many_probes(
    low: int, size: int, data: st.DataObject
) -> None:
    high = low + size
    common = data.draw(st.integers(low - 1, high))
    search = PrefixSearch(low, high, data.draw(st.integers(0, 3_000)))
    questions = 0
    while not search.done:
        assert low <= search.asked <= high
        search.answer(search.asked, equal=search.asked <= common)
        questions += 1
    assert search.common == (common if common >= low else None)
    assert questions <= size.bit_length() + 3


def test_a_follower_that_lacks_old_entries_reads_them_from_the_journal() -> None:
    lab = Lab("a", "b").settle()
    entries = lab.write(50)
    lab.kill("b")
    lab.kill("a")
    lab.restart("a")
    lab.run(300)
    lab.restart("b", wiped=True)
    lab.run(600)
    assert lab["b"].entries() == entries
    assert any(isinstance(x, e.ReadEntries) for x in lab["a"].told)
    assert lab.register.in_sync == {"a": 1, "b": 102}


def test_a_follower_before_the_beginning_of_the_log_takes_a_snapshot() -> None:
    lab = Lab("a", "b").settle()
    lab.write(40)
    lab["a"].offer_snapshot(30)
    lab.kill("b")
    lab.run(1_500)
    lab.restart("b", wiped=True)
    lab.run(1_000)
    b = lab["b"]
    assert b.journal.first_index == 31
    assert b.entries() == lab["a"].entries()
    assert b.replica.committed_index == 40
    assert lab.register.in_sync == {"a": 1, "b": 102}
    stored = [x for x in b.told if isinstance(x, e.StoreChunk)]
    assert [x.chunk for x in stored] == [0, 1, 2]


@pytest.mark.parametrize(("chunks", "by_snapshot"), [(1, True), (3, False)])
def test_a_snapshot_is_sent_if_smaller_than_the_missing_entries(
    chunks: int, *, by_snapshot: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Few entries may hold millions of commands; a snapshot may be larger than they are."""
    monkeypatch.setattr(log_stream, "SNAPSHOT_GAP_BYTES", 700)
    monkeypatch.setattr(log_stream, "SNAPSHOT_CHUNK_BYTES", 400)
    lab = Lab("a", "b").settle()
    entries = lab.write(60)  # 13 or 14 bytes each
    assert 700 < sum(map(len, entries[:55])) < 3 * 400
    a = lab["a"]
    facts = SnapshotDescriptor(55, a.journal.chain_digest(55), chunks, b"manifest")
    a.perform(a.replica.on_snapshot(lab.now, facts))
    lab.kill("b")
    lab.run(1_500)
    lab.restart("b", wiped=True)
    lab.run(1_000)
    assert lab["b"].journal.first_index == (56 if by_snapshot else 1)
    assert lab["b"].journal.last_index == 60


def test_the_bytes_of_many_entries_are_guessed_from_a_few() -> None:
    journal = MemoryJournal()
    journal.append([(index, bytes(100 + index % 3)) for index in range(1, 1_001)])
    tail = LogTail(journal)
    assert tail.estimate_bytes(1, 1_000) == pytest.approx(101_000, rel=0.02)
    assert tail.estimate_bytes(5, 5) == 102
    assert tail.estimate_bytes(6, 5) == 0


def test_a_snapshot_that_does_not_verify_is_asked_for_again() -> None:
    lab = Lab("a", "b").settle()
    lab.write(40)
    lab["a"].offer_snapshot(30)
    lab.kill("b")
    lab.run(1_500)
    b = lab["b"]
    b.fail_installs = 1
    lab.restart("b", wiped=True)
    lab.run(3_000)
    assert b.entries() == lab["a"].entries()
    assert len([x for x in b.told if isinstance(x, e.InstallSnapshot)]) == 2


def test_a_snapshot_that_is_gone_is_replaced_by_the_newest() -> None:
    """Simulator seed 69."""
    lab = Lab("a", "b").settle()
    lab.write(40)
    lab["a"].offer_snapshot(20)
    lab["a"].lost_chunks = True
    lab.kill("b")
    lab.run(1_500)
    lab.restart("b", wiped=True)
    lab.run(500)
    assert lab["b"].journal.last_index == 0
    assert "and none is newer" in lab["a"].replica.status(lab.now).alarms["NO_SNAPSHOT_FOR_b"]
    lab["a"].offer_snapshot(35)
    lab["a"].lost_chunks = False
    lab.run(6_000)
    assert "NO_SNAPSHOT_FOR_b" not in lab["a"].replica.status(lab.now).alarms
    assert lab["b"].journal.first_index == 36
    assert lab["b"].journal.last_index == 40


def test_a_snapshot_does_not_replace_a_committed_entry_that_differs() -> None:
    """Rule 6: logs that diverge below the commit index cannot belong to one cluster."""
    lab = Lab("a", "b").settle()
    lab.write(10)
    lab.run(200)
    b = lab["b"]
    assert b.replica.committed_index == 10
    digest = b.journal.last_chain_digest
    body = SnapshotOffer(7, 60_000, b"another log", 3, b"manifest", 3, 10, digest)
    hello = next(x.envelope for x in reversed(lab["a"].told) if isinstance(x, e.SendMessage))
    link = lab.links[frozenset({"a", "b"})]
    b.perform(b.replica.on_message(lab.now, "a", link, msgspec.structs.replace(hello, body=body)))
    assert b.halted == "COMMITTED_ENTRIES_WOULD_BE_CUT"


def test_pruning_keeps_entries_that_a_connected_follower_needs() -> None:
    """Only entries already sent are pruned, and the replica never requests them again."""
    lab = Lab("a", "b", dr=("c",)).settle()
    lab.write(40)
    lab.run(200)
    a = lab["a"].replica
    primary = a._roles.primary  # noqa: SLF001
    assert primary is not None
    assert primary.stream_from == 41
    primary.peers["c"].next_index = 12
    assert a.release_prefix(30) == 12
    lab["a"].journal.delete_prefix(12)
    del primary.peers["c"]
    assert a.release_prefix(30) == 30
    lab["a"].journal.delete_prefix(30)
    lab.write(5)
    lab.run(200)
    assert lab["b"].journal.last_index == 45
    assert lab["b"].journal.first_index == 1


def test_reading_entries_that_were_pruned_meanwhile_is_not_a_fault() -> None:
    """The read returns no entries, so that the follower can be sent a snapshot."""
    lab = Lab("a", "b").settle()
    lab.write(40)
    node = lab["a"]
    told: list[list[e.Effect]] = []
    faults: list[BaseException] = []
    errands = BackgroundIo(
        node.replica,
        node.journal,
        NoSnapshots(),
        lambda give: told.append(give(lab.now)),
        faults.append,
    )
    node.journal.delete_prefix(20)
    errands._read_entries(e.ReadEntries("b", 1, 10, 30, 1_000))  # noqa: SLF001
    assert told == [[]]
    with pytest.raises(EntryNotFoundError):
        errands._read_entries(e.ReadEntries("b", 1, 30, 50, 1_000))  # noqa: SLF001
    errands.stop()


def test_a_stale_sync_truncates_nothing() -> None:
    """Simulator seeds 28 and 54: the follower's log has grown since it told where it ends."""
    lab = Lab("a", "b").settle()
    lab.write(5)
    b = lab["b"]
    link = lab.links[frozenset({"a", "b"})]
    sent = [x.envelope for x in lab["a"].told if isinstance(x, e.SendMessage)]
    frame = next(x for x in reversed(sent) if isinstance(x.body, Append))
    digest = b.journal.chain_digest(3)
    stale = Envelope(frame.cluster, 1, frame.epoch, "a", Sync(77, 3, digest, 3, digest))
    b.told.clear()
    b.perform(b.replica.on_message(lab.now, "a", link, stale))
    assert not any(isinstance(x, e.TruncateLog) for x in b.told)
    assert b.journal.last_index == 5
    lab.run(500)
    lab.write(1)
    assert lab["a"].replica.committed_index == 6


def test_a_follower_stores_no_entry_that_differs_from_the_digest_of_its_append() -> None:
    lab = Lab("a", "b").settle()
    entries = lab.write(2)
    lab["a"].propose(b"as sent")
    sender, receiver, link, frame = lab.queue.pop()
    assert b"as sent" in frame
    lab.queue.append((sender, receiver, link, frame.replace(b"as sent", b"damaged")))

    lab.run(500)

    writes = [x for x in lab["b"].told if isinstance(x, e.WriteEntries)]
    assert [entry for x in writes for _, entry in x.entries] == [*entries, b"as sent"]
    assert lab["a"].replica.committed_index == 3


def test_a_follower_that_abandoned_its_sync_is_synced_again() -> None:
    """Simulator seed 379: back at the same primary in a higher epoch."""
    lab = Lab("a", "b").settle()
    lab.write(3)
    lab.register_up = False
    b = lab["b"]
    b.perform(b.replica.on_register_health(lab.now, healthy=True))
    lab.ask("b", "fence", "a")  # promises a higher epoch; the register does not answer
    lab.run(100)
    lab.register_up = True
    for name in ("a", "b"):
        lab.tell_register(lab[name])
    lab.run(3_000)
    lab.link_all()
    lab.run(3_000)
    leader = lab.primary()
    before = leader.replica.committed_index
    leader.propose(b"goes on")
    lab.run(1_500)
    assert leader.replica.committed_index == before + 1


def test_a_flush_report_from_before_a_truncation_is_ignored() -> None:
    journal = MemoryJournal()
    tail = LogTail(journal)
    tail.push(1, b"one")
    digest = tail.push(2, b"two")
    tail.cut(1)
    assert not tail.flushed(2, digest)
    tail.push(2, b"two")
    assert not tail.flushed(2, digest)  # of the entry before the cut, though the bytes are equal
    tail.was_cut(1)
    assert tail.durable_index == 1
    assert tail.flushed(2, digest)
    assert tail.durable_index == 2


def test_the_tail_refuses_a_gap() -> None:
    tail = LogTail(MemoryJournal())
    with pytest.raises(ValueError, match="1 is next"):
        tail.push(2, b"two")


@pytest.mark.parametrize("pruned", ["a", "b"], ids=["follower", "primary"])
def test_a_prefix_search_restarts_if_its_entry_was_pruned(pruned):
    lab = Lab("a", "b").settle()
    entries = lab.write(10)
    lab.cut("a", "b")
    lab["a"].propose(b"never committed")
    lab.kill("a")
    lab.run(500)
    entries += lab.write(5)
    send, probed = lab.send, []

    def prune_under_the_probe(name, one):
        if isinstance(one.envelope.body, Probe):
            probed.append(one.envelope.body.index)
            lab[pruned].replica.release_prefix(6)
        send(name, one)

    lab.send = prune_under_the_probe
    lab.restart("a")
    lab.run(1_000)

    assert probed[:2] == [0, 5]
    assert lab["a"].entries() == entries


@pytest.mark.parametrize("reconnects", [False, True])
def test_an_ack_of_a_pruned_entry_is_no_difference(reconnects):
    lab = Lab("a", "b", dr=("dr",)).settle()
    entries = lab.write(5)
    lab.run(100)
    lab["dr"].disk_stuck = True
    entries += lab.write(20)
    lab.run(100)

    assert lab["a"].replica.release_prefix(20) == 20
    if reconnects:
        lab.cut("a", "dr")
        lab.link("a", "dr")
    lab.run(300)
    lab["dr"].disk_stuck = False
    lab["dr"].flush()
    entries += lab.write(1)
    lab.run(300)

    assert "LOG_DIFFERS_dr" not in [
        one.name for one in lab["a"].told if isinstance(one, e.SetAlarm)
    ]
    assert lab["dr"].entries() == entries
