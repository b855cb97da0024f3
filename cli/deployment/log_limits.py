"""The log retention limits, `[retention]`, that `exchange init` gives a new cluster's nodes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from cli.deployment.object_store import ObjectStore
from exchange.config.address import is_loopback, parse_address
from exchange.config.cluster_config import ClusterNode
from exchange.files.documents import load
from exchange.files.text import replace_text
from exchange.model.venue.editions import EDITIONS

EDITION_FILE = "edition.toml"
LOG_PERCENT = 35
"""Of a disk. The rest is for snapshots, the archive, and a backup that is being staged."""
LIMITING_EDITIONS = EDITIONS[EDITIONS.index("0.4") :]


def record_edition(venue: Path, edition: str) -> None:
    """For later shards. The nodes' folders also name it, but may be moved to their hosts."""
    replace_text(venue / EDITION_FILE, f'edition = "{edition}"\n')


def edition_of(venue: Path) -> str:
    """The edition that `exchange init` wrote into a directory, or "". Raises OperatorFault."""
    for path in (*sorted(venue.glob("*/node.toml")), *venue.glob(EDITION_FILE)):
        return str(load(path, dict).get("edition", ""))
    return ""


def retention_tables(
    nodes: Sequence[ClusterNode], edition: str | None, s3: ObjectStore | None
) -> dict[str, dict[str, object]]:
    """The `[retention]` table of each node, by name. Nodes on one machine divide its share."""
    machines = {node.name: machine_of(node) for node in nodes if node.kind != "arbiter"}
    sharing = Counter(machines.values())
    tables: dict[str, dict[str, object]] = {}
    for name, machine in machines.items():
        table = tables[name] = {**(s3.retention() if s3 else {})}
        if edition in LIMITING_EDITIONS:
            table["disk_percent"] = LOG_PERCENT // sharing[machine]
    return tables


def machine_of(node: ClusterNode) -> str:
    """A node's host; "" on loopback, and in deploy/compose.yaml, whose hosts have nodes' names."""
    host = parse_address("host", node.api)[0]
    return "" if is_loopback(host) or host == node.name else host
