"""The note that stands in place of an SQLite store which has moved to PostgreSQL.

It is no database, so no release can open it, or start an empty store there.
"""

from __future__ import annotations

from pathlib import Path

from exchange.errors import OperatorFault
from storage.durable import fsync_directory, write_durably
from storage.presence import exists

SUFFIX = ".moved"
_HEAD = b"This store has moved to PostgreSQL.\n"


def moved_path(path: Path) -> Path:
    """Where a store is kept after its move."""
    return path.with_name(path.name + SUFFIX)


def move_id_of(path: Path) -> str:
    """The id of the move that replaced a store with a note; "" if none did."""
    try:
        with path.open("rb") as file:
            is_note = file.read(len(_HEAD)) == _HEAD
            return file.readline().decode().strip() if is_note else ""
    except FileNotFoundError:
        return ""


def require_room(path: Path) -> None:
    """Raise OperatorFault if setting a store aside would overwrite another."""
    aside = moved_path(path)
    if exists(aside) and not move_id_of(path) and not aside.samefile(path):
        raise OperatorFault(f"{aside} is left from an earlier move; put it elsewhere")


def replace_with_note(path: Path, move_id: str) -> None:
    """Set a closed store aside. A crash leaves the store or the note in its place."""
    aside = moved_path(path)
    if not exists(aside):
        aside.hardlink_to(path)
        fsync_directory(path.parent)
    write_durably(path, _HEAD + f"{move_id}\n".encode())
