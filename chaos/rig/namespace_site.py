"""A cluster in network namespaces: nodes reachable from outside, each on a disk of its own.

The API uses TLS and tokens. Each node's directory is a small tmpfs that can fill up; its content is
copied to the mount point at the end.
"""

from __future__ import annotations

import errno
import os
import secrets
import shutil
import signal
import subprocess
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from chaos.rig.access import ClientAccess, draw_tokens
from chaos.rig.namespaces import PREFIX, NamespaceNetwork
from chaos.rig.site import Site
from cli.local.cluster_files import DEMO_KINDS, NODES_DIR, PKI_DIR, LocalNode, Tables
from cli.security import pki
from exchange.client import Tls

API_PORT, PEER_PORT = 7001, 7101
DISK: Final = "size=256m"
MOUNT_S: Final = 20
MOUNTS: Final = Path("/proc/mounts")
TOKENS_FILE: Final = "tokens.toml"
SECRETS_KEY_FILE: Final = "secrets.key"
BALLAST: Final = "ballast"


def in_namespaces(
    directory: Path,
    members: Sequence[str],
    *,
    kinds: Sequence[tuple[str, str]] = DEMO_KINDS,
    small_disks: bool = True,
) -> Site:
    """Lay a cluster out in `directory`, absent or empty, with tokens for these members.

    With `small_disks`, each node gets a disk of its own that a fault can fill.

    Raises NamespaceError, OSError.
    """
    directory = directory.resolve()
    names = [name for name, _ in kinds]
    network = NamespaceNetwork(names)
    sweep_disks()
    mounted: list[Path] = []

    def leave() -> None:
        while mounted:
            if (place := mounted.pop()).is_mount():
                _unmount(place)
        network.close()

    try:
        nodes = [_node(directory, network, name, kind) for name, kind in kinds]
        identities = directory / PKI_DIR
        pki.init(identities, names, addresses=list(network.addresses.values()))
        tokens, text = draw_tokens(members)
        (directory / TOKENS_FILE).write_text(text, "utf-8")
        (directory / SECRETS_KEY_FILE).write_text(secrets.token_hex(32), "ascii")
        for node in nodes:
            node.directory.mkdir(parents=True)
            if not small_disks:
                continue
            with _interrupted_only_afterwards():  # a mount could otherwise end after the clean-up
                mounted.append(node.directory)
                _mount(node.directory)
    except BaseException:
        leave()
        raise

    def tables_of(node: LocalNode) -> Tables:
        identity = identities / node.name
        return {
            "tls": {
                "certificate_file": f"{identity}.pem",
                "key_file": f"{identity}.key",
            },
            "auth": {
                "mode": "token",
                "token_file": str(directory / TOKENS_FILE),
                "secrets_key_file": str(directory / SECRETS_KEY_FILE),
            },
            "limits": {"disk_reserve_bytes": 0, "member_rate": 0},
        }

    return Site(
        nodes,
        f"lockstep-{uuid.uuid4().hex[:12]}",
        identities,
        ClientAccess(Tls((identities / "ca.pem").read_bytes()), tokens),
        network,
        tables_of,
        network.command,
        {node.name: node.directory for node in nodes if small_disks},
        leave,
    )


def sweep_disks() -> None:
    """Take away the disks of runs that were killed."""
    for line in MOUNTS.read_text().splitlines():
        source, place = line.split()[:2]
        run = source.removeprefix(PREFIX)
        if run != source and run.isdecimal() and not Path(f"/proc/{run}").exists():
            _do("umount", place)


def fill(disk: Path) -> None:
    """Leave not one byte on a node's disk, on which the node may be writing too."""
    block = bytes(1 << 20)
    with (disk / BALLAST).open("ab", buffering=0) as ballast:
        try:
            while True:
                ballast.write(block)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise


def make_room(disk: Path) -> None:
    """Take back `fill`."""
    (disk / BALLAST).unlink(missing_ok=True)


def _node(directory: Path, network: NamespaceNetwork, name: str, kind: str) -> LocalNode:
    address = network.addresses[name]
    home = directory / NODES_DIR / name
    return LocalNode(name, kind, f"{address}:{API_PORT}", f"{address}:{PEER_PORT}", home)


@contextmanager
def _interrupted_only_afterwards() -> Iterator[None]:
    caught: list[int] = []
    usual = signal.signal(signal.SIGINT, lambda number, _: caught.append(number))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, usual)
        if caught:
            signal.raise_signal(signal.SIGINT)


def _mount(place: Path) -> None:
    _do("mount", "-t", "tmpfs", "-o", DISK, f"{PREFIX}{os.getpid()}", str(place))
    # On the full disk itself, the node's report of its fault would be cut at the end of a page.
    output = place.resolve().with_name(f"{place.name}.log")
    output.touch()
    (place / "node.log").symlink_to(output)


def _unmount(place: Path) -> None:
    make_room(place)
    kept = place.with_name(f"{place.name}.kept")
    shutil.copytree(place, kept)
    _do("umount", str(place))
    place.rmdir()
    kept.rename(place)


def _do(*command: str) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=MOUNT_S, check=False)
    if done.returncode:
        raise OSError(f"{' '.join(command)}: {done.stderr.strip()}")
