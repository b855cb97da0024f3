"""Write files atomically and durably: write, flush, rename, flush the directory.

Every layer may import this module, as it may `storage.platform`.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from storage.platform import flush_all
from storage.presence import exists, is_dir

PARTIAL = ".partial"
DAMAGED = ".damaged"
PRIVATE = 0o600


@contextmanager
def new_file(
    path: Path, mode: int | None = None, *, partial: Path | None = None, overwrite: bool = True
) -> Iterator[BinaryIO]:
    """Open a temporary file that atomically replaces `path` if the block succeeds.

    A reader, or a start after a crash, sees the old content or the new one. Raises OSError.

    Args:
        mode: the permissions; by default those that the umask leaves.
        partial: where to write meanwhile. By default a unique name, so that writers may race. A
            sole writer names one, so that crashes leave at most one such file.
        overwrite: if False, an existing file stays and FileExistsError is raised.
    """

    def create(name: str, flags: int) -> int:
        return os.open(name, flags, 0o666 if mode is None else PRIVATE)

    partial = partial or path.with_name(f".{os.urandom(8).hex()}{PARTIAL}")
    partial.unlink(missing_ok=True)
    try:
        with open(partial, "x+b", opener=create) as file:
            yield file
            file.flush()
            _keep_owner(file.fileno(), path)
            if mode is not None:
                os.fchmod(file.fileno(), mode)
            flush_all(file.fileno())
        if overwrite:
            partial.rename(path)
        else:
            path.hardlink_to(partial)
    finally:
        partial.unlink(missing_ok=True)
    fsync_directory(path.parent)


def write_durably(path: Path, content: bytes | Iterable[bytes], mode: int | None = None) -> None:
    """Replace a file that has one writer at a time. Raises OSError."""
    with new_file(path, mode, partial=path.with_name(path.name + PARTIAL)) as file:
        file.writelines([content] if isinstance(content, bytes) else content)


def copy_durably(source: Path, target: Path) -> None:
    """Copy a small file with its permissions. Raises OSError."""
    write_durably(target, source.read_bytes(), stat.S_IMODE(source.stat().st_mode))


def move_durably(source: Path, target: Path) -> None:
    """Rename a file or directory whose content is flushed already. Raises OSError."""
    source.rename(target)
    for parent in dict.fromkeys((target.parent, source.parent)):
        fsync_directory(parent)


def make_directory(path: Path, mode: int = 0o777) -> None:
    """Like `mkdir -p -m MODE`, and flush each new name. Raises OSError."""
    if is_dir(path):
        return
    if not exists(path.parent):
        make_directory(path.parent)
    path.mkdir(mode, exist_ok=True)
    fsync_directory(path.parent)


def fsync_directory(path: Path) -> None:
    """Flush a directory, so that names created or renamed in it survive. Raises OSError."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        flush_all(fd)
    finally:
        os.close(fd)


def _keep_owner(descriptor: int, path: Path) -> None:
    """A file that root replaces must stay readable for the service that owns it.

    In a directory such as /tmp, anybody may have put the former file there.
    """
    if os.geteuid() == 0 and not path.parent.stat().st_mode & stat.S_ISVTX:
        with suppress(FileNotFoundError, PermissionError):  # a new file, or root without the right
            former = path.stat()
            if former.st_uid or former.st_gid:
                os.fchown(descriptor, former.st_uid, former.st_gid)
