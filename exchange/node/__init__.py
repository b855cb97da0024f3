"""One node: composition, the running market, cluster roles and process concerns."""

from __future__ import annotations

import importlib
from typing import Any


def __getattr__(name: str) -> Any:
    """Export the entry points lazily, so that offline tools do not load the server."""
    if name not in {"AnyNode", "Node", "build_node", "serve"}:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module("exchange.node.composition"), name)
