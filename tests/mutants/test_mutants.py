"""Faults act only when they are switched on, and are judged by the tests that reach them."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from contextlib import suppress

import psutil
import pytest

from tests.mutants import faults, judging, planting
from tests.mutants.__main__ import known_faults
from tests.tidy_source import ROOT

PYTHON = '''\
LIMIT = 1 + 2


def append(log, entry: "é", size: int = 4):
    """Größe."""
    if len("é" + entry) > size:
        raise ValueError(f"{size + 1}")
    log.warning("kept %d", size - 1)
    log.flush()
    return log.folder / entry
'''
CPP = """\
#include <cstdio>
// a < b
constexpr int clamp(int a, int b) {
  if (a < b) return a;
  return b;
}
static_assert(clamp(1, 2) == 1);
int main() {
  std::printf("x - y %d", clamp(1, 2));
}
"""


def described(root, file, text):
    (root / file).write_text(text, "utf-8")
    found = faults.faults_in(root, ".")
    return {faults.describe(root, fault).removeprefix(f"{file}:"): fault for fault in found}


def test_python_faults_leave_wording_and_declarations_alone(tmp_path):
    assert described(tmp_path, "log.py", PYTHON).keys() == {
        '6: len("é" + entry) > size  ->  False',
        """6: len("é" + entry) > size  ->  len('é' + entry) >= size""",
        "9: log.flush()  ->  None",
    }


def test_a_draw_repeats_takes_each_area_and_has_no_overlap(tmp_path):
    for folder in "ab":
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "log.py").write_text(PYTHON, "utf-8")

    everything = faults.draw(tmp_path, "ab", seed=3, count=100)

    assert [fault.file for fault in everything] == ["a/log.py", "b/log.py"] * 2
    assert faults.draw(tmp_path, "ab", seed=3, count=3) == everything[:3]


@pytest.mark.skipif(not shutil.which("g++"), reason="needs g++")
def test_a_cpp_fault_acts_only_when_it_is_on_and_notes_its_tests(tmp_path):
    found = described(tmp_path, "main.cpp", CPP)
    call = '9: std::printf("x - y %d", clamp(1, 2))  ->  nothing'
    assert found.keys() == {"4: a < b  ->  false", "4: a < b  ->  a <= b", call}
    planting.plant(tmp_path, tmp_path, {0: found["4: a < b  ->  false"], 1: found[call]})
    subprocess.run(["g++", "-std=c++20", "main.cpp"], cwd=tmp_path, check=True)
    reached = tmp_path / "reached"

    def output(**settings):
        return subprocess.check_output([tmp_path / "a.out"], env=settings, text=True)

    assert output(LOCKSTEP_REACHED=reached, PYTEST_CURRENT_TEST="t[a (b)] (call)") == "x - y 1"
    assert judging.read_reached(reached) == {0: {"t[a (b)]"}, 1: {"t[a (b)]"}}
    assert output(LOCKSTEP_MUTANT="0") == "x - y 2"
    assert output(LOCKSTEP_MUTANT="1") == ""


def test_a_fault_can_lie_inside_another(tmp_path):
    found = described(tmp_path, "sums.py", "def total(a, b, c):\n    return a * b + c\n")
    inner, outer = sorted(found.values(), key=lambda fault: fault.end)
    switches = planting.Switches("import sys\ndef is_on(n): return n in sys.argv\n", "")
    planting.plant(tmp_path, tmp_path, {0: inner, 1: outer}, switches)
    script = "import sys, sums\nfor sys.argv in [], [0], [1]: print(sums.total(6, 3, 1))"

    output = subprocess.check_output([sys.executable, "-c", script], cwd=tmp_path, text=True)

    assert output.split() == ["19", "3", "17"]


@pytest.fixture
def boundary_fault(tmp_path, monkeypatch):
    """Makes `tmp_path` a checkout in which fault 7 lets `fits(10)` hold."""
    monkeypatch.setenv("PYTEST_PLUGINS", "tests.tiers,tests.deadline")
    found = described(tmp_path, "sizes.py", "def fits(size):\n    return size < 10\n")
    [boundary] = (fault for name, fault in found.items() if "<=" in name)
    planting.plant(tmp_path, tmp_path, {7: boundary})
    for name in ("__init__.py", "changes.py", "deadline.py", "tiers.py", "tiers.toml"):
        (tmp_path / "tests").mkdir(exist_ok=True)
        shutil.copy(ROOT / "tests" / name, tmp_path / "tests")
    shutil.copytree(ROOT / "tests/mutants", tmp_path / "tests/mutants")


@pytest.mark.slow
def test_a_fault_is_found_by_a_test_that_reaches_it_or_survives(tmp_path, boundary_fault):
    (tmp_path / "tests/test_sizes.py").write_text(
        "from sizes import fits\n"
        "def test_other(): pass\n"
        "def test_broken(): assert False\n"
        "def test_small(): assert fits(1)\n"
        "def test_limit(): assert not fits(10)\n"
    )
    small, limit, broken = (f"tests/test_sizes.py::test_{x}" for x in ("small", "limit", "broken"))
    reached = tmp_path / "reached"
    command = [sys.executable, "-m", "pytest", "tests/test_sizes.py"]

    outcome = judging.run(tmp_path, command, LOCKSTEP_REACHED=os.fspath(reached))

    assert (len(outcome.passed), outcome.failed) == (3, [broken])
    assert judging.read_reached(reached) == {7: {small, limit}}
    assert judging.find_failure(tmp_path, 7, {broken: 0, small: 0}, minutes=10) == (None, 1)
    assert judging.find_failure(tmp_path, 7, {small: 0, limit: 0}, minutes=10)[0] == limit


@pytest.mark.slow
def test_a_fault_that_keeps_pytest_from_starting_is_found(tmp_path, boundary_fault):
    (tmp_path / "conftest.py").write_text("from sizes import fits\nassert not fits(10)\n")
    (tmp_path / "tests/test_any.py").write_text("def test_any(): pass\n")
    test = "tests/test_any.py::test_any"

    assert judging.find_failure(tmp_path, 7, {test: 0}, minutes=10) == (test, 0)


@pytest.mark.slow
def test_an_endless_loop_in_native_code_is_found_and_leaves_no_process(
    tmp_path, boundary_fault, monkeypatch
):
    monkeypatch.setattr(judging, "HUNG_SECONDS", 3)
    (tmp_path / "tests/test_hang.py").write_text(
        "import itertools, subprocess\n"
        "from sizes import fits\n"
        "def test_limit():\n"
        "    if fits(10):\n"
        "        quiet = {'stdout': subprocess.DEVNULL, 'stderr': subprocess.DEVNULL}\n"
        "        child = subprocess.Popen(['sleep', '100'], start_new_session=True, **quiet)\n"
        "        print(child.pid, file=open('children', 'a'), flush=True)\n"
        "        sum(itertools.repeat(0))\n"
    )
    hang = "tests/test_hang.py::test_limit"

    assert judging.find_failure(tmp_path, 7, {hang: 0}, minutes=10) == (hang, 0)

    children = (tmp_path / "children").read_text().split()
    assert len(children) == 2
    for child in children:
        with suppress(psutil.NoSuchProcess):
            assert psutil.Process(int(child)).status() == psutil.STATUS_ZOMBIE


def test_cheap_tests_near_the_fault_come_first():
    fault = faults.Fault("exchange/services/clearing/splits.py", 0, 1, "")
    seconds = {
        "tests/cli/test_verbs.py::test_a": 0.1,
        "tests/e2e/test_clearing.py::test_a": 60,
        "tests/exchange/services/clearing/test_splits.py::test_a": 1,
    }

    first, second, third = judging.likeliest_first(fault, seconds)

    assert ("splits" in first, "verbs" in second, "e2e" in third) == (True, True, True)


@pytest.mark.parametrize("fault", known_faults(), ids=lambda fault: fault["name"])
def test_a_known_fault_still_fits_the_source_and_names_its_tests(fault):
    assert (ROOT / fault["file"]).read_text("utf-8").count(fault["right"]) == 1
    for test in fault["tests"]:
        file, _, name = test.partition("::")
        assert f"def {name.partition('[')[0]}" in (ROOT / file).read_text("utf-8")
