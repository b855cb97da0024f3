"""The names of this host and of the host whose disk holds a path, for `exctl doctor`."""

from __future__ import annotations

import os
import re
import socket
from pathlib import Path

HOST_VARIABLE = "LOCKSTEP_HOST"
MOUNTS = Path("/proc/self/mounts")
_NETWORK_TYPES = frozenset({"nfs", "nfs4", "cifs", "smb3", "fuse.sshfs", "fuse.glusterfs", "ceph"})


def this_host() -> str:
    """The host name, unless the environment names the machine that a container or guest is on."""
    return os.environ.get(HOST_VARIABLE) or socket.gethostname()


def disk_host(path: Path) -> str:
    """The server of the network file system that holds a path, else this host."""
    mounts = MOUNTS.read_text(errors="surrogateescape") if MOUNTS.exists() else ""
    return file_server(path.resolve(), mounts) or this_host()


def file_server(path: Path, mounts: str) -> str:
    """The server of an absolute path by a mount table in the format of fstab; "" if it is local."""
    server, depth = "", 0
    for line in mounts.splitlines():
        source, escaped, kind = line.split(" ")[:3]
        point = Path(re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped))
        if path.is_relative_to(point) and len(point.parts) >= depth:
            depth = len(point.parts)
            server = _server_of(source) if kind in _NETWORK_TYPES else ""
    return server


def _server_of(source: str) -> str:
    """From `//HOST/SHARE`, `[USER@]HOST:PATH` or `[IPV6]:PATH`."""
    if source.startswith("//"):
        return source.split("/")[2]
    address = source.rpartition("@")[2]
    return address[1:].partition("]")[0] if address.startswith("[") else address.partition(":")[0]
