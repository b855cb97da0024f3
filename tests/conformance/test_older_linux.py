"""Forked snapshots without close_range (Linux before 5.9), and with a limit on file sizes."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.conformance.judges import program
from tests.tidy_source import ROOT

pytestmark = pytest.mark.conformance

CAPTURE = """
import resource
from exchange.engine.native.engine import NativeEngine
resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 30, 1 << 30))
resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
engine = NativeEngine(fork_from_orders=0)
print(bytes(engine.begin_snapshot().wait()) == engine.snapshot())
"""


def test_a_snapshot_needs_neither_close_range_nor_huge_files():
    trace = ["-f", "-e", "trace=close_range", "-e", "inject=close_range:error=ENOSYS"]
    command = [program("strace"), *trace, sys.executable, "-c", CAPTURE]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.stdout == "True\n", done.stderr
    assert "INJECTED" in done.stderr


def test_the_capture_header_preprocesses_without_glibc():
    header = (ROOT / "exchange/engine/native/src/snapshot/capture.hpp").read_text()
    alone = "\n".join(line for line in header.splitlines() if not line.startswith("#include"))
    command = [program("g++"), "-std=c++20", "-E", "-x", "c++", "-"]
    assert "_Fork()" in subprocess.check_output(command, input=alone, text=True)
