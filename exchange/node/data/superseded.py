"""Mark a data directory of a superseded generation so that it never starts again.

Restarted in isolation, it would lead and acknowledge orders beside the new generation.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from exchange.errors import OperatorFault
from storage.durable import write_durably
from storage.presence import exists

SUPERSEDED_FILE: Final = "SUPERSEDED"


def supersede(data_dir: Path, why: str) -> None:
    """From now on no node starts on this directory; durable on return. Raises OSError."""
    write_durably(data_dir / SUPERSEDED_FILE, f"{why}\n".encode())


def refuse_superseded(data_dir: Path) -> None:
    """Raise OperatorFault if the generation of this directory is over."""
    path = data_dir / SUPERSEDED_FILE
    if exists(path):
        raise OperatorFault(f"{path.read_text().strip()} ({path} keeps it from starting)")


def refuse_given_up(begun: int, given_up: int) -> None:
    """Raise OperatorFault if the generation that a promoted node began was given up."""
    if begun <= given_up:
        raise OperatorFault(
            f"this node was promoted and began generation {begun}, and node.toml says that it was "
            f"given up (cluster.given_up = {given_up}): set the data directory aside, write the "
            "`generation` of the others into node.toml, and start it with an empty directory"
        )
