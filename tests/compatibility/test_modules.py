"""Every released module path and public definition imports, unless `removed.txt` lists it."""

from __future__ import annotations

import gzip
import json
import runpy
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from types import ModuleType

import pytest

from storage.aliases import Aliases
from storage.moved import MOVED
from tests.compatibility.module_lists import definitions, modules
from tests.released_build import RELEASES, WITH_EXEMPTIONS
from tests.tidy_source import ROOT

HERE = Path(__file__).parent
FILES = modules(ROOT)


def released_names(releases=RELEASES):
    found = {}
    for release in releases:
        listed = json.loads(gzip.decompress((HERE / release / "modules.json.gz").read_bytes()))
        for module, names in listed.items():
            found.setdefault(module, set()).update(names)
    return found


def missing(path, names):
    """What a released module lacks, as a line of `removed.txt`."""
    if path.endswith(".__main__") and path in FILES:  # importing it would run it
        lost = names.difference(definitions(FILES[path].read_text()))
    else:
        try:
            module = import_module(path)
        except ModuleNotFoundError as error:
            if not f"{path}.".startswith(f"{error.name}."):
                raise
            return path
        lost = {name for name in names if not hasattr(module, name)}
        for name in names - lost:  # a new submodule must not take a definition's name
            found = getattr(module, name)
            assert not (isinstance(found, ModuleType) and found.__name__ == f"{path}.{name}")
    return f"{path}: {' '.join(sorted(lost))}" if lost else ""


def test_every_released_definition_imports_from_its_released_path():
    found = {missing(*pair) for pair in released_names().items()} - {""}

    assert found == set((HERE / "removed.txt").read_text().splitlines()[1:])


def test_no_definition_of_a_later_release_is_exempt():
    names = released_names(RELEASES.keys() - WITH_EXEMPTIONS)

    assert {missing(*pair) for pair in names.items()} == {""}


def test_every_row_gives_the_same_object_and_hides_no_file():
    assert not MOVED.keys() & FILES.keys()
    for old, new in MOVED.items():
        (path, _, names), (home, _, renamed) = old.partition(":"), new.partition(":")
        former, present = import_module(path), import_module(home)
        assert names or former is present or hasattr(present, "__path__"), old
        for name in names.split():
            assert getattr(former, name) is getattr(present, renamed or name), old


def test_a_new_process_loads_nothing_until_it_uses_a_former_path():
    program = """
import sys, chaos, cli, exchange, replication
assert not [name for name in sys.modules if name.startswith(("exchange.", "cli.", "chaos."))]
from exchange.client.terms import Terms
import exchange.client.outcome
from exchange.client import local_book
assert Terms is exchange.client.Terms and local_book.LocalBook is exchange.client.LocalBook
assert exchange.client.outcome is exchange.client.orders.outcome
assert exchange.client.retry.__name__ == "exchange.client.transport.retry"
"""
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)


def test_rows_chain_and_a_package_takes_its_modules_along(tmp_path, monkeypatch):
    files = {"__init__": "", "new/__init__": "", "new/last": "A = object()", "other": "C = []"}
    (tmp_path / "moving/new").mkdir(parents=True)
    for name, text in files.items():
        (tmp_path / f"moving/{name}.py").write_text(text)
    table = {
        "moving.first": "moving.old.last",
        "moving.first:B": "moving.other:C",
        "moving.old": "moving.new",
    }
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", [Aliases(table), *sys.meta_path])

    assert "A" in runpy.run_module("moving.first")
    first = import_module("moving.first")
    assert "moving.other" not in sys.modules
    assert first is import_module("moving.old.last") is import_module("moving.new.last")
    assert first.B is import_module("moving.other").C
    assert not hasattr(first, "D")
    with pytest.raises(ModuleNotFoundError, match=r"moving\.old\.never"):
        import_module("moving.old.never")
