"""Refuse each call made with a revoked certificate; gRPC cannot do so in the handshake."""

from __future__ import annotations

from collections.abc import Callable

from exchange.config.node_config import TlsConfig
from exchange.errors import ClientFault
from exchange.rpc.access.auth import AuthContext, Authenticator, Metadata
from exchange.rpc.access.principal import Principal
from exchange.rpc.access.tls.revocation_lists import FileSetting, RevocationLists

CERTIFICATE_KEY = "x509_pem_cert"


class RevocationAuthenticator:
    """An authenticator that refuses revoked client certificates, and else asks another one.

    Event loop thread only.

    Args:
        inner: identifies the callers that are not refused.
        tls: names the lists, and the authorities that must have signed them.
        on_change: called after the lists have changed.

    Raises:
        OperatorFault: a list cannot be used.
    """

    def __init__(self, inner: Authenticator, tls: TlsConfig, on_change: Callable[[], None]) -> None:
        self._inner = inner
        self._on_change = on_change
        self.lists = RevocationLists(
            FileSetting("tls.client_crl_file", tls.client_crl_file),
            FileSetting("tls.client_ca_file", tls.client_ca_file),
        )

    @property
    def mode(self) -> str:
        return self._inner.mode

    def principal(
        self, metadata: Metadata, peer: AuthContext, *, is_operator_call: bool
    ) -> Principal:
        """The caller. A revoked certificate is refused even if the call has a valid token."""
        for pem in peer.get(CERTIFICATE_KEY, ()):
            reason = self.lists.why_refused(pem)
            if reason:
                message = f"{reason}; ask an operator for another one"
                raise ClientFault("CERTIFICATE_REVOKED", message)
        return self._inner.principal(metadata, peer, is_operator_call=is_operator_call)

    def why_refused(self, certificate: bytes) -> str:
        return self.lists.why_refused(certificate)

    def alarm(self, now_s: float) -> str:
        """Reload changed lists, and return the alarm about them; "" if there is none."""
        has_changed = self.lists.renew()
        if has_changed:
            self._on_change()
        return self.lists.alarm(now_s)
