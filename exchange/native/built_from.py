"""Check that a native extension exists and matches its sources.

A stale extension could make nodes diverge. `setup.py` compiles a hash of the sources into each one
(`SOURCES_ID`). An installed wheel has no sources to compare.
"""

from __future__ import annotations

import hashlib
import importlib.util
import logging
import os
import re
import sysconfig
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parent.parent
OLD = "before identities"
"""Identity of an extension that has none: it was built before there were any."""

LOOP_SOURCES = ("native/loop", "native/auxiliary", "native/include")
_INCLUDE = re.compile(rb'#\s*include\s*"([^"]+)"')


def sources_id(folders: Iterable[str]) -> str:
    """The hash of an extension's C++ sources, or "" where there are none.

    `folders` is its include path below `exchange/`. Every file of the first folder counts. A file
    of the others counts only if it is included.
    """
    sources = read_sources(list(folders))
    digest = hashlib.sha256()
    for name, text in sorted(sources.items()):
        digest.update(name.encode() + b"\0" + text + b"\0")
    return digest.hexdigest() if sources else ""


def read_sources(folders: Sequence[str]) -> dict[str, bytes]:
    """The content of an extension's own files and of all that they include, by relative path."""
    prefix = f"{ROOT}/"
    paths = {
        str(path).removeprefix(prefix): path
        for folder in folders
        for path in ROOT.joinpath(folder).rglob("*.?pp")
    }
    pending = [name for name in paths if name.startswith(f"{folders[0]}/")]
    sources: dict[str, bytes] = {}
    while pending:
        name = pending.pop()
        if name in sources:
            continue
        sources[name] = paths[name].read_bytes()
        own_folder = name.rpartition("/")[0]
        for header in _INCLUDE.findall(sources[name]):
            for folder in (own_folder, *folders):  # the compiler's search order
                candidate = os.path.normpath(f"{folder}/{header.decode()}")
                if candidate in paths:
                    pending.append(candidate)
                    break
    return sources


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
