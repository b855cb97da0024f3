"""Where a gRPC call comes from: the client itself, or a node that forwards it.

A forwarded call keeps its own credentials, and the server checks them as always. Only the client's
address and TLS certificate cannot travel that way, so the node states them in metadata. The server
accepts that statement with a token which it gives to nodes alone, over the links between nodes or
in a service's heartbeat.
"""

from __future__ import annotations

import hmac
import secrets
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec
from grpc import aio

from exchange.config.address import is_loopback
from exchange.errors import ClientFault
from exchange.rpc.access.auth import (
    CERTIFICATE_KEYS,
    PEER_KEY,
    AuthContext,
    Metadata,
    peer_address,
)

FORWARDED_KEY = "lockstep-forwarded"
"""Holds the token. The keys of what the node states begin with it too."""
FORWARDED_PEER_KEY = "lockstep-forwarded-peer"
FORWARDED_CERTIFICATE_KEY = "lockstep-forwarded-certificate-bin"
CERTIFICATE_PROPERTIES = (*CERTIFICATE_KEYS, "x509_pem_cert")
"""What authenticators read of a client certificate."""

NOT_FROM_A_NODE = f"the metadata {FORWARDED_KEY} is for the venue's own nodes; leave it out"
TOKEN_PERIOD_S = 60
"""Tokens change this often, so that a node which leaves the cluster loses its access."""

Context = aio.ServicerContext[Any, Any]


def metadata_of(context: Context) -> Metadata:
    """The metadata of a call, with the address of its connection."""
    metadata = dict(context.invocation_metadata() or ())
    metadata[PEER_KEY] = peer_address(context.peer())
    return metadata


class CallSource(NamedTuple):
    """The client of a gRPC call as the authenticators see it.

    Attributes:
        metadata: of the call, with the client's IP address under `PEER_KEY`.
        peer: gRPC's name for the client's end of its connection, such as ipv4:127.0.0.1:40001.
    """

    metadata: Metadata
    auth_context: AuthContext
    peer: str
    is_forwarded: bool = False

    def statement(self, token: str) -> list[tuple[str, str | bytes]]:
        """The metadata with which a node forwards this client's call."""
        pairs: list[tuple[str, str | bytes]] = [
            (FORWARDED_KEY, token),
            (FORWARDED_PEER_KEY, self.peer),
        ]
        context = self.auth_context
        if known := {key: list(context[key]) for key in CERTIFICATE_PROPERTIES if key in context}:
            pairs.append((FORWARDED_CERTIFICATE_KEY, msgspec.msgpack.encode(known)))
        return pairs


class CallSources:
    """Finds the source of each call to one gRPC server, and issues the tokens for forwarding.

    Args:
        needs_certificate: the server's port requires a client certificate.
        clock: returns monotonic seconds.
    """

    def __init__(
        self, *, needs_certificate: bool = False, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._needs_certificate = needs_certificate
        self._clock = clock
        self._token = secrets.token_hex(16)
        self._previous_token = self._token
        self._renew_at_s = clock() + TOKEN_PERIOD_S

    def token(self) -> str:
        """The token to give to nodes. Call it regularly: that is when it changes."""
        if self._clock() >= self._renew_at_s:
            self._previous_token = self._token
            self._token = secrets.token_hex(16)
            self._renew_at_s = self._clock() + TOKEN_PERIOD_S
        return self._token

    def is_from_node(self, metadata: Metadata) -> bool:
        """Whether a call has a valid token."""
        given = metadata.get(FORWARDED_KEY)
        if not (isinstance(given, str) and given.isascii()):
            return False
        return any(hmac.compare_digest(given, one) for one in (self._token, self._previous_token))

    def of(self, context: Context) -> CallSource:
        """The source of a call. Raises ClientFault for a forwarded one that is not accepted."""
        metadata = metadata_of(context)
        if FORWARDED_KEY not in metadata:
            return CallSource(metadata, context.auth_context() or {}, context.peer())
        if not self.is_from_node(metadata):
            raise ClientFault("INVALID_PRINCIPAL", NOT_FROM_A_NODE)
        peer = str(metadata[FORWARDED_PEER_KEY])
        if is_loopback(peer_address(peer)) and not is_loopback(str(metadata[PEER_KEY])):
            peer = context.peer()  # the client is on that node's host, not on this one
        metadata = {**metadata, PEER_KEY: peer_address(peer)}
        return CallSource(metadata, self._certificate(metadata), peer, is_forwarded=True)

    def _certificate(self, metadata: Metadata) -> AuthContext:
        """The client's certificate counts exactly where a direct call would have shown it."""
        if not self._needs_certificate:
            return {}
        encoded = metadata.get(FORWARDED_CERTIFICATE_KEY)
        if not isinstance(encoded, bytes):
            raise ClientFault(
                "NOT_AUTHENTICATED",
                "this server requires a client certificate, and the node that forwarded the call "
                "asks for none; call the server itself, or set that node's tls.client_ca_file",
            )
        return msgspec.msgpack.decode(encoded, type=dict[str, list[bytes]])
