"""`exctl venue promote`, `failback` and a restore node by node, on real processes."""

from __future__ import annotations

import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest

from cli.local.local_exchange import running, stop
from cli.local.ports import can_bind, free_port
from exchange.config.node_config import load_config
from tests.cli.conftest import exchange, run
from tests.e2e.test_backup import offline
from tests.e2e.test_venue_backup import cash_on, up
from tests.tidy_source import ROOT
from tests.waiting import until

PATIENT = "--operator", "root", "--timeout", "60"
RESUME = "resume", "--market", "--direct", "--reason", "checked", "--yes"
NODES = "n1", "n2", "arbiter", "dr"


def lose_site(folder):
    for name in NODES[:3]:
        assert stop(folder / name / "data", running(folder / name / "data"), 60)


@pytest.mark.promise(
    "reference/disaster-recovery.md", "Shards come up halted, and `settle` repairs a transfer"
)
@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_local_venue_with_shards_is_promoted_and_fails_back(tmp_path):
    data = tmp_path / "data"
    try:
        exctl = up(data, "--shards", "2", "--no-services")
        exctl(*PATIENT, "cash", "adjust", "alice", "alice", "USD", "100", "--reason", "wire")
        exctl(*PATIENT, "venue", "promote", "--reason", "drill", "--yes", code=1)
        exctl(*PATIENT, "venue", "failback", "--data", str(data), "--yes", code=1)
        dr = data / "shards/s2/nodes/dr/data"
        assert stop(dr, running(dr), 60)
        exctl(*PATIENT, "shard", "transfer", "alice", "alice", "USD", "30", "--to", "s2")
        for name in ("s1", "s2"):
            lose_site(data / "shards" / name / "nodes")
        with serving(dr.parent):
            done = exctl.json(*PATIENT, "venue", "promote", "--reason", "fire", "--yes")
            assert [(x["shard"], x["generation"]) for x in done["promoted"]] == [
                ("s1", 2),
                ("s2", 2),
            ]
            assert "continuous" not in exctl(*PATIENT, "phase", "show").stdout.lower()
            exctl(*PATIENT, "shard", "settle", "--yes")
            assert [cash_on(exctl, name) for name in ("s1", "s2")] == ["70", "30"]
            exctl(*PATIENT, *RESUME)
            exctl(*PATIENT, "venue", "failback", "--data", str(data), "--yes")
        shards = exctl.json(*PATIENT, "status")["shards"]
        assert [one["register"]["primary"] for one in shards.values()] == ["n1", "n1"]
        assert "continuous" not in exctl(*PATIENT, "phase", "show").stdout.lower()
        exctl(*PATIENT, *RESUME)
        assert "halted" not in exctl(*PATIENT, "phase", "show").stdout.lower()
    finally:
        exchange("down", "--data", str(data))


@contextmanager
def serving(folder):
    """Run the node of a folder, from when it listens."""
    command = [sys.executable, "-m", "cli.exchange", "serve", "--config", folder / "node.toml"]
    with (
        (folder / "test.log").open("a") as log,
        subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log) as process,
    ):
        try:

            def listens():
                assert process.poll() is None, (folder / "test.log").read_text()
                return (found := running(folder / "data")) and found.endpoint

            until(listens)
            yield
        finally:
            process.terminate()


def init(folder):
    """A cluster whose hosts are all this one; returns `exctl` for it."""
    ports = set()
    while len(ports) < len(NODES):
        port = free_port()
        ports |= {port} if can_bind(port + 100) and not ports & {port - 100, port + 100} else set()
    done = exchange("init", str(folder), "--hosts", ",".join(f"127.0.0.1:{x}" for x in ports))
    assert done.returncode == 0, done.stderr

    def exctl(*arguments, code=0):
        result = run("--context", folder.name, "--timeout", "60", *map(str, arguments))
        assert result.exit_code == code, (result.stderr, result.exception)
        return result.stdout

    return exctl


@pytest.mark.promise(
    "reference/disaster-recovery.md", "Failing back keeps later commands and the old directories"
)
@pytest.mark.slow
@pytest.mark.timeout(600)
def test_a_venue_on_several_hosts_fails_back_and_is_restored_host_by_host(tmp_path, monkeypatch):
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    old, new, backup = tmp_path / "old", tmp_path / "new", tmp_path / "backup"
    exctl = init(old)
    with ExitStack() as stack:
        for name in NODES:
            stack.enter_context(serving(old / name))
        exctl("cluster", "wait")
        exctl("instrument", "add", "ABC", "--tick-size", "1")
        exctl("session", "open")
        exctl("venue", "backup", backup)
        lose_site(old)
        exctl("venue", "promote", "--reason", "fire", "--yes")
        exctl(*RESUME)
        exctl("member", "add", "later")
        for name in NODES:
            exctl("venue", "failback", "--data", old / name, "--yes")
        again = "venue", "failback", "--data", old / "n1", "--promoted", "dr", "--generation", 2
        exctl(*again, "--yes", code=1)
        assert load_config(old / "n2/node.toml").cluster.kind == "dr"
        assert (old / "n1/data.generation-1").is_dir()
        for name in NODES:
            stack.enter_context(serving(old / name))
        exctl("cluster", "wait")
        exctl("cluster", "transfer", "n1", "--reason", "back")
        assert "later" in exctl("member", "list")
        assert "halted" in exctl("phase", "show").lower()

    assert "old one" in offline(
        "venue", "restore", backup, "--config", old / "n1/node.toml", code=1
    )
    exctl = init(new)
    with ExitStack() as stack:
        for name in NODES:
            if name != "arbiter":
                offline("venue", "restore", backup, "--config", new / name / "node.toml")
            stack.enter_context(serving(new / name))
        exctl("cluster", "wait")
        assert "halted" in exctl("phase", "show").lower()
        assert (new / "n1/secrets.key").read_text() == (old / "n1/secrets.key").read_text()
