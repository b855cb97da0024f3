"""Replication status for operators, metrics and tests."""

from __future__ import annotations

from typing import NamedTuple

from replication.protocol.disaster_recovery import LagMeter, ReplicationLag
from replication.protocol.effects import RoleChanged
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.register import RegisterValue


class PeerStatus(NamedTuple):
    """The replication status of one other node, as this node reports it to operators.

    Attributes:
        name: the peer's node name.
        kind: data, dr, replica or arbiter.
        linked: a link is up.
        stage: the `Stage` of its stream in lower case; "" unless this node leads and knows it.
        durable_index: newest entry that it has flushed and that equals ours; -1 = unknown.
        applied_index: newest entry fed to its engine; -1 = unknown.
        lag: how far it is behind the commit index; None unless this node leads and knows it.
        heard_ns_ago: time since its last message; -1 = never heard.
        in_sync: the register lists it.
    """

    name: str
    kind: str
    linked: bool
    stage: str
    durable_index: int
    applied_index: int
    lag: ReplicationLag | None
    heard_ns_ago: int
    in_sync: bool


class ReplicaStatus(NamedTuple):
    """This node's replication status: role, register, log indexes, alarms and peers.

    Attributes:
        role: as announced; `role.epoch` is that of the leadership.
        epoch: newest epoch this node promised or follows.
        register: newest value known.
        register_healthy: a quorum was heard lately.
        may_serve: the lease holds.
        last_index: newest entry, flushed or not.
        durable_index: newest entry flushed.
        committed_index: newest entry committed.
        applied_index: newest entry fed to the engine.
        alarms: the text of each raised alarm, by name.
        peers: all other nodes, in the order of the plan.
    """

    role: RoleChanged
    epoch: int
    register: RegisterValue
    register_healthy: bool
    may_serve: bool
    last_index: int
    durable_index: int
    committed_index: int
    applied_index: int
    alarms: dict[str, str]
    peers: list[PeerStatus]


def status_of(
    state: NodeState, role: RoleChanged, primary: Primary | None, lag: LagMeter, *, may_serve: bool
) -> ReplicaStatus:
    """Build the status of this node and its peers."""
    peers = []
    for node in state.plan.nodes:
        if node.name == state.me.name:
            continue
        progress = primary.peers.get(node.name) if primary is not None else None
        heard_ns = state.last_heard.get(node.name)
        peers.append(
            PeerStatus(
                name=node.name,
                kind=node.kind,
                linked=node.name in state.links,
                stage="" if progress is None else progress.stage.name.lower(),
                durable_index=-1 if progress is None else progress.match,
                applied_index=-1 if progress is None else progress.applied_index,
                lag=None if progress is None else lag.lag(progress),
                heard_ns_ago=-1 if heard_ns is None else state.now_ns - heard_ns,
                in_sync=node.name in state.register.in_sync,
            )
        )
    return ReplicaStatus(
        role=role,
        epoch=state.epoch,
        register=state.register,
        register_healthy=state.register_healthy,
        may_serve=may_serve,
        last_index=state.tail.last_index,
        durable_index=state.tail.durable_index,
        committed_index=state.committed,
        applied_index=state.applied_index,
        alarms=dict(state.alarms),
        peers=peers,
    )
