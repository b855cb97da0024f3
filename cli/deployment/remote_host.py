"""A host that `exchange install` works on, through ssh and the functions of scripts/host.sh."""

from __future__ import annotations

import base64
import hashlib
import json
import subprocess
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path
from shlex import join, quote
from typing import Any

from cli.deployment.database_cluster import BOOTSTRAP_MARK
from cli.deployment.host_parts import SCRIPTS, HostFile, HostPart
from cli.deployment.host_plan import CURRENT_RELEASE, HostSurvey, PartPlan
from cli.deployment.venue_parts import BACKUP_UNIT, SERVICES_FILE
from exchange.errors import OperatorFault

WHEELS = "/var/cache/lockstep"
SSH_OPTIONS = "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=15"
SSH_FAILED = 255
IGNORE_INTERRUPTS = "trap", "", "HUP", "INT", "PIPE"
LINES_SHOWN = 25
START_S = 1800
"""A node may replay much of its log, and the services may migrate their stores."""
EARLY_FAILURE_S = 30
"""A unit with a wrong setting or key fails within this time."""


@cache
def release_folder(wheel: Path) -> str:
    """Where a wheel is installed on the hosts."""
    version = wheel.name.split("-")[1]
    return f"{CURRENT_RELEASE}-{version}-{hashlib.sha256(wheel.read_bytes()).hexdigest()[:8]}"


def _writing_step(file: HostFile) -> list[str]:
    content = base64.b64encode(file.content).decode()
    return ["write_file", f"{file.mode:o}", file.owner, file.path, content]


def _placing_steps(plans: Sequence[PartPlan], *, tries_databases: bool = False) -> list[list[str]]:
    parts = [plan.part for plan in plans]
    steps = [["make_folder", part.user, part.folder] for part in parts]
    steps += map(_writing_step, dict.fromkeys(file for plan in plans for file in plan.writes))
    for part in parts:
        steps += [["ln", "-sfT", target, f"{part.folder}/{name}"] for name, target in part.links]
    releases = [plan for plan in plans if plan.release]
    for plan in releases:
        steps.append(["check_config", plan.release, plan.part.config_path])
        is_edited = any(file.path == plan.part.config_path for file in plan.writes)
        if tries_databases and is_edited and plan.part.config == SERVICES_FILE:
            steps.append(["check_databases", plan.release, plan.part.config_path])
    steps.append(["systemctl", "daemon-reload"])
    steps += [["stop_part", part.name, part.unit] for part in reversed(parts)]
    if releases:
        steps.append(["select_release", releases[0].release])
    return steps


def _waiting_step(function: str, plan: PartPlan, seconds: int) -> list[str]:
    """A member of etcd restarts until the others admit it."""
    return [function, plan.part.unit, str(seconds), "3" if plan.part.config else "20"]


def _starting_steps(plans: Iterable[PartPlan]) -> list[list[str]]:
    return [
        ["start_part", plan.part.name, plan.fingerprint, plan.part.unit, *plan.part.timers]
        for plan in plans
    ]


class RemoteHost:
    """One host of a venue, with its parts. Every method raises OperatorFault if its step fails."""

    def __init__(self, name: str, parts: Sequence[HostPart]) -> None:
        self.name = name
        self.parts = parts

    def survey(self) -> HostSurvey:
        steps = [["survey_host"]]
        for part in self.parts:
            steps.append(["survey_part", part.name, part.unit, part.folder])
            steps += [["survey_file", file.path] for file in part.files]
        return HostSurvey.parse(self._run(steps))

    def install_software(self, wheel: Path | None) -> None:
        """Add Debian's packages and the wheel's release. Nothing that runs is affected."""
        packages = [package for part in self.parts for package in part.packages]
        steps = [["install_packages", "ca-certificates", *packages]]
        if wheel:
            target = f"{WHEELS}/{wheel.name}"
            self._ssh(f"mkdir -p {WHEELS} && cat >{quote(target)}", wheel.read_bytes())
            steps.append(["install_release", release_folder(wheel), target])
        self._run(steps)

    def record_as_ours(self, files: Sequence[HostFile]) -> None:
        """Let a later run replace these files, which equal the venue's."""
        self._run(["record_file", file.digest, file.path] for file in files)

    def allow_founding(self, name: str) -> None:
        (etcd,) = (part for part in self.parts if part.name == name)
        self._run([["make_folder", etcd.user, etcd.folder], ["touch", BOOTSTRAP_MARK]])

    def put_in_place(self, plans: Sequence[PartPlan]) -> None:
        """Write and check the files, and stop the units, which `start` then starts."""
        self._run(_placing_steps(plans))

    def check_move(self, services: PartPlan, url: str, new_files: Iterable[HostFile]) -> None:
        """Try the database while the services run. Its URL may name some of the `new_files`."""
        check = ["check_move", services.release, url, services.part.config_path]
        self._run([*map(_writing_step, new_files), check])

    def move_stores(self, services: PartPlan, url: str) -> str:
        """As `put_in_place`, and then move the SQLite stores. Returns what the commands print."""
        part = services.part
        finish = ["finish_move", url, part.config_path]
        return self._run([["begin_move", part.unit], *_placing_steps([services]), finish])

    def write(self, files: Iterable[HostFile]) -> None:
        self._run(map(_writing_step, files))

    def start(self, plans: Iterable[PartPlan]) -> None:
        self._run(_starting_steps(plans))

    def restart(self, plans: Sequence[PartPlan], *, tries_databases: bool) -> None:
        """As `put_in_place` and `start`. The host completes both if the installer is stopped."""
        placing = _placing_steps(plans, tries_databases=tries_databases)
        self._run([IGNORE_INTERRUPTS, *placing, *_starting_steps(plans)])

    def await_started(self, plans: Iterable[PartPlan]) -> None:
        self._run(_waiting_step("await_unit", plan, START_S) for plan in plans)

    def watch_start(self, plans: Iterable[PartPlan]) -> None:
        """Fail if a unit fails at once. One that waits for other hosts may go on waiting."""
        self._run(_waiting_step("watch_unit", plan, EARLY_FAILURE_S) for plan in plans)

    def back_up(self) -> None:
        self._run([["run_backup", BACKUP_UNIT]])

    def database_members(self, *, needs_all: bool) -> list[dict[str, Any]]:
        """The rows of `patronictl list`. With `needs_all`, it fails unless etcd is whole."""
        output = self._run([["database_members", "yes" if needs_all else "no"]])
        members: list[dict[str, Any]] = json.loads(output.splitlines()[-1])
        return members

    def _run(self, steps: Iterable[Sequence[str]]) -> str:
        """The script goes through stdin, so that no key appears in a list of processes."""
        functions = (SCRIPTS / "host.sh").read_text("utf-8")
        body = "".join(f"{join(step)}\n" for step in steps)
        return self._ssh("exec sh -s", f"{functions}\n{{\ncd /\n{body}}} </dev/null\n".encode())

    def _ssh(self, command: str, stdin: bytes) -> str:
        as_root = f'[ "$(id -u)" = 0 ] || as_root="sudo -n"; ${{as_root:-}} sh -c {quote(command)}'
        ssh = "ssh", *SSH_OPTIONS, self.name, f"sh -c {quote(as_root)}"
        try:
            done = subprocess.run(ssh, input=stdin, capture_output=True, check=False)
        except OSError as error:
            raise OperatorFault(f"cannot run ssh: {error.strerror}") from error
        if done.returncode:
            lines = done.stderr.decode(errors="replace").splitlines()[-LINES_SHOWN:]
            if done.returncode == SSH_FAILED:
                lines.append(
                    f"`ssh {self.name}` must work. If it is down, name the others with --host"
                )
            raise OperatorFault(f"{self.name}: " + "\n  ".join(lines))
        return done.stdout.decode(errors="replace")
