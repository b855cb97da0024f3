"""Load the native loop, an optional extension that needs Linux and OpenSSL 3."""

from __future__ import annotations

import os
import socket
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from exchange.native.built_from import LOOP_SOURCES, load_fresh, why_absent

__all__ = ["EXTENSION", "LOOP", "WireFactory", "lengthen_time_slice", "new_loop", "why_unavailable"]

EXTENSION = "exchange.native._loop"
PYTHON_SLICE_NS = 6_000_000
"""The scheduler time slice of Python's threads, ten times that of the loop's thread."""

RECORDS_PER_KEY = 1 << 22
"""TLS records under one key, so at most 64 GiB. RFC 8446, section 5.5 allows 2^24.5 records."""

if TYPE_CHECKING:
    from exchange.native import _loop as LOOP  # noqa: N812
else:
    LOOP = load_fresh(EXTENSION, LOOP_SOURCES)


def why_unavailable() -> str:
    """Why the extension is missing and how to get it, or "" if it is loaded."""
    if bool(LOOP):
        return ""
    if not sys.platform.startswith("linux"):
        return "the native path needs Linux"
    if why_absent(EXTENSION):
        return (
            "the native path is not built: install a C++20 compiler and OpenSSL 3's headers "
            "(libssl-dev or openssl-devel), then run `make setup` or reinstall Lockstep"
        )
    return "the native path is built from other sources or cannot be loaded: run `make setup`"


def lengthen_time_slice() -> None:
    """Give this thread and those it starts a long time slice, so that a waking loop runs first."""
    if bool(LOOP):
        LOOP.set_time_slice(PYTHON_SLICE_NS)


def new_loop(busy_poll_us: int) -> LOOP.Loop:
    """Create the native event loop for one grant. Raises OSError if no descriptor is free."""
    loop = LOOP.Loop()
    loop.open(busy_poll_us * 1000)
    return loop


class WireFactory:
    """Factory of native TCP connections (`Wire`) that share one TLS identity, or use no TLS.

    With `ca`, peers must present a certificate from that CA. Unusable files raise OSError.
    """

    def __init__(
        self, certificate: Path | str = "", key: Path | str = "", ca: Path | str = ""
    ) -> None:
        self._context = LOOP.TlsContext() if certificate else None
        if self._context is not None:
            self._context.open(os.fsencode(certificate), os.fsencode(key), os.fsencode(ca))

    @classmethod
    def of_client(cls, roots_pem: bytes, host: str) -> WireFactory:
        """For a client without a certificate. Empty roots stand for the system's CAs."""
        factory = cls()
        factory._context = LOOP.TlsContext()
        factory._context.open_client(roots_pem, host)
        return factory

    def __call__(self, sock: socket.socket, *, server_side: bool, queue_bytes: int) -> LOOP.Wire:
        """Take ownership of a connected socket, which leaves `sock` closed."""
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        wire = LOOP.Wire()
        wire.open(sock.detach(), self._context, server_side, queue_bytes, RECORDS_PER_KEY)
        return wire
