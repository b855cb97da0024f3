"""TLS 1.3 for listeners that use Python's `ssl` module."""

from __future__ import annotations

import ssl

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault


def server_context(tls: TlsConfig) -> ssl.SSLContext | None:
    """A context that verifies client certificates if offered; None if TLS is not configured."""
    if not tls.certificate_file:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    try:
        context.load_cert_chain(tls.certificate_file, tls.key_file)
        if tls.client_ca_file:
            context.load_verify_locations(tls.client_ca_file)
            context.verify_mode = ssl.CERT_OPTIONAL
    except OSError as error:
        files = ", ".join(filter(None, (tls.certificate_file, tls.key_file, tls.client_ca_file)))
        raise OperatorFault(f"[tls]: cannot use {files}: {error}") from error
    return context
