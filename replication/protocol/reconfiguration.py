"""Validate a change of the cluster's node list on a running node.

docs/internals/replication.md explains why the accepted changes are safe.

The three voter names never change, so every register majority keeps intersecting every other.
Nodes without a vote come and go. A voter is replaced by raising its instance. An arbiter may become
a data node: it keeps its vote, and its log counts once the register lists it in sync.
"""

from __future__ import annotations

from collections.abc import Container

from msgspec.structs import replace

from replication.identity import ARBITER, DATA, DR, ClusterPlan
from replication.register import RegisterValue


def why_not_changed(
    old: ClusterPlan, new: ClusterPlan, me: str, register: RegisterValue, linked: Container[str]
) -> str:
    """Why node `me` must stay with the old list for now; "" if it may take the new one."""
    if _voters(old) != _voters(new):
        return "the voters' names and order are fixed; use `exctl cluster replace`"
    converted_arbiters = [
        node.name for node in old.nodes if node.kind == ARBITER and new.kind(node.name) == DATA
    ]
    if me in converted_arbiters:
        return f"this node, {me}, is to become a data node: restart it"
    successors = {node.name: node for node in new.nodes}
    for old_node in old.nodes:
        name = old_node.name
        # The conversion of an arbiter is allowed, so it is left out of the comparison.
        node = replace(old_node, kind=DATA) if name in converted_arbiters else old_node
        successor = successors.get(name)
        if successor == node:
            continue
        if name == me:
            return f"this node, {me}, was removed or replaced: stop it"
        if successor and successor.kind != node.kind:
            fix = "it stays a data node" if node.kind == DATA else "remove it, then add it again"
            return f"{name} cannot change its kind; {fix}"
        if successor and successor.instance < node.instance:
            return f"instance {successor.instance} of {name} was replaced and cannot return"
        if name in register.in_sync and name in linked:
            return f"{name} is running and in sync: stop it first"
        awaits_promoted = not register.version and register.generation > max(old.given_up, 1)
        if node.kind == DR and old.kind(me) == DATA and awaits_promoted:
            return f"{name} may be the promoted node: finish the failback first"
    return ""


def _voters(plan: ClusterPlan) -> list[str]:
    return [node.name for node in plan.nodes if node.kind in {DATA, ARBITER}]
