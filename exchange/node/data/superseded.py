"""A data directory whose generation is over stays out of service, whatever its node hears later.

Room: the file that says so. A node that meets a newer generation stops, and so does a promoted node
that the others went on without. Started again while none of them is linked, it would lead what is
over: two exchanges acknowledge.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from exchange.errors import OperatorFault
from storage.durable import write_durably

SUPERSEDED_FILE: Final = "SUPERSEDED"


def supersede(data_dir: Path, why: str) -> None:
    """From now on no node starts on this directory; durable on return. Raises OSError."""
    write_durably(data_dir / SUPERSEDED_FILE, f"{why}\n".encode())


def refuse_superseded(data_dir: Path) -> None:
    """Raise OperatorFault if the generation of this directory is over."""
    path = data_dir / SUPERSEDED_FILE
    if path.exists():
        raise OperatorFault(f"{path.read_text().strip()} ({path} keeps it from starting)")


def refuse_given_up(begun: int, given_up: int) -> None:
    """Raise OperatorFault if the generation that a promoted node began was given up."""
    if begun <= given_up:
        raise OperatorFault(
            f"this node was promoted and began generation {begun}, and node.toml says that it was "
            f"given up (cluster.given_up = {given_up}): set the data directory aside, write the "
            "`generation` of the others into node.toml, and start it with an empty directory"
        )
