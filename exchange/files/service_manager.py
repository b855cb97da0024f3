"""Readiness and status messages to systemd. They do nothing unless the unit has `Type=notify`."""

from __future__ import annotations

import logging
import os
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

log = logging.getLogger("lockstep")

SOCKET_VARIABLE = "NOTIFY_SOCKET"
EXTEND_S = 10.0
SEND_S = 1.0
STATUS_CHARS_MAX = 500
_CLAIMED_VARIABLE = "_LOCKSTEP_NOTIFY"
"""PID:ADDRESS. It outlasts an exec of this process, and means nothing to a child."""


def _address() -> str:
    """The manager's socket, which the first call takes out of the environment of children."""
    if address := os.environ.pop(SOCKET_VARIABLE, ""):
        os.environ[_CLAIMED_VARIABLE] = f"{os.getpid()}:{address}"
    pid, _, address = os.environ.get(_CLAIMED_VARIABLE, "").partition(":")
    return address if pid == str(os.getpid()) else ""


def is_managed() -> bool:
    """Whether a service manager waits for this process's messages."""
    return bool(_address())


def report_status(text: str, *, is_ready: bool = False) -> None:
    """Set the line that `systemctl status` shows, and with `is_ready` complete the start."""
    line = " ".join(text.split())[:STATUS_CHARS_MAX]
    _send(f"READY=1\nSTATUS={line}" if is_ready else f"STATUS={line}")


@contextmanager
def extending_start() -> Iterator[Callable[[], None]]:
    """Keep the start from timing out, until the block ends or the yielded function is called."""
    finished = threading.Event()

    def extend() -> None:
        while not finished.wait(EXTEND_S):
            _send(f"EXTEND_TIMEOUT_USEC={round(6 * EXTEND_S * 1e6)}")

    if is_managed():
        threading.Thread(target=extend, name="notify", daemon=True).start()
    try:
        yield finished.set
    finally:
        finished.set()


def _send(message: str) -> None:
    if not (address := _address()):
        return
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.settimeout(SEND_S)
            target = "\0" + address[1:] if address.startswith("@") else address
            sender.sendto(message.encode(errors="replace"), target)
    except OSError as error:
        log.warning("cannot notify the service manager at %s: %s", address, error)
