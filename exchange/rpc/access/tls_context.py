"""TLS 1.3 for listeners that use Python's `ssl` module."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault
from exchange.rpc.access.auth import CertificateAuthenticator
from exchange.rpc.access.principal import Principal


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


def renewing_context(tls: TlsConfig) -> ssl.SSLContext | None:
    """Handshakes use the files as they are now, so renewal needs no restart."""
    context = last_good = server_context(tls)

    def renew(connection: ssl.SSLObject | ssl.SSLSocket, *_: object) -> None:
        nonlocal last_good
        with suppress(OperatorFault):  # the API's listener raises the alarm for unusable files
            last_good = server_context(tls)
        connection.context = last_good or connection.context

    if context is not None:
        context.verify_mode = ssl.CERT_REQUIRED if tls.client_ca_file else ssl.CERT_NONE
        context.sni_callback = renew
    return context


def certificate_owner(fields: Mapping[str, Any]) -> Principal:
    """The member or operator that a verified certificate names, from `getpeercert()`."""
    names = [str(pair[1]) for pair in fields.get("subjectAltName", ())]
    subject = [pair for part in fields.get("subject", ()) for pair in part]
    names += [pair[1] for pair in subject if pair[0] == "commonName"]
    peer = {"x509_common_name": [name.encode() for name in names]}
    return CertificateAuthenticator().principal({}, peer, is_operator_call=False)
