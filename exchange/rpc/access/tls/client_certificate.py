"""A client's authority, key and certificate, reloaded when their files change."""

from __future__ import annotations

import math
import ssl
import time

from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import (
    EXPIRY_ALARM_S,
    NO_PASSWORD,
    CertificateExpiry,
    not_after_s,
    shake_hands,
)
from exchange.rpc.access.tls.certificate_files import CertificateFiles
from exchange.rpc.access.tls.served_certificates import read_pem

Pems = tuple[bytes | None, ...]


class ClientCertificate(CertificateFiles[Pems]):
    """A client's TLS authority, key and certificate as PEM, reloaded when their files change.

    The value has the fields of `Tls`, in order. Errors put `prefix` before a setting's name.
    """

    def __init__(self, ca_file: str, key_file: str, certificate_file: str, prefix: str) -> None:
        self._paths = {
            "ca_file": ca_file,
            "key_file": key_file,
            "certificate_file": certificate_file,
        }
        self._prefix = prefix
        self._was_issued_by_ca = False
        paths = certificate_file, key_file, ca_file
        super().__init__(f"{prefix}certificate_file", paths, self._read)

    def _read(self) -> tuple[Pems, CertificateExpiry]:
        paths = self._paths.items()
        pems = tuple(read_pem(self._prefix + key, path) if path else None for key, path in paths)
        authorities = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            if self._paths["ca_file"]:
                authorities.load_verify_locations(self._paths["ca_file"])
            own_expiry_s = self._own_expiry_s()
        except OSError as error:
            names = ", ".join(f"{self._prefix}{name} = {path!r}" for name, path in paths if path)
            cause = getattr(error, "reason", None) or error
            raise OperatorFault(f"cannot use {names}: {cause}") from error
        ca_expiry_s = max(map(not_after_s, authorities.get_ca_certs()), default=math.inf)
        if ca_expiry_s <= time.time():
            own_expiry_s = 0.0
        return pems, CertificateExpiry(own_expiry_s, ca_expiry_s)

    def _own_expiry_s(self) -> float:
        """When the client's certificate expires; 0.0 if it is not valid now, inf without one.

        Servers may trust another authority than the client does, so any issuer is accepted. But
        once the certificate has come from the client's own authority, its successors must too.
        """
        ca, key, certificate = self._paths.values()
        if not certificate:
            return math.inf
        expiry_s = _expiry_s(certificate, key, ca) if ca else 0.0
        if expiry_s:
            self._was_issued_by_ca = True
        if self._was_issued_by_ca:
            return expiry_s
        return _expiry_s(certificate, key, authority=certificate)

    def alarm(self, now_s: float) -> str:
        """The alarm about the files or a coming expiry. The authority here is that of the nodes."""
        if self.problem(now_s) or self.ends.client_ca_s - now_s > EXPIRY_ALARM_S:
            return super().alarm(now_s)
        day = time.strftime("%Y-%m-%d", time.gmtime(self.ends.client_ca_s))
        return (
            f"the authority in {self._prefix}ca_file ends on {day}: add the next one to that file"
        )


def is_accepted_by(authority: str, certificate: str, key: str) -> bool:
    """Whether a server that trusts this authority accepts a client certificate now."""
    try:
        return bool(_expiry_s(certificate, key, authority))
    except OSError as error:
        raise OperatorFault(f"cannot use {certificate}, {key}, {authority}: {error}") from error


def _expiry_s(certificate: str, key: str, authority: str) -> float:
    """When a client certificate expires; 0.0 if a server with this authority refuses it now."""
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for side in (server, client):
        side.load_cert_chain(certificate, key, NO_PASSWORD)
    client.check_hostname = False
    client.verify_mode = ssl.CERT_NONE
    server.verify_mode = ssl.CERT_REQUIRED
    server.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    server.load_verify_locations(authority)
    try:
        _, server_side = shake_hands(server, client, mutual=True)
        return not_after_s(server_side.getpeercert() or {})
    except ssl.SSLError:
        return 0.0
