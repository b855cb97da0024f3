"""Discovery of `exchange/services/NAME/service.py`, without importing any."""

from __future__ import annotations

from functools import cache
from pathlib import Path


def service_names() -> list[str]:
    return list(_installed())


@cache
def _installed() -> list[str]:
    found = (Path(__file__).parents[1] / "services").glob("*/service.py")
    return sorted(path.parent.name for path in found)
