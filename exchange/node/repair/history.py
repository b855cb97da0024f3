"""The list of a node's repairs. It is a file, because many repairs restart the process."""

from __future__ import annotations

import logging
import time
from pathlib import Path
from typing import Final

log = logging.getLogger("lockstep.node")

REPAIRS_FILE: Final = "repairs.log"


def record_repair(directory: Path, what: str) -> None:
    """Log a repair, and add a line to the list."""
    log.warning("%s", what)
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    try:
        with (directory / REPAIRS_FILE).open("a", encoding="utf-8") as file:
            file.write(f"{now} {what.splitlines()[0]}\n")
    except OSError as error:
        log.warning("cannot add to %s: %s", directory / REPAIRS_FILE, error)


def count_repairs(directory: Path) -> int:
    """How many repairs the list has."""
    try:
        return (directory / REPAIRS_FILE).read_bytes().count(b"\n")
    except FileNotFoundError:
        return 0
