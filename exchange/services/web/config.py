"""Settings of the web service."""

from __future__ import annotations

import ipaddress
from typing import Annotated

import msgspec

from exchange.config.node_config import Positive


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the web service: REST, WebSocket, the Binance dialect and the console.

    Attributes:
        listen: HOST:PORT; "" = loopback, on port 8080 or a free one.
        processes: how many share the port and the limits below. More than 1 implies `split`.
        hosts: names accepted in the Host header, besides localhost and the server's own address.
        origins: other sites whose pages may call the API, such as "https://app.example.com".
        trusted_proxies: addresses or networks of load balancers, such as "10.0.0.0/24". From
            them, X-Forwarded-For gives the client's address and X-Forwarded-Proto its scheme.
        proxy_hosts: DNS names of further trusted proxies, looked up every 10 s.
        public_url: the address that customers use, such as "https://example.com", for links.
        console_member: the member that the local sign-in link trades as; "" = the first member.
        connections: open connections, including WebSockets.
        address_connections: the same for one address other than loopback. Behind a trusted proxy
            it counts a client's WebSockets and unanswered requests.
        read_rate: reads and WebSocket requests a second, per credential or anonymous address.
        subscriptions: maximum subscriptions per WebSocket.
        topics: distinct subscriptions of all WebSockets; each is one stream from the cluster.
        primary_topics: this many public topics read the primary, which has updates first. Further
            ones are spread over all nodes.
        send_buffer_bytes: unsent data at which a slow WebSocket is closed.
    """

    listen: str = ""
    processes: Annotated[int, msgspec.Meta(ge=1, le=64)] = 1
    hosts: tuple[str, ...] = ()
    origins: tuple[str, ...] = ()
    trusted_proxies: tuple[str, ...] = ()
    console_member: str = ""
    connections: Positive = 10_000
    address_connections: Positive = 256
    read_rate: Positive = 200
    subscriptions: Positive = 200
    topics: Positive = 2000
    send_buffer_bytes: Positive = 1 << 20
    primary_topics: Annotated[int, msgspec.Meta(ge=0)] = 50
    proxy_hosts: tuple[str, ...] = ()
    public_url: Annotated[str, msgspec.Meta(pattern=r"\A(https?://[^\s/]+/?)?\Z")] = ""

    def __post_init__(self) -> None:
        for network in self.trusted_proxies:
            try:
                ipaddress.ip_network(network.strip(), strict=False)
            except ValueError:
                raise ValueError(
                    f"trusted_proxies: {network!r} is no address or network, such as 10.0.0.0/24"
                ) from None
