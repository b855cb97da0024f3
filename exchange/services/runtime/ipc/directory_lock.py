"""The lock on the services' data directory, and the instance name that comes with it."""

from __future__ import annotations

import fcntl
import secrets
import socket
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from exchange.config.start_faults import PassingFault
from exchange.errors import OperatorFault
from exchange.rpc.access.identities import hash_secret
from storage.durable import make_directory

LOCK_S = 5.0
POLL_S = 0.01
ID_CHARS = 8
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_FILE = "instance"


class DirectoryLock:
    """An exclusive lock on the services' data directory, with the instance name that it gives.

    Held until closed, also by forked children. Blocks, and raises OperatorFault.

    Attributes:
        instance: survives a restart and a reboot, but not a copy or another host name.
    """

    def __init__(self, data_dir: Path) -> None:
        with ExitStack() as stack:
            try:
                make_directory(data_dir, 0o700)
                path = (data_dir / _FILE).resolve()
                file = stack.enter_context(path.open("a+"))
            except OSError as error:
                raise OperatorFault(f"data_dir {data_dir}: {error.strerror}") from error
            deadline = time.monotonic() + LOCK_S  # a predecessor may still be stopping
            while True:
                with suppress(BlockingIOError):
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                if time.monotonic() > deadline:
                    raise PassingFault(
                        f"another service process uses {data_dir}; give another --data"
                    )
                time.sleep(POLL_S)
            if not path.stat().st_size:
                file.write(secrets.token_hex(16))
                file.flush()
            self.instance = instance_of(data_dir)
            self.close = stack.pop_all().close


def instance_of(data_dir: Path) -> str:
    """The instance name of a directory that services have run in. Raises OSError."""
    path = data_dir / _FILE
    digest = _digest(place_id(data_dir), path.read_text(), path.stat().st_ino)
    return f"{socket.gethostname()}-{digest}"


def place_id(data_dir: Path) -> str:
    """Names a host's path, whichever directory is there now. Survives the loss of a volume."""
    return _digest(socket.gethostname(), data_dir.resolve())


def lock_id(data_dir: Path, instance: str) -> str:
    """Names what the lock covers: one file under one running kernel. Raises OperatorFault.

    A cloned machine or volume can have the original's instance name, but has another lock.
    """
    try:
        boot = BOOT_ID.read_text("ascii") if BOOT_ID.exists() else ""
        return _digest(directory_id(instance), boot, (data_dir / _FILE).stat().st_dev)
    except OSError as error:
        raise OperatorFault(f"data_dir {data_dir}: {error}; restart the services") from error


def _digest(*parts: object) -> str:
    return hash_secret("/".join(map(str, parts)))[:ID_CHARS]


def process_instance(instance: str, role: str) -> str:
    """The name of one of a directory's processes in the list of services."""
    return f"{role}/{instance}" if role else instance


def lease_holder(instance: str) -> str:
    """The name without the role, so a service keeps its lease when it moves to another process."""
    return instance.rpartition("/")[2]


def directory_id(instance: str) -> str:
    """The part of a listed instance that all processes of one data directory have in common."""
    return instance[-ID_CHARS:]
