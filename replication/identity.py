"""The identity of a node and its peers.

An incarnation identifies a data directory and changes when that is wiped or replaced. A boot id
identifies one run of the process. Promoting a DR node raises the cluster's generation
(`ReplicaIdentity.of_generation`).
"""

from __future__ import annotations

import functools
import re
from typing import Final

import msgspec
import xxhash

DATA: Final = "data"
DR: Final = "dr"
REPLICA: Final = "replica"
ARBITER: Final = "arbiter"
PROMOTED: Final = "promoted"
"""The kind that a promoted DR node announces. It leads through its own local register."""

_RULES_MARK: Final = "+rules."

SCHEMA_VERSION: Final = 2
"""Message schema version. Peers with another one are refused with SCHEMA_VERSION."""


class ReplicaIdentity(msgspec.Struct, frozen=True):
    """A node's identity in its cluster: name, kind, data directory, process and versions.

    Attributes:
        cluster_id: identity of the cluster, made once.
        generation: of the cluster, from 1; raised by the promotion of a DR node.
        name: of the node, as in the certificate of its links.
        kind: DATA, DR, REPLICA or ARBITER.
        incarnation: of the data directory; never 0, never the same for a new directory.
        boot_id: of this start of the process; never 0.
        software: version of the program, "major.minor.patch", optionally `with_newest_rules`.
        engine_version: of the rules by which entries become state now.
        began_generation: this very directory was promoted and began the generation; what was
            acknowledged in it is complete here, if anywhere.
    """

    cluster_id: str
    generation: int
    name: str
    kind: str
    incarnation: int
    boot_id: int
    software: str
    engine_version: int = 0
    began_generation: bool = False

    @property
    def cluster_hash(self) -> int:
        """64 bits that stand for the cluster id in every message."""
        return cluster_hash(self.cluster_id)

    def of_generation(self, generation: int) -> ReplicaIdentity:
        """This node's identity in another generation."""
        return msgspec.structs.replace(self, generation=generation)


class PeerPlan(msgspec.Struct, frozen=True):
    """One entry of the cluster's configured node list: name, kind and instance number."""

    name: str
    kind: str
    instance: int = 1


class ClusterPlan(msgspec.Struct, frozen=True):
    """The cluster's configured node list, with this node, in the same order on every node.

    Attributes:
        nodes: name and kind; the order breaks ties between candidates.
        on_single_copy: what the register begins with: "continue", "pause" or "spare".
        given_up: newest generation whose promoted node was given up for good, 0 = none.
    """

    nodes: tuple[PeerPlan, ...]
    on_single_copy: str = "continue"
    given_up: int = 0

    def kind(self, name: str) -> str:
        """Kind of a node, "" when it is not configured."""
        return next((node.kind for node in self.nodes if node.name == name), "")

    def data_nodes(self) -> list[str]:
        """Names of the data nodes, in order."""
        return [node.name for node in self.nodes if node.kind == DATA]

    def rank(self, name: str) -> int:
        """Zero-based position in the node list; an unknown name ranks last."""
        names = [node.name for node in self.nodes]
        return names.index(name) if name in names else len(names)


@functools.cache
def cluster_hash(cluster_id: str) -> int:
    """64 bits of a cluster id."""
    return xxhash.xxh3_64_intdigest(cluster_id.encode())


def compatible(mine: str, theirs: str) -> bool:
    """Whether two program versions may run in one cluster: the same major version."""
    return mine.split(".", 1)[0] == theirs.split(".", 1)[0]


def release_of(software: str) -> tuple[int, int]:
    """The major and minor number of a program version; zeros if it has none."""
    found = re.match(r"(\d{1,9})\.(\d{1,9})", software)
    return (int(found[1]), int(found[2])) if found else (0, 0)


def with_newest_rules(software: str, newest: int) -> str:
    """A program version that also names the newest rules version that the program can run.

    It travels as build metadata because release 0.1.0 refuses a Hello with another field.
    """
    return f"{software}{_RULES_MARK}{newest}"


def newest_rules(software: str, active: int) -> int:
    """The newest rules version that a program can run; its `active` one if it does not say."""
    stated = software.partition(_RULES_MARK)[2]
    return int(stated) if stated.isdecimal() else active
