"""The loop's threads keep the priority that the rest of a node gives up."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from replication.loop_thread import PYTHON_NICE
from tests.tidy_source import ROOT

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="priorities by thread need Linux")

PROGRAM = """
import os, sys
from replication.loop_thread import reserve_full_priority, run_at_full_priority
reserve_full_priority()
print(os.nice(0), run_at_full_priority(lambda: os.nice(0)))
try:
    run_at_full_priority(lambda: 1 // 0)
except ZeroDivisionError:
    print("raised", flush=True)
again = [sys.executable, "-c", "import os; print(os.nice(0))"]
run_at_full_priority(lambda: os.execv(sys.executable, again))
"""


def test_only_the_loop_and_a_restart_keep_the_full_priority():
    printed = subprocess.check_output([sys.executable, "-c", PROGRAM], cwd=ROOT, text=True)

    full, lowered = os.nice(0), min(os.nice(0) + PYTHON_NICE, 19)
    assert printed.split() == [str(lowered), str(full), "raised", str(full)]
