"""Debian guests under systemd-nspawn, linked only to each other and to the operator's desk."""

from __future__ import annotations

import os
import platform
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from cli.security import pki
from tests.conformance.runbook_machines import write_program
from tests.conformance.runbook_site import Site, desk_and_hosts
from tests.guests.image import EMPTY_ROOT, MIRROR, TOOLS
from tests.waiting import until

DOMAIN = "venue.test"
GUESTS, WEB_GUESTS, DR_GUEST = "abc", "bc", "d"
DATA_VOLUME = "var/lib/lockstep"
PUBLIC_NAME, MAIL_NAME, ACME_NAME = (f"{name}.{DOMAIN}" for name in ("exchange", "mail", "acme"))
CUSTODIAN_NAME = f"custodian.{DOMAIN}"

SSH = """while [ "$1" = -o ]; do shift 2; done
pid=$(cat "{folder}/${{1%%.*}}.pid" 2>/dev/null) || {{ echo "ssh: no route to $1" >&2; exit 255; }}
shift
exec nsenter -t "$pid" -a env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root sh -c "$*"
"""


def _own_control_groups():
    """This process's group in each hierarchy that systemd manages."""
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    own = dict(line.split(":", 2)[1:] for line in lines)
    for line in Path("/proc/self/mounts").read_text().splitlines():
        _, point, kind, options, *_ = line.split()
        if kind == "cgroup2":
            yield Path(point + own[""])
        elif kind == "cgroup" and "name=systemd" in options:
            yield Path(point + own["name=systemd"])


class Guests(Site):
    """The hosts a, b, c and perhaps d. `shell` runs on the desk, or as root on one of them.

    With a `volume_size`, each has its data on a file system of that size, which a test may fill.
    """

    def __init__(self, net, names, volume_size):
        super().__init__(net)
        self._containers, self._volume_size = {}, volume_size
        self.outside_pki = self.folder / "outside-pki"
        pki.init(self.outside_pki, [], operators=[])
        pki.ensure_service(self.outside_pki, "desk", [MAIL_NAME, ACME_NAME, CUSTODIAN_NAME])
        addresses = net.network.addresses
        lines = ["127.0.0.1 localhost"]
        lines += [f"{addresses[name]} {name}.{DOMAIN}" for name in names]
        lines += [f"{addresses[name]} {PUBLIC_NAME}" for name in WEB_GUESTS]
        lines.append(f"{addresses['desk']} {MAIL_NAME} {ACME_NAME} {CUSTODIAN_NAME}")
        (self.folder / "hosts").write_text("\n".join(lines) + "\n")
        write_program(self.folder / "bin/ssh", SSH.format(folder=self.folder))

    def shell(self, lines, host="desk", check=True):
        command = ("bash", "-ec", lines) if host == "desk" else ("ssh", host, f"set -e\n{lines}")
        return self.net.run("desk", *command, check=check)

    def create(self, name, *, with_releases=False):
        """Boot a guest with a new disk, which has only the base system.

        `with_releases` adds the programs that `destroy` has set aside, which saves minutes of pip.
        """
        disk = self.folder / name
        subprocess.check_call(["cp", "-a", EMPTY_ROOT, disk])
        if with_releases:
            subprocess.check_call(
                ["cp", "-al", *(self.folder / "releases").iterdir(), disk / "opt"]
            )
        hosts = (self.folder / "hosts").read_text()
        own_line = f"{self.net.network.addresses[name]} {name}.{DOMAIN}"
        files = {
            "etc/hostname": f"{name}\n",
            "etc/machine-id": "",
            "etc/resolv.conf": "",
            # Debian's installer gives the host's own name a loopback address.
            "etc/hosts": hosts.replace(own_line, f"127.0.1.1 {name}.{DOMAIN} {name}"),
            "etc/apt/sources.list": "deb [trusted=yes] file:/mirror/debian ./\n",
            "etc/pip.conf": "[global]\nno-index = true\nfind-links = /mirror/python\n",
            "usr/local/share/ca-certificates/desk.crt": (self.outside_pki / "ca.pem").read_text(),
        }
        for path, text in files.items():
            (disk / path).parent.mkdir(parents=True, exist_ok=True)
            (disk / path).write_text(text)
        if self._volume_size:
            (disk / DATA_VOLUME).mkdir()
            options = f"size={self._volume_size},mode=755"
            subprocess.check_call(
                ["mount", "-t", "tmpfs", "-o", options, "data", disk / DATA_VOLUME]
            )
        self.boot(name)

    def boot(self, name):
        groups = self._control_groups(name)
        for group in groups:
            group.mkdir(exist_ok=True)
        libraries = TOOLS / f"usr/lib/{platform.machine()}-linux-gnu/systemd"
        joins = "".join(f"echo $$ >{group}/cgroup.procs; " for group in groups)
        command = [
            *("sh", "-ec", f'{joins}exec "$@"', "sh", "env", f"LD_LIBRARY_PATH={libraries}"),
            *(TOOLS / "usr/bin/systemd-nspawn", "--boot", f"--directory={self.folder / name}"),
            *(f"--machine=lockstep-{os.getpid()}-{name}", "--register=no", "--keep-unit"),
            f"--network-namespace-path=/run/netns/{self.net.network.namespace(name)}",
            *("--resolv-conf=off", "--link-journal=no", "--console=read-only"),
            f"--bind-ro={MIRROR.resolve()}:/mirror",
        ]
        self.net.run(name, "ip", "link", "set", "eth0", "up")
        with (self.folder / f"{name}.log").open("a") as log:
            container = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self._containers[name] = container
        (self.folder / f"{name}.pid").write_text(until(lambda: _first_process(container)))
        until(
            lambda: not self.shell("systemctl is-active basic.target", name, check=False).returncode
        )

    def power_off(self, name):
        """The link goes first, so that no peer gets a reset from the dying processes."""
        self.net.run(name, "ip", "link", "set", "eth0", "down")
        container = self._containers.pop(name)
        (self.folder / f"{name}.pid").unlink(missing_ok=True)
        if pid := _first_process(container):
            os.kill(int(pid), signal.SIGKILL)
        container.wait(60)
        for group in self._control_groups(name):
            for folder, _, _ in os.walk(group, topdown=False):
                with suppress(OSError):  # the kernel frees a group's last process a little later
                    Path(folder).rmdir()

    def destroy(self, name):
        """Lose a guest with its disk."""
        if name in self._containers:
            self.power_off(name)
        if self._volume_size:
            subprocess.check_call(["umount", "--lazy", self.folder / name / DATA_VOLUME])
        (releases := self.folder / "releases").mkdir(exist_ok=True)
        for release in (self.folder / name).glob("opt/lockstep-*"):
            if not (releases / release.name).exists():
                release.rename(releases / release.name)
        shutil.rmtree(self.folder / name)

    def destroy_all(self):
        for name in self._containers:
            journal = self.shell("journalctl --no-pager", name, check=False).stdout
            (self.folder / f"{name}.journal").write_text(journal)
        for name in GUESTS + DR_GUEST:
            if (self.folder / name).exists():
                self.destroy(name)
        shutil.rmtree(self.folder / "releases", ignore_errors=True)

    def _control_groups(self, name):
        return [group / f"lockstep-{os.getpid()}-{name}" for group in _own_control_groups()]


def _first_process(container):
    """The id of a guest's systemd, as text; "" if it has none."""
    search = "pgrep", "--exact", "--parent", str(container.pid), "systemd"
    return subprocess.run(search, capture_output=True, text=True, check=False).stdout.strip()


@contextmanager
def guests(folder, names=GUESTS, volume_size=None):
    """Empty guests. Their journals stay in `folder`."""
    with desk_and_hosts(folder, names) as net, ExitStack() as stack:
        stack.callback(os.umask, os.umask(0o022))
        stack.callback(os.environ.__setitem__, "PATH", os.environ["PATH"])
        os.environ["PATH"] = f"{folder}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"
        site = Guests(net, names, volume_size)
        stack.callback(site.destroy_all)
        for name in names:
            site.create(name)
        yield site
