"""Fail back after a DR promotion, by editing the nodes' node.toml files.

The promoted DR node becomes a voter, and an old data node the DR node.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count
from pathlib import Path
from typing import NamedTuple

from cli.local.config_edits import edited
from exchange.client.cluster_view import ClusterView
from exchange.config.cluster_config import ClusterConfig
from exchange.config.node_config import load_config
from exchange.node.backup.generations import generation_of
from exchange.node.backup.layout import BackupError
from storage.durable import move_durably
from storage.presence import exists, glob

_LAYOUTS = ("node.toml", "*/node.toml", "nodes/*/node.toml", "shards/*/nodes/*/node.toml")


class PromotedNode(NamedTuple):
    """The DR node that was promoted to primary, and the generation that it began."""

    name: str
    generation: int


class FailbackNode(NamedTuple):
    """A cluster node whose node.toml and data are on this machine, as fail-back reads it."""

    config: Path
    name: str
    cluster_id: str
    cluster: ClusterConfig
    data: Path


class FailbackChange(NamedTuple):
    """What fail-back after a DR promotion does to one node's configuration and data directory."""

    member: FailbackNode
    promoted: PromotedNode

    @property
    def kinds(self) -> dict[str, str]:
        """The two nodes whose kind changes. Every host derives the same from its node list."""
        return {self.promoted.name: "data", self.member.cluster.data_names[-1]: "dr"}

    @property
    def primary(self) -> str:
        """The node of the old site that is to lead."""
        return self.member.cluster.data_names[0]

    def apply(self) -> Path | None:
        """Change a stopped node; returns where its old directory went. Safe to repeat."""
        member, aside = self.member, None
        if member.name != self.promoted.name and exists(member.data):
            before = f"{member.data}.generation-{generation_of(member.data).stored or 'old'}"
            names = (Path(f"{before}.{number}" if number else before) for number in count())
            aside = next(name for name in names if not exists(name))
            move_durably(member.data, aside)
        with edited(member.config) as document:
            cluster = document["cluster"]
            cluster["generation"] = self.promoted.generation
            cluster["kind"] = self.kinds.get(member.name, cluster["kind"])
            for node in cluster["nodes"]:
                node["kind"] = self.kinds.get(node["name"], node["kind"])
        return aside


def members_in(folder: Path) -> list[FailbackNode]:
    """The cluster nodes in a local venue, a folder of `exchange init`, or one node's folder."""
    found = []
    for path in sorted(path for layout in _LAYOUTS for path in glob(folder, layout)):
        node = load_config(path)
        if node.cluster:
            found.append(
                FailbackNode(
                    path, node.node_name, node.cluster_id, node.cluster, Path(node.data_dir)
                )
            )
    if not found:
        raise BackupError(f"{folder} holds no node.toml of a cluster")
    return found


def promoted_in(
    members: Iterable[FailbackNode], views: Iterable[ClusterView]
) -> dict[str, PromotedNode]:
    """The promoted node of each cluster id, from the directories here and the nodes that answer."""
    found = {
        answer.header.cluster_id: PromotedNode(node.name, node.generation)
        for view in views
        for answer in view.answers
        if (node := answer.nodes[0]).kind == "dr" and node.role == "primary"
    }
    for one in members:
        stored, begun = generation_of(one.data)
        if begun and begun == stored:
            found[one.cluster_id] = PromotedNode(one.name, begun)
    return found


def changes_of(
    members: Iterable[FailbackNode], promoted: dict[str, PromotedNode]
) -> list[FailbackChange]:
    """A change for each node that still lists a promoted node as DR.

    The promoted node comes last, so that an interrupted fail-back can be repeated.
    """
    changes = []
    for one in members:
        if (leader := promoted.get(one.cluster_id)) is None:
            continue
        kinds = {node.name: node.kind for node in one.cluster.nodes}
        if leader.name not in kinds:
            raise BackupError(f"{one.config} has no node {leader.name!r}: {', '.join(kinds)}")
        if kinds[leader.name] != "dr":
            continue
        stored, begun = generation_of(one.data)
        is_leader = one.name == leader.name
        if stored > leader.generation or is_leader != (begun == leader.generation):
            raise BackupError(
                f"{one.data}, of generation {stored}, does not agree that {leader.name} began "
                f"generation {leader.generation}. Nothing was changed."
            )
        changes.append(FailbackChange(one, leader))
    return sorted(changes, key=lambda change: change.member.name == change.promoted.name)
