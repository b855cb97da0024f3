"""Read certificate expiry dates and raise an alarm in advance."""

from __future__ import annotations

import math
import ssl
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault

EXPIRY_ALARM_S = 30 * 86_400

NO_PASSWORD = ""
"""For `load_cert_chain`. Without a password, it would prompt for that of an encrypted key."""


class CertificateExpiry(NamedTuple):
    """The expiry times of a process's TLS certificates, as Unix times.

    A time is inf if there is no such certificate, and 0.0 if the certificate is not valid now.

    Attributes:
        served_s: of the process's own certificate.
        client_ca_s: of the longest-lived authority for client certificates.
    """

    served_s: float = math.inf
    client_ca_s: float = math.inf

    def alarm(self, now_s: float, setting: str = "tls.certificate_file") -> str:
        """The text of the alarm about a coming expiry; "" while none is near."""
        if self.served_s - now_s <= EXPIRY_ALARM_S:
            expiry = _describe_expiry(self.served_s)
            return (
                f"the certificate in use ({setting}) {expiry}, and without it no "
                "peer trusts this process: put a new one there, and its key; they are reloaded"
            )
        if self.client_ca_s - now_s <= EXPIRY_ALARM_S:
            expiry = _describe_expiry(self.client_ca_s)
            return (
                "the authority of the clients' certificates (tls.client_ca_file) "
                f"{expiry}, and without it no client is let in: add the next one "
                "to that file; it is reloaded"
            )
        return ""


def certificate_expiry_of(tls: TlsConfig, table: str = "tls") -> CertificateExpiry:
    """The expiry times of the certificates that are in the configured files now.

    Raises OperatorFault if they cannot be used, or if the key belongs to another certificate.
    """
    if not tls.certificate_file:
        return CertificateExpiry()
    authorities = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        served_s = _served_expiry_s(tls.certificate_file, tls.key_file)
        if tls.client_ca_file:
            authorities.load_verify_locations(tls.client_ca_file)
    except OSError as error:  # This includes ssl.SSLError.
        files = ", ".join(filter(None, (tls.certificate_file, tls.key_file, tls.client_ca_file)))
        cause = getattr(error, "reason", None) or error
        raise OperatorFault(f"[{table}] cannot be used: {cause}; the files are {files}") from error
    ca_expiries_s = [not_after_s(authority) for authority in authorities.get_ca_certs()]
    return CertificateExpiry(served_s, max(ca_expiries_s, default=math.inf))


def verified_expiry_s(serving: ssl.SSLContext, asking: ssl.SSLContext) -> float:
    """The Unix time at which the certificate of the server context `serving` expires.

    Returns 0.0 if a client with the context `asking` would refuse it now.
    """
    certificate = verified_certificate(serving, asking)
    return not_after_s(certificate) if certificate else 0.0


def verified_certificate(serving: ssl.SSLContext, asking: ssl.SSLContext) -> Mapping[str, Any]:
    """The server's certificate as a client with the context `asking` sees it; {} if it refuses.

    The standard library decodes a certificate only for a peer that has verified it, so the two
    contexts make a handshake in memory.
    """
    try:
        client, _ = shake_hands(serving, asking)
        return client.getpeercert() or {}
    except ssl.SSLError:
        return {}


def shake_hands(
    serving: ssl.SSLContext,
    asking: ssl.SSLContext,
    name: str | None = None,
    *,
    mutual: bool = False,
) -> tuple[ssl.SSLObject, ssl.SSLObject]:
    """Make a TLS handshake in memory, and return its client and its server. Raises SSLError."""
    to_client = ssl.MemoryBIO()
    to_server = ssl.MemoryBIO()
    client = asking.wrap_bio(to_client, to_server, server_hostname=name)
    server = serving.wrap_bio(to_server, to_client, server_side=True)
    flights = [client, server, client]
    if mutual:
        flights.append(server)  # Only now does the server read the client's certificate.
    for side in flights:
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return client, server


def not_after_s(certificate: Mapping[str, Any]) -> float:
    """The Unix time at which a certificate, as decoded by the standard library, expires."""
    return float(ssl.cert_time_to_seconds(str(certificate["notAfter"])))


def _served_expiry_s(certificate_file: str, key_file: str) -> float:
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(certificate_file, key_file, NO_PASSWORD)
    asking = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    asking.check_hostname = False
    asking.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # The certificate is its own authority.
    asking.load_verify_locations(certificate_file)
    return verified_expiry_s(serving, asking)


def _describe_expiry(at_s: float) -> str:
    return time.strftime("ends on %Y-%m-%d", time.gmtime(at_s)) if at_s else "is not valid"
