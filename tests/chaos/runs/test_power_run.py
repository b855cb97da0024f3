"""Sound nodes survive real power cuts with damage, and nodes that do not flush are caught."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from chaos.rig.disk_image import keep_mounts_private, missing
from chaos.rig.site import LAYOUTS
from chaos.runs import power_run
from tests.conformance import judges

pytestmark = [pytest.mark.root, pytest.mark.timeout(400)]


def run(tmp_path, **options):
    if reason := missing():
        judges.missing(reason)
    lines = []
    with ThreadPoolExecutor(1, initializer=keep_mounts_private) as private:
        done = private.submit(power_run.run, tmp_path / "run", seed=1, tell=lines.append, **options)
    return done.result(), "\n".join(lines)


@pytest.mark.promise(
    "reference/damaged-data.md", "A power cut of real nodes loses nothing acknowledged"
)
@pytest.mark.parametrize("layout", LAYOUTS)
def test_power_cuts_with_damage_lose_nothing(tmp_path, layout):
    summary, output = run(tmp_path, cuts=3, layout=layout)
    assert summary.violations == [], output
    assert summary.faults.total() == 3
    assert min(summary.acknowledged, summary.ouch_messages) > 0
    assert " in log/" in output


def test_nodes_that_do_not_flush_are_caught(tmp_path):
    serve = sys.executable, str(Path(__file__).parents[1] / "faulty_node.py"), "unflushed"
    summary, output = run(tmp_path, cuts=1, layout="three-copies", serve=serve)
    assert summary.faults.total() == 1, summary.violations
    assert summary.violations, output
