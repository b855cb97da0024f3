"""Nodes on systems that lack Linux's calls, or that limit resources."""

from __future__ import annotations

import fcntl
import subprocess
import sys
from contextlib import ExitStack

import pytest

from storage import env, platform
from storage.data_directory import INDEX_DATABASES
from storage.errors import OutOfResourcesError
from storage.verify import verify
from tests.cli.conftest import Exctl, forked, running
from tests.tidy_source import ROOT
from tests.waiting import until

CONSTRAINED = """
import os, resource, time
del os.fdatasync, os.posix_fallocate, time.CLOCK_BOOTTIME
resource.setrlimit(resource.RLIMIT_AS, (512 << 30, 512 << 30))
"""
READERS = """
import lmdb, sys
env, held = lmdb.open(sys.argv[1], readonly=True, lib_version=0), []
try:
    while True:
        held.append(env.begin())
except lmdb.ReadersFullError:
    print("full", flush=True)
    input()
"""


def test_a_node_trades_without_linux_calls_in_a_small_address_space(tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(CONSTRAINED)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    with running(tmp_path / "data") as up:
        assert str(512 << 30) in (platform.PROC / f"{up.pid}/limits").read_text()
        for member, side in (("alice", "buy"), ("bob", "sell")):
            result = Exctl(up.endpoint)(
                "order", "submit", "--member", member, "ABC", side, "1", "100"
            )
        assert "filled" in result.stdout


def test_fallbacks_without_proc_and_with_full_fsync(tmp_path, monkeypatch):
    monkeypatch.setattr(platform, "PROC", tmp_path)
    assert platform.resident_bytes() > 1 << 20
    assert (platform.has_exited(1), platform.first_ephemeral_port()) == (False, None)
    calls = []
    monkeypatch.delattr("os.fdatasync")
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda *call: calls.append(call))
    platform.flush_data(7)
    assert calls == [(7, 51)]


def test_oversized_map_shrinks_by_default_and_fails_if_configured(tmp_path, monkeypatch):
    monkeypatch.setattr(env, "map_bytes_for", lambda _: 1 << 60)
    opened = env.open_environment(tmp_path / "a", ["x"], create=True)
    assert opened.room_bytes() < 1 << 57
    opened.close()
    with pytest.raises(OutOfResourcesError, match="log_map_bytes"):
        env.open_environment(tmp_path / "b", ["x"], create=True, map_bytes=1 << 60)


def test_full_reader_slots_are_not_damage_and_the_node_frees_dead_ones(tmp_path):
    with ExitStack() as stack:
        data = stack.enter_context(forked(tmp_path / "data")).data
        index = env.open_environment(data / "index", INDEX_DATABASES, readonly=True)
        stack.callback(index.close)
        command = [sys.executable, "-c", READERS, data / "index"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        reader = stack.enter_context(subprocess.Popen(command, cwd=ROOT, **pipes))
        assert reader.stdout.readline() == b"full\n"
        with pytest.raises(OutOfResourcesError, match="could not be checked"):
            verify(data)
        reader.kill()
        until(lambda: f" {reader.pid} " not in index.raw.readers())
        assert verify(data).ok
