"""Check that the user and the sandbox of a configuration's unit can use its files and ports."""

from __future__ import annotations

import errno
import os
import pwd
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from exchange.config.address import parse_address
from exchange.config.start_faults import try_bind
from storage.presence import exists, is_dir, is_file

_INSTALLED = re.compile(r"(.*)/var/lib/lockstep/([^/]+)/(node|services)\.toml")
_ON = frozenset({"yes", "true", "on", "1"})
_HIDDEN = {
    "ProtectHome": (_ON | {"tmpfs"}, ("/home", "/root", "/run/user")),
    "PrivateTmp": (_ON, ("/tmp", "/var/tmp")),  # noqa: S108
}
"""Settings of a unit, with the values by which they hide some folders."""


class UsedPath(NamedTuple):
    """A file or folder that a setting names. One that is written may be created at the start."""

    setting: str
    path: Path
    is_written: bool = False


class Unit(NamedTuple):
    """The installed systemd unit of a configuration file; its name is "" if there is none.

    Attributes:
        root: of the file system that it is installed in, which is not / while an image is built.
        settings: the words of each setting, drop-ins included.
    """

    name: str = ""
    root: Path = Path("/")
    settings: Mapping[str, list[str]] = {}

    def value(self, key: str) -> str:
        """Of a setting that has one value."""
        return (self.settings.get(key) or [""])[-1]

    def lists(self, path: Path, *keys: str) -> bool:
        """Whether a path is inside a folder that one of these settings lists."""
        words = (word for key in keys for word in self.settings.get(key, ()))
        return any(path.is_relative_to(word.lstrip("-+").split(":")[-1]) for word in words)

    def problem(self, used: UsedPath) -> str:
        """Why its sandbox keeps it from using a path; "" if it does not."""
        named = self._inside(Path(os.path.abspath(used.path)))  # noqa: PTH100 - keeps links
        target = self._inside(used.path.resolve())
        for seen in (named, target):
            if self.lists(seen, "BindPaths") or (
                self.lists(seen, "BindReadOnlyPaths") and not used.is_written
            ):
                continue
            for key, (values, folders) in _HIDDEN.items():
                if self.value(key) in values and any(map(seen.is_relative_to, folders)):
                    return f"{key} of {self.name} hides {seen}; move it to /var/lib/lockstep"
        own = (f"/var/lib/{folder}" for folder in self.settings.get("StateDirectory", ()))
        is_writable = any(map(target.is_relative_to, own)) or self.lists(
            target, "ReadWritePaths", "BindPaths"
        )
        if used.is_written and self.value("ProtectSystem") == "strict" and not is_writable:
            return f"{self.name} cannot write to {target}; add it to ReadWritePaths in a drop-in"
        return ""

    def _inside(self, path: Path) -> Path:
        return "/" / path.relative_to(self.root) if path.is_relative_to(self.root) else path


class User(NamedTuple):
    """The account that a unit runs as, or that owns a configuration file."""

    name: str
    uid: int
    gid: int
    groups: list[int]


def installed_unit(config: Path) -> Unit:
    """The unit that the installer of `exchange init` has set up for a file."""
    match = _INSTALLED.fullmatch(str(config.resolve()))
    if not match:
        return Unit()
    root, folder = Path(match[1] or "/"), match[2]
    names = ["lockstep-node@.service", f"lockstep-node@{folder}.service"]
    names = names if match[3] == "node" else ["lockstep-services.service"]
    units = root / "etc/systemd/system"
    files = [units / name for name in names if is_file(units / name)][-1:]
    if not files:
        return Unit(root=root)
    drop_ins = {file.name: file for name in names for file in units.glob(f"{name}.d/*.conf")}
    settings: dict[str, list[str]] = {}
    for file in (*files, *(drop_ins[name] for name in sorted(drop_ins))):
        for key, text in re.findall(r"(?m)^[ \t]*(\w+)[ \t]*=(.*)$", file.read_text("utf-8")):
            words = text.replace("%i", folder).split()
            settings[key] = [*settings.get(key, ()), *words] if words else []
    return Unit(names[-1], root, settings)


def user_of(config: Path, unit: Unit) -> User | None:
    """Who will run it, if that is not root and this process is that user or can act as it."""
    owner = config.stat()
    accounts = [entry for entry in pwd.getpwall() if entry.pw_uid == owner.st_uid]
    if unit.value("User") and unit.root == Path("/"):
        accounts = [entry for entry in pwd.getpwall() if entry.pw_name == unit.value("User")]
    if accounts:
        name, uid, gid = accounts[0].pw_name, accounts[0].pw_uid, accounts[0].pw_gid
        user = User(name, uid, gid, os.getgrouplist(name, gid))
    else:
        user = User(str(owner.st_uid), owner.st_uid, owner.st_gid, [owner.st_gid])
    can_act = os.geteuid() == 0 or (unit.name and os.geteuid() == user.uid)
    return user if user.uid and can_act else None


def access_problems(
    user: User, unit: Unit, paths: Iterable[UsedPath], listeners: Mapping[str, str]
) -> list[str]:
    """What a user cannot read, write or bind under a unit."""
    paths = [used for used in paths if used.is_written or exists(used.path)]
    problems = {used: unit.problem(used) for used in paths}
    existing = {used: _nearest_existing(used.path.resolve()) for used in paths}
    folders = {path for path in existing.values() if is_dir(path)}
    may_bind_any = "CAP_NET_BIND_SERVICE" in unit.settings.get("AmbientCapabilities", ())
    with ExitStack() as stack:
        root = os.open(unit.root, os.O_RDONLY)
        stack.callback(os.close, root)
        stack.enter_context(_acting_as(user))
        for used, path in existing.items():
            mode = os.R_OK | (os.W_OK * used.is_written) | (os.X_OK * (path in folders))
            inside = path.relative_to(unit.root) if path.is_relative_to(unit.root) else path
            if not (problems[used] or os.access(inside, mode, dir_fd=root, effective_ids=True)):
                problems[used] = (
                    f"user {user.name} cannot {'write to' if used.is_written else 'read'} {path}; "
                    "give that user access to it and to the folders above it"
                )
        ports = [] if may_bind_any else list(_port_problems(user, listeners))
    return [f"{used.setting}: {text}" for used, text in problems.items() if text] + ports


def _nearest_existing(path: Path) -> Path:
    return next(folder for folder in (path, *path.parents) if exists(folder))


def _port_problems(user: User, listeners: Mapping[str, str]) -> Iterator[str]:
    for key, address in listeners.items():
        port = parse_address(key, address)[1]
        try:
            try_bind("127.0.0.1", port)
        except OSError as error:
            if error.errno == errno.EACCES:  # a port that is taken may be the running venue's
                yield (
                    f"{key}: user {user.name} cannot listen on port {port}; choose one from 1024 "
                    "on, and put a proxy such as Caddy on the public one"
                )


@contextmanager
def _acting_as(user: User) -> Iterator[None]:
    with ExitStack() as stack:
        if os.geteuid() != user.uid:
            stack.callback(os.setgroups, os.getgroups())
            os.setgroups(user.groups)
            stack.callback(os.setegid, os.getegid())
            os.setegid(user.gid)
            stack.callback(os.seteuid, os.geteuid())
            os.seteuid(user.uid)
        yield
