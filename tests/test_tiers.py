"""The tiers divide the tests without losing one, and the quick tier covers every service."""

from __future__ import annotations

import os
import random
import re
import subprocess
import sys

import pytest
import tomli_w

from exchange.services.runtime.definition import service_names
from tests.tidy_source import ROOT
from tests.tiers import QuickTier

QUICK = QuickTier(ROOT / "tests")
FOLDERS = ("cli", "services", "services/clearing", "services/fix")
FILES = [f"{folder}/test_{name}.py" for folder in FOLDERS for name in ("fix_orders", "prefixes")]
TESTS = {f"{file}::test_{name}" for file in FILES for name in ("plain", "cases[1]", "cases[2]")}
MODULE = """
import pytest
def test_plain(): pass
@pytest.mark.parametrize("case", [1, 2])
def test_cases(case): pass
@pytest.mark.slow
def test_slow(): pass
"""


def write_suite(root, quick=(), rest=(), **main_jobs):
    for file in FILES:
        path = root / "tests" / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(MODULE)
    table = {"quick": quick, "rest": rest, "main_jobs": main_jobs}
    (root / "tests/tiers.toml").write_text(tomli_w.dumps(table))
    (root / "conftest.py").write_text((ROOT / "tests/tiers.py").read_text())
    (root / "pytest.ini").write_text("[pytest]\ntestpaths = tests\nmarkers = slow")


def run_pytest(root, *arguments):
    command = [sys.executable, "-m", "pytest", "-rp", "--import-mode=importlib", *arguments]
    env = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""}
    return subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, check=False)


def passed(root, *arguments):
    output = run_pytest(root, *arguments).stdout
    assert "skipped" not in output
    return set(re.findall(r"^PASSED tests/(\S+)", output, re.MULTILINE))


@pytest.mark.parametrize("draw", range(3))
def test_whatever_the_table_says_each_test_runs_in_exactly_one_tier(tmp_path, seed, draw):
    functions = {name.partition("[")[0] for name in TESTS}
    entries = random.Random(seed).sample(sorted({*FOLDERS, *FILES, *functions, *TESTS}), 16)
    write_suite(tmp_path, quick=entries[:8], rest=entries[8:])

    quick = passed(tmp_path, "--tier=quick")
    rest = passed(tmp_path, "--tier=rest")

    assert quick | rest == TESTS
    assert not quick & rest


def test_the_quick_tier_imports_no_other_file_and_runs_a_slow_main_job(tmp_path):
    job = "services/fix/test_prefixes.py::test_slow"
    write_suite(tmp_path, quick=["cli"], rest=["cli/test_broken.py"], fix=job)
    (tmp_path / "tests/cli/test_broken.py").write_text("raise ImportError")

    assert passed(tmp_path, "--tier=quick") == {job} | {x for x in TESTS if x.startswith("cli/")}


def test_a_path_replaces_the_tier(tmp_path):
    write_suite(tmp_path)

    assert passed(tmp_path, "--tier=quick", "tests/cli") == {x for x in TESTS if "cli/" in x}


def test_an_area_is_a_folder_or_a_word_of_a_file_name(tmp_path):
    write_suite(tmp_path)

    assert passed(tmp_path, "--area=FIX") == {x for x in TESTS if "/fix/" in x or "_fix_" in x}


def test_an_unknown_area_is_refused_with_the_known_ones(tmp_path):
    write_suite(tmp_path)

    refused = run_pytest(tmp_path, "--area=fix,claering")

    assert refused.returncode == pytest.ExitCode.USAGE_ERROR
    assert "'claering' is not a test area; choose from clearing, cli, fix" in refused.stderr


def test_every_entry_names_something_that_exists():
    for entry in QUICK.rules:
        name, _, test = entry.partition("::")
        path = ROOT / "tests" / name
        assert path.exists(), entry
        assert not test or f"def {test.partition('[')[0]}(" in path.read_text("utf-8"), entry


def test_every_service_has_a_main_job():
    assert set(service_names()) <= QUICK.main_jobs.keys()


def test_ci_runs_both_tiers():
    stages = re.findall(r"^stage (\S+)", (ROOT / ".ci/run").read_text(), re.MULTILINE)

    assert {"test", "test-rest"} <= set(stages)
