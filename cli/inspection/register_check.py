"""Verify a node's Raft journal offline. `storage.verify` checks the other files."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from exchange.config.cluster_config import REGISTER_FILE
from replication.raft.journal import check_journal
from replication.raft.records import batches, records_of
from storage.data_directory import environment_paths
from storage.presence import exists, is_file
from storage.verify import VerifyReport
from storage.verify_content import StorageFault

ACTION = "Leave the file in place: the voter repairs it while it runs, or at its next start."


def is_arbiter(data: Path) -> bool:
    """Whether the directory holds a vote and no order log."""
    return is_file(data / REGISTER_FILE) and not exists(environment_paths(data)[0])


def of_arbiter(data: Path) -> VerifyReport:
    """The verification report on an arbiter's directory. Raises OSError."""
    return with_register(VerifyReport(data, (), (), (), {}))


def with_register(report: VerifyReport) -> VerifyReport:
    """A verification report, extended by the check of the register's journal. Raises OSError."""
    path = report.path / REGISTER_FILE
    if not is_file(path):
        return report
    if damage := check_journal(path):
        fault = StorageFault(str(path), "", "", damage.removeprefix(f"{path}: "), ACTION)
        return replace(report, faults=(*report.faults, fault))
    found, _ = batches(path.read_bytes())
    count = sum(len(list(records_of(body))) for body in found)
    return replace(report, facts={**report.facts, "register_records": count})
