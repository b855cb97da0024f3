"""TLS 1.3 for listeners that use Python's `ssl` module."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from typing import Any

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault
from exchange.rpc.access.auth import CertificateAuthenticator
from exchange.rpc.access.principal import Principal
from exchange.rpc.access.tls.certificate_expiry import NO_PASSWORD, certificate_expiry_of
from exchange.rpc.access.tls.certificate_files import CertificateFiles


def server_context(tls: TlsConfig) -> ssl.SSLContext | None:
    """A context that verifies client certificates if offered; None if TLS is not configured."""
    return _context(tls, "tls") if tls.certificate_file else None


def _context(tls: TlsConfig, table: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    try:
        context.load_cert_chain(tls.certificate_file, tls.key_file, NO_PASSWORD)
        if tls.client_ca_file:
            context.load_verify_locations(tls.client_ca_file)
            context.verify_mode = ssl.CERT_OPTIONAL
    except OSError as error:
        files = ", ".join(filter(None, (tls.certificate_file, tls.key_file, tls.client_ca_file)))
        raise OperatorFault(f"[{table}]: cannot use {files}: {error}") from error
    return context


class RenewingContext(CertificateFiles[ssl.SSLContext]):
    """A server's `ssl` context that is reloaded when its certificate files change.

    Listen with `listening`, which gives each handshake the current certificate. The constructor
    raises OperatorFault if a file cannot be used.
    """

    def __init__(self, tls: TlsConfig, table: str = "tls") -> None:
        super().__init__(
            f"{table}.certificate_file",
            (tls.certificate_file, tls.key_file, tls.client_ca_file),
            lambda: (_context(tls, table), certificate_expiry_of(tls, table)),
        )
        self.listening = _context(tls, table)
        self.listening.sni_callback = self._renew

    def _renew(self, connection: ssl.SSLObject | ssl.SSLSocket, *_: object) -> None:
        connection.context = self.current()


def renewing_context(tls: TlsConfig) -> ssl.SSLContext | None:
    """A context that follows its files, and requires a client certificate if there is a CA."""
    if not tls.certificate_file:
        return None
    context = RenewingContext(tls).listening
    context.verify_mode = ssl.CERT_REQUIRED if tls.client_ca_file else ssl.CERT_NONE
    return context


def certificate_owner(fields: Mapping[str, Any]) -> Principal:
    """The member or operator that a verified certificate names, from `getpeercert()`."""
    names = [str(name) for _, name in fields.get("subjectAltName", ())]
    subject = [pair for part in fields.get("subject", ()) for pair in part]
    names += [value for attribute, value in subject if attribute == "commonName"]
    peer = {"x509_common_name": [name.encode() for name in names]}
    return CertificateAuthenticator().principal({}, peer, is_operator_call=False)
