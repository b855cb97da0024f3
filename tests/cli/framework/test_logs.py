"""Log lines carry their priority when stderr is systemd's journal (sd-daemon(3))."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

PROGRAM = """
import logging
from cli.framework.logs import start_logging
start_logging(logging.DEBUG)
for level in "debug", "info", "warning", "critical":
    getattr(logging, level)(level)
logging.error("first\\nsecond")
"""


@pytest.mark.parametrize("is_journal", [True, False])
def test_only_the_journal_gets_priorities(tmp_path, is_journal):
    with (tmp_path / "log").open("w") as log:
        named = os.fstat(log.fileno()) if is_journal else tmp_path.stat()
        variables = os.environ | {"JOURNAL_STREAM": f"{named.st_dev}:{named.st_ino}"}
        subprocess.check_call([sys.executable, "-c", PROGRAM], stderr=log, env=variables)

    lines = (tmp_path / "log").read_text().splitlines()
    prefixes = [line[:3] for line in lines if line.startswith("<")]
    assert len(lines) == 6
    assert prefixes == (["<7>", "<6>", "<4>", "<2>", "<3>", "<3>"] if is_journal else [])
