"""`exchange up` says which edition a venue has, and sets only its first."""

from __future__ import annotations

import re
import socket
import subprocess
import sys
from pathlib import Path

from exchange.model.venue.editions import NEWEST_EDITION
from tests.cli.conftest import exchange
from tests.tidy_source import ROOT


def make_run(data, *arguments):
    """The output of `make run` with one node, which is stopped again."""
    options = " ".join(("--detach --no-services --single --port 0 --data", str(data), *arguments))
    command = ["make", "run", f"BIN={Path(sys.executable).parent}", "RUN_STAMP=", f"ARGS={options}"]
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        host, port = re.search(r"^ouch: (.+):(\d+)$", done.stdout, re.MULTILINE).groups()
        socket.create_connection((host, int(port))).close()
    finally:
        exchange("down", "--data", str(data))
    return done.stdout


def test_make_run_gives_a_new_directory_the_newest_edition_unless_one_is_named(tmp_path):
    assert f"edition {NEWEST_EDITION}" in make_run(tmp_path / "new").splitlines()
    assert "\nedition 0.5" in make_run(tmp_path / "named", "--edition", "0.5")


def test_the_flag_sets_a_first_edition_and_changes_no_named_one(tmp_path):
    data = ("--data", str(tmp_path / "data"))
    up = ("up", "--detach", "--no-services", "--single", "--port", "0", *data)
    refused = exchange(*up, "--edition", "4")
    assert (refused.returncode, list(tmp_path.iterdir())) == (2, [])
    assert "choose 0.2, 0.3, 0.4, 0.5, 0.6" in refused.stderr
    try:
        assert exchange(*up).stdout.count("no edition is set") == 1
        again = exchange(*up, "--edition", "0.6").stdout
        assert "WAS NOT APPLIED" in again
        assert "no edition is set" not in again
        exchange("down", *data)
        assert "no edition is set" in make_run(tmp_path / "data")
        assert "edition 0.6" in exchange(*up, "--edition", "0.6").stdout.splitlines()
        exchange("down", *data)
        kept = exchange(*up, "--edition", "0.3").stdout
        assert "0.3 WAS NOT APPLIED: this venue runs with edition 0.6" in kept
    finally:
        assert exchange("down", *data).returncode == 0
