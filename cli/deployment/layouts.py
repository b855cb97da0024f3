"""The cluster layouts of `exchange init`: which nodes a new cluster has."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from cli.local.cluster_files import DEMO_KINDS, PKI_DIR
from exchange.model.venue.editions import default_of


class ClusterLayout(NamedTuple):
    """A layout of `exchange init`: a new cluster's nodes, and its policy for a single log copy.

    `kinds` has each node's name and kind, in the order of the hosts.
    """

    name: str
    kinds: tuple[tuple[str, str], ...]
    on_single_copy: str


WITH_ARBITER = ClusterLayout("arbiter", DEMO_KINDS, "continue")
THREE_COPIES = ClusterLayout(
    "three-copies", (("n1", "data"), ("n2", "data"), ("n3", "data"), ("dr", "dr")), "pause"
)
LAYOUTS = {one.name: one for one in (THREE_COPIES, WITH_ARBITER)}


def choose_layout(given: str | None, edition: str | None, venue: Path | None) -> ClusterLayout:
    """The given layout, else the one that a shard's `venue` began with, else the edition's."""
    if given:
        return LAYOUTS[given]
    if venue:  # its nodes' folders may have moved to their hosts, but the certificates stay
        names = {one.stem for one in (venue / PKI_DIR).glob("*.pem")}
        return THREE_COPIES if "n3" in names and "arbiter" not in names else WITH_ARBITER
    return LAYOUTS[str(default_of(edition, "init_layout"))] if edition else WITH_ARBITER
