"""Replace the files without which nothing in a data directory can be read."""

from __future__ import annotations

from pathlib import Path

from storage.data_directory import INDEX_DATABASES, LOG_DATABASES, environment_paths
from storage.encryption.keyring import KEYRING_FILE, new_cipher, read_keyring, write_keyring
from storage.env import open_environment
from storage.errors import CorruptionError
from storage.journal import LmdbJournal
from storage.marker import ENCRYPTED_VERSION, FORMAT_VERSION, Marker, read_marker, write_marker
from storage.presence import exists
from storage.salvage.meta_copy import COPY_FILE
from storage.salvage.replacement import keep_aside, replacing
from storage.wal import WAL_FILE


def restore_marker(directory: Path, cluster_id: str) -> None:
    """Write the marker again if it is damaged."""
    try:
        read_marker(directory)
    except CorruptionError:
        version = ENCRYPTED_VERSION if exists(directory / KEYRING_FILE) else FORMAT_VERSION
        write_marker(directory, Marker(version, cluster_id))


def start_afresh(directory: Path, key: str) -> None:
    """Set log and index aside, so that the node comes back as a new, empty copy.

    Raises CorruptionError if the keyring is damaged and `key` does not name the master key.
    """
    log, index, _ = environment_paths(directory)
    try:
        read_keyring(directory)
    except CorruptionError:
        if not key:
            raise
        keep_aside(directory / KEYRING_FILE)
        write_keyring(directory, new_cipher(directory, key))
    (directory / COPY_FILE).unlink(missing_ok=True)
    keep_aside(log / WAL_FILE)
    (log / WAL_FILE).unlink(missing_ok=True)
    for environment, databases in ((index, INDEX_DATABASES), (log, LOG_DATABASES)):
        with replacing(environment, databases):
            pass
    env = open_environment(log, LOG_DATABASES)
    try:
        LmdbJournal(env).close()
    finally:
        env.close()
