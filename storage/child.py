"""Running a module of this package in a process of its own.

The environment in which a child finds this very package, wherever it is started. Start it with
`-P`: the working directory may hold a `storage` of its own, which is not this one.
"""

from __future__ import annotations

import os
from pathlib import Path


def child_environment() -> dict[str, str]:
    """Return the environment of this process, with the package on the search path."""
    root = Path(__file__).resolve().parent.parent
    search = [str(root), *filter(None, [os.environ.get("PYTHONPATH")])]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(search)}
