"""How to add optional packages to this installation."""

from __future__ import annotations

import shlex
import sys
from pathlib import Path


def install_hint(extra: str) -> str:
    """What to run to get a package extra. A bare `pip` may belong to another environment."""
    if Path(sys.prefix, "uv-receipt.toml").exists():  # no pip, and uv replaces the list of extras
        return "`uv tool install` again, with the extra [all]"
    return f"{shlex.quote(sys.executable)} -m pip install 'lockstep-exchange[{extra}]'"
