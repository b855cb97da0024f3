"""Test hosts with a root directory each, so that installers and runbooks run as they are written.

A machine sees the programs of this one read-only, and has its own /etc, /var, users and mounts.
The desk reaches it with `ssh`.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from shlex import join, quote

from tests.conformance.judges import program
from tests.conformance.runbook_site import Site, blocks, desk_and_hosts
from tests.released_build import ROOT

SYSTEM = "/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives", "/etc/ssl/certs"
PATH = "/opt/stand-ins:/opt/lockstep/bin:/usr/sbin:/usr/bin"


def write_program(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def lay_out(root, hosts_file):
    """Returns the commands that complete it inside a mount namespace."""
    for name in ("etc", "run/units", "var/lib", "var/log", "var/tmp", "tmp", "dev", "proc", "sys"):
        (root / name).mkdir(parents=True)
    for name in ("tmp", "var/tmp"):
        (root / name).chmod(0o1777)
    (root / "etc/hosts").write_text(hosts_file.read_text())
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")
    (root / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\n")
    (root / "etc/group").write_text("root:x:0:\n")
    systemctl = Path(__file__).with_name("runbook_systemctl.py")
    write_program(root / "opt/stand-ins/systemctl", f'exec {sys.executable} -I {systemctl} "$@"')
    write_program(root / "opt/stand-ins/sudo", 'exec "$@"')
    (root / "opt/lockstep").symlink_to(sys.prefix)
    lines = [f"mount --bind {root} {root}"]
    lines += [f"mount --rbind /{name} {root}/{name}" for name in ("dev", "proc", "sys")]
    for shared in map(Path, sorted({*SYSTEM, sys.base_prefix, sys.prefix, str(ROOT)})):
        if shared.exists():
            (inside := root / shared.relative_to("/")).mkdir(parents=True, exist_ok=True)
            lines.append(f"mount --bind -o ro {shared} {inside}")
    return "\n".join(lines)


class Machines(Site):
    """A site whose venue is installed and run as under systemd."""

    def __init__(self, net, stack):
        super().__init__(net)
        self.places = {"n1": "a", "n2": "b", "n3": "c", "dr": "d"}
        self._holders, cases = {}, []
        for host in (name for name in net.network.names if name != "desk"):
            root = self.folder / host
            script = f"{lay_out(root, self.folder / 'hosts')}\necho ready; exec cat"
            command = *net.network.command(host), "unshare", "--mount", "sh", "-ec", script
            holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            self._holders[host] = stack.enter_context(holder).pid
            assert holder.stdout.readline() == b"ready\n"
            enter = ["nsenter", f"--target={holder.pid}", "--net", "--mount", "chroot", str(root)]
            # The machines have no credentials for exctl, and no context.
            enter += ["env", "-i", f"PATH={PATH}", "EXCTL_ENDPOINTS=a:7001,b:7001,c:7001"]
            cases.append(f'{host}) shift; exec {join(enter)} bash -ec "$*";;')
        write_program(self.folder / "bin/ssh", f"case $1 in {' '.join(cases)} esac; exit 255")

    def shell(self, lines, host="desk", check=True):
        lines = lines if host == "desk" else f"ssh {host} {quote(lines)}"
        return super().shell(f"PATH={self.folder}/bin:$PATH\n{lines}", check=check)

    def install(self, *, with_dr=False, encrypted=True):
        """Run the steps of the deployment page; returns their output."""
        steps = blocks("deployment.md", "### One host for the services")[0].splitlines()
        if not encrypted:
            steps[0] = steps[0].replace("--edition 0.6", "--edition 0.4 --layout three-copies")
        if with_dr:
            steps[0] = steps[0].replace("a,b,c", "a,b,c,d")
            steps.insert(1, "ssh d sudo sh < prod/install/d.sh")
        output = self.shell("\n".join(steps)).stdout
        self.wait_healthy()
        return output

    def systemctl(self, verb, node, check=True):
        return self.shell(f"systemctl {verb} lockstep-node@{node}", self.places[node], check)

    def runs(self, node):
        return not self.systemctl("is-active", node, check=False).returncode

    def kill(self, name):
        self.systemctl("kill --signal=KILL", name)

    def log(self, host, unit):
        return (self.folder / host / f"var/log/lockstep-{unit}.service.log").read_text()

    def power_off(self, hosts):
        """Kill at once all that runs in the network namespaces that this test made for hosts."""

        def running():
            listings = (("ip", "netns", "pids", self.net.network.namespace(x)) for x in hosts)
            pids = {int(x) for one in listings for x in subprocess.check_output(one).split()}
            return pids - {*self._holders.values()}

        while pids := running():
            for pid in pids:
                with suppress(ProcessLookupError):  # it has ended with its parent
                    os.kill(pid, signal.SIGKILL)
        for host in hosts:
            self.shell("rm -f /run/units/*", host)

    def boot(self, host):
        self.shell("systemctl default", host)


@contextmanager
def machines(folder, names):
    program("systemd-sysusers")
    with desk_and_hosts(folder, names) as net, ExitStack() as stack:
        stack.callback(os.umask, os.umask(0o022))
        yield Machines(net, stack)
