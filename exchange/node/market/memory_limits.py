"""The limits on this process's memory, each with the use that counts against it."""

from __future__ import annotations

import os
import resource
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

_RLIMITS = (
    ("RLIMIT_DATA", resource.RLIMIT_DATA, "VmData:"),
    ("RLIMIT_AS", resource.RLIMIT_AS, "VmSize:"),
)
_CGROUPS = {"": ("memory.max", "anon"), "memory": ("memory.limit_in_bytes", "total_rss")}
"""By controller, for cgroup v2 and v1: the file of the limit, and the field of `memory.stat`."""


class MemoryLimit(NamedTuple):
    """One limit on the process's memory and its use, in bytes.

    File pages, which the system can reclaim, are not in `used`.
    """

    name: str
    used: int
    limit: int


def memory_limits(configured: int, root: Path = Path("/")) -> list[MemoryLimit]:
    """The machine's memory, `limits.memory_bytes` (0 = none), rlimits and enclosing cgroups."""
    kib = _numbers(root / "proc/self/status")
    own = kib.get("RssAnon:", kib["VmRSS:"]) << 10
    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    found = [MemoryLimit("the machine's memory", own, machine), *_cgroup_limits(root)]
    if configured:
        found.append(MemoryLimit("limits.memory_bytes", own, configured))
    for name, which, field in _RLIMITS:
        limit = resource.getrlimit(which)[0]
        if limit != resource.RLIM_INFINITY:
            found.append(MemoryLimit(name, kib[field] << 10, limit))
    return found


def _cgroup_limits(root: Path) -> Iterator[MemoryLimit]:
    for line in _text(root / "proc/self/cgroup").splitlines():
        _, controller, path = line.split(":", 2)
        if controller not in _CGROUPS:
            continue
        file, field = _CGROUPS[controller]
        own = Path(path.lstrip("/"))
        for group in (own, *own.parents):
            folder = root / "sys/fs/cgroup" / controller / group
            if (limit := _text(folder / file).strip()).isdecimal():
                used = _numbers(folder / "memory.stat").get(field, 0)
                yield MemoryLimit("the cgroup limit", used, int(limit))


def _numbers(path: Path) -> dict[str, int]:
    rows = (line.split() for line in _text(path).splitlines())
    return {row[0]: int(row[1]) for row in rows if len(row) > 1 and row[1].isdecimal()}


def _text(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except FileNotFoundError, PermissionError:
        return ""  # a container sees only part of the cgroup tree
