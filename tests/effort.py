"""Whether this is CI, and how much the random tests repeat."""

from __future__ import annotations

import os
from typing import Final

IN_CI: Final = os.environ.get("CI") == "true"
THOROUGH: Final = os.environ.get("LOCKSTEP_THOROUGH") == "1"


def often(usual: int, *, thorough: int) -> int:
    """A number of repetitions: the larger one with LOCKSTEP_THOROUGH=1."""
    return thorough if THOROUGH else usual
