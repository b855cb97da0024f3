"""A process ends normally while one of its daemon threads is in native code."""

from __future__ import annotations

import subprocess
import sys

import pytest

from exchange.engine.build import BUILT_ENGINES
from tests.tidy_source import ROOT

PROGRAM = """
import threading, time
from exchange.engine.build import build_engine

class SlowExit:
    def __del__(self, sleep=time.sleep):
        sleep(0.05)

def digest_for_ever(engine):
    while True:
        engine.digest()

threading.Thread(target=digest_for_ever, args=[build_engine("native")], daemon=True).start()
time.sleep(0.05)
threading.at_exit = SlowExit()
"""


@pytest.mark.skipif("native" not in BUILT_ENGINES, reason="no native engine is built")
def test_the_exit_code_is_kept():
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], cwd=ROOT, capture_output=True, check=False
    )

    assert (done.returncode, done.stderr) == (0, b"")
