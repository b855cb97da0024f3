"""The files of a local venue with shards: DATA/shards.json, and a data directory for each shard."""

from __future__ import annotations

import json
import secrets
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec

from cli.local.cluster_files import PKI_DIR, LocalNode, PortTaken, is_cluster
from cli.local.local_exchange import CONFIG_FILE, LOG_FILE
from cli.local.ports import FREE_PORTS_FILE, PORT_LAST, free_node_ports
from exchange.config.node_config import SECRETS_KEY_FILE
from exchange.errors import OperatorFault
from exchange.model.versions.stored_format import decode_stored
from storage.durable import PRIVATE, copy_durably, make_directory, write_durably
from storage.marker import MARKER_FILE
from storage.presence import exists, is_dir, is_file

SHARDS_FILE, SHARDS_DIR = "shards.json", "shards"
RESTORED_FILE = "RESTORED"
"""Beside shards.json, while the shard directory in the logs may still name the original's nodes."""
PORT_STEP, SHARDS_PER_BLOCK, PORT_BLOCK = 10, 10, 1000
"""Shards are 10 ports apart. A node also uses ports 100 to 999 above its own."""


class Row(msgspec.Struct, frozen=True):
    """One shard in a local venue's shards.json: its name and its `--port`."""

    name: str
    port: int


class Layout(msgspec.Struct, frozen=True):
    """The content of shards.json, which lists a local venue's shards, the home shard first."""

    single: bool
    shards: list[Row]
    format: int = 1


class LocalShard(LocalNode):
    """A shard of a local venue, described like a node so that the supervisor can run it."""

    __slots__ = ()

    @property
    def config(self) -> Path:
        """The shard's directory, which is the last argument of its command."""
        return self.directory

    @property
    def data(self) -> Path:
        return self.directory

    @property
    def log(self) -> Path:
        """The log file.

        It is beside the directory until that is made, since a new one must be empty.
        """
        is_made = is_cluster(self.directory) or exists(self.directory / MARKER_FILE)
        return self.directory / LOG_FILE if is_made else self.directory.with_suffix(".log")


def is_sharded(data: Path) -> bool:
    """Whether a directory holds a local venue with shards."""
    return is_file(data / SHARDS_FILE)


def read_layout(data: Path) -> Layout:
    """Raises OperatorFault if the file is damaged."""
    path = data / SHARDS_FILE
    try:
        return decode_stored(str(path), path.read_bytes(), Layout)
    except OSError as error:
        raise OperatorFault(f"{path}: {error}") from error


def local_shards(data: Path) -> list[LocalShard]:
    """The shards of `data`, home first."""
    rows = read_layout(data).shards
    return [LocalShard(row.name, "shard", "", "", data / SHARDS_DIR / row.name) for row in rows]


def venue_of(cluster: Path) -> Path | None:
    """The data directory of the venue that has this one as a shard."""
    parent = cluster.resolve().parent
    return parent.parent if parent.name == SHARDS_DIR and is_sharded(parent.parent) else None


def served_mark(shard: Path) -> Path:
    """A file beside a shard's directory, from the first time that it served in its venue."""
    return shard.with_name(f"{shard.name}.served")


def services_root(cluster: Path) -> Path:
    """Where a cluster's services keep their files: the home shard's are the whole venue's."""
    venue = venue_of(cluster)
    return venue if venue and local_shards(venue)[0].name == cluster.resolve().name else cluster


def lay_out_shards(
    data: Path, count: int, port: int, *, single: bool, names: Sequence[str] = ()
) -> None:
    """Create the layout, or extend it. Raises PortTaken, OperatorFault or OSError."""
    rows: list[Row] = []
    is_new = not is_sharded(data)
    if not is_new:
        layout = read_layout(data)
        rows, single = layout.shards, layout.single
        port = rows[0].port if port else 0
    elif is_dir(data) and any(path.name != CONFIG_FILE for path in data.iterdir()):
        raise OperatorFault(f"{data} is not empty and holds no shards; choose a new directory")
    if len(rows) >= count:
        return
    drawn = free_node_ports(count) if single and not port else [0] * count
    for index in range(len(rows), count):
        block, place = divmod(index, SHARDS_PER_BLOCK)
        own = port + PORT_BLOCK * block + PORT_STEP * place if port else drawn[index]
        if own > PORT_LAST:
            raise PortTaken(f"{count} shards at --port {port} need port {own}; begin lower")
        rows.append(Row(names[index] if names else f"s{index + 1}", own))
    make_directory(data)
    text = json.dumps(msgspec.to_builtins(Layout(single, rows)))
    write_durably(data / SHARDS_FILE, f"{text}\n".encode())
    if is_new and port == 0:
        write_durably(data / FREE_PORTS_FILE, b"")


def command_of(shard: LocalShard, layout: Layout) -> list[str]:
    """The command that runs a shard, without its last argument."""
    port = next(row.port for row in layout.shards if row.name == shard.name)
    command = [sys.executable, "-P", "-m", "cli.exchange", "up", "--port", str(port)]
    command += ["--no-demo-setup", "--no-services", *(["--single"] if layout.single else [])]
    return [*command, "--detached-log", str(shard.log), "--data"]


def share_secrets_key(shards: list[LocalShard]) -> None:
    """Give every shard the home shard's key, so that API keys can sign requests on all."""
    home, *others = (one.data / PKI_DIR if is_cluster(one.data) else one.data for one in shards)
    key = home / SECRETS_KEY_FILE
    if not exists(key):
        write_durably(key, f"{secrets.token_hex(32)}\n".encode(), PRIVATE)
    for folder in others:
        if is_dir(folder) and not exists(folder / key.name):
            copy_durably(key, folder / key.name)
