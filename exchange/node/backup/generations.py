"""Read the generation of a data directory without opening it as a node."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from exchange.node.data.node_identity import BEGUN_KEY, GENERATION_KEY
from storage.data_directory import LOG_DATABASES, environment_paths
from storage.encryption.keyring import load_cipher
from storage.env import open_environment
from storage.marker import read_marker
from storage.meta import LmdbMeta
from storage.presence import exists


class Generation(NamedTuple):
    """A directory's generation, and the one that it began by a promotion; 0 = none."""

    stored: int = 0
    begun: int = 0


def generation_of(data: Path) -> Generation:
    """Zeros for a directory that holds no log of a cluster. Raises StorageError."""
    log = environment_paths(data)[0]
    if not exists(log) or read_marker(data) is None:
        return Generation()
    env = open_environment(log, LOG_DATABASES, readonly=True, cipher=load_cipher(data))
    with closing(env):
        facts = (LmdbMeta(env).get(key) or b"" for key in (GENERATION_KEY, BEGUN_KEY))
        return Generation(*(int.from_bytes(fact, "little") for fact in facts))
