"""Have the kernel end a link whose peer is gone, as gRPC's pings do for its connections."""

from __future__ import annotations

import socket

_OPTIONS = {"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 20_000}


def keep_alive(sock: socket.socket) -> None:
    """End it after 20 s without an acknowledgement. Accepted sockets inherit this."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _OPTIONS.items():
        if hasattr(socket, name):  # Linux has all
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
