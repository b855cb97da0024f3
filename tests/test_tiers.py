"""The tiers divide the tests without losing one, and CI runs those that it must."""

from __future__ import annotations

import os
import random
import re
import shutil
import subprocess
import sys
from itertools import chain

import pytest
import tomli_w

from exchange.services.runtime.definition import service_names
from tests.git_history import commit
from tests.tidy_source import ROOT
from tests.tiers import Tiers, files_of_areas, list_test_files

RULES = Tiers(ROOT / "tests")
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
OPT_IN_MODULE = """
import pytest
pytestmark = pytest.mark.slow
def test_other(): pass
@pytest.mark.promise("README.md", "It holds")
@pytest.mark.long
@pytest.mark.parametrize("case", ["cheap", "costly"])
def test_promise(case): pass
@pytest.mark.promise("README.md", "It holds on guests")
@pytest.mark.guests
def test_guests(): pass
@pytest.mark.covers("ccxt")
@pytest.mark.conformance
def test_client(): pass
"""
MARKERS = ("slow", "long", "guests", "conformance", "covers", "promise")


def write_suite(root, quick=(), rest=(), required=(), **main_jobs):
    for file in FILES:
        path = root / "tests" / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(MODULE)
    (root / "tests/test_opt_in.py").write_text(OPT_IN_MODULE)
    table = {
        "quick": quick,
        "rest": rest,
        "main_jobs": main_jobs,
        "required": {"areas": [], "paths": [], "except": []} | dict(required),
        "changes": {"always": ["cli/test_prefixes.py"], "areas": {}},
    }
    (root / "tests/tiers.toml").write_text(tomli_w.dumps(table))
    for plugin in ("tiers.py", "changes.py", "deadline.py"):
        shutil.copy(ROOT / "tests" / plugin, root / "tests")
    (root / "tests/__init__.py").touch()
    (root / "conftest.py").write_text('pytest_plugins = ["tests.tiers", "tests.deadline"]')
    markers = "\n  ".join(MARKERS)
    (root / "pytest.ini").write_text(f"[pytest]\ntestpaths = tests\nmarkers = {markers}")


def run_pytest(root, *arguments):
    command = [sys.executable, "-m", "pytest", "-rp", "--import-mode=importlib", *arguments]
    env = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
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


def test_ci_requires_promises_clients_and_what_the_table_lists(tmp_path):
    required = {"areas": ["clearing"], "paths": ["cli/"], "except": ["costly", "prefixes"]}
    write_suite(tmp_path, required=required)

    in_ci = passed(tmp_path, "--tier=required")
    optional = passed(tmp_path, "--tier=optional")

    assert in_ci == {
        "test_opt_in.py::test_promise[cheap]",
        "test_opt_in.py::test_client",
        "cli/test_fix_orders.py::test_slow",
        "services/clearing/test_fix_orders.py::test_slow",
        "services/clearing/test_prefixes.py::test_slow",
    }
    assert not in_ci & optional
    assert in_ci | optional == {
        *(f"{file}::test_slow" for file in FILES),
        *(
            f"test_opt_in.py::test_{x}"
            for x in ("other", "client", "promise[cheap]", "promise[costly]")
        ),
    }


def test_an_exception_cannot_take_a_promise_out_of_ci(tmp_path):
    write_suite(tmp_path, required={"except": ["cheap|costly"]})

    in_ci = passed(tmp_path, "--tier=required")

    assert {"test_opt_in.py::test_promise[cheap]", "test_opt_in.py::test_promise[costly]"} < in_ci


def test_a_change_selects_its_area_also_among_given_files(tmp_path):
    write_suite(tmp_path)
    (tmp_path / ".gitignore").write_text("__pycache__")
    base = commit(tmp_path)
    commit(tmp_path, "exchange/services/clearing/netting.py")
    arguments = ("--tier=optional", f"--since={base}")
    chosen = ["cli/test_prefixes.py", *(file for file in FILES if "clearing" in file)]

    assert passed(tmp_path, *arguments) == {f"{file}::test_slow" for file in chosen}
    given = passed(tmp_path, *arguments, "tests/test_opt_in.py", f"tests/{chosen[1]}")
    assert given == {f"{chosen[1]}::test_slow"}


def test_the_tests_after_the_deadline_are_listed(tmp_path):
    write_suite(tmp_path)
    (tmp_path / "tests/test_late.py").write_text(
        "import time\nfrom tests.deadline import DEADLINE\n"
        "def test_first(request): request.config.stash[DEADLINE] = time.time()\n"
        "def test_second(): assert False"
    )

    done = run_pytest(tmp_path, "--minutes=60", "tests/test_late.py")

    assert "1 passed, 1 skipped" in done.stdout
    assert "    1 tests/test_late.py\n" in done.stdout
    assert (tmp_path / "var/not-reached.txt").read_text() == "tests/test_late.py::test_second\n"
    assert "2 skipped" in run_pytest(tmp_path, "--minutes=0", "tests/test_late.py").stdout
    later_turn = run_pytest(tmp_path, "--minutes=60", "--began=0", "tests/cli/test_prefixes.py")
    assert "3 skipped" in later_turn.stdout
    assert len((tmp_path / "var/not-reached.txt").read_text().splitlines()) == 2 + 3


def test_every_entry_names_something_that_exists():
    areas = [*RULES.required["areas"], *chain(*RULES.changes["areas"].values())]
    assert files_of_areas(",".join(areas), list_test_files(ROOT / "tests"))
    assert all((ROOT / folder).is_dir() for folder in RULES.changes["areas"])
    assert all(any((ROOT / "tests").glob(f"{start}*")) for start in RULES.required["paths"])
    for entry in [*RULES.quick_rules, *RULES.changes["always"]]:
        name, _, test = entry.partition("::")
        path = ROOT / "tests" / name
        assert path.exists(), entry
        assert not test or f"def {test.partition('[')[0]}(" in path.read_text("utf-8"), entry


def test_every_service_has_a_main_job():
    assert set(service_names()) <= RULES.main_jobs.keys()


def test_ci_runs_every_tier():
    stages = re.findall(r"^ *stage (\S+)", (ROOT / ".ci/run").read_text(), re.MULTILINE)

    assert {"test", "test-rest", "test-required", "test-untimed", "test-optional"} <= set(stages)


def test_the_untimed_tests_set_no_deadline():
    """CI runs them at the lowest priority, where they can stand still for minutes."""
    ask = ["make", "--silent", "--eval=untimed: ; @echo $(UNTIMED)", "untimed"]
    paths = [ROOT / name for name in subprocess.check_output(ask, cwd=ROOT, text=True).split()]
    files = [file for path in paths for file in ([*path.rglob("test_*.py")] or [path])]
    deadline = re.compile(r"timeout=|asyncio\.timeout|tests\.waiting|time\.sleep")

    assert len(files) > 100
    assert [file for file in files if deadline.search(file.read_text("utf-8"))] == []
