"""Which failures of a start need an operator, and which may pass, such as an outage."""

from __future__ import annotations

import errno
import socket
import ssl
from collections.abc import Mapping

from exchange.config.address import parse_address
from exchange.errors import OperatorFault
from exchange.files.service_manager import is_managed

EXIT_REFUSED = 1
EXIT_MISCONFIGURED = 2
"""The units do not restart after it."""

ALARM, MISCONFIGURED = "alarm on service ", "misconfigured service "
"""Prefixes of the services' start-up lines, by which `exchange up` finds their problems."""

_OF_SETTINGS = frozenset(
    {errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.EACCES, errno.EPERM, errno.EROFS}
)


class PassingFault(OperatorFault):
    """A start has failed for a reason that may be gone at the next attempt."""


def is_configuration_error(error: BaseException | None) -> bool:
    """Whether only a change of settings or files helps.

    A subclass of OperatorFault is about stored data or another process. So is a fault that the
    network or a foreign library has caused.
    """
    if type(error) is not OperatorFault:
        return False
    cause = error.__cause__
    if isinstance(cause, OperatorFault):
        return is_configuration_error(cause)
    if isinstance(cause, OSError) and not isinstance(cause, ssl.SSLError):
        return cause.errno in _OF_SETTINGS
    return cause is None or isinstance(cause, ValueError | ImportError | ssl.SSLError)


def exit_status(error: BaseException) -> int:
    """The status of a failed start. Under a service manager it tells whether to start again."""
    return EXIT_MISCONFIGURED if is_managed() and is_configuration_error(error) else EXIT_REFUSED


def require_listeners(addresses: Mapping[str, str]) -> None:
    """Bind and release each HOST:PORT, given by its setting. Raises OperatorFault."""
    for key, address in addresses.items():
        try:
            try_bind(*parse_address(key, address))
        except OSError as error:
            fix = "choose another address"
            if error.errno == errno.EACCES:
                fix = "choose a port from 1024 on, and put a proxy such as Caddy on the public one"
            message = f"{key}: cannot listen on {address}: {error.strerror}; {fix}"
            raise OperatorFault(message) from error


def try_bind(host: str, port: int) -> None:
    """Raise OSError unless this process may listen there now."""
    # As bytes it needs no codec, which `config check` may be unable to import as the unit's user.
    name = host.encode() if host.isascii() else host
    places = socket.getaddrinfo(
        name or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
    )
    absent: list[OSError] = []
    for family, kind, _, _, address in places:
        try:
            with socket.socket(family, kind) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(address)
        except OSError as error:
            if error.errno not in {errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT}:
                raise
            absent.append(error)  # such as localhost's ::1 on a host without IPv6
    if len(absent) == len(places):
        raise absent[0]
