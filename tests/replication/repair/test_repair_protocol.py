"""Repair requests and their answers, the link that carries them, and exports of segments."""

from __future__ import annotations

from types import SimpleNamespace
from unittest import mock

import msgspec
import pytest

from replication.links.frames import FrameError
from replication.repair import copies, link, segment_exports
from replication.repair.copies import (
    RepairReply,
    RepairRequest,
    SegmentPart,
    answer,
    copy_snapshot,
    repair_from,
)
from storage.archive_copy import MissingRange
from storage.errors import CorruptionError
from storage.log_records import LogRecord
from storage.snapshot_layout import CHUNK_BYTES, SnapshotInfo, encode_manifest
from tests.replication.inline_executor import InlineExecutor
from tests.replication.lone_node import digest_at, entry

INFO = SnapshotInfo(5, bytes(16), b"", 1, CHUNK_BYTES + 1, bytes(16), "engine")
DAMAGE = CorruptionError("", "", "", what="damaged", action="")
WANTED = MissingRange(1, 12, bytes(16))


class Log:
    """Entries 1 to 6, but for the damaged ones."""

    def __init__(self, *damaged):
        self.damaged = set(damaged)

    def sound_record(self, index):
        is_sound = 1 <= index <= 6 and index not in self.damaged
        return LogRecord(digest_at(index), entry(index)) if is_sound else None

    def patch(self, records):
        self.damaged -= set(records)


@pytest.mark.parametrize(("limit", "count"), [(20, 3), (21, 4)])
def test_an_answer_ends_with_the_entry_that_reaches_its_size(monkeypatch, limit, count):
    monkeypatch.setattr(copies, "ANSWER_BYTES", limit)
    log = Log(2)
    reply = answer(log, mock.Mock(), RepairRequest([1, 2, 3, 4, 5]), leads=7)
    assert reply == RepairReply([log.sound_record(index + 1) for index in range(count)], 7)


def test_a_node_without_a_log_serves_its_snapshots_but_no_segment():
    store = mock.Mock(list=lambda: [INFO], **{"read_chunk.side_effect": [b"data", DAMAGE]})
    assert answer(None, store, RepairRequest([1])) == RepairReply([None])
    assert answer(None, store, RepairRequest([]), 7) == RepairReply([], 7, [encode_manifest(INFO)])
    chunks = [answer(None, store, RepairRequest([], (5, 0))).chunk for _ in range(2)]
    assert chunks == [b"data", b""]
    reply = answer(None, store, RepairRequest([], segment=(WANTED, 0)))
    assert reply.segment.problem == "it is under repair"


@pytest.mark.parametrize(
    ("answer_bytes", "requests"), [(99, [[5, 4], [3, 1]]), (1, [[5, 4], [4, 3], [3, 1], [1]])]
)
def test_damaged_entries_are_asked_for_in_batches_from_the_end(monkeypatch, answer_bytes, requests):
    monkeypatch.setattr(copies, "WANTED_MAX", 2)
    monkeypatch.setattr(copies, "ANSWER_BYTES", answer_bytes)
    ask = mock.Mock(side_effect=lambda want: answer(Log(), None, want))
    assert repair_from(Log(1, 3, 4, 5), ask) == (4, True)
    assert [call.args[0].indexes for call in ask.mock_calls] == requests


@pytest.mark.parametrize(
    ("reply", "has_answered"),
    [(None, False), (RepairReply([]), False), (RepairReply([None]), True)],
)
def test_a_peer_without_a_copy_has_still_answered(reply, has_answered):
    assert repair_from(Log(3), mock.Mock(side_effect=[reply])) == (0, has_answered)


@pytest.mark.parametrize(
    ("second", "error", "is_copied"),
    [(b"two", None, True), (b"two", DAMAGE, False), (b"", None, False), (None, None, False)],
)
def test_a_snapshot_is_copied_only_whole_and_verified(second, error, is_copied):
    store = mock.Mock(**{"adopt.side_effect": error})
    chunks = {(5, 0): b"one", (5, 1): second}

    def ask(want):
        return None if chunks[want.chunk] is None else RepairReply([], chunk=chunks[want.chunk])

    assert copy_snapshot(store, ask, encode_manifest(INFO)) == is_copied
    stored = [call.args for call in store.put_chunk.mock_calls]
    assert stored == [(*place, data) for place, data in chunks.items() if data]


def frame(number, body):
    return msgspec.msgpack.encode((number, body))


@pytest.fixture
def repair(monkeypatch):
    monkeypatch.setattr(link, "ANSWER_TIMEOUT_S", 0)
    links = mock.Mock(peers=lambda: ["b", "c"])
    return link.RepairLink(links, lambda _, want: RepairReply([], *want.indexes)), links


def test_a_request_is_answered_under_its_number_and_rubbish_is_refused(repair):
    handler, links = repair
    handler.on_frame("b", 1, frame(9, RepairRequest([4])))
    links.send.assert_called_once_with("b", frame(9, RepairReply([], 4)))
    for wrong in (b"rubbish", frame(9, RepairRequest([0])), frame(9, RepairRequest([1] * 257))):
        with pytest.raises(FrameError, match="not a repair message"):
            handler.on_frame("b", 1, wrong)


@pytest.mark.parametrize(
    ("events", "leads"),
    [
        (["stale", "other-peer", "reply", "again"], 3),
        (["down", "reply"], None),
        (["stale"], None),
        (["reply", "unsent"], None),
    ],
    ids=str,
)
def test_only_the_first_reply_to_the_newest_request_counts(repair, events, leads):
    handler, links = repair
    numbers = []

    def send(_, request):
        numbers.append(msgspec.msgpack.decode(request)[0])
        for event in events if len(numbers) == 2 else []:
            if event == "down":
                handler.on_down("b", 1, "closed")
            number = numbers[0 if event == "stale" else 1]
            reply = RepairReply([], 3 if event == "reply" else 0)
            handler.on_frame("c" if event == "other-peer" else "b", 1, frame(number, reply))
        return "unsent" not in events

    links.send = send
    ask = handler.peers()["b"]
    assert ask(RepairRequest([])) is None
    reply = ask(RepairRequest([]))
    assert (reply and reply.leads) == leads


@pytest.fixture
def exports(tmp_path, monkeypatch):
    """A node with entries 3 to 5 in its archive and 10 to 20 in its log."""
    pool, child = InlineExecutor(), mock.Mock(**{"run.return_value": b"12345678"})
    monkeypatch.setattr(segment_exports, "ThreadPoolExecutor", pool)
    monkeypatch.setattr(segment_exports, "ArchiveChild", lambda *_: child)
    monkeypatch.setattr(segment_exports, "PART_BYTES", 4)
    for name in ("log-1-1.gz", "log-3-5.gz"):
        (tmp_path / name).touch()
    journal = SimpleNamespace(first_index=10, last_index=20)
    data = SimpleNamespace(
        path=tmp_path, note_page_damage=pytest.fail, archive_path=tmp_path, journal=journal, meta={}
    )
    server = segment_exports.SegmentExports(data)
    return SimpleNamespace(server=server, pool=pool, child=child, meta=data.meta)


def test_an_export_begins_only_for_an_entry_that_is_in_the_log_or_the_archive(exports):
    lasts = [
        last for last in range(2, 23) if exports.server.part("b", MissingRange(1, last, b""), 0)
    ]
    assert lasts == [3, 4, 5, *range(10, 21)]
    assert len(exports.pool.jobs) == len(lasts)
    exports.server.close()
    assert (exports.child.stop.called, exports.pool.shutdowns) == (True, [True])


def test_an_archive_that_cannot_be_listed_is_reported_to_the_peer(exports, monkeypatch):
    def fail(_):
        raise PermissionError("no access to the archive")

    monkeypatch.setattr(segment_exports, "archived", fail)
    answer = exports.server.part("b", MissingRange(1, 4, b""), 0)
    assert answer == SegmentPart(problem="no access to the archive")


@pytest.mark.parametrize(("replayable", "is_migrated"), [(b"1", False), (b"", True)])
def test_a_segment_is_prepared_once_and_kept_until_its_last_part(exports, replayable, is_migrated):
    exports.meta["replayable"] = replayable
    assert exports.server.part("b", WANTED, 0) == SegmentPart()
    exports.pool.run()
    assert [exports.server.part("b", WANTED, offset) for offset in (0, 4, 0)] == [
        SegmentPart(b"1234", 8, is_migrated),
        SegmentPart(b"5678", 8, is_migrated),
        SegmentPart(),
    ]


@pytest.mark.parametrize(
    ("result", "part"), [(b"", None), (OSError("full"), SegmentPart(problem="full"))]
)
def test_an_empty_or_failed_export_is_reported_and_tried_anew(exports, result, part):
    exports.child.run.side_effect = [result]
    exports.server.part("b", WANTED, 0)
    exports.pool.run()
    assert [exports.server.part("b", WANTED, 0) for _ in range(2)] == [part, SegmentPart()]
