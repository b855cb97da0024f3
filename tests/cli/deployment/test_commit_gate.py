"""The commit gate's decisions. tests/guests/test_database_commits.py runs it with Patroni."""

from __future__ import annotations

import ast
import signal
import subprocess
import sys

import pytest

from cli.deployment.commit_gate import CommitGate
from cli.deployment.database_cluster import CLUSTER_SETTINGS, COMMIT_GATE

CLOSED = "synchronous_standby_names = '1 (lockstep_commit_gate)'\n"


@pytest.fixture
def data(tmp_path):
    (tmp_path / "data").mkdir()
    return tmp_path / "data"


def new_gate(data):
    return CommitGate({"name": "db1", "postgresql": {"data_dir": data}}, data.parent / "override")


def override(data, chosen, promotable, leader="db1", settings=CLUSTER_SETTINGS):
    line = f"synchronous_standby_names = '{chosen}'\n" if chosen else ""
    (data / "postgresql.conf").write_text(f"port = '5432'\n{line}wal_level = 'replica'\n")
    gate = new_gate(data)
    gate.decide(settings, {"leader": leader, "sync_standby": promotable})
    gate.apply()
    return (data.parent / "override").read_text()


@pytest.mark.parametrize(
    ("chosen", "promotable", "expected"),
    [
        (None, None, "1 (lockstep_commit_gate)"),
        ("*", None, "1 (lockstep_commit_gate)"),
        ("db2", None, "2 (db2,lockstep_commit_gate)"),
        ("db2", "db3", "2 (db2,lockstep_commit_gate)"),
        ("db2", "db2", "1 (db2)"),
        ("*", "db3", "1 (db3)"),
        ("2 (db2,db3)", None, "3 (db2,db3,lockstep_commit_gate)"),
        ("2 (db2,db3)", "db3", "2 (db2,db3)"),
        ("2 (db2,db3)", "db3,db2", "2 (db2,db3)"),
    ],
)
def test_commits_are_confirmed_only_with_every_promotable_standby(
    data, chosen, promotable, expected
):
    assert override(data, chosen, promotable) == f"synchronous_standby_names = '{expected}'\n"


def test_the_standby_of_another_leader_does_not_count(data):
    assert override(data, "*", "db3", leader="db2") == CLOSED


@pytest.mark.parametrize("mode", ["synchronous_mode", "synchronous_mode_strict"])
def test_only_strict_synchronous_mode_is_overridden(data, mode):
    settings = CLUSTER_SETTINGS | {mode: False}
    assert "synchronous_standby_names" not in override(data, None, None, settings=settings)
    assert override(data, None, None, settings={}) == CLOSED


def test_without_etcd_a_new_gate_is_closed_and_a_restarted_one_changes_nothing(data):
    new_gate(data).apply()
    assert (data.parent / "override").read_text() == CLOSED
    opened = override(data, "db2", "db2")
    new_gate(data).apply()
    assert (data.parent / "override").read_text() == opened


@pytest.mark.skipif(sys.platform != "linux", reason="the gate reads /proc")
@pytest.mark.parametrize("is_server", [True, False])
def test_only_a_running_server_gets_the_override(data, is_server, monkeypatch):
    signals = []
    monkeypatch.setattr("os.kill", lambda *arguments: signals.append(arguments))
    auto_conf = data / "postgresql.auto.conf"
    after_alter_system = "synchronous_standby_names = '1 (db3)'\nwork_mem = '5MB'\n"
    auto_conf.write_text(after_alter_system)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd=data if is_server else "/") as other:
        (data / "postmaster.pid").write_text(f"{other.pid}\n{data}\n")
        override(data, "db2", "db2")

    included = f"work_mem = '5MB'\ninclude_if_exists '{data.parent}/override'\n"
    assert auto_conf.read_text() == (included if is_server else after_alter_system)
    assert signals == ([(other.pid, signal.SIGHUP)] if is_server else [])


def test_it_needs_only_the_python_of_debian_12():
    tree = ast.parse(COMMIT_GATE.read_text(), feature_version=(3, 11))
    imported = {node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    imported |= {node.names[0].name for node in ast.walk(tree) if isinstance(node, ast.Import)}
    assert {name.partition(".")[0] for name in imported} <= sys.stdlib_module_names
