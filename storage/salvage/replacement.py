"""Replace a damaged file, and keep it beside the new one as `NAME.damaged`."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from storage.commit_mark import MARK_FILE, read_mark
from storage.durable import DAMAGED, fsync_directory, move_durably
from storage.encryption.keyring import load_cipher
from storage.env import LmdbEnv, check_soundness, open_environment
from storage.errors import CorruptionError
from storage.pages import DATA_FILE, LMDB_LOCK_FILE, structure_faults
from storage.presence import exists

STAGING: Final = "salvage"


def has_newest_commit(environment: Path) -> bool:
    """Whether the meta pages are sound. A damaged commit mark proves nothing, and is removed."""
    try:
        read_mark(environment)
    except CorruptionError:
        (environment / MARK_FILE).unlink()
    try:
        check_soundness(environment)
    except CorruptionError:
        return False
    return True


def has_sound_pages(environment: Path) -> bool:
    """Whether LMDB may be given the file."""
    return has_newest_commit(environment) and not structure_faults(environment)


@contextmanager
def replacing(environment: Path, databases: Sequence[str]) -> Iterator[LmdbEnv]:
    """An empty environment, which takes the place of a closed one if the block succeeds."""
    staging = environment / STAGING  # inside, because the environment may be on another disk
    environment.mkdir(mode=0o750, exist_ok=True)
    if exists(staging):
        shutil.rmtree(staging)
    cipher = load_cipher(environment.parent)
    try:
        with closing(open_environment(staging, databases, create=True, cipher=cipher)) as env:
            yield env
        (environment / LMDB_LOCK_FILE).unlink(missing_ok=True)
        replace_file(environment / DATA_FILE, staging / DATA_FILE)
        # Last, because it may be the only proof that the old file is damaged.
        move_durably(staging / MARK_FILE, environment / MARK_FILE)
    finally:
        shutil.rmtree(staging, ignore_errors=True)


def replace_file(damaged: Path, new: Path) -> None:
    """Put a flushed file in the place of a damaged one, atomically and durably."""
    keep_aside(damaged)
    move_durably(new, damaged)


def keep_aside(damaged: Path) -> None:
    """Give a file a second name, if it exists; durable on return."""
    if exists(damaged):
        aside_path(damaged).hardlink_to(damaged)
        fsync_directory(damaged.parent)


def aside_path(path: Path) -> Path:
    """An unused name for a damaged file. An earlier one may hold the last copy of an entry."""
    aside, number = path.with_name(path.name + DAMAGED), 1
    while exists(aside):
        number += 1
        aside = path.with_name(f"{path.name}.{number}{DAMAGED}")
    return aside
