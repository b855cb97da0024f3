"""Decide which server answers a call that reaches a node.

| The call is                                              | Answered by                      |
|----------------------------------------------------------|----------------------------------|
| for a service's process                                  | a running copy of that service   |
| about the node itself (`own_node`), or made to a primary | this node                        |
| marked `lockstep-direct`, or forwarded already           | this node                        |
| a read of market data, reference data or the ledger      | this node, if it is in step      |
| anything else                                            | the primary                      |

Orders, positions and executions come from the primary, so that a client reads its own writes.
Under an edition without forwarding, the node answers or names the right address.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError

from exchange.api.v1.options_pb2 import Rules
from exchange.errors import ClientFault, ExchangeError, NotLeader, NotServing, WrongShard
from exchange.files.hosts import this_host
from exchange.model.venue.editions import default_of
from exchange.node_api.forwarding.ports import Peers, ServiceCopy, Target, is_local
from exchange.rpc.access.auth import Metadata
from exchange.rpc.access.call_source import FORWARDED_KEY
from exchange.rpc.catalogue import DIRECT_KEY, Rpc
from exchange.rpc.ports import Core
from exchange.sequencer.ports import OUT_OF_SERVICE, PRIMARY

FAILOVER_S = 1.5
"""For this long after a node has lost the primary, calls wait for the next one and streams go on.
After that it refuses them, since it may be the one that is cut off."""

AWAIT_LEADER_S = 0.02
JOINING = "joining"


class Market(NamedTuple):
    """What a node with a market adds to routing. `copies` are a service's, the best first."""

    core: Core
    copies: Callable[[str], list[ServiceCopy]]


class Router:
    """Chooses the servers for a node's calls. Event loop thread only.

    Args:
        market: None on an arbiter.
        peers: None for a node that runs alone.
    """

    def __init__(self, market: Market | None, peers: Peers | None) -> None:
        self._market = market
        self._peers = peers
        self._host = this_host()
        self._primary_forwards = False
        self._led_at_s = time.monotonic()
        self._failover: asyncio.Task[None] | None = None

    def leads(self) -> bool:
        """Whether this node takes itself for the primary."""
        return self._market is not None and self._market.core.role == PRIMARY

    @property
    def edition_forwards(self) -> bool:
        """Whether the edition in this node's own copy of the log has forwarding."""
        if self._market is None:
            return False
        return bool(default_of(self._market.core.directory.edition, "forward_calls"))

    @property
    def forwards(self) -> bool:
        """Whether calls are forwarded. An arbiter or a new node goes by the primary's edition."""
        return self.edition_forwards or (self._primary_forwards and not self.leads())

    @property
    def is_cut_off(self) -> bool:
        """Whether there has been no link to a primary for longer than a failover takes."""
        return self.primary() is None and time.monotonic() > self._led_at_s + FAILOVER_S

    def primary(self) -> Target | None:
        """The primary, if it is another node and linked with this one."""
        leader = self._peers.leader() if self._peers else None
        if self.leads():
            self._led_at_s = time.monotonic()
            return None
        if leader is None or leader.offer is None:
            return None
        self._led_at_s = time.monotonic()
        self._primary_forwards = leader.offer.is_enabled
        return Target(leader.endpoint, leader.offer, leader.name)

    async def for_node_call(
        self, rpc: Rpc, request: object, metadata: Metadata, *, is_for_readers: bool
    ) -> list[Target]:
        """The primary, or none if this node answers. Raises NotLeader.

        `is_for_readers`: followers serve the RPC's service.
        """
        if DIRECT_KEY in metadata or FORWARDED_KEY in metadata or not self.forwards:
            return []
        if is_for_readers and self._can_read(rpc, request):
            return []
        if self._fences_primary(rpc, request):
            return []
        return await self._next_primary()

    async def for_service_call(self, rpc: Rpc, metadata: Metadata) -> list[Target]:
        """The servers to try in turn, at least one. Raises the error that says where to call."""
        may_forward = self.forwards and DIRECT_KEY not in metadata
        if home := self._home_shard(rpc):
            places = {"shard": home.shard, "endpoints": ",".join(home.endpoints)}
            raise home if may_forward else ClientFault("WRONG_ADDRESS", str(home), metadata=places)
        if not may_forward:
            raise ClientFault("WRONG_ADDRESS", self._whereabouts(rpc), metadata=self._places(rpc))
        targets = [
            Target(copy.endpoint, copy.offer)
            for copy in self._copies(rpc)
            if copy.offer and (copy.host == self._host or not is_local(copy.endpoint))
        ]
        # Without a primary, a service would answer from data that may be old.
        primary = await self._next_primary()
        if FORWARDED_KEY not in metadata:
            targets += primary
        if not targets:
            raise self.no_service(rpc)
        return targets

    def no_primary(self) -> NotLeader:
        """The error for a call that did not reach the primary. It names one that is linked."""
        leader = self._peers.leader() if self._peers else None
        if leader is None or leader.offer is None:
            return NotLeader("", "", leader.epoch if leader else 0)
        return NotLeader(leader.name, leader.endpoint, leader.epoch)

    def no_service(self, rpc: Rpc) -> ExchangeError:
        """The error for a call that did not reach its service."""
        if self._copies(rpc):
            message = f"this node cannot reach the service: {self._whereabouts(rpc)}"
            return NotServing("SERVICE_NOT_RUNNING", message)
        if self._market is None:
            return self.no_primary()
        return NotServing("SERVICE_NOT_RUNNING", self._whereabouts(rpc))

    def _home_shard(self, rpc: Rpc) -> WrongShard | None:
        """The error that names the home shard, if this is another and the service covers all."""
        if self._market is None or rpc.rules.shard != Rules.SPANNING:
            return None
        shards = self._market.core.directory.shards
        return shards.wrong_shard() if shards.own not in {"", shards.home} else None

    async def _next_primary(self) -> list[Target]:
        """The primary, after any failover; none if it is this node. Raises NotLeader."""
        if self.leads():
            return []
        if primary := self.primary():
            return [primary]
        if self._failover is None or self._failover.done():
            self._failover = asyncio.create_task(self._await_failover(), name="failover")
        await asyncio.shield(self._failover)
        if primary := self.primary():
            return [primary]
        if self.leads():
            return []
        raise self.no_primary()

    async def _await_failover(self) -> None:
        """One task looks for all waiting calls, so that they do not slow a takeover down."""
        while self.primary() is None and not (self.leads() or self.is_cut_off):  # noqa: ASYNC110
            await asyncio.sleep(AWAIT_LEADER_S)

    def _fences_primary(self, rpc: Rpc, request: object) -> bool:
        """That must work without the primary's help, so any data node does it itself."""
        if rpc.name != "FenceNode" or self._market is None or self._peers is None:
            return False
        return bool(_field(rpc, request, "node") == self._peers.leader().name)

    def _can_read(self, rpc: Rpc, request: object) -> bool:
        if self._market is None or not (rpc.rules.read or rpc.method.server_streaming):
            return False
        core = self._market.core
        if core.role in {JOINING, *OUT_OF_SERVICE} or self.is_cut_off:
            return False
        start_seq = _field(rpc, request, "start_seq")
        return not start_seq or core.first_seq <= start_seq <= core.last_seq + 1

    def _copies(self, rpc: Rpc) -> list[ServiceCopy]:
        return self._market.copies(rpc.host) if self._market else []

    def _places(self, rpc: Rpc) -> dict[str, str]:
        return {"endpoints": ",".join(copy.endpoint for copy in self._copies(rpc))}

    def _whereabouts(self, rpc: Rpc) -> str:
        served = f"{rpc.service.name} is served by the {rpc.host} service"
        if endpoints := self._places(rpc)["endpoints"]:
            return f"{served} at {endpoints}"
        if self._market is None:
            return f"{served}; RuntimeService.ListServices of a data node gives its address"
        return f"{served}, which is not running here; start `exchange service run {rpc.host}`"


def _field(rpc: Rpc, request: object, name: str) -> Any:
    """A field of a serialized request; None if it has no such field or is malformed."""
    if name in rpc.method.input_type.fields_by_name:
        with suppress(DecodeError):  # the dispatcher refuses it
            return getattr(rpc.request_class.FromString(request), name)
    return None
