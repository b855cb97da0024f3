"""Whatever a set-up command has written when it returns survives a power cut."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path

import pytest

from cli.local.cluster_files import lay_out
from cli.local.cluster_membership import change_local
from cli.local.local_auth import turn_on_auth
from cli.local.shard_files import lay_out_shards, local_shards, share_secrets_key
from exchange.config.cluster_config import ClusterNode
from tests.cli.commands.local.test_init import exchange
from tests.cli.conftest import run
from tests.tidy_source import ROOT

UNFLUSHED = re.compile(
    r"\.(write_text|write_bytes|touch|mkdir|makedirs|rename)\(|shutil\.(copy|move)|open\(.*\"[wx]"
)
EXEMPT = {
    "deployment/commit_gate.py": ["new.open"],  # runs without this package, and flushes by itself
    "local/demo/past_days.py": ["str(lag_ns)"],
    "local/up/detached.py": ["log_path"],
    "local/host_files.py": ["copytree(authority, copy)"],
    "local/local_exchange.py": ["PID_FILE"],
    "local/up/service_process.py": ["path.touch(0o600)", "for line in lines"],
    "framework/lazy_group.py": ["os.devnull"],
    "recovery/restore.py": ["INCOMPLETE"],  # flushes by itself
    "security/pki.py": ["os.fdopen"],  # flushes by itself
}


def content(path):
    if path.is_dir():
        return {one.name: one.stat().st_ino for one in path.iterdir()}
    return path.read_bytes()


@pytest.fixture
def unflushed(tmp_path, monkeypatch):
    """Lists the files and directories that differ from what they held at their last flush."""
    if sys.platform != "linux":
        pytest.skip("needs /proc")
    flushed = {}

    def fsync(fd):
        flushed[os.fstat(fd).st_ino] = content(Path(f"/proc/self/fd/{fd}"))

    def differs(path):
        before, now = flushed.get(path.stat().st_ino), content(path)
        if path.is_dir():  # a deleted temporary name may return
            return bool(now) and not (isinstance(before, dict) and now.items() <= before.items())
        return before != now

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "home/config/exctl.toml"))
    return lambda: [str(one) for one in (Path(), *Path().rglob("*")) if differs(one)]


@pytest.mark.parametrize(
    ("place", "more"),
    [("--hosts a,b,c,d", "--services b,c --public-name x.test"), ("--kubernetes t", "")],
)
def test_init_flushes_a_venue_and_its_shard(unflushed, place, more):
    exchange(f"init deep/er/prod --edition 0.6 {place} {more} --s3 s3://b")
    assert unflushed() == []
    exchange(f"init s2 {place.replace('a,b,c,d', 'e,f,g,h')} --shard-of deep/er/prod")
    assert unflushed() == []


def test_certificates_and_keys_are_flushed(unflushed):
    for line in (
        "pki init deep/pki",
        "pki issue deep/pki member m",
        "pki revoke deep/pki m",
        "pki renew deep/pki other/pki",
        "encryption keygen master.key",
    ):
        result = run(*line.split())
        assert (result.exit_code, unflushed()) == (0, []), (line, result.output)


def test_a_local_cluster_and_its_changes_are_flushed(unflushed):
    lay_out(data := Path("deep/er/data"), 0)
    assert unflushed() == []
    turn_on_auth(data, 0, single=False)
    assert unflushed() == []
    for entry in ClusterNode("r1", "replica", "127.0.0.1:1", "127.0.0.1:2"), None:
        change_local(data, "r1", entry)
        assert unflushed() == []


def test_local_shards_and_their_key_are_flushed(unflushed):
    lay_out_shards(data := Path("deep/data"), 2, 0, single=False)
    assert unflushed() == []
    for shard in local_shards(data):
        lay_out(shard.data, 0)
    share_secrets_key(local_shards(data))
    assert unflushed() == []


def test_set_up_code_writes_only_through_the_durable_helpers():
    found = [
        f"{path}: {line.strip()}"
        for package in ("local", "deployment", "security", "framework", "recovery")
        for path in (ROOT / "cli" / package).glob("*.py")
        for line in path.read_text().splitlines()
        if UNFLUSHED.search(line)
        and not any(text in line for text in EXEMPT.get(f"{package}/{path.name}", ()))
    ]
    assert found == [], "use storage.durable, or list a file that no later start needs"
