"""A copy of the checkout with faults in it, each behind a switch.

LOCKSTEP_MUTANT is the number of the fault that is on. If LOCKSTEP_REACHED names a file, each switch
adds a line to it for each test that reaches it.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from itertools import groupby
from typing import NamedTuple

PYTHON_SWITCH = """\
import os

ACTIVE = int(os.environ.get("LOCKSTEP_MUTANT", -1))
REACHED = os.environ.get("LOCKSTEP_REACHED")
# Opened now, because tests replace `open` and use up the descriptors.
file = REACHED and open(REACHED, "ab", buffering=0)
noted = set()


def is_on(number):
    if file:
        test = os.environ.get("PYTEST_CURRENT_TEST")
        if test and (number, test) not in noted:
            noted.add((number, test))
            file.write(f"{number} {test}\\n".encode())
    return number == ACTIVE
"""
CPP_SWITCH = r"""#ifndef LOCKSTEP_MUTANT_SWITCH
#define LOCKSTEP_MUTANT_SWITCH
#include <cstdio>
#include <cstdlib>
#include <string>
#include <type_traits>
template <int number>
bool ask_mutant_switch() {
  static const char* const active = std::getenv("LOCKSTEP_MUTANT");
  static const char* const reached = std::getenv("LOCKSTEP_REACHED");
  thread_local std::string noted;
  const char* test = reached ? std::getenv("PYTEST_CURRENT_TEST") : nullptr;
  if (test && noted != test) {
    noted = test;
    if (std::FILE* file = std::fopen(reached, "a")) {
      std::fprintf(file, "%d %s\n", number, test);
      std::fclose(file);
    }
  }
  return active && std::atoi(active) == number;
}
template <int number>
constexpr bool is_mutant_on() {
  return !std::is_constant_evaluated() && ask_mutant_switch<number>();
}
#endif
#line 1
"""


class Switches(NamedTuple):
    """The source that decides whether a fault is on."""

    python: str
    cpp: str


BY_ENVIRONMENT = Switches(PYTHON_SWITCH, CPP_SWITCH)


def copy_checkout(root, tree):
    """With its history, which the tests of releases need, and with what is not committed."""
    shutil.rmtree(tree, ignore_errors=True)
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", root, tree], check=True)
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=root, text=True).split("\0")[:-1]:
        if os.path.lexists(root / name):
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(root / name, tree / name, follow_symlinks=False)
    (tree / "build").mkdir()
    for shared in [root / ".venv", root / ".judges", *root.glob("build/release-*/")]:
        (tree / shared.relative_to(root)).symlink_to(shared)


def _switched(number, fault, right):
    if fault.file.endswith(".py"):
        return f"(({fault.wrong}) if __import__('mutant_switch').is_on({number}) else ({right}))"
    return f"(is_mutant_on<{number}>() ? {fault.cast}({fault.wrong}) : {fault.cast}({right}))"


def _with_switches(text, start, end, faults):
    """`text[start:end]` with the faults in it. A fault comes before those that lie inside it."""
    parts = []
    while faults:
        (number, fault), *others = faults
        inside = [item for item in others if item[1].start < fault.end]
        right = _with_switches(text, fault.start, fault.end, inside)
        parts += [text[start : fault.start], _switched(number, fault, right)]
        start = fault.end
        faults = others[len(inside) :]
    return "".join(parts) + text[start:end]


def plant(root, tree, faults, switches=BY_ENVIRONMENT):
    """Write the files of `root` that have faults to `tree`. `faults` are by number."""
    (tree / "mutant_switch.py").write_text(switches.python)
    ordered = sorted(faults.items(), key=lambda item: (item[1].file, item[1].start, -item[1].end))
    for file, of_file in groupby(ordered, lambda item: item[1].file):
        text = (root / file).read_text("utf-8")
        text = _with_switches(text, 0, len(text), list(of_file))
        (tree / file).write_text(text if file.endswith(".py") else switches.cpp + text, "utf-8")


def build(tree):
    """Build the native modules. Returns the compiler's messages if that fails."""
    command = [sys.executable, "setup.py", "-q", "build_ext", "--inplace"]
    environment = os.environ | {"LOCKSTEP_BUILD_REQUIRED": "1"}
    done = subprocess.run(
        command, cwd=tree, env=environment, capture_output=True, text=True, check=False
    )
    return done.stdout + done.stderr if done.returncode else ""


def _is_blamed(root, fault, messages):
    text = (root / fault.file).read_text("utf-8")
    lines = range(text.count("\n", 0, fault.start) + 1, text.count("\n", 0, fault.end) + 2)
    name = re.escape(fault.file.rpartition("/")[2])
    return any(re.search(rf"/{name}:{line}:\d+: error", messages) for line in lines)


def plant_and_build(root, tree, faults, switches=BY_ENVIRONMENT):
    """Returns the faults that are planted: all but those that do not compile."""
    plant(root, tree, faults, switches)
    messages = build(tree)
    if not messages:
        return faults
    kept = {number: x for number, x in faults.items() if not _is_blamed(root, x, messages)}
    if kept == faults:
        raise SystemExit(f"{messages}\nthe native modules do not build in {tree}")
    for fault in faults.values():
        shutil.copy(root / fault.file, tree / fault.file)
    return plant_and_build(root, tree, kept, switches)
