"""Compile an edited copy of the native replication machine, so production has no mutant switch."""

from __future__ import annotations

import os
import shlex
import subprocess
import sysconfig
import tempfile
from functools import cache
from importlib.machinery import ExtensionFileLoader, ModuleSpec
from importlib.util import module_from_spec
from pathlib import Path

from exchange.native.built_from import LOOP_SOURCES
from exchange.native.loop import LOOP

Edit = tuple[str, str]
"""A text that the header has once, and its replacement."""

FOLDERS = [Path(__file__).parents[2] / "exchange" / folder for folder in LOOP_SOURCES]
HEADER = "log/replication_machine.hpp"

MODULE = """
#include "log/bindings.cpp"

PyMODINIT_FUNC PyInit_edited() {
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "edited", nullptr, -1};
  return lockstep::py::guarded([] {
    lockstep::py::Ref module(PyModule_Create(&definition));
    lockstep::loop::bind_replication_machine(module);
    return module.release();
  });
}
"""


def edited_header(edit: Edit) -> str:
    """The machine's source after an edit. Raises ValueError if that no longer applies."""
    text, (old, new) = (FOLDERS[0] / HEADER).read_text(encoding="utf-8"), edit
    if text.count(old) != 1:
        raise ValueError(f"{HEADER} has {old!r} {text.count(old)} times: update the mutant")
    return text.replace(old, new)


@cache
def edited_machine(edit: Edit) -> type[LOOP.ReplicationMachine]:
    """The machine's class after an edit. Compiles for a few seconds, with $CXX or g++."""
    with tempfile.TemporaryDirectory() as folder:
        header, built = Path(folder, HEADER), f"{folder}/edited.so"
        header.parent.mkdir()
        header.write_text(edited_header(edit), encoding="utf-8")
        command = shlex.split(os.environ.get("CXX", "g++"))
        command += ["-std=c++20", "-shared", "-fPIC", "-fvisibility=hidden", "-o", built]
        command += [f"-I{one}" for one in (folder, *FOLDERS, sysconfig.get_path("include"))]
        subprocess.run([*command, "-xc++", "-"], input=MODULE, text=True, check=True)
        spec = ModuleSpec("edited", ExtensionFileLoader("edited", built), origin=built)
        machine: type[LOOP.ReplicationMachine] = module_from_spec(spec).ReplicationMachine
        return machine
