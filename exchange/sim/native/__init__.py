"""The optional extension that builds the library's commands and results."""

from __future__ import annotations

import importlib
from typing import Any

from exchange.model.built_from import is_stale, why_absent

EXTENSION = "exchange.sim.native._calls"
SOURCES = ("sim/native/src", "model/native/src", "include")


def _load() -> Any:
    if why_absent(EXTENSION):
        return None
    module = importlib.import_module(EXTENSION)
    return None if is_stale(module.SOURCES_ID, SOURCES) else module


CALLS = _load()
"""The extension, or None if it is missing or stale. Python then gives the same results."""
