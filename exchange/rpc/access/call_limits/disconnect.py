"""Close a client's socket by its peer name, which gRPC's Python API cannot do."""

from __future__ import annotations

import asyncio
import ipaddress
import logging
import os
import socket
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import unquote

log = logging.getLogger("lockstep.gateway")

OPEN_FILES = Path("/dev/fd")
"""A name for each descriptor of this process, on Linux and macOS."""

Address = tuple[str, int]


class ConnectionCloser:
    """Closes gRPC clients' TCP connections by peer name, in batches. Event loop thread only."""

    def __init__(self) -> None:
        self._peers_to_close: set[str] = set()
        self._task: asyncio.Task[None] | None = None

    def end(self, peer: str) -> None:
        """Close the connection with this gRPC peer name within a few milliseconds."""
        self._peers_to_close.add(peer)
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name="end-connections")

    async def _run(self) -> None:
        """Scanning thousands of sockets takes long, so one scan serves all peers that wait."""
        try:
            while self._peers_to_close:
                peers = self._peers_to_close
                self._peers_to_close = set()
                await asyncio.to_thread(end_connections, peers)
        except OSError as error:
            log.warning("cannot end connections of unauthenticated clients: %s", error)
        finally:
            self._task = None


def end_connections(peers: Iterable[str]) -> int:
    """Close the connections of these peers. Returns how many were closed.

    Raises OSError if this process cannot list its own descriptors.
    """
    addresses = {address for peer in peers if (address := address_of(peer))}
    closed_count = 0
    for file in OPEN_FILES.iterdir():
        if closed_count == len(addresses):
            break
        descriptor = int(file.name)
        if _peer_of(descriptor) in addresses:
            has_ended = _shut_down(descriptor, addresses)
            if has_ended:
                closed_count += 1
    return closed_count


def address_of(peer: str) -> Address | None:
    """IP address and port of `ipv4:HOST:PORT` or `ipv6:[HOST]:PORT`; None for another transport."""
    kind, _, rest = peer.partition(":")
    host, _, port = unquote(rest).rpartition(":")
    if kind not in {"ipv4", "ipv6"} or not port.isdecimal():
        return None
    return _normalised(host.strip("[]")), int(port)


def _shut_down(descriptor: int, addresses: set[Address]) -> bool:
    """Shut a socket down if its peer has one of the addresses. Returns whether it did.

    gRPC's threads open and close sockets meanwhile, so the descriptor may belong to another
    connection by now. A duplicate keeps referring to one socket, so the peer is checked on that.
    """
    try:
        duplicate = os.dup(descriptor)
    except OSError:
        return False
    try:
        if _peer_of(duplicate) not in addresses:
            return False
        sock = socket.socket(socket.AF_INET6, socket.SOCK_STREAM, 0, fileno=duplicate)
        try:
            sock.shutdown(socket.SHUT_RDWR)
        except OSError:  # The client has closed it already.
            return False
        finally:
            sock.detach()
        return True
    finally:
        os.close(duplicate)


def _peer_of(descriptor: int) -> Address | None:
    # Naming a family saves the system call that finds it out. The address is decoded either way.
    try:
        sock = socket.socket(socket.AF_INET6, socket.SOCK_STREAM, 0, fileno=descriptor)
    except OSError:  # not a socket, or closed
        return None
    try:
        address = sock.getpeername()
    except OSError:  # not connected
        return None
    finally:
        sock.detach()
    if not isinstance(address, tuple):  # a Unix socket
        return None
    host, port, *_ = address
    return _normalised(host), port


def _normalised(host: str) -> str:
    """An IP address in its usual form, with an IPv4-mapped IPv6 address as IPv4."""
    address = ipaddress.ip_address(host)
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        return str(address.ipv4_mapped)
    return str(address)
