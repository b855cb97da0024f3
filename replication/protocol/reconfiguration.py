"""Which changes of the node list a running node accepts (replication.md has the argument).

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
    converted = [one.name for one in old.nodes if (one.kind, new.kind(one.name)) == (ARBITER, DATA)]
    if me in converted:
        return f"this node, {me}, is to become a data node: restart it"
    successors = {node.name: node for node in new.nodes}
    for entry in old.nodes:
        node = replace(entry, kind=DATA) if entry.name in converted else entry
        name, successor = node.name, successors.get(node.name)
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
