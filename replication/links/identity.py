"""A node's TLS identity on its links.

The two TLS contexts of a node, and the names in a peer's certificate. TLS 1.3 only, both sides show
a certificate of the cluster's own CA. A node is named by the subject alternative name
`URI:node:NAME`, whatever else its certificate says.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

from replication.links.port import LinkError
from replication.native_port import NativeWire

NODE_URI: Final = "node:"

WiresOf = Callable[[Path, Path, Path], Callable[..., NativeWire]]
"""Loads certificate, key and CA for native connections, as `exchange.native.loop.WireFactory`."""


class LinkIdentity:
    """A node's TLS contexts, loaded from its certificate files at construction.

    Raises LinkError when a file cannot be read, or when key and certificate do not belong together.

    Attributes:
        server: context for accepted connections.
        client: context for dialed connections; trusts the cluster's CAs.
        wires: makes connections that the native loop can share; None = Python's `ssl` serves.
        why_refused: returns why a peer's DER certificate is no longer accepted, or "". Called
            repeatedly, from any thread, while a link is open.
    """

    def __init__(
        self, certificate: Path, key: Path, ca: Path, wires_of: WiresOf | None = None
    ) -> None:
        self.why_refused: Callable[[bytes], str] = lambda _certificate: ""
        try:
            for file in certificate, key, ca:
                file.open("rb").close()  # OpenSSL's error would not name the file
            self.server = _context(ssl.PROTOCOL_TLS_SERVER, certificate, key, ca)
            self.client = _context(ssl.PROTOCOL_TLS_CLIENT, certificate, key, ca)
            self.wires = wires_of(certificate, key, ca) if wires_of else None
        except (OSError, ssl.SSLError) as error:
            raise LinkError(
                f"the identity in {certificate}, {key}, {ca} cannot be used: {error}; "
                "`exctl pki show` prints what is in them"
            ) from error

    def become(self, other: LinkIdentity) -> None:
        """Use the contexts of `other` for new connections; open ones stay. Thread-safe."""
        self.server, self.client, self.wires = other.server, other.client, other.wires

    def session(
        self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *, server_side: bool
    ) -> ssl.SSLObject:
        """Create a TLS session over two memory buffers, without starting the handshake."""
        context = self.server if server_side else self.client
        return context.wrap_bio(incoming, outgoing, server_side=server_side)


def names_of(certificate: Mapping[str, Any] | None) -> frozenset[str]:
    """Node names in a certificate as `SSLObject.getpeercert()` gives it; empty for None."""
    found = set()
    for entry in (certificate or {}).get("subjectAltName", ()):
        kind, text = entry[0], entry[1]
        if kind == "URI" and text.startswith(NODE_URI):
            found.add(text.removeprefix(NODE_URI))
    return frozenset(found)


def _context(protocol: int, certificate: Path, key: Path, ca: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # nodes are known by name, not by address; names_of checks
    context.verify_mode = ssl.CERT_REQUIRED
    if protocol == ssl.PROTOCOL_TLS_SERVER:
        context.num_tickets = 0  # no resumption: links are long-lived and always authenticate
    context.load_cert_chain(certificate, key, password="")  # else it asks at the terminal
    context.load_verify_locations(ca)
    return context
