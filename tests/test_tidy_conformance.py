"""Each outside client and server has one conformance test that CI runs."""

from __future__ import annotations

import ast
import re

from tests.tidy_source import ROOT

FOLDER = ROOT / "tests/conformance"
TOOLS = {"curl", "g++", "git", "iproute2", "libssl-dev", "nftables", "openssl", "strace"}
"""These only set tests up."""
BEYOND_CI = {"debootstrap", "pgbouncer"}
"""Only `make check-all` has the time for these."""


def test_each_package_is_covered_once():
    lists = [path for path in FOLDER.glob("needs/*") if path.suffix != ".bot"]
    needed = {name for x in lists for name in re.findall(r"(?m)^@?[\w+./-]+", x.read_text())}
    covered = [
        ast.literal_eval(argument)
        for path in FOLDER.glob("test_*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "covers"
        for argument in node.args
    ]

    assert sorted(covered) == sorted(needed - TOOLS - BEYOND_CI), (
        "mark one test with pytest.mark.covers(NAME)"
    )
