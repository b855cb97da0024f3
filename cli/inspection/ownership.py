"""Keep a service's directory usable after root has run an offline command on it."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from storage.presence import exists, is_dir


@contextmanager
def keeping_owner(directory: Path) -> Iterator[None]:
    """Give what root creates in a directory to its owner, even if the block fails.

    A directory that does not exist yet takes its parent's owner. One that it links to, such as an
    archive on another disk, has its own. Raises OSError.
    """
    with ExitStack() as stack:
        if os.geteuid() == 0:
            linked = [one for one in directory.glob("*") if one.is_symlink() and is_dir(one)]
            for folder in (one.resolve() for one in (directory, *linked)):
                owner = next(one for one in (folder, *folder.parents) if exists(one)).stat()
                if owner.st_uid and not owner.st_mode & stat.S_ISVTX:
                    before = {path for path, _, _ in _owned_by_root(folder)}
                    stack.callback(_hand_over, folder, owner, before)
        yield


def _hand_over(folder: Path, owner: os.stat_result, before: set[Path]) -> None:
    for path, name, parent in _owned_by_root(folder):
        if path not in before:
            os.chown(name, owner.st_uid, owner.st_gid, dir_fd=parent, follow_symlinks=False)


def _owned_by_root(folder: Path) -> Iterator[tuple[Path, str, int]]:
    """Path, name and parent's descriptor. No link is followed, since the owner can make any."""
    for place, _, files, parent in os.fwalk(folder) if is_dir(folder) else ():
        for name in (".", *files):
            with suppress(FileNotFoundError):  # a running node has removed it
                found = os.stat(name, dir_fd=parent, follow_symlinks=False)
                if not found.st_uid and (name == "." or found.st_nlink == 1):
                    yield Path(place, name), name, parent
