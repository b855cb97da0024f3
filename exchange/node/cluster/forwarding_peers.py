"""Exchange the nodes' forwarding offers over links of their own.

A link is authenticated by the nodes' certificates, and ends after a second of silence. So it gives
the offer to nodes alone, and withdraws the offer of a node that hangs or is cut off.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from exchange.api.v1.runtime_service_pb2 import ForwardingOffer
from exchange.config.cluster_config import ClusterConfig
from exchange.node_api.forwarding.ports import Leader
from replication.links.tls import TlsEndpoint

PURPOSE = "forwarding"


class ForwardingPeers:
    """The other nodes, as `exchange.node_api.forwarding.ports.Peers`.

    Made before the endpoint starts. Event loop thread, except for the `on_` calls.

    Args:
        name: of this node.
        primary: returns the primary's name and epoch, as this node knows them.
    """

    def __init__(
        self,
        cluster: ClusterConfig,
        name: str,
        endpoint: TlsEndpoint,
        primary: Callable[[], tuple[str, int]],
    ) -> None:
        self._cluster = cluster
        self._name = name
        self._primary = primary
        self._links = endpoint.links(PURPOSE)
        self._loop = asyncio.get_running_loop()
        self._own_offer = b""
        self._offers: dict[str, ForwardingOffer] = {}

    def start(self) -> None:
        self._links.start(self)

    def follow(self, cluster: ClusterConfig) -> None:
        """Use a changed list of nodes."""
        self._cluster = cluster
        self._links.add(node.name for node in cluster.peers_of(self._name))

    def leader(self) -> Leader:
        name, epoch = self._primary()
        return Leader(name, self._cluster.api_of(name), epoch, self._offers.get(name))

    def publish(self, offer: ForwardingOffer) -> None:
        encoded = offer.SerializeToString()
        if encoded != self._own_offer:
            self._own_offer = encoded
            for peer in self._links.peers():
                self._send(peer)

    def on_up(self, peer: str, generation: int) -> None:
        """Send from the event loop, so that an older offer cannot overtake a newer one."""
        self._loop.call_soon_threadsafe(self._send, peer)

    def on_frame(self, peer: str, generation: int, frame: bytes) -> None:
        self._offers[peer] = ForwardingOffer.FromString(frame)

    def on_down(self, peer: str, generation: int, why: str) -> None:
        self._offers.pop(peer, None)

    def _send(self, peer: str) -> None:
        if self._own_offer:
            self._links.send(peer, self._own_offer)
