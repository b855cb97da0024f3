"""The certificates of a service process: its client's, its gRPC ports' and the public one."""

from __future__ import annotations

import ssl
import time
from functools import lru_cache

from msgspec.structs import asdict, replace

from exchange.client import TlsFiles
from exchange.rpc.access.tls.certificate_expiry import shake_hands
from exchange.rpc.access.tls.tls_context import RenewingContext
from exchange.services.runtime.settings import Settings
from exchange.tls_trust import client_context

LOOK_S = 0.5


class Certificates:
    """The TLS certificates of a service process, with alarms for their expiry.

    Raises OperatorFault if a file cannot be used.
    """

    def __init__(self, settings: Settings, client: TlsFiles | None) -> None:
        tls, public = settings.tls, settings.public_tls
        self._client = client
        self._internal = self._public = RenewingContext(tls) if tls.certificate_file else None
        if public.certificate_file:
            self._public = RenewingContext(replace(tls, **asdict(public)), "public_tls")
        self._alarm, self._look_at = "", 0.0

    @property
    def public(self) -> ssl.SSLContext | None:
        """For every listener but gRPC and the metrics."""
        return self._public.listening if self._public else None

    def alarm(self) -> str:
        """Reload changed files. Returns what is wrong with them, or with those in use."""
        if time.monotonic() >= self._look_at:
            self._look_at = time.monotonic() + LOOK_S
            files = self._internal, self._public, self._client.files if self._client else None
            alarms = [one.alarm(time.time()) for one in dict.fromkeys(files) if one]
            self._alarm = "; ".join(filter(None, alarms))
        return self._alarm

    def grpc_alarm(self, endpoint: str) -> str:
        """Why a client with this process's own settings cannot verify its gRPC port, or ""."""
        if not (endpoint and self._client and self._internal):
            return ""
        host = endpoint.rpartition(":")[0].strip("[]")
        why = _why_refused(self._internal.value, self._client.files.value[0], host)
        return why and (
            f"other services and exctl cannot call {endpoint}: {why}. tls.certificate_file must be "
            f"of the authority in cluster.ca_file and list {host}; one for browsers belongs in "
            "[public_tls]"
        )


@lru_cache(maxsize=16)
def _why_refused(serving: ssl.SSLContext, roots: bytes | None, host: str) -> str:
    asking = client_context(cadata=roots and roots.decode("ascii", "ignore"))
    try:
        shake_hands(serving, asking, host)
    except ssl.SSLCertVerificationError as error:
        return error.verify_message.rstrip(".")
    return ""
