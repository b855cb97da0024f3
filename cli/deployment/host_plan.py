"""Decide which files an installer writes on a host, and which units it starts or restarts."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

from cli.deployment.host_parts import UNIT_DIRECTORY, HostFile, HostPart
from cli.deployment.service_files import PERSONAL_KEY
from cli.local.host_files import MASTER_KEY
from exchange.config.node_config import SECRETS_KEY_FILE

CURRENT_RELEASE = "/opt/lockstep"
DATA_KEYS = frozenset({MASTER_KEY, PERSONAL_KEY, SECRETS_KEY_FILE})
"""Stored data needs these, so they are never replaced."""
REVOCATIONS = "crl.pem"
"""Nodes and services read it again when it changes."""


@dataclass
class HostSurvey:
    """What a host has, as `survey_host` of scripts/host.sh reports it.

    Attributes:
        machine: its own host name.
        release: the folder that /opt/lockstep links to, or that path itself.
        version: of that release; "" if there is none.
        files: the SHA-256 of each file of its parts that exists, by path.
        installed: each SHA-256 and path that an installer has written.
        started: the fingerprint with which each part was last started.
        active, with_data, disabled: the parts that run, have data, or an operator has turned off.
        enabled: the parts that start at boot.
        is_etcd_member: it has etcd's data, or may found the cluster.
        sqlite_stores: the services that have one there.
        is_moving: a move of those to the database has begun, and not ended.
        has_backup: an installer has made one there.
    """

    machine: str = ""
    release: str = CURRENT_RELEASE
    version: str = ""
    files: dict[str, str] = field(default_factory=dict)
    installed: set[tuple[str, str]] = field(default_factory=set)
    started: dict[str, str] = field(default_factory=dict)
    active: set[str] = field(default_factory=set)
    with_data: set[str] = field(default_factory=set)
    disabled: set[str] = field(default_factory=set)
    enabled: set[str] = field(default_factory=set)
    is_etcd_member: bool = False
    sqlite_stores: set[str] = field(default_factory=set)
    is_moving: bool = False
    has_backup: bool = False

    @classmethod
    def parse(cls, output: str) -> HostSurvey:
        """Other lines, such as a login's banner, are ignored."""
        survey = cls()
        for line in output.splitlines():
            match line.split(" ", 2):
                case ["machine", name]:
                    survey.machine = name
                case ["release", folder]:
                    survey.release = folder
                case ["version", version]:
                    survey.version = version
                case ["file", digest, path]:
                    survey.files[path] = digest
                case ["installed", digest, path]:
                    survey.installed.add((digest, path))
                case ["started", fingerprint, name]:
                    survey.started[name] = fingerprint
                case ["active", name]:
                    survey.active.add(name)
                case ["data", name]:
                    survey.with_data.add(name)
                case ["disabled", name]:
                    survey.disabled.add(name)
                case ["enabled", name]:
                    survey.enabled.add(name)
                case ["etcd-member"]:
                    survey.is_etcd_member = True
                case ["sqlite", service]:
                    survey.sqlite_stores.add(service)
                case ["moving"]:
                    survey.is_moving = True
                case ["backed-up"]:
                    survey.has_backup = True
        return survey


class PartPlan(NamedTuple):
    """The changes to one part of a host.

    Attributes:
        writes: files that are missing, or differ from the venue's and were not edited on the host.
        kept: paths of the files that differ, and stay.
        unrecorded: files that equal the venue's, although no installer has noted writing them.
        release: the folder of the release that it is to run, if it runs Lockstep.
        fingerprint: of that release and its files.
        is_outdated: it runs, but with others.
    """

    part: HostPart
    writes: tuple[HostFile, ...]
    kept: tuple[str, ...]
    unrecorded: tuple[HostFile, ...]
    release: str
    fingerprint: str
    is_stopped: bool
    is_outdated: bool

    @property
    def reloads(self) -> list[HostFile]:
        """The writes that take effect without a restart."""
        return [] if self.is_stopped else list(filter(_is_reloaded, self.writes))


def plan_part(part: HostPart, survey: HostSurvey, release: str) -> PartPlan:
    writes, kept, unrecorded = [], [], []
    release = release if part.config else ""
    resulting = [release]
    for file in part.files:
        digest = file.digest
        present = survey.files.get(file.path)
        if present == digest:
            if (digest, file.path) not in survey.installed:
                unrecorded.append(file)
        elif present and not _may_replace(file.path, present, survey):
            kept.append(file.path)
            digest = present
        else:
            writes.append(file)
        if not _is_reloaded(file):
            resulting.append(f"{digest} {file.path}")
    fingerprint = hashlib.sha256("\n".join(resulting).encode()).hexdigest()
    is_stopped = part.name not in survey.active
    has_changed = not all(map(_is_reloaded, writes)) or survey.started.get(part.name) != fingerprint
    is_outdated = has_changed and not is_stopped
    changes = tuple(writes), tuple(kept), tuple(unrecorded)
    return PartPlan(part, *changes, release, fingerprint, is_stopped, is_outdated)


def _is_reloaded(file: HostFile) -> bool:
    return PurePosixPath(file.path).name == REVOCATIONS


def _may_replace(path: str, digest: str, survey: HostSurvey) -> bool:
    place = PurePosixPath(path)
    if place.name in DATA_KEYS:
        return False
    if str(place.parent) == UNIT_DIRECTORY:  # an operator changes a unit with drop-ins
        return True
    recorded = {recorded_digest for recorded_digest, own in survey.installed if own == path}
    if recorded:
        return digest in recorded
    # The scripts of `exchange init` keep no record, and a revocation must not be left out.
    return place.suffix in {".pem", ".key"}
