"""Implement the node API's `ClusterControl` on the replicator. Event loop thread."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Future

from exchange.config.node_config import NodeConfig
from exchange.errors import ClientFault, NotLeader, NotServing
from exchange.model.units import NEVER_MS, NS_PER_MS
from exchange.node.cluster.links import cluster_of
from exchange.node.data.forking import halt_fact
from exchange.node.market.core import MarketCore
from exchange.node_api.cluster_ports import DrCheck, DrStatus, RegisterView
from replication.log_view import PRIMARY
from replication.protocol.disaster_recovery import PROMOTION_EPOCHS
from replication.protocol.replica_status import PeerStatus
from replication.register import OutcomeUnknown
from replication.replicator import Replicator
from storage.meta import LmdbMeta

DR_LAG_ENTRIES_MAX = 1_000
DR_SILENT_NS = 3_000_000_000

REGISTER_LOOK_S = 0.01
REGISTER_LOOKS = 200
"""How often, and how many times, the register is looked at until it shows what was changed."""


class OperatorActions:
    """Carries out operators' cluster commands: transfer, fence, degrade and DR tests.

    It implements `exchange.node_api.cluster_ports.ClusterControl`.

    Args:
        config: of this node.
        replicator: its copy of the log.
        core: gives the running market.
        meta: of its data directory.
    """

    def __init__(
        self,
        config: NodeConfig,
        replicator: Replicator,
        core: Callable[[], MarketCore],
        meta: LmdbMeta,
    ) -> None:
        self._config = config
        self.cluster = cluster_of(config)
        self._replicator = replicator
        self._core = core
        self._meta = meta

    def register(self) -> RegisterView:
        """The newest value this node knows."""
        status = self._replicator.status()
        value = status.register
        health = self._replicator.register.status()
        return RegisterView(
            version=value.version,
            epoch=value.epoch,
            generation=value.generation,
            primary=value.primary,
            in_sync=value.in_sync,
            fenced=value.fenced,
            on_single_copy=value.on_single_copy,
            healthy=health.healthy,
            voters=health.voters,
            leader=health.leader,
        )

    async def transfer(self, node: str, reason: str, *, validate_only: bool) -> RegisterView:
        """Hand leadership over."""
        self._must_lead()
        view = self.register()
        own = self._config.node_name
        if not node:
            others = [name for name in self.cluster.data_names if name != own]
            in_sync = [name for name in others if name in view.in_sync]
            node = next(iter(self._replicator.longest_histories(in_sync)), "")
            if not node:
                raise ClientFault("NODE_NOT_IN_SYNC", "no other data node is in sync", field="node")
        self._must_be_data(node)
        if node == own:
            raise ClientFault("ALREADY_PRIMARY", f"{node} leads already", field="node")
        if node not in view.in_sync:
            raise ClientFault("NODE_NOT_IN_SYNC", f"{node} is not in sync", field="node")
        if validate_only:
            return view
        told = await self._asked(self._replicator.ask("transfer", node, reason))
        for _ in range(REGISTER_LOOKS):  # the new primary says so before the register gets here
            if told.primary != own:
                break
            await asyncio.sleep(REGISTER_LOOK_S)
            told = self.register()
        return told

    async def fence(self, node: str, reason: str) -> RegisterView:
        """Keep a node out."""
        self._must_be_data(node)
        if node in self.register().fenced:
            raise ClientFault("ALREADY_FENCED", f"{node} is fenced already", field="node")
        if node != self._replicator.view.primary:
            self._must_lead()
        return await self._asked(self._replicator.ask("fence", node, reason))

    async def unfence(self, node: str, reason: str) -> RegisterView:
        """Let a fenced node in again, or end the wait of one that was late or kept failing."""
        self._must_lead()
        self._must_be_data(node)
        is_kept_out = f"SLOW_MEMBER_{node}" in self._replicator.status().alarms
        if node not in self.register().fenced and not is_kept_out:
            raise ClientFault("NOT_FENCED", f"{node} is not fenced", field="node")
        return await self._asked(self._replicator.ask("unfence", node, reason))

    async def degrade(self, reason: str) -> RegisterView:
        """Acknowledge with one copy."""
        view = self._replicator.view
        if view.role != PRIMARY:
            raise NotLeader(view.primary, self.cluster.api_of(view.primary), view.epoch)
        if "COPIES" not in self._replicator.status().alarms:
            raise ClientFault("NOT_PAUSED", "nothing waits for another copy")
        return await self._asked(self._replicator.ask("degrade", "", reason))

    async def set_on_single_copy(self, mode: str, reason: str) -> RegisterView:
        """Say what happens when one copy is left."""
        self._must_lead()
        return await self._asked(self._replicator.ask("set_mode", mode, reason))

    async def dr_status(self) -> DrStatus:
        """How far the DR node is, as far as this node knows."""
        own = self._config.node_name
        status = self._replicator.status()
        sites = (one for one in self.cluster.nodes if one.kind == "dr")
        node = min(sites, key=lambda one: one.name != own, default=None)
        if node is None:
            raise ClientFault("UNKNOWN_NODE", "this cluster has no dr node")
        generation = status.register.generation
        if node.name == own:
            bound = self._replicator.loss_bound()
            heard = self._replicator.has_heard_primary(DR_SILENT_NS)
            silent_ms = bound.silent_ns // NS_PER_MS if bound.heard else NEVER_MS
            since = _ago(silent_ms)
            return DrStatus(
                node=own,
                endpoint=node.api,
                connected=heard,
                durable_seq=status.durable_index,
                applied_seq=self._core().applied_index,
                committed_seq=status.committed_index + bound.entries,
                lag_entries=bound.entries,
                lag_bytes=0,
                lag_ms=self._replicator.age_ns / NS_PER_MS,
                silent_ms=silent_ms,
                loss_bound=(
                    f"at most {bound.entries} entries that the primary had announced, and "
                    f"whatever it committed since it was heard last ({since})"
                ),
                generation=generation,
            )
        peer = next(one for one in status.peers if one.name == node.name)
        return dr_of_peer(peer, node.api, status.committed_index, generation)

    async def test_dr(self) -> tuple[DrCheck, ...]:
        """Whether the DR node is a spare that could take the place of the others."""
        status = await self.dr_status()
        register = self.register()
        fenced = register.fenced.get(status.node, "")
        behind = f"{status.lag_entries} entries, {status.lag_ms:.0f} ms"
        applied = status.durable_seq - status.applied_seq
        return (
            DrCheck("linked", status.connected, f"heard {_ago(status.silent_ms)}"),
            DrCheck("level", status.lag_entries <= DR_LAG_ENTRIES_MAX, f"behind by {behind}"),
            DrCheck("applied", applied <= DR_LAG_ENTRIES_MAX, f"{applied} entries not applied yet"),
            DrCheck("not fenced", not fenced, fenced or "no operator keeps it out"),
        )

    async def test_promotion(self) -> DrCheck:
        """Whether `promote_dr` would be carried out now."""
        why_not = "ask the dr node itself: this is another one"
        if self.cluster.kind == "dr":
            why_not = self._replicator.why_not_promoted()
        found = why_not or "the primary is silent, or was not heard since this node started"
        return DrCheck("promotable now", not why_not, found)

    async def promote_dr(
        self, accepted_log_index: int, reason: str, *, halted: bool = False
    ) -> tuple[RegisterView, int]:
        """Begin a new generation on this DR node."""
        if self.cluster.kind != "dr":
            raise ClientFault("NOT_A_DR_NODE", "ask the dr node itself: it is promoted, not others")
        status = self._replicator.status()
        if status.durable_index < accepted_log_index:
            raise ClientFault(
                "LOSS_NOT_ACCEPTED",
                f"the log ends at {status.durable_index}, the loss was accepted from "
                f"{accepted_log_index} on; ask GetDrStatus again",
                field="accepted_log_index",
            )
        fact = halt_fact(status.register.epoch + PROMOTION_EPOCHS, halted=halted)
        await asyncio.to_thread(self._meta.put_many, fact)
        done, text = await asyncio.wrap_future(self._replicator.promote_dr())
        if not done:
            raise ClientFault("PRIMARY_IS_ALIVE", text)
        return self.register(), status.durable_index

    def _must_lead(self) -> None:
        if not self._replicator.pause:  # what ends a pause is asked for in one
            self._core().leadership.refuse_commands()

    def _must_be_data(self, node: str) -> None:
        if not self.cluster.api_of(node):
            raise ClientFault("UNKNOWN_NODE", f"no node is named {node!r}", field="node")
        if node not in self.cluster.data_names:
            raise ClientFault("NOT_A_DATA_NODE", f"{node} keeps no copy that leads", field="node")

    async def _asked(self, answer: Future[tuple[bool, str]]) -> RegisterView:
        try:
            done, text = await asyncio.wrap_future(answer)
        except OutcomeUnknown as error:
            raise NotServing("REGISTER_UNAVAILABLE", str(error)) from error
        if not done:
            raise ClientFault("REGISTER_CHANGED", text)
        return self.register()


def _ago(silent_ms: int) -> str:
    return "not since this node started" if silent_ms >= NEVER_MS else f"{silent_ms} ms ago"


def dr_of_peer(peer: PeerStatus, api: str, committed: int, generation: int) -> DrStatus:
    """What a node tells of the dr node, which is another one; 0 = it does not know."""
    lag = peer.lag
    silent = peer.heard_ns_ago
    behind = lag.entries if lag else 0
    if lag:
        loss = f"at most {behind} entries"
    elif peer.linked:
        loss = "not known to this node: ask the primary or the dr node"
    else:
        loss = "not known while the dr node is not connected: ask the dr node itself"
    return DrStatus(
        node=peer.name,
        endpoint=api,
        connected=peer.linked,
        durable_seq=max(peer.durable_index, 0),
        applied_seq=max(peer.applied_index, 0),
        committed_seq=committed,
        lag_entries=behind,
        lag_bytes=max(lag.size, 0) if lag else 0,
        lag_ms=lag.ns / NS_PER_MS if lag else 0.0,
        silent_ms=silent // NS_PER_MS if silent >= 0 else NEVER_MS,
        loss_bound=loss,
        generation=generation,
    )
