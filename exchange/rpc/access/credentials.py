"""Load and reload the certificates, tokens and revocation lists of a node.

| file                                                 | what a change does                   |
|------------------------------------------------------|--------------------------------------|
| `tls.certificate_file`, `key_file`, `client_ca_file` | applies to new connections           |
| `tls.client_crl_file`, `auth.token_file`             | also ends the streams it revokes     |
"""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import grpc

from exchange.config.node_config import NodeConfig
from exchange.rpc.access.access_log import AccessLog
from exchange.rpc.access.auth import Authenticator, TokenAuthenticator, build_authenticator
from exchange.rpc.access.call_source import CallSources
from exchange.rpc.access.key_auth import KeyAuthenticator
from exchange.rpc.access.sealed_secrets import SecretBox
from exchange.rpc.access.tls.listener_tls import ListenerTls
from exchange.rpc.access.tls.served_certificates import ServedCertificates
from exchange.rpc.access.token_watch import TokenWatch

if TYPE_CHECKING:
    from exchange.rpc.access.tls.revocation_lists import RevocationLists


class NodeCredentials:
    """A node's TLS certificates, authenticator and access log. They outlive its gRPC server.

    Event loop thread only. The constructor raises OperatorFault if a file cannot be used.

    Attributes:
        authenticator: identifies the caller of each call.
        on_change: is called when callers that were authenticated may have lost their access.
    """

    def __init__(self, config: NodeConfig) -> None:
        self.on_change: Callable[[], None] = lambda: None
        tls = config.tls
        auth = config.auth
        self._served = ServedCertificates(tls) if tls.certificate_file else None
        self.listeners = ListenerTls(tls)
        self._alarms: dict[str, Callable[[float], str]] = {}
        if self._served is not None:
            self._alarms["api-certificate"] = self._served.alarm
        configured = build_authenticator(
            auth.mode, auth.token_file, has_client_ca=bool(tls.client_ca_file)
        )
        self.keys = KeyAuthenticator(configured)
        self.authenticator: Authenticator = self.keys
        self.secret_box = SecretBox(config)
        self.access_log = AccessLog()
        self.sources = CallSources(needs_certificate=bool(tls.client_ca_file))
        if isinstance(configured, TokenAuthenticator):
            tokens = TokenWatch(Path(auth.token_file), configured, self._changed)
            self._alarms["api-tokens"] = lambda _now_s: tokens.alarm()
        self.revocation_lists: RevocationLists | None = None
        if tls.client_crl_file:
            from exchange.rpc.access.tls import revoked_certificates  # noqa: PLC0415 - 10 MB that few need

            revocation_check = revoked_certificates.RevocationAuthenticator(
                self.authenticator, tls, self._changed
            )
            self.authenticator = revocation_check
            self.revocation_lists = revocation_check.lists
            self._alarms["api-revocations"] = revocation_check.alarm

    def why_refused(self, certificate: bytes) -> str:
        """Why a PEM or DER client certificate is refused; "" if it is not."""
        return self.revocation_lists.why_refused(certificate) if self.revocation_lists else ""

    @property
    def certificate(self) -> bytes:
        """The PEM that the gRPC port shows; empty if TLS is off."""
        return self._served.certificate if self._served else b""

    def of_port(self) -> grpc.ServerCredentials | None:
        """The credentials for a gRPC port; None if TLS is off."""
        return self._served.of_port() if self._served else None

    def look(self, set_alarm: Callable[[str, str], None]) -> None:
        """Reload the files that have changed, and set each alarm by name; "" clears it."""
        now_s = time.time()
        for name, alarm in self._alarms.items():
            set_alarm(name, alarm(now_s))

    def _changed(self) -> None:
        self.on_change()
