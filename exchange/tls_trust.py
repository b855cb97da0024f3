"""The certificates that a TLS client trusts."""

from __future__ import annotations

import ssl
from functools import cache
from pathlib import Path


def client_context(
    *, cafile: Path | str | None = None, cadata: str | bytes | None = None
) -> ssl.SSLContext:
    """Verify servers against these authorities, or else the system's, as strictly as gRPC does.

    Python's default also demands extensions that the certificates of release 0.1.0 lack, and so do
    those of a plain `openssl req -x509`. It also accepts a chain that does not end at a root.
    """
    context = ssl.create_default_context(cafile=cafile, cadata=cadata)
    context.verify_flags &= ~(ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN)
    return context


@cache
def system_context() -> ssl.SSLContext:
    """A shared `client_context`, since loading the system's authorities takes milliseconds."""
    return client_context()
