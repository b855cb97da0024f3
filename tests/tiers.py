"""A pytest plugin that selects tests by tier, by area and by opt-in marker.

`tiers.toml` defines the quick tier. The tier `rest` is every other test, so the two together miss
none. A run imports only the files that it takes tests from.
"""

from __future__ import annotations

import textwrap
import tomllib
from pathlib import Path, PurePosixPath

import pytest

OPT_IN = ("slow", "conformance", "bots", "guests", "long", "root", "bench")
"""A test with one of these markers runs only if `-m` names the marker."""


class QuickTier:
    """The rules of `tiers.toml`. Paths and test ids are relative to `tests/`."""

    def __init__(self, folder):
        table = tomllib.loads((folder / "tiers.toml").read_text("utf-8"))
        self.main_jobs = table["main_jobs"]
        self.rules = dict.fromkeys(table["rest"], False)
        self.rules |= dict.fromkeys([*table["quick"], *self.main_jobs.values()], True)

    def has(self, test_id):
        """Whether a test is quick. The most specific rule wins."""
        function = test_id.partition("[")[0]
        file = PurePosixPath(function.partition("::")[0])
        for name in (test_id, function, str(file), *map(str, file.parents)):
            if name in self.rules:
                return self.rules[name]
        return False

    def has_any_in(self, file):
        tests = [name for name in self.rules if name.startswith(f"{file}::")]
        return any(map(self.has, [file, *tests]))


QUICK_TIER = pytest.StashKey[QuickTier]()
SELECTED_PATHS = pytest.StashKey[set[Path]]()


def list_test_files(folder):
    return sorted(path.relative_to(folder) for path in folder.rglob("test_*.py"))


def files_of_areas(text, files):
    """The files that have one of the areas as a folder, or as a word of their name."""
    known = {folder for file in files for folder in file.parent.parts}
    areas = text.lower().replace(",", " ").split() or [text]
    for area in areas:
        if area not in known:
            message = f"{area!r} is not a test area; choose from {', '.join(sorted(known))}"
            raise pytest.UsageError(textwrap.fill(message, 100))
    return [
        file
        for file in files
        if any(area in file.parent.parts or f"_{area}_" in f"{file.stem}_" for area in areas)
    ]


def chosen_tier(config):
    """Paths on the command line replace the tier."""
    has_paths = config.args_source == pytest.Config.ArgsSource.ARGS
    return None if has_paths else config.getoption("tier")


def pytest_addoption(parser):
    parser.addoption("--tier", choices=("quick", "rest"), help="one tier of tests/tiers.toml")
    parser.addoption("--area", help="the tests of areas such as clearing, separated by commas")


def pytest_configure(config):
    folder = config.rootpath / "tests"
    quick = config.stash[QUICK_TIER] = QuickTier(folder)
    if areas := config.getoption("area"):
        files = files_of_areas(areas, list_test_files(folder))
    elif chosen_tier(config) == "quick":
        files = [file for file in list_test_files(folder) if quick.has_any_in(str(file))]
    else:
        return
    config.stash[SELECTED_PATHS] = {
        folder / path for file in files for path in (file, *file.parents)
    }


def pytest_ignore_collect(collection_path, config):
    if SELECTED_PATHS in config.stash and collection_path not in config.stash[SELECTED_PATHS]:
        return True
    return None  # pytest's own rules, such as --ignore, decide


def is_selected(item):
    config = item.config
    quick = config.stash[QUICK_TIER]
    test_id = item.nodeid.removeprefix("tests/")
    markers = {marker.name for marker in item.iter_markers() if marker.name in OPT_IN}
    if {test_id, test_id.partition("[")[0]}.intersection(quick.main_jobs.values()):
        markers.discard("slow")
    if any(marker not in config.getoption("markexpr") for marker in markers):
        return False
    tier = chosen_tier(config)
    return tier is None or quick.has(test_id) == (tier == "quick")


def pytest_collection_modifyitems(config, items):
    selected = []
    left_out = []
    for item in items:
        (selected if is_selected(item) else left_out).append(item)
    config.hook.pytest_deselected(items=left_out)
    items[:] = selected


def pytest_terminal_summary(terminalreporter, exitstatus, config):
    if chosen_tier(config) == "quick":
        terminalreporter.line("This was the quick tier. More: make test AREA=NAME, make test-full")
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        terminalreporter.line(f"Tests with these markers need -m MARKER: {', '.join(OPT_IN)}")
