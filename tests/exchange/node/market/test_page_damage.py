"""Whatever a zeroed or misplaced LMDB page does to pruning, the node takes it for damage."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys

import pytest

from exchange.api.v1.backup_service_pb2 import ReadBackupRequest
from exchange.api.v1.backup_service_pb2_grpc import BackupServiceStub
from exchange.client import ClientError
from exchange.node.repair.restart import requested_repair
from exchange.node.snapshot_follower import SnapshotFollower
from storage.child import page_damage_in
from tests.effort import THOROUGH
from tests.exchange.node.market import page_damage_search
from tests.exchange.node.market.page_damage_search import PAGE
from tests.service_rig import venue
from tests.tidy_source import ROOT
from tests.waiting import eventually

SEEDS = {
    4: "an assertion in the archive's process",
    14: "a missing entry",
    30: "MDB_CORRUPTED in the archive's process",
    23: "MDB_BAD_DBI",
    73: "an event batch under another key",
    181: "no event batch at the first key",
    25: "a misplaced list of snapshots",
    29: "a crash of the node",
}


def is_repaired_or_harmless(outcome):
    if "status" in outcome:  # the next start checks the directory
        return outcome["status"] < 0 and "Fatal Python error" in outcome["request"]
    if outcome["damaged_entries"]:  # there is no peer here, so the alarm comes, and names it
        return all("entry" in text or "[log index" in text for text in outcome["alarms"])
    is_noticed = outcome["page_damage"] or outcome["has_damaged_snapshot"] or outcome["faults"]
    is_blamed = outcome["alarms"] or set(outcome["faults"]) - {"damage"}
    return (is_noticed or outcome["is_pruned"]) and not is_blamed


@pytest.mark.promise("reference/damaged-data.md", "A page on which LMDB aborts counts as damage")
def test_pruning_reports_every_damaged_page_as_damage(tmp_path):
    seeds = range(100) if THOROUGH else SEEDS
    command = [sys.executable, "-m", page_damage_search.__name__, tmp_path, *map(str, seeds)]
    output = subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
    outcomes = {one["seed"]: one for one in map(json.loads, output.splitlines())}
    assert list(outcomes) == list(seeds)
    assert [one for one in outcomes.values() if not is_repaired_or_harmless(one)] == []
    assert "Assertion 'IS_LEAF(mp)' failed" in outcomes[4]["page_damage"]


def test_other_failures_of_a_child_are_no_damage():
    assert page_damage_in("archive: No space left on device", 1) == ""
    assert page_damage_in("", -signal.SIGKILL) == ""
    assert "SIGBUS" in page_damage_in("", -signal.SIGBUS)


@pytest.mark.parametrize("child", ["backup", "snapshot follower"])
async def test_a_damaged_page_that_another_child_meets_is_to_be_repaired(tmp_path, child):
    async with venue(tmp_path) as v:
        for number in range(200):
            await v.admin.put_record("test", f"record {number:03}", bytes(100))
        await v.restart_node()
        data, core = v.node._host._data, v.node.core  # noqa: SLF001
        with (data.path / "log/data.mdb").open("r+b") as file:
            for found in re.finditer(b"record 050", file.read()):
                os.pwrite(file.fileno(), bytes(PAGE), found.start() // PAGE * PAGE)
        assert not data.page_damage
        if child == "backup":
            with pytest.raises(ClientError, match="no backup was made"):
                await anext(v.admin.api(BackupServiceStub).ReadBackup(ReadBackupRequest()))
        else:
            position = core.applied_index, core.last_seq + 1, core.events_digest
            assert not await SnapshotFollower(data, lambda: position, lambda: True, print).capture()
        await eventually(lambda: requested_repair(data.path))
