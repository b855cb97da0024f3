"""What is installed on a host: parts, each a systemd unit with its user and files."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

UNITS = Path(__file__).with_name("units")
SCRIPTS = Path(__file__).with_name("scripts")
STATE = "/var/lib/lockstep"
UNIT_DIRECTORY = "/etc/systemd/system"
LOCKSTEP_USER = "lockstep"
PRIVATE, PUBLIC = 0o600, 0o644


class HostFile(NamedTuple):
    """A file that an installer writes on a host."""

    path: str
    content: bytes
    owner: str = "root"
    mode: int = PRIVATE

    @property
    def digest(self) -> str:
        return hashlib.sha256(self.content).hexdigest()


class HostPart(NamedTuple):
    """One systemd unit of a host, such as a node or PostgreSQL, with the files that it reads.

    Attributes:
        name: of its folder in /var/lib/lockstep.
        user: owns that folder.
        packages: the Debian packages that it needs.
        config: the file in its folder that `exchange config check` takes, if it runs Lockstep.
        links: symbolic links in its folder, each a name and a target.
        timers: units that are enabled and started with it.
    """

    name: str
    unit: str
    user: str
    files: tuple[HostFile, ...]
    packages: tuple[str, ...] = ()
    config: str = ""
    links: tuple[tuple[str, str], ...] = ()
    timers: tuple[str, ...] = ()

    @property
    def folder(self) -> str:
        return f"{STATE}/{self.name}"

    @property
    def config_path(self) -> str:
        return f"{self.folder}/{self.config}"


def unit_file(name: str) -> HostFile:
    """A systemd unit of this release."""
    return HostFile(f"{UNIT_DIRECTORY}/{name}", (UNITS / name).read_bytes(), mode=PUBLIC)


def folder_files(name: str, user: str, contents: dict[str, str]) -> list[HostFile]:
    """The private files of a part's folder, from their texts by name."""
    return [
        HostFile(f"{STATE}/{name}/{file}", text.encode(), user) for file, text in contents.items()
    ]


def read_texts(folder: Path, names: Iterable[str]) -> dict[str, str]:
    return {name: (folder / name).read_text("utf-8") for name in names}
