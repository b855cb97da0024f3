"""`make split-brain` on real nodes: what it prints, that it can fail, and that it cleans up."""

from __future__ import annotations

import functools
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from chaos.__main__ import main
from chaos.checks.checker import Violation
from chaos.runs import split_brain
from chaos.runs.cluster_run import ClusterSummary, NodeDigest
from chaos.runs.report import cluster_table, split_brain_table
from cli.local.local_exchange import is_alive
from tests.tidy_source import ROOT
from tests.waiting import until

FAULTY_NODE = ROOT / "tests/chaos/faulty_node.py"
STEPS = r"""
PARTITION  (?P<old>n\d) is cut off
TAKEOVER   (?P<new>n\d) won the Raft register, and leads at epoch (?P<epoch>\d+)
(?P=old) still reports the role primary
REFUSAL    (?P=old) refuses an order: NO_LEASE: \w+
(?P=new) accepts the same order
RETURN     (?P=old) is back as a standby
the cluster's status: n\d was deposed at epoch \d+, [\d :-]+ UTC, by n\d
"""

pytestmark = pytest.mark.timeout(180)


@contextmanager
def make_split_brain(tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    """The command in its own process group, with this test's environment and folder."""
    (tmp_path / "tmp").mkdir()
    borrowed = (f"BIN={Path(sys.executable).parent}", "RUN_STAMP=")
    with subprocess.Popen(
        ["make", "--silent", "split-brain", *borrowed, f"ARGS=--output {tmp_path}/result.json"],
        cwd=ROOT,
        env={**os.environ, "TMPDIR": str(tmp_path / "tmp")},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGINT)


@pytest.mark.promise("README.md", "`make split-brain` shows the takeover and the refusal")
@pytest.mark.slow
def test_the_command_shows_each_step_and_loses_nothing(tmp_path):
    with make_split_brain(tmp_path) as process:
        output, _ = process.communicate()

    assert process.returncode == 0, output
    steps = "".join(rf"\d\.\d\d s  {step}.*?" for step in STEPS.strip().splitlines())
    assert re.search(steps, output, re.DOTALL), output
    result = json.loads((tmp_path / "result.json").read_text())["runs"]["split-brain"]
    assert result["checked"] == result["acknowledged"] > 0
    assert re.search(rf"orders acknowledged +{result['acknowledged']} ", output)
    assert re.search(r"orders lost +0\norders doubled +0\n", output)
    digests = dict(re.findall(r"digest of (\w+) +([0-9a-f]{32}) at entry", output))
    assert digests == dict.fromkeys(("n1", "n2", "dr"), result["digests"]["dr"]["state"])
    assert "equal on n1, n2, dr" in output
    assert not list((tmp_path / "tmp").glob("lockstep-chaos-*"))


@pytest.mark.promise("README.md", "`make split-brain` fails on a primary that is not fenced")
@pytest.mark.slow
def test_a_primary_that_acknowledges_alone_fails_the_command(tmp_path, monkeypatch, capsys):
    serve = (sys.executable, str(FAULTY_NODE), "unfenced")
    monkeypatch.setattr(split_brain, "run", functools.partial(split_brain.run, serve=serve))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(signal, "signal", lambda *_: None)

    status = main(["split-brain", "--output", str(tmp_path / "result.json")])

    output = capsys.readouterr().out
    assert status == 1, output
    assert re.search(r"n\d accepted an order after n\d had taken over", output)
    assert re.search(r"orders lost +(at least )?[1-9]", output), output
    assert "was acknowledged and is not in the log" in output
    assert re.search(r"result +FAILED", output)


@pytest.mark.slow
def test_ctrl_c_stops_the_nodes_and_removes_their_folder(tmp_path):
    with make_split_brain(tmp_path) as process:
        assert any("PARTITION" in line for line in process.stdout)
        locks = (tmp_path / "tmp").glob("lockstep-chaos-*/run/**/data/lock")
        pids = [int(lock.read_text().split()[0]) for lock in locks]
        os.killpg(process.pid, signal.SIGINT)
        output = process.stdout.read()

    assert process.returncode != 0
    assert "interrupted" in output
    assert "Traceback" not in output, output
    assert len(pids) == 4
    until(lambda: not any(map(is_alive, pids)), "the nodes to end")
    assert not list((tmp_path / "tmp").glob("lockstep-chaos-*"))


@pytest.mark.parametrize("table", [cluster_table, split_brain_table])
def test_the_reports_say_on_which_nodes_the_digests_are_equal(table):
    digest = NodeDigest(9, "aa", "bb")
    summary = ClusterSummary(1, digests=dict.fromkeys(("n1", "n2", "dr"), digest))
    assert "equal on n1, n2, dr" in table(summary)

    summary.digests["n2"] = digest._replace(state="cc")
    assert "DIFFER: n1, dr against n2" in table(summary)


@pytest.mark.parametrize("table", [cluster_table, split_brain_table])
def test_a_run_that_broke_off_claims_no_check_that_it_did_not_make(table):
    violations = [Violation("I12", "nobody leads")]
    summary = ClusterSummary(1, violations=violations, acknowledged=70, checked=20)

    assert re.search(r"lost +0 of the 20 that could be checked", table(summary))
    assert re.search(r"digests +not compared", table(summary))


def test_the_chaos_report_counts_the_digests_that_met_the_replay():
    summary = ClusterSummary(1, digests_replayed=Counter(n1=3, dr=2))

    assert re.search(r"digests against the replay +2 of dr, 3 of n1", cluster_table(summary))
