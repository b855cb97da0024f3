"""Sets aside a file of derived state, so that a service rebuilds it from the events."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from storage.presence import exists

SUFFIX = ".unreadable"


def set_aside(alarm: Callable[[str, str], None], path: Path, problem: object) -> None:
    """Rename a file with its SQLite journals, and raise an alarm. The log may be pruned by now."""
    move_aside(path, SUFFIX)
    alarm("rebuilt", f"{problem}. Rebuilding from the events; the old file is {path.name}{SUFFIX}")


def move_aside(path: Path, suffix: str) -> None:
    """Add a suffix to the name of a file and its SQLite journals."""
    for journal in ("-wal", "-shm", ""):
        old, new = Path(f"{path}{journal}"), Path(f"{path}{suffix}{journal}")
        if exists(old):
            old.replace(new)
        else:
            new.unlink(missing_ok=True)
