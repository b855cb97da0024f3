"""The API's TLS credentials, reloaded when their files change.

Open connections stay. Mismatched files change nothing and raise an alarm.
"""

from __future__ import annotations

from collections import deque
from pathlib import Path
from typing import NamedTuple

import grpc

from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import CertificateExpiry, certificate_expiry_of
from exchange.rpc.access.tls.certificate_files import CertificateFiles


class _Served(NamedTuple):
    """The TLS configuration of a gRPC server, and the certificate in it."""

    configuration: grpc.ServerCertificateConfiguration
    certificate: bytes


class ServedCertificates:
    """A gRPC server's TLS certificate, key and client authority, reloaded when their files change.

    Event loop thread only, except for gRPC's callback. The constructor raises OperatorFault if a
    file cannot be used, or if the key belongs to another certificate.
    """

    def __init__(self, tls: TlsConfig) -> None:
        self._tls = tls
        self._renewal: deque[grpc.ServerCertificateConfiguration] = deque(maxlen=1)
        paths = tls.certificate_file, tls.key_file, tls.client_ca_file
        self._files = CertificateFiles("tls.certificate_file", paths, self._read)
        self._files.on_renewal = lambda served: self._renewal.append(served.configuration)

    @property
    def certificate(self) -> bytes:
        """The PEM that new connections are shown."""
        return self._files.value.certificate

    def of_port(self) -> grpc.ServerCredentials:
        """The credentials for a gRPC port, which follow later renewals."""
        self._renewal.clear()
        return grpc.dynamic_ssl_server_credentials(
            self._files.value.configuration,
            self._take_renewal,  # type: ignore[arg-type] # the stubs do not know of None
            require_client_authentication=bool(self._tls.client_ca_file),
        )

    def alarm(self, now_s: float) -> str:
        """Reload changed files, and return the alarm about them or their expiry; "" if none."""
        return self._files.alarm(now_s)

    def _take_renewal(self) -> grpc.ServerCertificateConfiguration | None:
        """The callback by which gRPC's threads, one at a time, fetch a renewal; None if none."""
        try:
            return self._renewal.pop()
        except IndexError:
            return None

    def _read(self) -> tuple[_Served, CertificateExpiry]:
        tls = self._tls
        key = read_pem("tls.key_file", tls.key_file)
        certificate = read_pem("tls.certificate_file", tls.certificate_file)
        authority = None
        if tls.client_ca_file:
            authority = read_pem("tls.client_ca_file", tls.client_ca_file)
        ends = certificate_expiry_of(tls)
        configuration = grpc.ssl_server_certificate_configuration([(key, certificate)], authority)
        return _Served(configuration, certificate), ends


def read_pem(key: str, path: str) -> bytes:
    """The bytes of a PEM file that the configuration names by `key`. Raises OperatorFault."""
    try:
        data = Path(path).read_bytes()
    except OSError as error:
        raise OperatorFault(f"{key} = {path!r} cannot be read: {error.strerror}") from error
    if b"-----BEGIN" not in data:
        raise OperatorFault(f"{key} = {path!r} is not a PEM file")
    return data
