"""A service's SQLite store that is about to move, as the service's own `before_move` sees it."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from exchange.services.runtime.settings import Settings


@dataclass
class MovingStore:
    """One service's SQLite store and directory, while no service runs.

    Attributes:
        path: where the service opens the store.
        rows_path: where the rows are; another file once the store has been set aside.
        folder: the service's data directory.
        base: where the configuration's relative paths start.
        files: what goes into the database's `shared_files`, by name.
        notes: what the operator should know.
    """

    name: str
    path: Path
    rows_path: Path
    folder: Path
    settings: Settings
    base: Path
    files: dict[str, bytes] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
