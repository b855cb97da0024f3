"""A cache of compiled native modules, which `setup.py` shares among all of a user's checkouts.

An entry is one file: a SHA-256 checksum of its key and its module, and then the module.
"""

from __future__ import annotations

import hashlib
import json
import os
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

FOLDER_VARIABLE = "LOCKSTEP_BUILD_CACHE"
SIZE_LIMIT = 1_000_000_000
"""In bytes. Beyond it, the entries that were used longest ago are removed."""

_SUFFIX = ".lockstep-module"
_CHECKSUM_BYTES = hashlib.sha256().digest_size


def cache_folder() -> Path:
    """The folder that the environment names, or one in the user's cache directory."""
    caches = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    folder = os.environ.get(FOLDER_VARIABLE) or f"{caches}/lockstep/native"
    return Path(os.path.expanduser(folder))  # noqa: PTH111 - pathlib raises if there is no home


def cache_key(module: str, inputs: object) -> str:
    """The name of the entry for a module that was built from `inputs`, any JSON value."""
    digest = hashlib.sha256(json.dumps(inputs, sort_keys=True).encode())
    return f"{module}-{digest.hexdigest()[:32]}"


class BuildCache:
    """A folder that caches compiled extension modules. Its errors never fail a build."""

    def __init__(self, folder: Path, report: Callable[[str], None]) -> None:
        self._folder = folder
        self._report = report

    def load(self, key: str) -> bytes | None:
        """The module, or None if its entry is missing or damaged."""
        entry = self._folder / f"{key}{_SUFFIX}"
        try:
            content = entry.read_bytes()
        except FileNotFoundError, NotADirectoryError:
            return None
        except OSError as error:
            self._report(f"ignoring the unreadable cache entry {entry}: {error.strerror}")
            return None
        module = content[_CHECKSUM_BYTES:]
        if content[:_CHECKSUM_BYTES] != _checksum(key, module):
            self._report(f"ignoring the damaged cache entry {entry}")
            return None
        with suppress(OSError):  # a read-only cache cannot record the use, and evicts nothing
            os.utime(entry)
        return module

    def store(self, key: str, module: bytes) -> None:
        """Add or replace an entry atomically, so that builds can run at the same time."""
        try:
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(dir=self._folder) as scratch:
                draft = Path(scratch, key)
                draft.write_bytes(_checksum(key, module) + module)
                draft.replace(self._folder / f"{key}{_SUFFIX}")
            self._evict()
        except OSError as error:
            self._report(
                f"cannot write to the cache {self._folder}: {error.strerror}; "
                f"set {FOLDER_VARIABLE} to a writable folder"
            )

    def _evict(self) -> None:
        entries = []
        for entry in self._folder.glob(f"*{_SUFFIX}"):
            with suppress(FileNotFoundError):  # another build evicted it
                status = entry.stat()
                entries.append((status.st_mtime_ns, status.st_size, entry))
        total = 0
        for _, size, entry in sorted(entries, reverse=True):
            total += size
            if total > SIZE_LIMIT:
                entry.unlink(missing_ok=True)


def _checksum(key: str, module: bytes) -> bytes:
    return hashlib.sha256(key.encode() + module).digest()
