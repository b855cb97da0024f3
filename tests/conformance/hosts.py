"""Named test hosts: network namespaces on a private bridge, with their own hosts file."""

from __future__ import annotations

import subprocess
from contextlib import ExitStack, contextmanager

from chaos.rig import namespaces
from tests.conformance.judges import missing

RESOLVE = (
    'mount --bind "$0/hosts" /etc/hosts && mount --bind /dev/null /etc/resolv.conf && exec "$@"'
)


class Hosts:
    def __init__(self, folder, network, stack):
        self.folder, self.network, self._stack = folder, network, stack
        self._publish()

    def _publish(self):
        lines = [
            f"{address} {name} {name}.trading.svc\n"
            for name, address in self.network.addresses.items()
        ]
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))

    def _inside(self, host, command):
        private = ("unshare", "--mount", "sh", "-c", RESOLVE, self.folder)
        return [*self.network.command(host), *private, *command]

    def run(self, host, *command, check=True):
        done = subprocess.run(
            self._inside(host, command),
            cwd=self.folder,
            capture_output=True,
            text=True,
            check=False,
        )
        assert not (check and done.returncode), done.stdout + done.stderr
        return done

    def start(self, host, *command):
        with (self.folder / f"{host}.log").open("a") as log:
            process = subprocess.Popen(
                self._inside(host, command), cwd=self.folder, stdout=subprocess.DEVNULL, stderr=log
            )
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def change_address(self, host):
        address = self.network.addresses[host].rpartition(".")[0] + ".200"
        self.run(host, "ip", "address", "flush", "dev", "eth0")
        self.run(host, "ip", "address", "add", f"{address}/24", "dev", "eth0")
        self.network.addresses[host] = address
        self._publish()


@contextmanager
def hosts(folder, *names):
    if reason := namespaces.missing():
        missing(reason)
    with ExitStack() as stack:
        network = namespaces.NamespaceNetwork(names)
        stack.callback(network.close)
        yield Hosts(folder, network, stack)
