"""The integrity check's stages, its child's protocol and the scrub's throttle, in this process."""

from __future__ import annotations

import io
import json
import shutil
from collections import defaultdict
from contextlib import nullcontext
from unittest import mock

import pytest

from storage import scrub, verify, verify_content, verify_log
from storage.archive import export_segment
from storage.data_directory import DataDirectory
from storage.errors import REBUILD, RENEW, OutOfResourcesError
from storage.event_layout import EventBatchRecord
from storage.format import chunk_key, encode_log_record, u64_key
from storage.log_table import LogTable
from storage.verify_content import STAGES, Findings, StorageFault, run_stage
from tests.storage.store_rig import entries, overwrite, write_snapshot


@pytest.fixture
def data(tmp_path, flushed, monkeypatch):
    """Entries 1 to 4 in the archive and 5 to 12 in the log; three snapshots and event batches."""
    monkeypatch.setattr("storage.wal.HALF_BYTES", 4096)
    monkeypatch.setattr(verify_log, "_SLICE_ENTRIES", 3)
    monkeypatch.setattr(verify_content, "_BATCHES_PER_READ", 2)
    monkeypatch.setattr(verify_content, "_PROGRESS_EVERY", 2)
    with DataDirectory.open(tmp_path / "node", create=True) as data:
        data.journal.append(entries(1, 12))
        data.journal.settle()
        for first in (1, 3):
            export_segment(data.journal, data.archive_path, first, first + 2)
        data.journal.delete_prefix(5)
        for index in (2, 3, 4):
            write_snapshot(data.snapshots, index)
        data.events.append(
            [EventBatchRecord(n, n, 9 + n, b"", [(b"%d" % n, b"")]) for n in (1, 2, 3)]
        )
        flushed.clear()
        yield data


def check(data, *stages):
    """Check a copy, as of a node that was killed. The reports are grouped by kind."""
    found = defaultdict(list)
    copy = shutil.copytree(data.path, data.path.with_name("copy"))

    def emit(report):
        ((kind, content),) = report.items()
        found[kind].append(f"{content['key']}: {content['what']}" if kind == "fault" else content)

    for stage in stages:
        run_stage(copy, stage, Findings(emit))
    shutil.rmtree(copy)
    return found


def plant(data, database, key, record):
    overwrite(data._envs[database not in {"log", "meta"}], database, key, record)  # noqa: SLF001


def test_a_sound_directory_is_counted_with_the_entries_in_its_wal(data):
    data.journal.append(entries(13, 14))
    found = check(data, *STAGES)
    assert (found["fault"], found["note"]) == ([], [])
    assert dict(found["fact"]) == {
        "log_first": 5, "log_last": 14, "log_entries": 10,
        "last_chain_digest": data.journal.last_chain_digest.hex(), "snapshots": 3,
        "event_batches": 3, "last_event_seq": 3, "index_records": 3, "quarantine_files": 0,
        "archive_files": 2,
    }  # fmt: skip
    log, snapshots = [[3, 8], [6, 8], [8, 8]], [[1, 3], [2, 3], [3, 3]]
    assert found["progress"] == [*log, *snapshots, [2, 3], [0, 2], [1, 2]]


def test_a_new_directory_is_sound_and_empty(tmp_path):
    with DataDirectory.open(tmp_path / "node", create=True) as data:
        found = check(data, *STAGES)
    facts = dict(found.pop("fact"))
    assert (facts.pop("log_first"), facts.pop("last_chain_digest")) == (1, "00" * 16)
    assert (set(facts.values()), found) == ({0}, {})


@pytest.mark.parametrize(
    ("missing", "faults"),
    [
        ([6], ["index 6: entries 6..6 are missing"]),
        ([7, 8], ["index 7: entries 7..7 are missing"]),
        ([5, 6, 11], ["index 5: entries 5..6 are missing", "index 11: entries 11..11 are missing"]),
    ],
    ids=str,
)
def test_missing_entries_are_named_and_the_check_goes_on(data, missing, faults):
    for index in missing:
        plant(data, "log", u64_key(index), None)
    found = check(data, "log content")
    assert found["fault"] == [f": {8 - len(missing)} entries are stored for indexes 5..12", *faults]
    assert dict(found["fact"])["log_entries"] == 8 - len(missing)


@pytest.mark.parametrize(
    ("stage", "database", "key", "record", "faults"),
    [
        ("log content", "log", u64_key(6), b"", ["index 6: 0 bytes"]),
        ("log content", "log", u64_key(12), b"", ["index 12: 0 bytes"]),
        (
            "log content",
            "log",
            u64_key(12),
            encode_log_record(12, bytes(16), b""),
            ["index 12: chain", "index 13: the write-ahead"],
        ),
        ("log content", "meta", b"name", b"", ["key 'name': 0 bytes"]),
        (
            "snapshots",
            "snapshot_chunks",
            chunk_key(3, 0),
            None,
            ["log index 3 chunk 0: the chunk is missing"],
        ),
        ("events", "events", u64_key(2), b"", ["seq 2: 0 bytes"]),
        (
            "events",
            "events",
            u64_key(2),
            None,
            ["seq 3: the batches from seq 2", "key 32: the batch of seq 2"],
        ),
        ("events", "event_index", b"3", b"", ["key 33: 0 bytes"]),
        ("events", "event_index", b"3", None, ["key 33: the index record of the batch of seq 3"]),
    ],
    ids=lambda value: value[0] if isinstance(value, list) else "",
)
def test_a_damaged_record_is_reported_once(data, *, stage, database, key, record, faults):
    data.journal.append(entries(13, 13))
    plant(data, database, key, record)
    found = check(data, stage)["fault"]
    assert [one[: len(start)] for one, start in zip(found, faults, strict=True)] == faults


def test_a_pruned_log_without_a_snapshot_at_its_base_gets_a_note(data):
    data.journal.delete_prefix(6)
    (note,) = check(data, "log and index")["note"]
    assert note.startswith("the log begins after entry 5 and no snapshot")


def test_a_known_loss_is_a_fault(data):
    data.meta.put_many({"tail_doubt": b'{"after": 12, "durable_to": 13}'})
    assert check(data, "log content")["fault"] == [
        "tail_doubt: the log was damaged, and may lack entries after 12"
    ]


@pytest.mark.parametrize(
    ("name", "stage"),
    [
        ("archive/log-1-2.gz", "archive"),
        ("quarantine/log-1-1.quarantine", "quarantine"),
        ("index/commit-mark", "directory"),
        ("log/wal", "directory"),
    ],
)
def test_a_damaged_file_is_reported(data, name, stage):
    (data.path / name).write_bytes(b"damaged")
    assert len(check(data, stage)["fault"]) == 1


@pytest.mark.parametrize("last", [2, 4])
def test_a_segment_of_another_log_does_not_meet_the_next_part(data, log_env, last):
    other = LogTable(log_env)
    other.append([*entries(1, last - 1), (last, b"other")])
    (data.archive_path / f"log-{last - 1}-{last}.gz").unlink()
    export_segment(other, data.archive_path, last - 1, last + 1)
    assert check(data, "archive")["fault"] == [
        f": it ends in another entry {last} than the log before the next one"
    ]


@pytest.mark.parametrize(
    ("database", "key", "where"), [("", "", ""), ("log", "", " [log]"), ("log", "1", " [log 1]")]
)
def test_a_fault_prints_the_place_that_is_known(database, key, where):
    assert str(StorageFault("file", database, key, "what", "Act.")) == f"file{where}: what. Act."


@pytest.fixture
def children(tmp_path, monkeypatch):
    """Replaces the check's child. A stage reports its lines, or ends the child with its status."""
    (tmp_path / "LOCKSTEP").touch()
    script = {}

    def popen(command, **_):
        lines, status = [], 0
        for stage in command[6:]:
            if isinstance(reports := script.get(stage, []), int):
                status = reports
                break
            lines += map(json.dumps, [*reports, {"end": stage}])
        child = mock.Mock(stdout=lines, stderr=io.BytesIO(b"one\ntwo\nlast\n"), returncode=status)
        return nullcontext(child)

    monkeypatch.setattr(verify.subprocess, "Popen", popen)
    return script


@pytest.mark.parametrize(
    ("stage", "status", "how", "advice", "skipped"),
    [
        (
            "log structure",
            1,
            "with exit status 1",
            RENEW,
            ("log content", "log and index", "archive"),
        ),
        ("events", -11, "by SIGSEGV", REBUILD, ("log and index",)),
        ("archive", -7, "by SIGBUS", RENEW, ()),
    ],
    ids=["log", "events", "last"],
)
def test_a_child_that_dies_costs_its_stage_and_those_that_need_it(
    tmp_path, children, *, stage, status, how, advice, skipped
):
    children[stage] = status
    report = verify.verify(tmp_path)
    (fault,) = report.faults
    assert (fault.key, fault.what, report.skipped) == (
        stage,
        f"the checker ended {how} (last)",
        skipped,
    )
    assert fault.action.endswith(advice)


@pytest.mark.parametrize(("count", "verdict"), [(0, "sound"), (1, "damaged: 1 faults")])
def test_the_command_prints_faults_notes_facts_and_a_verdict(
    tmp_path, children, capsys, count, verdict
):
    fault = {"file": "f", "database": "", "key": "", "what": "w", "action": "a"}
    children["archive"] = [{"fault": fault}] * 2 * count + [{"note": "n"}, {"fact": ["x", 1]}]
    assert verify._main([str(tmp_path)]) == count  # noqa: SLF001
    assert capsys.readouterr().out.splitlines() == ["f: w. a"] * count + ["n", "x: 1", verdict]


@pytest.mark.parametrize(
    ("names", "text"), [([], "usage"), (["a", "b"], "usage"), (["a"], "no data directory")]
)
def test_the_command_exits_with_two_if_it_cannot_check(tmp_path, capsys, names, text):
    assert verify._main([str(tmp_path / name) for name in names]) == 2  # noqa: SLF001
    assert text in capsys.readouterr().err


@pytest.mark.parametrize(
    ("error", "kinds"), [(None, ["fault", "end"]), (OutOfResourcesError("x"), ["unchecked"])]
)
def test_a_child_stops_after_damage_or_without_resources(tmp_path, capsys, error, kinds):
    with mock.patch.object(verify_content, "read_marker", return_value=None, side_effect=error):
        assert verify._main(["--child", str(tmp_path), "directory", "quarantine"]) == 0  # noqa: SLF001
    reports = [next(iter(json.loads(line))) for line in capsys.readouterr().out.splitlines()]
    assert [kind for kind in reports if kind != "note"] == kinds


@pytest.fixture
def throttled(monkeypatch):
    """A scrub at 0.5 %, which owes 796 ms for each slice of 4 ms; its clock and its system."""
    monkeypatch.setattr(scrub, "time", clock := mock.Mock(**{"monotonic.return_value": 100}))
    monkeypatch.setattr(scrub, "os", system := mock.Mock())
    return scrub._Throttle(0.5), clock, system  # noqa: SLF001


def test_the_scrub_rests_in_naps_and_ends_with_its_node(throttled):
    throttle, clock, system = throttled
    throttle.on_slice()
    assert [call.args[0] for call in clock.sleep.mock_calls] == pytest.approx([0.5, 0.296])
    system.getppid.return_value = 1
    with pytest.raises(SystemExit):
        throttle.on_slice()


@pytest.mark.parametrize(("now", "is_finished"), [(120, True), (121, False)])
def test_a_walk_rests_only_afterwards_and_is_given_up_after_twenty_seconds(
    throttled, now, is_finished
):
    throttle, clock, _ = throttled
    naps = []

    def walk():
        clock.monotonic.return_value = now
        throttle.on_slice()
        naps.append(clock.sleep.call_count)

    throttle.walk(walk)
    assert (naps, clock.sleep.call_count) == ([0] * is_finished, 2)
    throttle.on_slice()
    assert clock.sleep.call_count == 4


def test_the_scrub_yields_the_cpu_reads_from_the_disk_and_stops_its_timer(data, capsys):
    (data.path / "archive/log-1-2.gz").write_bytes(b"damaged")
    copy = shutil.copytree(data.path, data.path.with_name("copy"))
    names = dict.fromkeys(["lower_priority", "drop_cached_pages", "signal"], mock.DEFAULT)
    with (
        mock.patch.multiple(scrub, **names) as calls,
        mock.patch("storage.scrub._Throttle.walk") as walk,
    ):
        scrub._main(copy, 50)  # noqa: SLF001
    assert [call.args[0].args[1] for call in walk.mock_calls] == [
        "log structure",
        "index structure",
    ]
    assert (calls["lower_priority"].call_count, calls["drop_cached_pages"].call_count) == (1, 2)
    assert [call.args[1:] for call in calls["signal"].mock_calls] == [
        (mock.ANY,),
        (0.004, 0.004),
        (0,),
    ]
    assert json.loads(capsys.readouterr().out)["file"].endswith("log-1-2.gz")
