"""What forwarding needs to know of the other nodes and of the services."""

from __future__ import annotations

from typing import NamedTuple, Protocol

from exchange.api.v1.runtime_service_pb2 import ForwardingOffer
from exchange.config.address import is_loopback, parse_address


class Target(NamedTuple):
    """A gRPC server to which calls can be forwarded. `node` is "" for a service."""

    endpoint: str
    offer: ForwardingOffer
    node: str = ""


class Leader(NamedTuple):
    """The primary as this node knows it.

    Attributes:
        name: "" = none is known.
        offer: None while there is no link to it.
    """

    name: str
    endpoint: str
    epoch: int
    offer: ForwardingOffer | None


class ServiceCopy(NamedTuple):
    """A running copy of a service with a gRPC port. Releases up to 0.5.0 make no `offer`."""

    endpoint: str
    host: str
    offer: ForwardingOffer | None


class Peers(Protocol):
    """The other nodes of a cluster. Event loop thread only."""

    def leader(self) -> Leader:
        """The primary now."""

    def publish(self, offer: ForwardingOffer) -> None:
        """Give this node's offer to the others, now and whenever one connects."""


def is_local(endpoint: str) -> bool:
    """Whether an endpoint can be reached only from its own host."""
    return is_loopback(parse_address("endpoint", endpoint)[0])
