"""Stands in for systemctl on a test machine, where systemd cannot be the first process.

It runs the installed units and their drop-ins with their user, environment and writable paths.
It does not restart a process, run timers or apply the other sandbox settings.
"""

from __future__ import annotations

import os
import pwd
import re
import shutil
import signal
import subprocess
import sys
import time
from fnmatch import fnmatch
from pathlib import Path

UNITS, PIDS = Path("/etc/systemd/system"), Path("/run/units")
ALWAYS_WRITABLE = "/dev", "/proc", "/sys", "/tmp", "/var/tmp"  # noqa: S108 - as with PrivateTmp


def settings(unit):
    instance = unit.partition("@")[2].removesuffix(".service")
    template = unit.replace(f"@{instance}", "@")
    drop_ins = [x for name in {template, unit} for x in UNITS.glob(f"{name}.d/*.conf")]
    text = "\n".join(one.read_text() for one in (UNITS / template, *drop_ins))
    return lambda key: re.findall(rf"(?m)^{key}=(.*)", text.replace("%i", instance))


def script(unit):
    values = settings(unit)
    user = pwd.getpwnam(values("User")[0])
    state = [f"/var/lib/{name}" for name in " ".join(values("StateDirectory")).split()]
    for folder in (Path(one) for one in state if not Path(one).exists()):
        folder.mkdir(0o700, parents=True)
        shutil.chown(folder, user.pw_uid, user.pw_gid)
    writable = [*ALWAYS_WRITABLE, *state, *" ".join(values("ReadWritePaths")).split()]
    yield from (f"mount --rbind {path} {path}" for path in writable)
    assert values("ProtectSystem") == ["strict"]
    for line in Path("/proc/self/mounts").read_text().splitlines():
        if not any(Path(point := line.split()[1]).is_relative_to(one) for one in writable):
            yield f"mount -o remount,bind,ro {point}"
    yield from (f"export {one}" for one in values("Environment"))
    yield from (f"set -a; . {one}" for one in values("EnvironmentFile"))
    yield f"umask {values('UMask')[0]}"
    as_user = f"setpriv --reuid {user.pw_uid} --regid {user.pw_gid} --clear-groups"
    yield f"exec {as_user} {values('ExecStart')[0]}"


def pid_of(unit):
    """0 if it does not run."""
    try:
        pid = int((PIDS / unit).read_text())
        return 0 if Path(f"/proc/{pid}/stat").read_text().split()[2] == "Z" else pid
    except FileNotFoundError, ProcessLookupError:
        return 0


def start(unit):
    if unit.endswith(".timer") or pid_of(unit):
        return
    command = "unshare", "--mount", "sh", "-ec", "\n".join(script(unit))
    options = {"env": {"PATH": "/usr/sbin:/usr/bin"}, "cwd": "/", "stdin": subprocess.DEVNULL}
    if settings(unit)("Type") == ["oneshot"]:
        subprocess.run(command, check=True, **options)
        return
    with Path(f"/var/log/{unit}.log").open("a") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, process_group=0, **options)
    (PIDS / unit).write_text(str(process.pid))


def send(pattern, number):
    """Returns the units that got the signal."""
    units = [x.name for x in PIDS.iterdir() if fnmatch(x.name, pattern) and pid_of(x.name)]
    for unit in units:
        os.kill(pid_of(unit), number)
    return units


def stop(pattern, number=signal.SIGTERM):
    for unit in send(pattern, number):
        while pid_of(unit):
            time.sleep(0.1)
        (PIDS / unit).unlink()


def main(arguments):
    verb, *names = (one for one in arguments if not one.startswith("-"))
    units = [one if "." in one else f"{one}.service" for one in names]
    if verb in {"enable", "disable"}:
        subprocess.run(["/usr/bin/systemctl", "--root=/", verb, *units], check=True)
        if "--now" not in arguments:
            return
        verb = "start" if verb == "enable" else "stop"
    if verb == "default":
        verb, units = "start", [x.name for x in (UNITS / "multi-user.target.wants").iterdir()]
    actions = {
        "daemon-reload": None,
        "start": start,
        "stop": stop,
        "kill": lambda unit: stop(unit, signal.SIGKILL),
        "reload": lambda unit: send(unit, signal.SIGHUP) or sys.exit(f"{unit} is not active"),
        "is-active": lambda unit: pid_of(unit) or sys.exit(3),
    }
    for unit in units:
        actions[verb](unit)


if __name__ == "__main__":
    main(sys.argv[1:])
