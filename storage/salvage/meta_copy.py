"""A second copy of a node's metadata, which otherwise shares one page and has no copy on a peer."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from storage import meta
from storage.durable import write_durably
from storage.errors import CorruptionError
from storage.format import seal, unseal
from storage.log_table import COMMITTED_KEY

COPY_FILE: Final = "meta-copy"


def keep_meta_copy(directory: Path, values: dict[str, bytes]) -> None:
    """Store the values, except the commit index; durable on return. Raises OSError."""
    values = {name: value for name, value in values.items() if name != COMMITTED_KEY.decode()}
    if read_meta_copy(directory) != values:
        record = seal(meta.DATABASE, b"", msgspec.msgpack.encode(values))
        write_durably(directory / COPY_FILE, record)


def read_meta_copy(directory: Path) -> dict[str, bytes] | None:
    """The values as they were last copied; None if the copy is damaged or missing."""
    path = directory / COPY_FILE
    try:
        body = unseal(meta.DATABASE, b"", path.read_bytes(), file=str(path), name="")
    except FileNotFoundError, CorruptionError:
        return None
    return msgspec.msgpack.decode(body, type=dict[str, bytes])
