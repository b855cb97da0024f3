"""A copy of the sources, in which the extensions are built with a sanitizer and tested."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

COPIED = ("chaos", "cli", "docs", "exchange", "replication", "storage", "tests")
SINGLE = ("pyproject.toml", "setup.py", "README.md", "LICENSE")
OUCH = "tests/exchange/node_api/ouch"
LINKS = (
    "tests/replication/links/test_tls_link.py",
    "tests/replication/links/test_tls_link_breaks.py",
    "tests/exchange/client/channel/test_gateway_link.py",
)
NEEDS_LOOP = "from exchange.native.loop import why_unavailable as why; raise SystemExit(why() or 0)"


def build(tree: Path, **settings: str) -> None:
    """Copy, and build what changed. With LOCKSTEP_BUILD_ONLY, the other extensions are copied."""
    if shutil.which("g++") is None:
        sys.exit("this needs g++ with its sanitizers: apt install g++")
    environment = os.environ | settings
    built = environment.get("LOCKSTEP_BUILD_ONLY", "") + "*.so"
    left_out = shutil.ignore_patterns(built, "__pycache__")
    for name in COPIED:
        shutil.copytree(name, tree / name, ignore=left_out, dirs_exist_ok=True)
    for name in SINGLE:
        shutil.copy2(name, tree / name)
    command = [sys.executable, "setup.py", "-q", "build_ext", "--inplace"]
    subprocess.run(command, cwd=tree, env=environment, check=True)


def run_tests(tree: Path, libraries: Iterable[str], chosen: Iterable[str], **settings: str) -> int:
    """Run pytest in the copy, with the sanitizer's libraries loaded first; its exit status."""
    found = [
        subprocess.check_output(["g++", f"-print-file-name={x}"], text=True) for x in libraries
    ]
    environment = os.environ | settings
    environment |= {
        "LD_PRELOAD": " ".join(map(str.strip, found)),
        "PYTHONPATH": ".",
        "CI": "",  # fewer Hypothesis examples; CI runs more without sanitizers
    }

    def python(*arguments: str) -> int:
        return subprocess.call([sys.executable, *arguments], cwd=tree, env=environment)

    # Without the loop its tests would be skipped. Captured descriptors would swallow a report.
    usual = "-q", "-p", "no:cacheprovider", "--capture=sys"
    return python("-c", NEEDS_LOOP) or python("-m", "pytest", *usual, *chosen)
