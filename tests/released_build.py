"""Release 0.1.0, built from git history, for tests that run it beside this build.

`LOCKSTEP_RELEASED_BUILD` may name a checkout that is built already.
"""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

COMMIT = "91856c86a494675c58a24d202c2f469c3938c75a"
ROOT = Path(__file__).parents[1]


def released_tree():
    if given := os.environ.get("LOCKSTEP_RELEASED_BUILD"):
        return Path(given).resolve()
    tree = ROOT / "build" / f"release-{COMMIT[:7]}-{sys.implementation.cache_tag}"
    tree.parent.mkdir(exist_ok=True)
    with tree.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not tree.exists():
            _build(tree)
    return tree


def released_python():
    """The start of a command line that runs Python with the released packages."""
    return ("env", f"PYTHONPATH={released_tree()}", sys.executable, "-P", "-B")


def released_serve():
    """As `chaos.rig.process.SERVE`."""
    return (*released_python(), "-c", "from cli.exchange import main; main()", "serve", "--config")


def _build(tree):
    archive = subprocess.run(["git", "archive", COMMIT], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"git has no commit {COMMIT[:7]} here; set LOCKSTEP_RELEASED_BUILD")
    with tempfile.TemporaryDirectory(dir=tree.parent) as temporary:
        work = Path(temporary, "tree")
        work.mkdir()
        subprocess.run(["tar", "x"], cwd=work, input=archive.stdout, check=True)
        setup = work / "setup.py"
        setup.write_text(setup.read_text().replace('"-O3"', '"-O0"'))
        subprocess.run([sys.executable, setup, "-q", "build_ext", "-i"], cwd=work, check=True)
        work.rename(tree)
