"""Check that a native extension exists and matches its sources.

A stale extension could make nodes diverge. `setup.py` compiles a hash of the sources into each one
(`SOURCES_ID`). An installed wheel has no sources to compare.
"""

from __future__ import annotations

import hashlib
import importlib.util
import logging
import sysconfig
from collections.abc import Iterable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parent.parent
OLD = "before identities"
"""Identity of an extension that has none: it was built before there were any."""

LOOP_SOURCES = ("native/loop_src", "native/src", "include")


def sources_id(folders: Iterable[str]) -> str:
    """Identity of the C++ sources in folders below `exchange/`, "" where there are none."""
    digest = hashlib.sha256()
    found = False
    for folder in folders:
        for path in sorted(ROOT.joinpath(folder).rglob("*.?pp")):
            digest.update(path.name.encode() + b"\0" + path.read_bytes())
            found = True
    return digest.hexdigest() if found else ""


def is_stale(built_from: str, folders: Iterable[str]) -> bool:
    """Whether an extension built from sources of that identity ("" = unknown) must not run."""
    there = sources_id(folders)
    return bool(built_from and there and built_from != there)


def load_fresh(extension: str, folders: Iterable[str]) -> Any:
    """An optional extension by its dotted name; None if it is missing, broken or stale."""
    if why_absent(extension):
        return None
    try:
        module = importlib.import_module(extension)
    except ImportError as error:  # built for other system libraries, for one
        logging.getLogger("lockstep.native").warning("%s cannot be loaded: %s", extension, error)
        return None
    return None if is_stale(getattr(module, "SOURCES_ID", OLD), folders) else module


def why_absent(extension: str) -> str:
    """Why an optional extension, by its dotted name, cannot be loaded here; "" if it is there."""
    if importlib.util.find_spec(extension) is not None:
        return ""
    abi = sysconfig.get_config_var("SOABI")
    why = "the build found no C++20 compiler or no Python headers"
    return f"no {extension} is built for {abi}: {why}"
