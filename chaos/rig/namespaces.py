"""A network of its own for each node: namespaces on a bridge, whose packets are really dropped.

Needs root, `ip` and `nft` (and `tc` for rate limits). Nodes use 198.18.0.0/15 (RFC 2544) and
clients sit on the bridge. Rules drop incoming packets, so a partition can be one-way. `close`
removes the network, and the next run cleans up after a killed one.

gRPC keeps dialling for a closed channel until its calls are garbage. So the subnet stays
unreachable until this process ends; otherwise those connections would take the default route.

    root namespace: clients ── bridge 198.18.K.1 ──┬── n1 198.18.K.11
                                                   ├── n2 198.18.K.12  ...
"""

from __future__ import annotations

import atexit
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations
from pathlib import Path
from typing import Final

from chaos.rig.network import Network, Pair

TOOLS: Final = ("ip", "nft", "nsenter")
PREFIX: Final = "lockstep-"
FIRST_HOST: Final = 11
NAMED: Final = Path("/run/netns")
LOSS_PERCENT: Final = 10
NARROW: Final = ("rate", "2mbit", "burst", "16kbit", "latency", "200ms")
CUT_S: Final = 0.05
COMMAND_S: Final = 20
GUARDS: Final = "type unreachable proto 198 root 198.18.0.0/16"
"""Selects those routes. The metric of each is its run's process id."""

RULES: Final = f"""
table inet chaos {{
  set deaf {{ type ipv4_addr; }}
  set lossy {{ type ipv4_addr; }}
  set cut {{ type ipv4_addr; }}
  chain in {{
    type filter hook input priority 0;
    ip saddr @deaf drop
    ip saddr @cut meta l4proto tcp reject with tcp reset
    ip saddr @lossy numgen random mod 100 < {LOSS_PERCENT} drop
  }}
}}
"""


class NamespaceError(Exception):
    """A command that makes or changes namespaces failed; says which and how."""


def missing() -> str:
    """Why there can be no namespaces here; "" = there can."""
    if os.name != "posix" or os.geteuid() != 0:
        return "network namespaces need root"
    absent = [tool for tool in TOOLS if shutil.which(tool) is None]
    if absent:
        return f"network namespaces need {', '.join(absent)} (packages iproute2, nftables)"
    return ""


class NamespaceNetwork(Network):
    """A test network with one Linux namespace for each node, whose packets can be dropped.

    Args:
        names: of the nodes.

    Attributes:
        addresses: node name -> its IPv4 address.
    """

    def __init__(self, names: Sequence[str]) -> None:
        super().__init__(names)
        sweep()
        self._run = os.getpid()
        self._bridge = f"lsb{self._run}"
        subnet = _free_subnet()
        self._clients = f"{subnet}.1"
        self.addresses: Mapping[str, str] = {
            name: f"{subnet}.{FIRST_HOST + number}" for number, name in enumerate(self.names)
        }
        atexit.register(_remove_guards_after_exit, self._run)
        try:
            _ip(
                f"route replace unreachable {subnet}.0/24 proto 198 metric {self._run}",
                f"link add {self._bridge} type bridge",
                f"addr add {self._clients}/24 dev {self._bridge}",
                f"link set {self._bridge} up",
            )
            for number, name in enumerate(self.names):
                self._join(number, name)
        except BaseException:
            self.close()
            raise

    def namespace(self, node: str) -> str:
        """Name of a node's namespace."""
        return f"{PREFIX}{self._run}-{node}"

    def command(self, node: str) -> tuple[str, ...]:
        """What a command begins with to run in a node's namespace; it is replaced, not forked."""
        return ("nsenter", f"--net={NAMED / self.namespace(node)}")

    def peers_of(self, node: str) -> dict[str, str]:
        """Peers are dialled where they are."""
        return {}

    def hold(self, pairs: Iterable[Pair]) -> None:
        """Drop every packet from the first to the second of each pair."""
        self._add("deaf", [(self.addresses[a], b) for a, b in pairs])

    def cut_off(self, node: str) -> None:
        """Isolate a node from its clients too."""
        self.isolate(node)
        self._add("deaf", [(self._clients, node)])

    def lose(self, receiver: str = "") -> None:
        """Drop LOSS_PERCENT of the packets from nodes, at random: to one node, or to all."""
        pairs = [(a, b) for a, b in permutations(self.names, 2) if receiver in {"", b}]
        self._add("lossy", [(self.addresses[a], b) for a, b in pairs])

    def narrow(self) -> None:
        """Let each node send no more than 2 Mbit/s, with a queue of 200 ms."""
        for name in self.names:
            self._inside(name, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", *NARROW)

    def delay(self, delay_ms: float) -> None:
        """Everything takes so much longer, one way. Raises NamespaceError without netem."""
        for name in self.names:
            delay = "tc", "qdisc", "add", "dev", "eth0", "root", "netem", "delay", f"{delay_ms:g}ms"
            self._inside(name, *delay)

    def cut(self, pairs: Iterable[Pair]) -> None:
        """Reset the connections of these pairs; they reconnect."""
        both = [(self.addresses[a], b) for pair in pairs for a, b in (pair, pair[::-1])]
        self._add("cut", both)
        time.sleep(CUT_S)
        for name in self.names:
            self._nft(name, "flush set inet chaos cut")

    def heal(self) -> None:
        """Everything passes again."""
        for name in self.names:
            self._nft(
                name,
                "flush set inet chaos deaf\nflush set inet chaos lossy\nflush set inet chaos cut",
            )
            shown = self._inside(name, "tc", "qdisc", "show", "dev", "eth0")
            if "tbf" in shown or "netem" in shown:
                self._inside(name, "tc", "qdisc", "del", "dev", "eth0", "root")

    def close(self) -> None:
        """Remove the namespaces and the bridge."""
        _remove(self._run)

    def _join(self, number: int, name: str) -> None:
        outside, inside = f"ls{self._run}-{number}", f"lsi{self._run}-{number}"
        _ip(
            f"netns add {self.namespace(name)}",
            f"link add {outside} type veth peer name {inside}",
            f"link set {outside} master {self._bridge}",
            f"link set {outside} up",
            f"link set {inside} netns {self.namespace(name)}",
        )
        self._inside(name, "ip", "link", "set", inside, "name", "eth0")
        self._inside(name, "ip", "addr", "add", f"{self.addresses[name]}/24", "dev", "eth0")
        self._inside(name, "ip", "link", "set", "lo", "up")
        self._inside(name, "ip", "link", "set", "eth0", "up")
        self._nft(name, RULES)

    # (address, node): what shall meet the rule, in the namespace of the node.
    def _add(self, rule: str, rows: Sequence[tuple[str, str]]) -> None:
        for name in self.names:
            addresses = [address for address, node in rows if node == name]
            if addresses:
                elements = ", ".join(addresses)
                self._nft(name, f"add element inet chaos {rule} {{ {elements} }}")

    def _nft(self, node: str, script: str) -> None:
        _run([*self.command(node), "nft", "-f", "-"], script)

    def _inside(self, node: str, *command: str) -> str:
        return _run([*self.command(node), *command])


def has_netem() -> bool:
    """Whether the kernel can delay packets; asked in a namespace made for it. Needs root."""
    probe = f"{PREFIX}{os.getpid()}-probe"
    _ip(f"netns add {probe}")
    try:
        netem = "tc", "qdisc", "add", "dev", "lo", "root", "netem", "delay", "1ms"
        _run(["nsenter", f"--net={NAMED / probe}", *netem])
    except NamespaceError, OSError:
        return False
    finally:
        _ip(f"netns del {probe}")
    return True


def sweep() -> None:
    """Take away what runs left behind that were killed."""
    for path in NAMED.glob(f"{PREFIX}*"):
        run = re.fullmatch(rf"{PREFIX}(\d+)-.*", path.name)
        if run is not None and not Path(f"/proc/{run[1]}").exists():
            _remove(int(run[1]))
    for pid in re.findall(
        r"metric (\d+)", _run(["ip", "route", "show", "table", "all", *GUARDS.split()])
    ):
        if not Path(f"/proc/{pid}").exists():
            _remove_guards(int(pid))


def _remove_guards(run: int) -> None:
    _ip(f"route flush {GUARDS} metric {run}")


def _remove_guards_after_exit(run: int) -> None:
    """Leave that to another process, since gRPC's threads dial until this one has ended."""
    read_end, _open_until_exit = os.pipe()
    script = f"cat; ip route flush {GUARDS} metric {run}"
    subprocess.run(
        ["setsid", "--fork", "sh", "-c", script],
        stdin=read_end,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        check=True,
    )


def _remove(run: int) -> None:
    # The kernel destroys a deleted namespace and its interfaces later, when the next network of
    # this process may already want their names. Deleting an interface frees its name at once.
    for name in re.findall(rf"\d: (lsb{run}|ls{run}-\d+)[:@]", _run(["ip", "-o", "link"])):
        _ip(f"link del {name}")
    for path in NAMED.glob(f"{PREFIX}{run}-*"):
        for pid in _run(["ip", "netns", "pids", path.name]).split():
            _run(["kill", "-9", pid])
        _ip(f"netns del {path.name}")


def _free_subnet() -> str:
    taken = _run(["ip", "-o", "-4", "addr", "show"])
    for number in range(256):
        if f" 198.18.{number}." not in taken:
            return f"198.18.{number}"
    raise NamespaceError("every subnet of 198.18.0.0/16 is in use")


def _ip(*lines: str) -> None:
    _run(["ip", "-batch", "-"], "\n".join(lines) + "\n")


def _run(command: Sequence[str], text: str = "") -> str:
    done = subprocess.run(
        command, input=text, capture_output=True, text=True, timeout=COMMAND_S, check=False
    )
    if done.returncode:
        raise NamespaceError(f"{' '.join(command)}: {done.stderr.strip() or done.returncode}")
    return done.stdout
