"""The TLS contexts of a node's listeners other than gRPC."""

from __future__ import annotations

import ssl
from functools import cached_property

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault
from exchange.native.loop import WireFactory
from exchange.rpc.access.tls.certificate_expiry import CertificateExpiry, certificate_expiry_of
from exchange.rpc.access.tls.certificate_files import CertificateFiles
from exchange.rpc.access.tls.tls_context import renewing_context


class RenewingWires(CertificateFiles[WireFactory]):
    """The native loop's TLS context, reloaded when its files change. Raises OperatorFault."""

    def __init__(self, *files: str) -> None:
        def load() -> tuple[WireFactory, CertificateExpiry]:
            try:
                return WireFactory(*files), certificate_expiry_of(TlsConfig(*files))
            except OSError as error:
                names = ", ".join(filter(None, files))
                raise OperatorFault(f"[tls]: cannot use {names}: {error}") from error

        super().__init__("tls.certificate_file", files, load)


class ListenerTls:
    """The TLS contexts of a node's OUCH, gateway link and metrics ports.

    Each context is made once, so a market can reopen while the files are being replaced.
    """

    def __init__(self, tls: TlsConfig) -> None:
        self._tls = tls

    @cached_property
    def context(self) -> ssl.SSLContext | None:
        """For metrics, and for OUCH without the native path."""
        return renewing_context(self._tls)

    @cached_property
    def ouch(self) -> RenewingWires:
        """For OUCH on the native path."""
        tls = self._tls
        return RenewingWires(tls.certificate_file, tls.key_file, tls.client_ca_file)

    @cached_property
    def link(self) -> RenewingWires:
        """For gateway links, where a ticket takes the place of a client certificate."""
        return RenewingWires(self._tls.certificate_file, self._tls.key_file)
