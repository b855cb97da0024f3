"""Refuse revoked client certificates on every listener of a service process.

The nodes send their revocation lists with the heartbeat, so a process needs no list of its own.
One that it has applies as well.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

from exchange.config.node_config import TlsConfig
from exchange.errors import ClientFault
from exchange.rpc.access.auth import AuthContext, Authenticator, Metadata
from exchange.rpc.access.principal import Principal
from exchange.services.runtime.cluster.connections import NodeMonitor, log

CERTIFICATE_KEY = "x509_pem_cert"
LAST_WORDS_S = 0.2
"""How long a protocol has to tell a revoked client why it is disconnected."""


class RevokedCertificates:
    """An authenticator wrapper that refuses revoked client certificates.

    A node or the local list can revoke one.

    Raises OperatorFault if `tls.client_crl_file` cannot be used.
    """

    def __init__(self, inner: Authenticator, nodes: Sequence[NodeMonitor], tls: TlsConfig) -> None:
        self._inner, self._nodes = inner, nodes
        self._connections: dict[asyncio.Transport, bytes] = {}
        self._local: Callable[[bytes], str] = lambda _: ""
        self.alarm: Callable[[float], str] = lambda _: ""
        """Reloads the local list; returns what is wrong with it."""
        if tls.client_crl_file:
            from exchange.rpc.access.tls.revoked_certificates import RevocationAuthenticator

            lists = RevocationAuthenticator(inner, tls, lambda: None)
            self._local, self.alarm = lists.why_refused, lists.alarm

    @property
    def mode(self) -> str:
        return self._inner.mode

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """As `Authenticator.principal`. A token does not make up for a revoked certificate."""
        for pem in peer.get(CERTIFICATE_KEY, ()):
            self.check(pem)
        return self._inner.principal(metadata, peer, is_operator_call=is_operator_call)

    def why_refused(self, certificate: bytes) -> str:
        """Why a PEM or DER certificate is refused; "" if it is not."""
        why = self._local(certificate)
        for node in self._nodes:
            if node.revoked and not why:
                from exchange.rpc.access.tls.revocation_lists import why_refused

                why = why_refused(certificate, node.revoked)
        return why

    def check(self, certificate: bytes) -> None:
        """Raise ClientFault for a revoked certificate."""
        if why := self.why_refused(certificate):
            raise ClientFault("CERTIFICATE_REVOKED", f"{why}; ask an operator for another one")

    def admit(self, transport: asyncio.Transport) -> None:
        """Check a connection's client certificate, now and at each `recheck`."""
        certificate = self._connections.get(transport)
        if certificate is None:
            tls = transport.get_extra_info("ssl_object")
            if tls is None:
                return
            certificate = self._connections[transport] = tls.getpeercert(binary_form=True) or b""
        if certificate:
            self.check(certificate)

    def recheck(self) -> None:
        """Cut the connections whose certificates have been revoked."""
        for transport, certificate in list(self._connections.items()):
            if transport.is_closing():
                del self._connections[transport]
            elif certificate and (why := self.why_refused(certificate)):
                log.info("disconnecting %s: %s", transport.get_extra_info("peername"), why)
                del self._connections[transport]
                asyncio.get_running_loop().call_later(LAST_WORDS_S, transport.abort)
