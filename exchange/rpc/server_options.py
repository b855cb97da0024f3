"""Transport limits and keepalive settings of every gRPC server."""

from __future__ import annotations

from exchange.config.node_config import NodeConfig
from exchange.rpc.access.call_limits.open_files import connections_max

LAST_WORDS_S = 0.25
"""For the last answers to leave; watchers of the health service would stay for ever."""


KEEPALIVE_MS = 5_000
KEEPALIVE_TIMEOUT_MS = 5_000
"""After so long without a byte a client is pinged, and after so long without an answer its
connection ends. Nothing else tells of a host that vanished, whose orders may have to be canceled;
grpc's own default is 2 hours."""

HANDSHAKE_MS = 10_000
"""For TLS and HTTP/2 to begin; who connects and says nothing would stay for two minutes."""

SEND_BYTES_MAX = 16 << 20
"""Full books may be large; clients set their own receive bound."""

TRANSPORT_FACTOR = 2
"""The transport refuses messages this many times `limits.message_bytes`, and calls that wait beyond
this many times `limits.calls`, without a reason; up to there the node refuses them by name
(MESSAGE_TOO_LARGE, TOO_MANY_CALLS)."""


def has_strangers(config: NodeConfig) -> bool:
    """Whether calls may come from somebody who is neither believed nor has shown a certificate."""
    return config.auth.mode == "token" and not config.tls.client_ca_file


# Calls of one method stand in one queue until they are taken: members are behind what strangers can
# put there.
def connection_calls(config: NodeConfig) -> int:
    """How many calls the server runs at once for one connection."""
    limits = config.limits
    return limits.connection_calls if has_strangers(config) else TRANSPORT_FACTOR * limits.calls


def server_options(config: NodeConfig) -> list[tuple[str, int]]:
    """The transport's limits and keepalive settings."""
    return [
        ("grpc.so_reuseport", 0),  # a port that is taken is refused, not shared
        ("grpc.max_allowed_incoming_connections", connections_max()),
        ("grpc.server_handshake_timeout_ms", HANDSHAKE_MS),
        ("grpc.max_receive_message_length", TRANSPORT_FACTOR * config.limits.message_bytes),
        ("grpc.max_send_message_length", SEND_BYTES_MAX),
        # A client learns this bound after its first calls: what it sent beyond it is reset.
        ("grpc.max_concurrent_streams", connection_calls(config)),
        # Calls that came and that we have not taken yet. From 1,000 on gRPC would drop them at
        # random, by resetting their streams: thousands who come at once are to be heard.
        ("grpc.server.max_pending_requests", TRANSPORT_FACTOR * config.limits.calls),
        ("grpc.server.max_pending_requests_hard_limit", TRANSPORT_FACTOR * config.limits.calls),
        ("grpc.keepalive_time_ms", KEEPALIVE_MS),
        ("grpc.keepalive_timeout_ms", KEEPALIVE_TIMEOUT_MS),
        ("grpc.http2.ping_timeout_ms", KEEPALIVE_TIMEOUT_MS),  # of a ping that was on its way
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.http2.max_ping_strikes", 0),
    ]
