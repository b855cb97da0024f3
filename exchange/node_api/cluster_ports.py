"""The `ClusterControl` protocol, used on the event loop. A single node has none.

Refusals are `ClientFault`s, and `NotServing` where another node or a later moment could do it, with
the reasons of `status.py`: UNKNOWN_NODE, NOT_A_DATA_NODE, NODE_NOT_IN_SYNC, ALREADY_PRIMARY,
ALREADY_FENCED, NOT_FENCED, NOT_PAUSED, NOT_A_DR_NODE, PRIMARY_IS_ALIVE, LOSS_NOT_ACCEPTED,
REGISTER_CHANGED; NOT_LEADER (as `NotLeader`), REGISTER_UNAVAILABLE.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol


class RegisterView(NamedTuple):
    """The cluster's primary, epoch and in-sync set, as this node knows the Raft register.

    Attributes:
        on_single_copy: "spare", "continue" or "pause".
        healthy: a majority of the voters answers this node.
        leader: of the register's own consensus; "" = none known.
    """

    version: int
    epoch: int
    generation: int
    primary: str
    in_sync: Mapping[str, int]
    fenced: Mapping[str, str]
    on_single_copy: str
    healthy: bool
    voters: int
    leader: str


class DrStatus(NamedTuple):
    """The replication progress of the disaster recovery node.

    The indexes are log indexes, and `silent_ms` is the time since it heard from the primary.
    """

    node: str
    endpoint: str
    connected: bool
    durable_seq: int
    applied_seq: int
    committed_seq: int
    lag_entries: int
    lag_bytes: int
    lag_ms: float
    silent_ms: int
    loss_bound: str
    generation: int


class DrCheck(NamedTuple):
    """One check of whether the DR node is ready to be promoted, and its result."""

    name: str
    passed: bool
    text: str


class ClusterControl(Protocol):
    """The interface for operators' cluster commands: transfer, fence, degrade and DR tests."""

    def register(self) -> RegisterView:
        """The newest committed value this node knows."""

    async def transfer(self, node: str, reason: str, *, validate_only: bool) -> RegisterView:
        """Hand leadership to `node` ("" = the first other member in sync); the new register."""

    async def fence(self, node: str, reason: str) -> RegisterView:
        """Keep a node out until it is unfenced."""

    async def unfence(self, node: str, reason: str) -> RegisterView:
        """Take back `fence`."""

    async def degrade(self, reason: str) -> RegisterView:
        """End the pause that `on_single_copy = pause` made; one copy acknowledges from now on."""

    async def set_on_single_copy(self, mode: str, reason: str) -> RegisterView:
        """Say what happens when one copy is left: "spare", "continue" or "pause"."""

    async def dr_status(self) -> DrStatus:
        """As this node knows it; UNKNOWN_NODE if the cluster has no dr node."""

    async def test_dr(self) -> tuple[DrCheck, ...]:
        """Whether the dr node is ready as a spare: linked, level, not kept out."""

    async def test_promotion(self) -> DrCheck:
        """Whether `promote_dr` would be carried out now; it is refused while the primary lives."""

    async def promote_dr(
        self, accepted_log_index: int, reason: str, *, halted: bool = False
    ) -> tuple[RegisterView, int]:
        """Begin a new generation here; its register, and the newest log index kept."""
