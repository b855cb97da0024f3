"""TLS credentials that follow their files, for clients that outlive a certificate."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from exchange.client.transport.endpoints import Tls

if TYPE_CHECKING:
    from exchange.rpc.access.tls.client_certificate import ClientCertificate

File = str | os.PathLike[str]


class TlsFiles(Tls):
    """A client's TLS credentials, reloaded from their files for each new connection.

    If the files are unusable then, the last usable ones serve.

    Raises OperatorFault if they cannot be used now. `prefix` goes before their names in errors.
    """

    files: ClientCertificate

    def __init__(
        self, ca_file: File = "", key_file: File = "", certificate_file: File = "", prefix: str = ""
    ) -> None:
        from exchange.rpc.access.tls import client_certificate  # noqa: PLC0415 - slow to load

        ca, key, certificate = (os.fspath(one) for one in (ca_file, key_file, certificate_file))
        files = client_certificate.ClientCertificate(ca, key, certificate, prefix)
        object.__setattr__(self, "files", files)  # the base is frozen
        super().__init__(*files.value)

    def current(self) -> Tls:
        """The credentials for a new connection."""
        return Tls(*self.files.current())
