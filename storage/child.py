"""Run a module of this package as a subprocess, and tell whether it has met a damaged LMDB page.

Start the child with `-P`, so that a `storage` package in the working directory cannot shadow this
one.
"""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path
from typing import Final

from storage.errors import DAMAGED_PAGE

CRASHES: Final = frozenset({-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT})
"""The exit statuses of a child that LMDB has ended, by a stray read or a failed assertion."""

# py-lmdb builds LMDB with its assertions and sets no handler, so one is printed and then aborts.
_DAMAGE: Final = re.compile(rf"mdb\.c:\d+: Assertion .*|\S*data\.mdb.*? {re.escape(DAMAGED_PAGE)}")


def child_environment() -> dict[str, str]:
    """Return the environment of this process, with the package on the search path."""
    root = Path(__file__).resolve().parent.parent
    search = [str(root), *filter(None, [os.environ.get("PYTHONPATH")])]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(search)}


def page_damage_in(errors: str, status: int = 0) -> str:
    """The damaged page that a failed child has met, by its stderr; "" if it has met none.

    Args:
        status: its exit status, if LMDB is the only native code that could have crashed it.
    """
    if found := _DAMAGE.search(errors):
        return found[0]
    return f"LMDB crashed a reader with {signal.Signals(-status).name}" if status in CRASHES else ""
