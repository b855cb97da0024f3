"""Load the auxiliary extension, which has one module per folder of `auxiliary/`.

Each is None if the extension is missing or stale. Python then gives the same results.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from exchange.native.built_from import load_fresh

__all__ = ["CODEC", "EXTENSION", "FEEDS", "FIX", "FOLD", "REPLAY", "SCAN", "SIM", "SOURCES"]

EXTENSION = "exchange.native._auxiliary"
SOURCES = ("native/auxiliary", "native/include")
_FRESH = load_fresh(EXTENSION, SOURCES)

FEEDS: Any = _FRESH and _FRESH.feeds
FIX: Any = _FRESH and _FRESH.fix
FOLD: Any = _FRESH and _FRESH.fold
REPLAY: Any = _FRESH and _FRESH.replay
SIM: Any = _FRESH and _FRESH.sim
if TYPE_CHECKING:  # these two have stubs
    from exchange.native import codec as CODEC  # noqa: N812
    from exchange.native import scan as SCAN  # noqa: N812
else:
    CODEC = _FRESH and _FRESH.codec
    SCAN = _FRESH and _FRESH.scan
