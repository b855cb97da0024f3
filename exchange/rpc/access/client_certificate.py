"""A client's authority, key and certificate, reloaded when their files change."""

from __future__ import annotations

import math
import ssl
import time

from exchange.errors import OperatorFault
from exchange.rpc.access.certificate_expiry import (
    EXPIRY_ALARM_S,
    NO_PASSWORD,
    CertificateEnds,
    not_after_s,
    shake_hands,
)
from exchange.rpc.access.certificate_files import CertificateFiles
from exchange.rpc.access.served_certificates import read_pem

Pems = tuple[bytes | None, ...]


class ClientCertificate(CertificateFiles[Pems]):
    """The value has the fields of `Tls`. Errors put `prefix` before a setting's name."""

    def __init__(self, ca_file: str, key_file: str, certificate_file: str, prefix: str) -> None:
        self._paths = {
            "ca_file": ca_file,
            "key_file": key_file,
            "certificate_file": certificate_file,
        }
        self._prefix, self._is_of_ca = prefix, False
        paths = certificate_file, key_file, ca_file
        super().__init__(f"{prefix}certificate_file", paths, self._read)

    def _read(self) -> tuple[Pems, CertificateEnds]:
        paths = self._paths.items()
        pems = tuple(read_pem(self._prefix + key, path) if path else None for key, path in paths)
        ca, key, certificate = self._paths.values()
        authorities, own_s = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), math.inf
        try:
            if ca:
                authorities.load_verify_locations(ca)
            if certificate:
                # Servers may trust another authority. But once it was this one, it must stay so.
                own_s = _end_s(certificate, key, ca) if ca else 0.0
                self._is_of_ca |= bool(own_s)
                own_s = own_s if self._is_of_ca else _end_s(certificate, key, certificate)
        except OSError as error:
            names = ", ".join(f"{self._prefix}{name} = {path!r}" for name, path in paths if path)
            why = getattr(error, "reason", None) or error
            raise OperatorFault(f"cannot use {names}: {why}") from error
        ca_s = max(map(not_after_s, authorities.get_ca_certs()), default=math.inf)
        return pems, CertificateEnds(own_s if ca_s > time.time() else 0.0, ca_s)

    def alarm(self, now_s: float) -> str:
        """As for a server, but the authority is that of the nodes."""
        if self.problem(now_s) or self.ends.client_ca_s - now_s > EXPIRY_ALARM_S:
            return super().alarm(now_s)
        day = time.strftime("%Y-%m-%d", time.gmtime(self.ends.client_ca_s))
        return (
            f"the authority in {self._prefix}ca_file ends on {day}: add the next one to that file"
        )


def _end_s(certificate: str, key: str, authority: str) -> float:
    """When a client certificate expires; 0.0 if a server with this authority refuses it now."""
    server, client = map(ssl.SSLContext, (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT))
    for side in (server, client):
        side.load_cert_chain(certificate, key, NO_PASSWORD)
    client.check_hostname = False
    client.verify_mode, server.verify_mode = ssl.CERT_NONE, ssl.CERT_REQUIRED
    server.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    server.load_verify_locations(authority)
    try:
        return not_after_s(shake_hands(server, client, mutual=True)[1].getpeercert() or {})
    except ssl.SSLError:
        return 0.0
