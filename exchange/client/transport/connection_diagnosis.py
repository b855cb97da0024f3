"""Explain a failed connection and how to fix it.

If the peer closed it silently, a probe connection finds out what it expects.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Sequence

ABSENT = "is it running, is that the right address?"

NOT_TRUSTED = (
    "its certificate is not of an authority that this client trusts; name the exchange's own "
    "(`exctl --cacert ca.pem`)"
)

UNUSABLE = (
    "this client's own files cannot be used: one is not valid PEM, or the key does not match the "
    "certificate"
)

UNHEALTHY = "backend unhealthy"
"""gRPC's error text for a reachable node whose health status is not SERVING."""

NOT_IN_SERVICE = "nodes answer there, but none is in service; `exctl status` says why"

OTHER_NAME = "its certificate is for another name or address"

_TLS_SIGNS = (
    ("Failed to create security handshaker", UNUSABLE),
    ("WRONG_VERSION_NUMBER", "it speaks no TLS; call it without certificates"),
    ("Hostname Verification", OTHER_NAME),
    ("certificate has expired", "its certificate has expired; its operator must renew it"),
    (
        "certificate is not yet valid",
        "its certificate is not valid yet; is the clock here right?",
    ),
    ("CERTIFICATE_VERIFY_FAILED", NOT_TRUSTED),
)
"""(gRPC error substring, explanation) for permanent TLS failures; the first match wins."""

_SIGNS = ((UNHEALTHY, NOT_IN_SERVICE), *_TLS_SIGNS, ("handshake failed", NOT_TRUSTED))

CLOSED = "Socket closed"
WANTS_TLS = "it wants TLS (`exctl --cacert ca.pem`)"
WANTS_CERTIFICATE = (
    "it wants a certificate of the client, of an authority that it trusts (`exctl --cert NAME.pem "
    "--key NAME.key`)"
)
PERHAPS = "it ends the connection at once; perhaps "

PROBE_S = 1.0
"""Timeout of the TLS probe, per node."""


def why_unreached(problem: str, *, has_tls: bool) -> str:
    """Return a human-readable explanation of a connection failure.

    Args:
        problem: the transport's text; "" = it has none.
        has_tls: whether this client speaks TLS.
    """
    for sign, why in _SIGNS:
        if sign in problem:
            return why
    if CLOSED in problem:
        return PERHAPS + (WANTS_CERTIFICATE if has_tls else WANTS_TLS)
    return ABSENT


def tls_fault(problem: str) -> str:
    """Return the explanation of a permanent TLS failure, or "" for any other problem."""
    return next((why for sign, why in _TLS_SIGNS if sign in problem), "")


async def what_it_wants(addresses: Sequence[tuple[str, int]], *, has_tls: bool) -> str:
    """Probe whether the first reachable node requires TLS or a client certificate.

    Returns advice for the user, or "" if no requirement is found or no node is reachable.
    """
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # the probe sends no data and trusts none
    context.set_alpn_protocols(["h2"])
    for host, port in addresses:
        try:
            async with asyncio.timeout(PROBE_S):
                reader, writer = await asyncio.open_connection(host, port, ssl=context)
                try:
                    greeting = await reader.read(1)
                finally:
                    writer.close()
        except OSError, TimeoutError:  # gone, or it speaks no TLS
            continue
        if not has_tls:
            return WANTS_TLS
        return "" if greeting else WANTS_CERTIFICATE
    return ""
