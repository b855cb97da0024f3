"""Limit connections so that file descriptors remain for the node's files and links."""

from __future__ import annotations

import resource

OPEN_FILES = 65_536
"""The limit of open files that a node asks for, if the system allows as many."""

OWN_FILES = 128
"""Descriptors reserved for the log, the index and the links to other nodes, with some to spare."""


def raise_open_files() -> None:
    """Raise the soft limit of open files, often 1,024, to OPEN_FILES or to the hard limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    new_soft = OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard)
    if soft != resource.RLIM_INFINITY and soft < new_soft:
        resource.setrlimit(resource.RLIMIT_NOFILE, (new_soft, hard))


def connections_max() -> int:
    """How many connections clients may have open. Further ones are closed at once."""
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return OPEN_FILES
    return max(soft - OWN_FILES, soft // 2)
