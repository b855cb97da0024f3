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
"""For `load_cert_chain`, which without one asks at the terminal for that of an encrypted key."""


class CertificateEnds(NamedTuple):
    """Unix times; inf = there is no such certificate, 0.0 = it proves nothing now.

    served_s: of the process's own.
    client_ca_s: of the last authority for certificates of clients.
    """

    served_s: float = math.inf
    client_ca_s: float = math.inf

    def alarm(self, now_s: float, setting: str = "tls.certificate_file") -> str:
        """What to tell operators; "" while there is time."""
        if self.served_s - now_s <= EXPIRY_ALARM_S:
            return (
                f"the certificate in use ({setting}) {_end(self.served_s)}, and without it no "
                "peer trusts this process: put a new one there, and its key; they are reloaded"
            )
        if self.client_ca_s - now_s <= EXPIRY_ALARM_S:
            return (
                "the authority of the clients' certificates (tls.client_ca_file) "
                f"{_end(self.client_ca_s)}, and without it no client is let in: add the next one "
                "to that file; it is reloaded"
            )
        return ""


def certificate_ends(tls: TlsConfig, table: str = "tls") -> CertificateEnds:
    """The ends of the certificates that are in the files of this configuration now.

    Raises OperatorFault if they cannot be used, or the key is of another certificate.
    """
    if not tls.certificate_file:
        return CertificateEnds()
    authorities = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        served_s = _served_end(tls.certificate_file, tls.key_file)
        if tls.client_ca_file:
            authorities.load_verify_locations(tls.client_ca_file)
    except OSError as error:  # ssl.SSLError is one
        files = ", ".join(filter(None, (tls.certificate_file, tls.key_file, tls.client_ca_file)))
        why = getattr(error, "reason", None) or error
        raise OperatorFault(f"[{table}] cannot be used: {why}; the files are {files}") from error
    ends = [not_after_s(row) for row in authorities.get_ca_certs()]
    return CertificateEnds(served_s, max(ends, default=math.inf))


def end_seen_s(serving: ssl.SSLContext, asking: ssl.SSLContext) -> float:
    """When the certificate of `serving` ends, Unix time, as a peer with `asking` is shown it.

    0.0 if it proves nothing to that peer now.
    """
    seen = certificate_seen(serving, asking)
    return not_after_s(seen) if seen else 0.0


def certificate_seen(serving: ssl.SSLContext, asking: ssl.SSLContext) -> Mapping[str, Any]:
    """The certificate of `serving` as a peer with `asking` is shown it; {} if it proves nothing.

    The standard library shows a certificate only to one that has verified it, so the two shake
    hands in memory.
    """
    try:
        return shake_hands(serving, asking)[0].getpeercert() or {}
    except ssl.SSLError:
        return {}


def shake_hands(
    serving: ssl.SSLContext,
    asking: ssl.SSLContext,
    name: str | None = None,
    *,
    mutual: bool = False,
) -> tuple[ssl.SSLObject, ssl.SSLObject]:
    """The client and the server of a connection in memory. Raises SSLError."""
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = asking.wrap_bio(to_client, to_server, server_hostname=name)
    server = serving.wrap_bio(to_server, to_client, server_side=True)
    for side in (client, server, client, *([server] if mutual else [])):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return client, server


def not_after_s(certificate: Mapping[str, Any]) -> float:
    """The end of a certificate as the standard library describes it, Unix time."""
    return float(ssl.cert_time_to_seconds(str(certificate["notAfter"])))


def _served_end(certificate_file: str, key_file: str) -> float:
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(certificate_file, key_file, NO_PASSWORD)
    asking = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    asking.check_hostname = False
    asking.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # it vouches for itself
    asking.load_verify_locations(certificate_file)
    return end_seen_s(serving, asking)


def _end(at_s: float) -> str:
    return time.strftime("ends on %Y-%m-%d", time.gmtime(at_s)) if at_s else "is not valid"
