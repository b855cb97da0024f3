"""CONTRIBUTING.md's recipe: a new term or flag of an order reaches every interface."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest

from tests.tidy_source import ROOT

TABLE = "exchange/model/orders/term_table.py"
EDITS = [
    (
        TABLE,
        ")\n# fmt: on\nTERMS =",
        """\
    Term("trial_qty", TermUnit.QUANTITY, 90, "A trial.", fix=20090, maximum=500, since=12),
    Term("trial_px", TermUnit.PRICE, 91, "Another.", rest="trial_price", fix=20091, since=12),
    Term("trial_id", TermUnit.ID, 92, "A third.", fix=20092, since=12),
""",
    ),
    (
        TABLE,
        ")\nLOW_FLAGS",
        'FlagDeclaration(OrderFlag.TRIAL, "trial", "trial", "Try.", "Z", 12),\n',
    ),
    ("exchange/model/enums.py", "    TRIGGER_ON_INDEX =", "    TRIAL = 1 << 30\n"),
]
"""File, the text before which to insert, and what."""


def add_trial(path):
    for name in ("exchange", "proto", "cli", "replication", "storage", "tests"):
        shutil.copytree(ROOT / name, path / name, ignore=shutil.ignore_patterns("*.so"))
    shutil.copy(ROOT / "pyproject.toml", path)
    for name, before, added in EDITS:
        text = (path / name).read_text()
        assert text.count(before) == 1
        (path / name).write_text(text.replace(before, added + before))


def run(path, *arguments):
    env = os.environ | {"PYTHONPATH": str(path)}
    command = [sys.executable, "-m", *arguments]
    done = subprocess.run(command, cwd=path, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_a_row_in_the_table_is_enough(tmp_path):
    add_trial(tmp_path)

    run(tmp_path, "exchange.codegen")

    run(tmp_path, "pytest", "-q", "tests/trial_terms.py")
