"""A pytest plugin that selects tests by tier, by area, by change and by opt-in marker.

`tiers.toml` has the rules. Each test is in one tier, unless it has a marker of `BEYOND_CI`:

| Tier | Opt-in marker | Tests | In CI |
|---|---|---|---|
| `quick` | no | those that the table lists | always |
| `rest` | no | the others | always |
| `required` | yes | those of a promise, an outside client or the table's `[required]` | always |
| `optional` | yes | the others | slow ones of changed areas, up to a deadline |

A run of the quick tier, an area or a change imports only the files that it takes tests from.
"""

from __future__ import annotations

import re
import textwrap
import tomllib
from collections import defaultdict
from pathlib import Path, PurePosixPath

import pytest

from tests import changes

TIERS = ("quick", "rest", "required", "optional")
PLAIN_TIERS = frozenset({"quick", "rest"})
OPT_IN = ("slow", "conformance", "bots", "guests", "long", "root", "bench")
"""A test with one of these markers runs only in its tier, or if `-m` names the marker."""
BEYOND_CI = {
    "guests": "it needs Debian guests (`make guests`)",
    "bots": "it needs a large trading client (`make bots`)",
    "image": "it builds the container image (`make image`)",
    "bench": "it measures on an idle machine (`make bench`)",
}


class Tiers:
    """The rules of `tiers.toml`. Paths and test ids are relative to `tests/`."""

    def __init__(self, folder):
        table = tomllib.loads((folder / "tiers.toml").read_text("utf-8"))
        self.main_jobs = table["main_jobs"]
        self.quick_rules = dict.fromkeys(table["rest"], False)
        self.quick_rules |= dict.fromkeys([*table["quick"], *self.main_jobs.values()], True)
        self.required = table["required"]
        self.changes = table["changes"]

    def is_quick(self, test_id):
        """The most specific rule wins."""
        function = test_id.partition("[")[0]
        file = PurePosixPath(function.partition("::")[0])
        for name in (test_id, function, str(file), *map(str, file.parents)):
            if name in self.quick_rules:
                return self.quick_rules[name]
        return False

    def has_quick_test(self, file):
        tests = [name for name in self.quick_rules if name.startswith(f"{file}::")]
        return any(map(self.is_quick, [file, *tests]))

    def opt_in(self, test_id, markers):
        """The markers that keep a test out of a plain run."""
        found = markers.intersection(OPT_IN)
        if {test_id, test_id.partition("[")[0]}.intersection(self.main_jobs.values()):
            found.discard("slow")
        return found

    def tier_of(self, test_id, markers):
        if markers.intersection(BEYOND_CI):
            return None
        if not self.opt_in(test_id, markers):
            return "quick" if self.is_quick(test_id) else "rest"
        return "required" if self._is_required(test_id, markers) else "optional"

    def _is_required(self, test_id, markers):
        file = PurePosixPath(test_id.partition("::")[0])
        if "covers" in markers or any(changes.is_in_area(file, x) for x in self.required["areas"]):
            return True
        if any(re.search(pattern, test_id) for pattern in self.required["except"]):
            return False
        is_listed = test_id.startswith(tuple(self.required["paths"]))
        return "promise" in markers or (is_listed and "long" not in markers)


RULES = pytest.StashKey[Tiers]()
SELECTED_PATHS = pytest.StashKey[set[Path]]()


def list_test_files(folder):
    return sorted(path.relative_to(folder) for path in folder.rglob("test_*.py"))


def files_of_areas(text, files):
    known = {folder for file in files for folder in file.parent.parts}
    areas = text.lower().replace(",", " ").split() or [text]
    for area in areas:
        if area not in known:
            message = f"{area!r} is not a test area; choose from {', '.join(sorted(known))}"
            raise pytest.UsageError(textwrap.fill(message, 100))
    return [file for file in files if any(changes.is_in_area(file, area) for area in areas)]


def files_of_changes(config, folder, files):
    table = config.stash[RULES].changes
    base = changes.base_commit(config.rootpath, config.getoption("since"))
    paths = changes.changed_paths(config.rootpath, base)
    return [
        *changes.affected_files(paths, folder, files, table["areas"]),
        *map(Path, table["always"]),
    ]


def chosen_tiers(config):
    """Paths on the command line replace the plain tiers, so that `make test` runs them whole."""
    tiers = set(config.getoption("tier"))
    has_paths = config.args_source == pytest.Config.ArgsSource.ARGS
    return set() if has_paths and tiers <= PLAIN_TIERS else tiers


def pytest_addoption(parser):
    parser.addoption(
        "--tier", action="append", default=[], choices=TIERS, help="a tier; may be repeated"
    )
    parser.addoption("--area", help="the tests of areas such as clearing, separated by commas")
    parser.addoption(
        "--since",
        help="the tests of what changed since this commit; if empty, of the recent commits",
    )


def pytest_configure(config):
    folder = config.rootpath / "tests"
    rules = config.stash[RULES] = Tiers(folder)
    if areas := config.getoption("area"):
        files = files_of_areas(areas, list_test_files(folder))
    elif config.getoption("since") is not None:
        files = files_of_changes(config, folder, list_test_files(folder))
    elif chosen_tiers(config) == {"quick"}:
        files = [file for file in list_test_files(folder) if rules.has_quick_test(str(file))]
    else:
        return
    config.stash[SELECTED_PATHS] = {
        folder / path for file in files for path in (file, *file.parents)
    }


def pytest_report_header(config):
    if config.getoption("since") is None:
        return None
    base = changes.base_commit(config.rootpath, config.getoption("since"))
    count = sum(path.is_file() for path in config.stash[SELECTED_PATHS])
    return f"the changes since {base[:9]} select {count} test files"


def pytest_ignore_collect(collection_path, config):
    if SELECTED_PATHS in config.stash and collection_path not in config.stash[SELECTED_PATHS]:
        return True
    return None  # pytest's own rules, such as --ignore, decide


def _describe(item):
    return item.nodeid.removeprefix("tests/"), {marker.name for marker in item.iter_markers()}


def tiers_of(config, items):
    """By item. The table's exceptions do not count if they leave no case of a promise in CI."""
    tiers = {item: config.stash[RULES].tier_of(*_describe(item)) for item in items}
    if any("[" in argument for argument in config.args):
        return tiers  # the other cases were not collected
    cases = defaultdict(list)
    for item in items:
        if item.get_closest_marker("promise") and tiers[item]:
            cases[item.nodeid.partition("[")[0]].append(item)
    for of_one_test in cases.values():
        if all(tiers[item] == "optional" for item in of_one_test):
            tiers |= dict.fromkeys(of_one_test, "required")
    return tiers


def is_selected(item, tier):
    config = item.config
    rules = config.stash[RULES]
    tiers = chosen_tiers(config)
    if tiers - PLAIN_TIERS:
        # pytest collects a file on the command line without asking `pytest_ignore_collect`.
        return tier in tiers and item.path in config.stash.get(SELECTED_PATHS, {item.path})
    test_id, markers = _describe(item)
    if any(name not in config.getoption("markexpr") for name in rules.opt_in(test_id, markers)):
        return False
    return not tiers or ("quick" if rules.is_quick(test_id) else "rest") in tiers


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    tiers = tiers_of(config, items)
    selected = []
    left_out = []
    for item in items:
        (selected if is_selected(item, tiers[item]) else left_out).append(item)
    config.hook.pytest_deselected(items=left_out)
    items[:] = selected


def pytest_terminal_summary(terminalreporter, exitstatus, config):
    tiers = chosen_tiers(config)
    if tiers == {"quick"}:
        terminalreporter.line("This was the quick tier. More: make check, make test AREA=NAME")
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and tiers <= PLAIN_TIERS:
        terminalreporter.line(f"Tests with these markers need -m MARKER: {', '.join(OPT_IN)}")
