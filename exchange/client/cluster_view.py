"""Merge the status answers of several nodes into one view of the cluster.

A node's own answer is preferred. One that does not answer is shown as the primary sees it, and as
unhealthy.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from exchange.alarms.raised import add_node_alarm
from exchange.client.errors import ClientError
from exchange.client.messages import Deposition, GetStatusResponse, NodeStatus, Register
from exchange.model.versions.rules_version import RULES_8

DOWN = "down"
JOINING = "joining"
PRIMARY = "primary"
STANDBY = "standby"
NO_VOTE = "has no vote"
"""Substring of the alarm that a voter on probation raises; stable across releases."""


TWO_MARKETS = (
    "two markets take orders, and what one of them acknowledged will be lost. Stop the nodes of "
    "one of them"
)


class ClusterView(NamedTuple):
    """A cluster's status, merged from its nodes' answers.

    It has the responses in the order of `endpoints`, and errors by endpoint.
    """

    answers: Sequence[GetStatusResponse]
    errors: dict[str, ClientError]
    endpoints: Sequence[str] = ()

    @property
    def nodes(self) -> list[NodeStatus]:
        """The merged status of each node, sorted by name.

        Followers of a promoted DR node cannot see its register, so their in-sync state is taken
        from the newest register.
        """
        found = {answer.nodes[0].name: answer.nodes[0] for answer in self.answers}
        for answer in self._newest_first():
            for node in answer.nodes[1:]:
                if node.name not in found:
                    found[node.name] = self._heard_of(node, answer.nodes[0].name)
        for name, node in found.items():
            if node.role == JOINING and self.register and name in self.register.in_sync:
                found[name] = told = _copy(node)
                told.role, told.in_sync = STANDBY, True
        for one in self.leading:
            rivals = [other.name for other in self.leading if other.generation != one.generation]
            if rivals:
                found[one.name] = told = _copy(one)
                told.healthy = False
                text = f"{rivals[0]} leads too, in another generation: {TWO_MARKETS}"
                add_node_alarm(told, "two-primaries", text)
        return [found[name] for name in sorted(found)]

    @property
    def leading(self) -> list[NodeStatus]:
        """The nodes that report that they accept orders."""
        return [answer.nodes[0] for answer in self.answers if answer.nodes[0].may_serve]

    @property
    def foremost(self) -> NodeStatus | None:
        """The node that takes orders, else one with an engine, else any; None = none answers."""
        nodes = [answer.nodes[0] for answer in self.answers]
        return max(nodes, key=lambda node: (node.may_serve, bool(node.engine)), default=None)

    @property
    def newest(self) -> GetStatusResponse:
        """The response with the newest register generation and version."""
        return self._newest_first()[0]

    @property
    def register(self) -> Register | None:
        """The newest register; None for a single-node venue or if no node answered."""
        if not self.answers or not self.newest.HasField("register"):
            return None
        return self.newest.register

    @property
    def last_deposition(self) -> Deposition | None:
        """The newest change of primary, with all that the nodes know of it; None if none does."""
        known = [one.last_deposition for one in self.answers if one.HasField("last_deposition")]
        if not known:
            return None
        newest_epoch = max(one.epoch for one in known)
        merged = Deposition()
        for one in known:
            if one.epoch == newest_epoch:
                merged.MergeFrom(one)
        return merged

    @property
    def primary_doubt(self) -> str:
        """Why the register's primary may only be the last one; "" if it leads or none is named."""
        name = self.register.primary if self.register else ""
        own = {answer.nodes[0].name: answer.nodes[0] for answer in self.answers}.get(name)
        if own is not None:
            return "" if own.may_serve or own.role == PRIMARY else "does not lead now"
        return name and "is not among the nodes that answered"

    @property
    def who_steers(self) -> str:
        """Endpoint for cluster operations: the primary, else a reachable data node, else ""."""
        answering = {answer.nodes[0].name: answer.nodes[0] for answer in self.answers}
        primary = self.newest.register.primary
        if primary in answering:
            return answering[primary].endpoint
        return next((node.endpoint for node in answering.values() if node.kind == "data"), "")

    @property
    def is_healthy(self) -> bool:
        """Whether every endpoint answered and every node is healthy."""
        return not self.errors and all(node.healthy for node in self.nodes)

    @property
    def on_probation(self) -> list[str]:
        """Voters with a new disk that may not vote yet."""
        own = (answer.nodes[0] for answer in self.answers)
        return [node.name for node in own if any(NO_VOTE in text for text in node.alarms)]

    @property
    def lacking(self) -> list[str]:
        """Reasons why it is unsafe to take a node down now; empty if maintenance may proceed.

        Alarms are ignored, because a certificate alarm persists until the last node is renewed.
        """
        found = [f"{endpoint} does not answer" for endpoint in sorted(self.errors)]
        register = self.register
        if register is None:
            return found
        if doubt := self.primary_doubt:
            return [*found, f"the last known primary, {register.primary}, {doubt}"]
        leads = {answer.nodes[0].name: answer for answer in self.answers}.get(register.primary)
        if leads is None:
            return [*found, "nobody leads"]
        if not leads.nodes[0].may_serve:
            return [*found, f"{register.primary} leads, and takes no orders"]
        found += [f"{name} may not vote yet" for name in self.on_probation]
        if not register.healthy:
            found.append("the register has no majority")
        for node in leads.nodes[1:]:
            if node.name in register.fenced:
                continue
            if not node.connected:
                found.append(f"{node.name} has no link to {register.primary}")
            elif node.kind == "data" and node.name not in register.in_sync:
                alarms = leads.nodes[0].raised_alarms
                why = [one.text for one in alarms if one.name == f"SLOW_MEMBER_{node.name}"]
                found.append(": ".join([f"{node.name} is not in sync", *why]))
        return found

    def _newest_first(self) -> list[GetStatusResponse]:
        return sorted(
            self.answers,
            key=lambda answer: (
                answer.register.generation,
                answer.register.version,
                answer.header.epoch,
            ),
            reverse=True,
        )

    def _heard_of(self, node: NodeStatus, teller: str) -> NodeStatus:
        told = _copy(node)
        if node.endpoint in self.errors:
            told.role, told.healthy, told.pid = DOWN, False, 0
            add_node_alarm(told, "down", f"does not answer at {node.endpoint}")
        elif not node.connected:
            told.healthy = False
            add_node_alarm(told, "no-link", f"{teller} has no link to it")
        return told


def rules_of(node: NodeStatus) -> tuple[int, int]:
    """The active and the newest rules version of a node; release 0.1.0 reports neither."""
    return node.rules_version or RULES_8, node.newest_rules_version or RULES_8


def _copy(node: NodeStatus) -> NodeStatus:
    copy = NodeStatus()
    copy.CopyFrom(node)
    return copy
