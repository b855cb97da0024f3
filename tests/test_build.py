"""`setup.py` and its cache, with the real compiler on tiny stand-ins for the native modules."""

from __future__ import annotations

import ctypes
import os
import re
import shutil
import subprocess
import sys
import sysconfig

import pytest

from exchange.engine.build import NATIVE_SOURCES
from exchange.native import built_from, topics
from tests.tidy_source import ROOT

pytestmark = pytest.mark.skipif(
    not (shutil.which("g++") and list(ROOT.glob("exchange/native/_loop*.so"))),
    reason="needs g++ and OpenSSL's headers",
)

ALL = {"_core", "_auxiliary", "_loop"}
BODY = """
extern "C" [[gnu::visibility("default")]] const char* sources() { return SOURCES_ID; }
extern "C" [[gnu::visibility("default")]] int value() { return VALUE; }
"""
SOURCES = {
    "__init__.py": "",
    "native/__init__.py": "",
    "native/include/value.hpp": "#define VALUE 1\n",
    "native/auxiliary/shared.hpp": '#include "value.hpp"\n',
    "engine/native/src/module.cpp": f'#include "value.hpp"{BODY}',
    "native/auxiliary/module.cpp": f'#include "shared.hpp"{BODY}',
    "native/loop/module.cpp": f'#include "shared.hpp"{BODY}',
}


def clone(folder):
    for name, text in SOURCES.items():
        path = folder / "exchange" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    for name in ("setup.py", "exchange/native/built_from.py", "exchange/native/build_cache.py"):
        shutil.copy(ROOT / name, folder / name)
    return folder


def build(tree, **variables):
    """Build in place; return the modules that were compiled."""
    env = {"PATH": os.environ["PATH"], "LOCKSTEP_BUILD_CACHE": str(tree.parent / "cache")}
    command = [sys.executable, "setup.py", "build_ext", "--inplace"]
    output = subprocess.check_output(
        command, cwd=tree, env=env | variables, stderr=subprocess.STDOUT, text=True
    )
    return set(re.findall(r"\] built \S+\.(\w+)$", output, re.MULTILINE))


def installed(tree):
    return {path.name.partition(".")[0]: path for path in tree.glob("exchange/**/*.so")}


def values(tree):
    return [ctypes.CDLL(str(path)).value() for path in installed(tree).values()]


def edit(tree, name, text="// edited\n"):
    (tree / "exchange" / name).write_text(SOURCES[name] + text)


@pytest.fixture
def tree(tmp_path):
    first = clone(tmp_path / "first")
    assert build(first) == ALL
    return first


def test_a_second_clone_compiles_only_a_damaged_entry_and_a_third_nothing(tree, tmp_path):
    [entry] = tmp_path.glob("cache/*._loop-*")
    entry.write_bytes(entry.read_bytes()[:-1])

    assert build(clone(tmp_path / "second")) == {"_loop"}
    assert build(third := clone(tmp_path / "third")) == set()
    assert values(third) == [1, 1, 1]


def test_an_edit_rebuilds_only_the_modules_that_include_it(tree):
    edit(tree, "native/auxiliary/module.cpp")
    assert build(tree) == {"_auxiliary"}
    edit(tree, "native/auxiliary/shared.hpp")
    assert build(tree) == {"_auxiliary", "_loop"}
    edit(tree, "native/include/value.hpp", "#undef VALUE\n#define VALUE 2\n")
    assert build(tree) == ALL
    assert values(tree) == [2, 2, 2]


def test_a_module_that_no_longer_compiles_fails_the_build(tree):
    edit(tree, "native/auxiliary/module.cpp", "a typo")

    with pytest.raises(subprocess.CalledProcessError):
        build(tree)


@pytest.mark.slow
def test_other_flags_have_entries_of_their_own(tree):
    usual = installed(tree)["_core"].read_bytes()

    assert build(tree, CXXFLAGS="-DOTHER") == ALL
    assert build(tree, LOCKSTEP_OPTIMIZE="0") == ALL
    assert installed(tree)["_core"].read_bytes() != usual
    assert build(tree) == set()
    assert installed(tree)["_core"].read_bytes() == usual


def test_the_demo_compiles_nothing_and_keeps_only_current_modules(tree, tmp_path):
    second = clone(tmp_path / "second")
    assert build(second, LOCKSTEP_BUILD_CACHED_ONLY="1") == set()
    assert installed(second).keys() == ALL

    shutil.rmtree(tmp_path / "cache")
    edit(tree, "engine/native/src/module.cpp")
    assert build(tree, LOCKSTEP_BUILD_CACHED_ONLY="1") == set()
    assert installed(tree).keys() == {"_auxiliary", "_loop"}


def test_without_a_compiler_only_a_build_that_requires_the_modules_fails(tmp_path):
    tree = clone(tmp_path / "tree")

    assert build(tree, CC="absent-cc", CXX="absent-cc") == set()
    with pytest.raises(subprocess.CalledProcessError):
        build(tree, CC="absent-cc", CXX="absent-cc", LOCKSTEP_BUILD_REQUIRED="1")


@pytest.mark.parametrize("folders", [NATIVE_SOURCES, topics.SOURCES, built_from.LOOP_SOURCES])
def test_a_real_module_is_identified_by_exactly_the_files_that_the_compiler_reads(folders):
    top = ROOT / "exchange"
    units = [path.relative_to(top) for path in (top / folders[0]).rglob("*.cpp")]
    command = ["g++", "-std=c++20", "-MM", "-isystem", sysconfig.get_path("include")]
    command += [f"-I{folder}" for folder in folders]

    rules = subprocess.check_output([*command, *units], cwd=top, text=True)

    assert built_from.read_sources(folders).keys() == set(re.findall(r"\S+\.[ch]pp", rules))
